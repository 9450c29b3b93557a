"""The PgBouncer of Debian 13, with its own libraries. That of Debian 12 is older than this collection allows."""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path

from lab.build.debian import Files
from lab.build.store import Log, build_once, build_path, content_key
from lab.system import run

_RELEASE = "trixie"
_PACKAGES = (
    *("pgbouncer", "libc6", "libcares2", "libevent-2.1-7t64", "libpam0g", "libssl3t64", "libsystemd0"),
    *("libaudit1", "libcap-ng0", "libcap2", "libzstd1", "zlib1g"),
)
_FOLDER = "opt/pgbouncer"
# The loader has the name of the program, so that its process has that too.
_START = f'#!/bin/sh\nexec /{_FOLDER}/pgbouncer --library-path /{_FOLDER} /{_FOLDER}/program "$@"\n'
_KEY = content_key([_RELEASE, *_PACKAGES, _START])


def install(log: Log) -> None:
    build_once("packages", "pgbouncer", _KEY, _install, log)


def list_files() -> Files:
    """For an image."""
    files: Files = {f"{_FOLDER}/{path.name}": path for path in build_path("packages", "pgbouncer", _KEY).iterdir()}
    return files | {"usr/sbin/pgbouncer": f"/{_FOLDER}/start"}


def _install(folder: Path) -> None:
    with tempfile.TemporaryDirectory() as temporary:
        root = Path(temporary, "root")
        for package in _download(Path(temporary)):
            run(["dpkg-deb", "--extract", str(package), str(root)], what=f"unpack {package.name}")
        (loader,) = root.glob("usr/lib/*/ld-linux*")
        program = root / "usr/sbin/pgbouncer"
        listed = run([str(loader), "--library-path", str(loader.parent), "--list", str(program)], what="list libraries")
        for library in re.findall(r"^\s*(lib\S+) => (\S+)", listed.stdout, re.MULTILINE):
            shutil.copy(library[1], folder / library[0])
        shutil.copy(loader, folder / "pgbouncer")
        shutil.copy(program, folder / "program")
    (folder / "start").write_text(_START)


def _download(folder: Path) -> list[Path]:
    """From the mirror of this machine. apt checks the signatures, and keeps its state in this folder."""
    run(["apt-get", "update"], what="read the lists of Debian packages", check=False)
    address = run(["apt-get", "download", "--print-uris", "hello"], what="find the mirror of Debian").stdout
    (folder / "lists" / "partial").mkdir(parents=True)
    (folder / "sources.list").write_text(f"deb {address.strip(chr(39)).partition('/pool/')[0]} {_RELEASE} main\n")
    settings = {"Dir::Etc::SourceList": "sources.list", "Dir::Etc::SourceParts": "none", "Dir::State::Lists": "lists"}
    options = [f"--option={name}={folder / path}" for name, path in (settings | {"Dir::Cache": ""}).items()]
    options.append("--option=Dir::State::status=/dev/null")
    run(["apt-get", *options, "update"], what=f"read the packages of Debian {_RELEASE}")
    run(["apt-get", *options, "download", *_PACKAGES], what="download PgBouncer", cwd=folder)
    return sorted(folder.glob("*.deb"))
