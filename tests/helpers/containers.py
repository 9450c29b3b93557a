"""Run the spec of a Pod as plain processes, with the files of the lab's images.

Like a kubelet, this module sets variables, users and volumes, and starts a container again when it ends. It runs no
probes, and sets no limits for processors or memory.
"""

import base64
import json
import os
import re
import shutil
import signal
import subprocess
import tarfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import IO, Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.quantities import parse_size
from helpers.disks import DEVICE, Disk
from helpers.networks import Network
from helpers.processes import list_children
from helpers.waiting import wait_until
from lab.build.debian import PYTHON
from lab.build.oci import build_image
from lab.build.postgresql import IMAGES, RCLONE_IMAGE
from lab.build.store import build_once, content_key
from lab.system import run

Body = Mapping[str, Any]
DOMAIN = "svc.cluster.local"
_SCRIPT = Path(__file__).with_name("container.sh")
_PAUSE = 1.0  # seconds until a container starts again; in Kubernetes up to 300


@cache
def unpack_image(reference: str) -> Path:
    """Build and unpack one of the lab's images, and return its folder in the lab's cache.

    The folder has the image's files in ``root``, and its configuration in ``config.json``. Only the images of
    PostgreSQL, of the proxy and of rclone are known.
    """
    (image,) = (each for each in (*IMAGES, RCLONE_IMAGE) if each.reference == reference)
    archive = build_image(image, print)
    return build_once("roots", image.file_name, content_key([archive.parent.name]), partial(_unpack, archive), print)


def _unpack(archive: Path, folder: Path) -> None:
    with tarfile.open(archive) as content:

        def open_blob(descriptor: Body) -> IO[bytes]:
            blob = content.extractfile(f"blobs/{descriptor['digest'].replace(':', '/')}")
            assert blob
            return blob

        index = content.extractfile("index.json")
        assert index
        manifest = json.load(open_blob(json.load(index)["manifests"][0]))
        (folder / "config.json").write_bytes(open_blob(manifest["config"]).read())
        for descriptor in manifest["layers"]:
            with tarfile.open(fileobj=open_blob(descriptor)) as layer:
                layer.extraction_filter = lambda entry, _path: entry  # images have absolute symbolic links
                layer.extractall(folder / "root")  # noqa: S202 - the lab has built it
    # Otherwise Python would compile its modules at each start, which takes seconds.
    libraries = [str(path) for path in folder.glob("root/usr/lib/python3*")]
    if libraries:
        command = [str(PYTHON), "-m", "compileall", "-q", "-s", str(folder / "root"), "-p", "/", *libraries]
        run(command, what="compile the modules of Python")


def expand(text: str, variables: Mapping[str, str]) -> str:
    """Expand the variables in a text as Kubernetes does.

    ``$$`` becomes ``$``. ``$(NAME)`` becomes the value of that variable, and stays as it is if there is no such
    variable.
    """
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)


def _find_program(name: str) -> str:
    """Return the path of a program on this machine, for commands that run with the PATH of a container."""
    path = shutil.which(name)
    assert path, f"{name} is not installed"
    return path


