"""Stand in for a storage driver whose volumes have a size, because each is a file system of its own."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.quantities import parse_size
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    get_storage,
)
from helpers.kubeblocks import make_client
from lab.cluster import machine
from lab.settings import Lab, Node
from lab.system import run

# StorageClasses. The files of the first three are in memory, and count against the memory limit of their writer.
GROWING, FIXED, RETAINED, ON_DISK = "growing", "fixed", "retained", "on-disk"
_POLICIES = {GROWING: "Delete", FIXED: "Delete", RETAINED: "Retain", ON_DISK: "Delete"}
_DRIVER = "lab.invalid/sized"
_VOLUMES = "/api/v1/persistentvolumes"


class _Driver:
    def __init__(self, lab: Lab, node: Node) -> None:
        self._node, self._client = node, make_client(lab, node.name)
        for name in _POLICIES:
            body = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name}}
            body_with_driver = {**body, "provisioner": _DRIVER, "allowVolumeExpansion": name == GROWING}
            self._client.apply(f"/apis/storage.k8s.io/v1/storageclasses/{name}", body_with_driver)

    def _run(self, volume: str, *command: str) -> None:
        """Run a command in the mount namespace of the node, with the folder of this volume as its last argument."""
        folder = self._node.volumes / volume
        folder.mkdir(exist_ok=True)
        enter = ["nsenter", "--mount", f"--target={machine.supervisor(self._node).get_pid()}"]
        run([*enter, *command, str(folder)], what=f"change {folder}")

    def reconcile(self) -> None:
        volumes = {each["metadata"]["name"]: each for each in self._client.list(_VOLUMES)}
        for claim in self._client.list("/api/v1/persistentvolumeclaims"):
            name, size = f"sized-{claim['metadata']['uid']}", get_storage(claim["spec"])
            if claim["spec"].get("storageClassName") not in _POLICIES:
                continue
            name = claim["spec"].get("volumeName", name)  # a free volume may have been bound to the claim
            if name not in volumes:
                self._create(name, claim, size)
            elif claim["status"].get("capacity", {}).get("storage", size) != size:
                self._enlarge(name, claim, size)
        for name, volume in volumes.items():
            is_released = volume["status"].get("phase") == "Released" and "deletionTimestamp" not in volume["metadata"]
            if is_released and _POLICIES.get(volume["spec"].get("storageClassName")) == "Delete":
                self._client.delete(f"{_VOLUMES}/{name}")
                self._run(name, "umount", "--lazy")

    def _mount_disk(self, name: str, size: str) -> None:
        """Mount a new file with ext4 as this volume.

        As with the drivers of clouds, no blocks are reserved for root.
        """
        disk = self._node.volumes / f"{name}.ext4"
        run(["mkfs.ext4", "-q", "-m0", str(disk), f"{parse_size(size) // 1024}k"], what=f"create {disk}")
        self._run(name, "mount", "-o", "loop", str(disk))
        disk.unlink()  # its room is freed with the last mount
        self._run(name, "chmod", "0777")

    def _create(self, name: str, claim: dict[str, Any], size: str) -> None:
        if claim["spec"]["storageClassName"] == ON_DISK:
            self._mount_disk(name, size)
        else:
            self._run(name, "mount", "-t", "tmpfs", "-o", f"size={parse_size(size)},mode=0777", "sized")
        spec = {key: claim["spec"][key] for key in ("accessModes", "storageClassName")}
        spec |= {"capacity": {"storage": size}, "local": {"path": str(self._node.volumes / name)}}
        spec["claimRef"] = {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}
        anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [anywhere]}}
        spec["persistentVolumeReclaimPolicy"] = _POLICIES[spec["storageClassName"]]
        metadata = {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": _DRIVER}}
        self._client.create(_VOLUMES, {"metadata": metadata, "spec": spec})

    def _enlarge(self, name: str, claim: dict[str, Any], size: str) -> None:
        self._run(name, "mount", "-o", f"remount,size={parse_size(size)}")
        capacity = {"capacity": {"storage": size}}
        self._client.patch(f"{_VOLUMES}/{name}", {"spec": capacity})
        path = "/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}/status".format(**claim["metadata"])
        self._client.patch(path, {"status": {**capacity, "conditions": None}})


@contextmanager
def sized_volumes(lab: Lab) -> Iterator[None]:
    """Create, enlarge and delete the volumes of this module's StorageClasses in the data planes, in the block.

    The StorageClasses are created first, and stay after the block. Only volumes of the class ``growing`` can be
    enlarged.
    """
    ended = threading.Event()

    def serve(driver: _Driver) -> None:
        while not ended.wait(1):
            with suppress(ApiError):  # its cluster is cut off
                driver.reconcile()

    for node in lab.nodes[1:]:
        threading.Thread(target=serve, args=[_Driver(lab, node)], daemon=True).start()
    try:
        yield
    finally:
        ended.set()
