"""Unpack the lab's images once into a data folder of containerd, which is copied to each new node."""

import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from lab.build.images import archives
from lab.build.store import Log, build_once, build_path, content_key
from lab.settings import CILIUM, ROUTES, LabError
from lab.system import run

# Subfolders of a build and of a node's data: containerd's own data, and an empty file for each imported image.
STORE, MARKS = "containerd", "images"
_TIMEOUT = 120.0


def _get_name(network: str) -> str:
    return f"images-{CILIUM if network == CILIUM else ROUTES}"


def unpack(network: str, log: Log) -> Path:
    """Unpack the images of a lab with this network unless the cache has them, and return their folder.

    The images must have been built.
    """
    return build_once("unpacked", _get_name(network), _key(network), partial(_unpack, network), log)


def copy_images(network: str, data: Path) -> None:
    """Copy the unpacked images from the cache into the data folder of a new node.

    Does nothing if the node has data of containerd already, or if the images have not been unpacked yet. On the same
    file system, the files of the images are hard links, because containerd never changes them. Folders and containerd's
    database files are really copied.
    """
    source, target = build_path("unpacked", _get_name(network), _key(network)), data / STORE
    if target.exists() or not source.is_dir():
        return
    partial_copy = data / ".unpacked"
    shutil.rmtree(partial_copy, ignore_errors=True)
    links = ["--link"] if source.stat().st_dev == data.stat().st_dev else []
    run(["cp", "--archive", *links, str(source), str(partial_copy)], what=f"copy the images to {data}")
    for database in partial_copy.rglob("*.db"):
        copy = database.with_suffix(".own")
        shutil.copy2(database, copy)
        copy.replace(database)
    (partial_copy / STORE).rename(target)
    (partial_copy / MARKS).rename(data / MARKS)
    partial_copy.rmdir()


def _key(network: str) -> str:
    version = run(["containerd", "--version"], what="read the version of containerd").stdout
    return content_key([version, *(archive.parent.name for archive in archives(network))])


def _unpack(network: str, folder: Path) -> None:
    (folder / MARKS).mkdir()
    with tempfile.TemporaryDirectory() as state, _containerd(folder / STORE, Path(state)) as socket:
        for archive in archives(network):
            command = [*image_command(socket), "import", str(archive)]
            run(command, what=f"unpack image {archive.parent.name}")
            (folder / MARKS / archive.parent.name).touch()
    shutil.rmtree(folder / STORE / "io.containerd.grpc.v1.introspection")  # an ID, which must differ between nodes


def image_command(socket: Path) -> list[str]:
    """Return the first words of a ``ctr images`` command for the images that the kubelet sees at this socket."""
    return ["ctr", "--address", str(socket), "--namespace", "k8s.io", "images"]


@contextmanager
def _containerd(root: Path, state: Path) -> Iterator[Path]:
    """Run a containerd without the CRI plugin, and yield its socket."""
    socket, configuration = state / "containerd.sock", state / "containerd.toml"
    configuration.write_text(
        f'version = 2\nroot = "{root}"\nstate = "{state}/state"\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n'
        f'[grpc]\naddress = "{socket}"\n'
    )
    log = (state / "log").open("w")
    with log, subprocess.Popen(["containerd", "--config", str(configuration)], stdout=log, stderr=log) as process:
        try:
            deadline = time.monotonic() + _TIMEOUT
            while run(["ctr", "--address", str(socket), "version"], what="reach containerd", check=False).returncode:
                if process.poll() is not None or time.monotonic() > deadline:
                    output = (state / "log").read_text()[-1000:]
                    raise LabError(f"cannot unpack the images: containerd did not start. Its log ends with: {output}")
                time.sleep(0.1)
            yield socket
        finally:
            process.terminate()
