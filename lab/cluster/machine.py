"""Start, stop and check one node of the lab."""

import hashlib
import time
import uuid
from collections.abc import Callable
from pathlib import Path

from lab.build import kubeblocks09, unpacked
from lab.build.crds import SNAPSHOTS
from lab.build.images import archives
from lab.build.store import Log
from lab.cluster import cgroups, pki
from lab.cluster.api import Api
from lab.cluster.processes import STORAGE_CLASS, containerd_socket, files, processes
from lab.cluster.supervisor import Supervisor
from lab.settings import CILIUM, OLDER_KUBEBLOCKS, LabError, Node, write_atomically
from lab.system import cgroup_hierarchies, run

# How long to wait for a node on which nothing changes, and how often to say what it waits for, in seconds.
_PATIENCE = 300.0
_REPORT_INTERVAL = 20.0
# Saves processor time if several labs run: less garbage collection, and one processor for each Go program. Four API
# servers used 20 % less processor time to start, and 25 % less when idle.
_ENVIRONMENT = {"HOME": "/root", "GOGC": "200", "GOMAXPROCS": "1"}
_HOST_FOLDERS = ("/var/lib/kubelet", "/var/log/pods", "/var/log/containers", "/run/netns")


def supervisor(node: Node) -> Supervisor:
    """Return the object that controls the supervisord of this node, whether or not that runs."""
    return Supervisor(node.folder, node.namespace, node.cgroup)


def start(node: Node) -> bool:
    """Write the node's certificates and configuration and start its processes, unless the node runs already.

    Returns whether the node was started. Does not wait until the node is ready: ``prepare`` does that.
    """
    supervisord = supervisor(node)
    if supervisord.alive():
        return False
    cgroups.kill(node.cgroup)  # a supervisord that was killed leaves its processes behind
    supervisord.socket.unlink(missing_ok=True)
    containerd_socket(node).unlink(missing_ok=True)
    pki.create(node)
    for folder in (node.data / "kubelet", node.volumes, node.folder / "run", node.folder / "logs" / "containers"):
        folder.mkdir(parents=True, exist_ok=True)
    (node.data / "store").mkdir(mode=0o700, exist_ok=True)
    if node.profile == "pods":
        unpacked.copy_images(node.network, node.data)
    for path, text in files(node).items():
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, text)
    cgroups.create(node.cgroup)
    supervisord.start(processes(node), _mounts(node), _ENVIRONMENT, _cilium_mounts(node))
    return True


def _cilium_mounts(node: Node) -> list[str]:
    """Prepare the node's folders for Cilium, and return the shell commands for the mounts that its agent needs.

    Each node needs its own run folder, BPF file system and cgroup2 mount. Returns no commands in a lab without Cilium.
    """
    if node.network != CILIUM:
        return []
    for folder in (node.cni_programs, node.cni_configuration):
        folder.mkdir(parents=True, exist_ok=True)
    loopback = node.cni_programs / "loopback"
    if not loopback.exists():
        loopback.symlink_to("/usr/lib/cni/loopback")
    Path("/run/cilium").mkdir(exist_ok=True)
    unified = cgroup_hierarchies()["unified"] / node.cgroup
    return [
        "mount -t tmpfs -o mode=0755 cilium /run/cilium",
        "mkdir /run/cilium/cgroupv2",
        f"mount --bind {unified} /run/cilium/cgroupv2",
        "mount -t bpf bpf /sys/fs/bpf",
    ]


def _mounts(node: Node) -> dict[Path, Path]:
    """Return the node's bind mounts: for each path of the host, the file or folder that the node sees instead."""
    mounts: dict[Path, Path] = {}
    for path in _HOST_FOLDERS:
        Path(path).mkdir(parents=True, exist_ok=True)
    if node.profile == "pods":
        mounts[Path("/var/lib/kubelet")] = node.data / "kubelet"
        mounts[Path("/var/log/pods")] = node.folder / "logs" / "containers"
        mounts[Path("/var/log/containers")] = node.folder / "logs" / "containers"
    if node.own_identity:
        for target, text in (
            ("/etc/machine-id", _identity(node, "machine").hex),
            ("/proc/sys/kernel/random/boot_id", str(_identity(node, "boot"))),
        ):
            source = node.folder / "etc" / Path(target).name
            source.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(source, text + "\n")
            mounts[Path(target)] = source
    return mounts


def _identity(node: Node, kind: str) -> uuid.UUID:
    """Return a machine ID or boot ID, which is derived from the node's CA certificate so that it never changes."""
    seed = (node.folder / "pki" / "ca.crt").read_bytes()
    return uuid.UUID(bytes=hashlib.sha256(seed + kind.encode()).digest()[:16], version=4)