class Container:
    """Run one container of a Pod as a process, and start it again whenever it ends.

    The file ``log`` has the output of all its starts.
    """

    def __init__(self, pod: Pod, spec: Body) -> None:
        self.log: Path = pod.folder / f"{spec['name']}.log"
        self.log.touch()
        self.log.chmod(0o666)  # as in a real container, its user may open its output again
        self.restarts = 0
        image, scratch = unpack_image(spec["image"]), pod.folder / spec["name"]
        scratch.mkdir()
        security = {**pod.body["spec"].get("securityContext", {}), **spec.get("securityContext", {})}
        self._user = [f"--setuid={security.get('runAsUser', 0)}", f"--setgid={security.get('runAsGroup', 0)}"]
        own: dict[str, str] = {}
        for variable in spec.get("env", []):
            is_text = "value" in variable
            own[variable["name"]] = expand(variable["value"], own) if is_text else pod.look_up(variable["valueFrom"])
        of_image = json.loads((image / "config.json").read_text())["config"]["Env"]
        self._variables = dict(each.split("=", 1) for each in of_image) | {"HOSTNAME": pod.name} | own
        mounts = [f"{pod.volumes[each['name']]}:{each['mountPath']}" for each in spec.get("volumeMounts", [])]
        self._command = [
            *(*pod.network.enter_all, "unshare", "--mount", "--ipc", "--propagation=slave"),
            *("bash", str(_SCRIPT), str(scratch), str(image / "root"), str(pod.folder / "etc"), *mounts, "--"),
            *(["setpriv", "--no-new-privs"] if security.get("allowPrivilegeEscalation") is False else []),
            *("env", "-i", *(f"{name}={value}" for name, value in self._variables.items())),
            *(_find_program("unshare"), "--pid", "--fork", "--mount-proc", f"--root={scratch}/root", *self._user),
            *(expand(word, own) for word in [*spec["command"], *spec.get("args", [])]),
        ]
        self._process: subprocess.Popen[bytes] | None = None
        self._first: dict[subprocess.Popen[bytes], int] = {}
        self._is_stopping = threading.Event()
        self._supervisor = threading.Thread()

    @property
    def is_started(self) -> bool:
        """Return whether the container has been started and not stopped, also during the pause before a restart."""
        return self._supervisor.is_alive()

    def start(self) -> None:
        """Start the container in the background, and keep restarting it whenever it ends."""
        self._is_stopping.clear()
        self._supervisor = threading.Thread(target=self._supervise, daemon=True)
        self._supervisor.start()

    def run_once(self) -> int:
        """Run the container until it ends, and return its exit code."""
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self._process.wait()

    def _supervise(self) -> None:
        while True:
            self.run_once()
            if self._is_stopping.wait(_PAUSE):
                return
            self.restarts += 1

    def end_restarts(self) -> None:
        """Prevent further restarts of the container, without ending its current run."""
        self._is_stopping.set()

    def stop(self) -> None:
        """Kill the container at once, as if its node had lost power, and wait until it has ended."""
        self.end_restarts()

        def kill() -> bool:
            if first := self._find_first():
                with suppress(ProcessLookupError):
                    os.kill(first, signal.SIGKILL)
            return not self._supervisor.is_alive()

        wait_until(kill, f"the end of {self.log.stem}")

    def _find_first(self) -> int:
        """Return this machine's PID of the container's process 1, which runs below nsenter and unshare.

        Returns 0 if the container does not run, or if that process has not entered the container yet.
        """
        process = self._process
        if process is None or process.returncode is not None:
            return 0
        if process not in self._first:
            for pid in (each for child in list_children(process.pid) for each in list_children(child)):
                with suppress(OSError):
                    root = Path(f"/proc/{pid}/root")
                    if not root.samefile("/") and (root / "proc/1").exists():
                        self._first[process] = pid
        return self._first.get(process, 0)

    def write_file(self, path: str, text: str) -> None:
        """Write this text and a newline to a file in the running container, as root.

        Outside of volumes, the file is lost when the container starts again.
        """
        Path(f"/proc/{self._find_first()}/root{path}").write_text(f"{text}\n")

    def execute(self, command: Sequence[str], timeout: float, stdin: str) -> tuple[int, str] | None:
        """Run a command in the container, and return its exit code and its output, with stderr after stdout.

        Returns None if the container does not run, or if the command takes longer than ``timeout`` seconds.
        """
        if not (first := self._find_first()):
            return None
        enter = [_find_program("nsenter"), f"--target={first}", "--net", "--mount", "--ipc", "--pid", "--root", "--wd"]
        words = [*enter, *self._user, "--", *command]
        try:
            done = subprocess.run(
                words, input=stdin, env=self._variables, timeout=timeout, capture_output=True, text=True, check=False
            )
        except subprocess.TimeoutExpired:
            return None
        return done.returncode, done.stdout + done.stderr


