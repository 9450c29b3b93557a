"""Programs of Debian 13 with their own libraries, where those of Debian 12 are too old."""

from __future__ import annotations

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
    """``path``: in its package. ``packages``: that one, and those of its libraries besides the C library."""

    path: str
    packages: Sequence[str]

    @property
    def name(self) -> str:
        return Path(self.path).name

    @property
    def folder(self) -> Path:
        return build_path("packages", self.name, self._key())

    def install(self, log: Log) -> None:
        build_once("packages", self.name, self._key(), self._install, log)

    def make_command(self, folder: Path | None = None) -> list[str]:
        """By default for this machine. The loader has the name of the program, so that its process has that too."""
        folder = folder or self.folder
        return [str(folder / self.name), "--library-path", str(folder), str(folder / "program")]

    def list_files(self, path: str) -> Files:
        """For an image with a shell, in which it is to have this path."""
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
    """From the mirror of this machine. apt checks the signatures, and keeps its state in this folder."""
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
