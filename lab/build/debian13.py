"""Provide programs of Debian 13 with their own libraries, where the versions in Debian 12 are too old."""

import re
import shutil
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from lab.build.debian import Files
from lab.build.store import Log, build_once, build_path, content_key
from lab.system import run

_RELEASE = "trixie"


@dataclass(frozen=True)
class Program:
    """Describe a program of Debian 13, and unpack it into the cache with its libraries and its loader."""

    path: str  # the path of the program in its package
    packages: Sequence[str]  # that package, and the packages of its libraries besides the C library

    @property
    def name(self) -> str:
        """Return the file name of the program, such as ``pgbouncer``."""
        return Path(self.path).name

    @property
    def folder(self) -> Path:
        """Return the folder in the cache into which ``install`` puts the program and its libraries."""
        return build_path("packages", self.name, self._key())

    def install(self, log: Log) -> None:
        """Download the packages of Debian 13 and copy the program and its libraries into the cache, if necessary."""
        build_once("packages", self.name, self._key(), self._install, log)

    def make_command(self, folder: Path | None = None) -> list[str]:
        """Return the command that runs the program from this folder with its own loader and libraries.

        The default is the folder in this machine's cache. The loader's file has the name of the program, so that the
        process has that name too.
        """
        folder = folder or self.folder
        return [str(folder / self.name), "--library-path", str(folder), str(folder / "program")]

    def list_files(self, path: str) -> Files:
        """Return the files that put the program and its libraries into an image, as a command at this path.

        The image needs a shell, because ``path`` is a symbolic link to a script.
        """
        files: Files = {f"opt/{self.name}/{each.name}": each for each in self.folder.iterdir()}
        return files | {path: f"/opt/{self.name}/start"}

    def _make_script(self) -> str:
        return f'#!/bin/sh\nexec {" ".join(self.make_command(Path("/opt", self.name)))} "$@"\n'

    def _key(self) -> str:
        return content_key([_RELEASE, *self.packages, self._make_script()])

    def _install(self, folder: Path) -> None:
        with tempfile.TemporaryDirectory() as temporary:
            root = Path(temporary, "root")
            for package in _download(Path(temporary), [*self.packages, "libc6"]):
                run(["dpkg-deb", "--extract", str(package), str(root)], what=f"unpack {package.name}")
            (loader,) = root.glob("usr/lib/*/ld-linux*")
            command = [str(loader), "--library-path", str(loader.parent), "--list", str(root / self.path)]
            for name, path in re.findall(r"^\s*(lib\S+) => (\S+)", run(command, what="list libraries").stdout, re.M):
                shutil.copy(path, folder / name)
            shutil.copy(loader, folder / self.name)
            shutil.copy(root / self.path, folder / "program")
        (folder / "start").write_text(self._make_script())


def _download(folder: Path, packages: Sequence[str]) -> list[Path]:
    """Download packages of Debian 13 from this machine's mirror into the folder, and return their files.

    apt checks the signatures, and keeps its state for Debian 13 in the same folder.
    """
    run(["apt-get", "update"], what="read the lists of Debian packages", check=False)
    address = run(["apt-get", "download", "--print-uris", "hello"], what="find the mirror of Debian").stdout
    (folder / "lists" / "partial").mkdir(parents=True)
    (folder / "sources.list").write_text(f"deb {address.strip(chr(39)).partition('/pool/')[0]} {_RELEASE} main\n")
    settings = {"Dir::Etc::SourceList": "sources.list", "Dir::Etc::SourceParts": "none", "Dir::State::Lists": "lists"}
    options = [f"--option={name}={folder / path}" for name, path in (settings | {"Dir::Cache": ""}).items()]
    options.append("--option=Dir::State::status=/dev/null")
    run(["apt-get", *options, "update"], what=f"read the packages of Debian {_RELEASE}")
    run(["apt-get", *options, "download", *packages], what=f"download {packages[0]}", cwd=folder)
    return sorted(folder.glob("*.deb"))


_OF_PGBOUNCER = ("libcares2", "libevent-2.1-7t64", "libpam0g", "libssl3t64", "libsystemd0", "libaudit1", "libcap-ng0")
PGBOUNCER = Program("usr/sbin/pgbouncer", ("pgbouncer", *_OF_PGBOUNCER, "libcap2", "libzstd1", "zlib1g"))
EXPORTER = Program("usr/bin/prometheus-postgres-exporter", ("prometheus-postgres-exporter",))
PROMETHEUS = Program("usr/bin/prometheus", ("prometheus",))
PROMTOOL = Program("usr/bin/promtool", ("promtool",))