class Pod:
    """Run the containers of a Pod as plain processes, with the Pod's volumes and in a network of its own.

    The constructor mounts the volumes and runs the init containers. ``objects`` are the Secrets, ConfigMaps and
    PersistentVolumeClaims of the Pod's namespace. Volumes are in memory. A claim of the class ``disk`` gets a folder of
    this machine instead, and a claim of the class ``device`` gets a ``Disk``.

    For commands in its containers, a Pod also stands in for the client of its cluster.
    """

    def __init__(self, folder: Path, context: str, network: Network, body: Body, objects: Sequence[Body]) -> None:
        self.context, self.network, self.body = context, network, body
        self.name: str = body["metadata"]["name"]
        self.folder = folder / self.name
        self.objects = {(each["kind"], each["metadata"]["name"]): each for each in objects}
        (self.folder / "etc").mkdir(parents=True)
        self.set_services({})
        self.disks: dict[str, Disk] = {}
        self.volumes = {each["name"]: self._mount(each) for each in body["spec"].get("volumes", [])}
        for spec in body["spec"].get("initContainers", []):
            assert Container(self, spec).run_once() == 0, f"{spec['name']} has failed"
        self.containers = {each["name"]: Container(self, each) for each in body["spec"]["containers"]}

    def _mount(self, volume: Body) -> Path:
        path: Path = self.folder / "volumes" / volume["name"]
        path.mkdir(parents=True)
        group = self.body["spec"].get("securityContext", {}).get("fsGroup", 0)
        if source := volume.get("configMap"):
            data = self.objects["ConfigMap", source["name"]]["data"]
            for item in source.get("items") or [{"key": key, "path": key} for key in data]:
                file = path / item["path"]
                file.parent.mkdir(exist_ok=True)
                file.write_text(data[item["key"]])
                file.chmod(source.get("defaultMode", 0o644))
            return path
        if source := volume.get("secret"):
            for name, text in self.objects["Secret", source["secretName"]]["data"].items():
                (path / name).write_bytes(base64.b64decode(text))
                (path / name).chmod(source.get("defaultMode", 0o644))
                os.chown(path / name, 0, group)
            return path
        options = f"mode=2777,gid={group}"
        if "emptyDir" not in volume:
            claim = self._find_claim(volume)["spec"]
            size = parse_size(claim["resources"]["requests"]["storage"])
            if claim.get("storageClassName") == "disk":
                os.chown(path, 0, group)
                path.chmod(0o2777)
                return path
            if claim.get("storageClassName") == DEVICE:
                self.disks[volume["name"]] = Disk(self.network, path, size)
                self.network.run("chgrp", str(group), str(path))
                self.network.run("chmod", "2777", str(path))
                self.network.run("sync", "--file-system", str(path))
                return path
            options += f",size={size}"
        self.network.run("mount", "-t", "tmpfs", "-o", options, "volume", str(path))
        return path

    def _find_claim(self, volume: Body) -> Any:
        if "ephemeral" in volume:
            return volume["ephemeral"]["volumeClaimTemplate"]
        return self.objects["PersistentVolumeClaim", volume["persistentVolumeClaim"]["claimName"]]

    def find_volume(self, name: str) -> Path:
        """Return the path at which this process can reach the files of the Pod's volume with this name."""
        return Path(f"/proc/{self.network.pid}/root{self.volumes[name]}")

    def look_up(self, source: Body) -> str:
        """Return the value of a variable's ``valueFrom``, which refers to a Secret or to a field of the Pod."""
        if reference := source.get("secretKeyRef"):
            return base64.b64decode(self.objects["Secret", reference["name"]]["data"][reference["key"]]).decode()
        section, key = source["fieldRef"]["fieldPath"].split(".")
        return str({**self.body, "status": {"podIP": self.network.address}}[section][key])

    def set_services(self, addresses: Mapping[tuple[str, str], str]) -> None:
        """Make the names of Services resolve in the Pod, by writing its ``/etc/hosts`` and ``/etc/resolv.conf``.

        ``addresses`` maps the name and the namespace of each Service to its address. The files take the place of the
        cluster's DNS. A container gets them when it starts.
        """
        own, lines = self.body["metadata"]["namespace"], ["127.0.0.1 localhost"]
        for (name, namespace), address in addresses.items():
            short = [name] if namespace == own else []
            lines.append(" ".join([address, f"{name}.{namespace}.{DOMAIN}", f"{name}.{namespace}.svc", *short]))
        (self.folder / "etc/hosts").write_text("\n".join([*lines, ""]))
        (self.folder / "etc/resolv.conf").write_text(f"search {own}.{DOMAIN} {DOMAIN}\nnameserver 127.0.0.1\n")

    def start(self) -> None:
        """Start all containers of the Pod, without waiting for them."""
        for container in self.containers.values():
            container.start()

    def stop(self) -> None:
        """Kill all containers of the Pod, and keep its network and its volumes."""
        for container in self.containers.values():
            container.stop()

    def delete(self) -> None:
        """End all containers of the Pod, and remove its network and the mounts of its volumes."""
        for container in self.containers.values():
            container.end_restarts()
        self.network.close()

    def execute(
        self, _namespace: str, _pod: str, container: str, command: Sequence[str], timeout: float, stdin: str = ""
    ) -> tuple[int, str]:
        """Run a command in a container as ``Client.execute`` does, and return the exit code and the output.

        Raises ApiError if the container does not run, or if the command takes longer than ``timeout`` seconds.
        """
        result = self.containers[container].execute(command, timeout, stdin)
        if result is None:
            raise ApiError(self.context, "execute in", self.name, f"no answer of container {container}")
        return result
