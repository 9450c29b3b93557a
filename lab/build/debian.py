"""List the files of this machine's Debian packages that go into the lab's images."""

import os
import re
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from lab.system import run

BUSYBOX = Path("/bin/busybox")
BASH = Path("/bin/bash-static")
PYTHON = Path("/usr/bin/python3")
# Parts of Python's library that the lab's images do not need.
_UNUSED = {"__pycache__", "distutils", "ensurepip", "idlelib", "lib2to3", "pydoc_data", "test", "tkinter"}

Files = dict[str, Path | str]  # path in an image → file on this machine, or a str as the target of a symbolic link


def busybox(folder: str = "bin") -> Files:
    """Return the files that put BusyBox into this folder of an image, with a symbolic link for each applet."""
    applets = run([str(BUSYBOX), "--list"], what="list the applets of busybox").stdout.split()
    return {f"{folder}/busybox": BUSYBOX, **{f"{folder}/{name}": "busybox" for name in applets if name != "busybox"}}


def python() -> Files:
    """Return the files that put Debian's Python into an image, with its standard library and shared libraries."""
    program = PYTHON.resolve()
    library = Path("/usr/lib") / program.name
    modules = [path for path in sorted(library.rglob("*")) if path.is_file() and not _is_unused(path, library)]
    plugins = [path for path in modules if path.suffix == ".so"]
    # The C library loads libgcc_s if a thread still runs when Python ends. Without it, the process aborts.
    (libc,) = (Path(path) for path in libraries(program).values() if Path(path).name == "libc.so.6")
    return {
        **with_libraries([program, *plugins, libc.with_name("libgcc_s.so.1")]),
        **{str(path).lstrip("/"): path for path in modules},
        str(PYTHON).lstrip("/"): program.name,
    }


def _is_unused(path: Path, library: Path) -> bool:
    parts = path.relative_to(library).parts
    return bool(_UNUSED.intersection(parts)) or parts[0].startswith("config-")


def with_libraries(programs: Iterable[Path]) -> Files:
    """Return the files that put these programs or plugins into an image, with their shared libraries.

    Each file has the same path in the image as on this machine.
    """
    return {
        name: path
        for program in programs
        for name, path in ({os.path.normpath(program).lstrip("/"): program} | libraries(program)).items()
    }


@cache
def libraries(program: Path) -> Files:
    """Return the files that put a program's shared libraries and its loader into an image.

    Each file has the same path in the image as on this machine. The program itself is not included.
    """
    # The loader's cache may name other folders, such as that of a newer compiler. An image would not search those.
    command = [*_find_loader(PYTHON), "--inhibit-cache", "--list", str(program)]
    output = run(command, what=f"list the libraries of {program}", env={}).stdout
    # A program without libraries can need the loader too, but the loader does not list itself then.
    paths = [*re.findall(r"(?:=> )?(/\S+) \(0x", output), *_find_loader(program)]
    return {os.path.normpath(path).lstrip("/"): Path(os.path.normpath(path)) for path in paths}


def _find_loader(program: Path) -> list[str]:
    """Return a list with the path of the loader that a program names, which is empty for a library."""
    with program.open("rb") as file:
        return re.findall(r"/lib\w*/ld-[\w.-]+", file.read(4096).decode("latin-1"))[:1]