def stop(node: Node) -> None:
    """Kill all processes of the node, and keep its data.

    The node's mounts and the network namespaces of its Pods disappear with the processes.
    """
    cgroups.kill(node.cgroup)


def create_defaults(node: Node, api: Api) -> None:
    """Create the default StorageClass, the provisioner's scripts and the CRDs of volume snapshots in a cluster."""
    storage = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {
            "name": STORAGE_CLASS,
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
        "provisioner": "rancher.io/local-path",
        "volumeBindingMode": "WaitForFirstConsumer",
        "reclaimPolicy": "Delete",
    }
    scripts = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "local-path-config", "namespace": "kube-system"},
        "data": {
            "setup": '#!/bin/sh\nset -eu\nmkdir -m 0777 -p "$VOL_DIR"\n',
            "teardown": '#!/bin/sh\nset -eu\nrm -rf "$VOL_DIR"\n',
        },
    }
    for crd in SNAPSHOTS.read():
        api.apply(f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{crd['metadata']['name']}", crd)
    api.apply(f"/apis/storage.k8s.io/v1/storageclasses/{STORAGE_CLASS}", storage)
    api.apply("/api/v1/namespaces/kube-system/configmaps/local-path-config", scripts)


def node_is_ready(node: Node, api: Api) -> bool:
    """Return whether the API server is ready and, in the profile ``pods``, the Node object is ``Ready``.

    With Cilium, the Node only has to exist.
    """
    return not (api.find_problem() or _find_node_problem(node, api))


def _find_node_problem(node: Node, api: Api) -> str:
    if node.profile != "pods":
        return ""
    try:
        body = api.get(f"/api/v1/nodes/{node.name}")
    except LabError as error:
        return str(error)
    if body is None:
        return "the kubelet has not registered its node"
    if node.network == CILIUM:
        return ""  # it becomes Ready after site.yml has installed Cilium
    conditions = {condition["type"]: condition for condition in body["status"].get("conditions", [])}
    ready = conditions.get("Ready", {})
    return "" if ready.get("status") == "True" else f"the node is not Ready: {ready.get('message', 'no status yet')}"


def _find_process_problem(node: Node) -> str:
    """Return a sentence that names the processes of the node that should run and do not, or "" if all run."""
    states = supervisor(node).states() or {}
    running = {name for name, record in states.items() if record["statename"] == "RUNNING"}
    missing = [process.name for process in processes(node) if process.autostart and process.name not in running]
    return f"these processes do not run: {', '.join(missing)}" if missing else ""


def wait_for_api(node: Node, log: Log) -> None:
    """Wait until the node's API server is ready, or raise LabError if its problem stays the same for 5 minutes."""
    _wait(node, Api(node).find_problem, log)


def prepare(node: Node, log: Log) -> None:
    """Wait until a started node is ready and all its processes run, and create the cluster's default objects.

    Raises LabError if a problem stays the same for 5 minutes.
    """
    api = Api(node)
    wait_for_api(node, log)
    if node.profile == "pods":
        create_defaults(node, Api(node, timeout=_PATIENCE))  # slow while several labs start
    _wait(node, lambda: _find_node_problem(node, api), log)
    _wait(node, lambda: _find_process_problem(node), log)


def _wait(node: Node, find_problem: Callable[[], str], log: Log) -> None:
    """Wait until ``find_problem`` returns "", or raise LabError if the problem stays the same for too long."""
    previous = ""
    since = reported = time.monotonic()
    while problem := find_problem():
        now = time.monotonic()
        if problem != previous:
            previous, since = problem, now
        if now - since > _PATIENCE:
            raise LabError(f"{node.name}: {problem}, for {_PATIENCE:.0f} s. The logs are in {node.folder}/logs")
        if now - reported > _REPORT_INTERVAL:
            log(f"{node.name}: waiting, because {problem}")
            reported = now
        time.sleep(0.1)


def import_images(node: Node, *more: Path) -> None:
    """Import into the node's containerd those of the lab's images and of the archives ``more`` that it lacks.

    The node lacks the images that were built after it was created. An imported image is only unpacked when a container
    first uses it, because no node runs all images. Does nothing in a profile without Pods.
    """
    if node.profile != "pods":
        return
    marks = node.data / unpacked.MARKS
    marks.mkdir(exist_ok=True)
    older = kubeblocks09.list_archives() if node.kubeblocks == OLDER_KUBEBLOCKS else []
    for archive in [*archives(node.network), *older, *more]:
        mark = marks / archive.parent.name
        if mark.exists():
            continue
        command = [*unpacked.image_command(containerd_socket(node)), "import", "--no-unpack", str(archive)]
        run(command, what=f"import image {archive.parent.name} on {node.name}")
        mark.touch()
