"""Make stand-ins for Zalando's image Spilo and the images of HAProxy, rclone and the exporter from packages.

The stand-ins have the paths, users and commands of the public images, as far as the collection uses them.
"""

import shutil
import sys
from functools import cache
from pathlib import Path

from lab.build.debian import BASH, PYTHON, Files, busybox, libraries, python, with_libraries
from lab.build.debian13 import EXPORTER, PGBOUNCER
from lab.build.oci import NOBODY, Image
from lab.build.packages import Packages
from lab.build.store import Log, build_once, build_path, content_key
from lab.system import POSTGRESQL, install_packages, run

SERVERS = tuple(
    Packages(f"postgresql-{major}", (f"postgresql =={major}.{minor}",), f"/usr/lib/postgresql/{major}")
    for major, minor in ((14, 23), (18, 6))
)
OLDER_SERVER = Packages("postgresql-older", ("postgresql ==18.4",), "/usr/lib/postgresql/18")
RCLONE = Packages("rclone", ("rclone ==1.73.3",))
_REQUIREMENTS = ("patroni[etcd3]==4.1.0", "psycopg2-binary==2.9.13")  # Spilo has this Patroni
_TEXTS = {
    "etc/passwd": "root:x:0:0::/:/bin/sh\npostgres:x:101:103::/home/postgres:/bin/bash\n",
    "etc/group": "root:x:0:\npostgres:x:103:\n",
}
_SITE_PACKAGES = "usr/lib/python3/dist-packages"
_LOCALE = Path("/usr/lib/locale/C.utf8")
# Packages of conda-forge and wheels are built for an older glibc, which had these as libraries of their own.
_GLIBC = ("libdl.so.2", "libm.so.6", "libpthread.so.0", "libresolv.so.2", "librt.so.1", "libutil.so.1")
_KEY = content_key([*_REQUIREMENTS, *_TEXTS.values(), PYTHON.resolve().name, str(PYTHON.stat().st_size)])


def install(log: Log) -> None:
    """Install PostgreSQL 14 and 18, Patroni and PgBouncer into the cache, unless it has them.

    Also installs the Debian packages that they need on this machine. Raises LabError if a step fails.
    """
    install_packages(POSTGRESQL)
    PGBOUNCER.install(log)
    for server in SERVERS:
        server.install(log)
    build_once("packages", "patroni", _KEY, _install_patroni, log)


def _install_patroni(folder: Path) -> None:
    pip = [sys.executable, "-m", "pip", "--python", str(PYTHON), "install", "--no-compile"]
    run([*pip, "--target", str(folder / _SITE_PACKAGES), *_REQUIREMENTS], what="install Patroni")
    _compile(folder)
    (folder / "etc").mkdir()
    for name, text in _TEXTS.items():
        (folder / name).write_text(text)


def _compile(folder: Path) -> None:
    """Compile the Python files in the folder and Python's standard library to bytecode, as packages do.

    Without the bytecode, each start takes five times as long.
    """
    for name, source in python().items():
        if name.endswith(".py") and isinstance(source, Path):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, folder / name)
    # Files in an image have no modification times, so the bytecode must be checked by a hash.
    options = ["-q", "--invalidation-mode=checked-hash", "-s", str(folder), "-p", "/"]
    run([str(PYTHON), "-m", "compileall", *options, str(folder)], what="compile the library of Python")


def _list_files(folder: Path, target: str, *patterns: str) -> Files:
    return {
        str(target / path.relative_to(folder)).lstrip("/"): str(path.readlink()) if path.is_symlink() else path
        for pattern in patterns
        for path in folder.glob(pattern)
        if path.is_file()
    }


@cache
def _spilo(servers: tuple[Packages, ...] = SERVERS) -> Files:
    glibc = next(Path(path).parent for name, path in libraries(PYTHON.resolve()).items() if name.endswith("/libc.so.6"))
    files: Files = busybox() | python() | {"bin/bash": BASH, "usr/bin/psql": f"{servers[-1].prefix}/bin/psql"}
    files |= with_libraries([Path("/usr/bin/curl"), *(glibc / name for name in _GLIBC)])
    files |= PGBOUNCER.list_files("usr/sbin/pgbouncer")
    files |= _list_files(_LOCALE, str(_LOCALE), "**/*") | _list_files(
        build_path("packages", "patroni", _KEY), "", "**/*"
    )
    files |= {f"usr/local/bin/{name}": f"/{_SITE_PACKAGES}/bin/{name}" for name in ("patroni", "patronictl")}
    shared = ("*", "extension/*", "timezonesets/*", "tsearch_data/*", "zoneinfo/**/*")
    for server in servers:
        patterns = ("bin/*", "lib/*.so*", *(f"share/{pattern}" for pattern in shared))
        files |= _list_files(server.programs.parent, server.prefix, *patterns)
    return files


def _haproxy() -> Files:
    program = Path("/usr/sbin/haproxy")
    return busybox() | libraries(program) | {"usr/local/bin/haproxy": program}


IMAGES = (Image("zalando/spilo-18:4.1-p2", _spilo), Image("library/haproxy:3.2.21-alpine", _haproxy))
# Only the tests of an update need this image, and they build it themselves.
OLDER_IMAGE = Image("zalando/spilo-18:4.1-p1", lambda: _spilo((OLDER_SERVER,)))
# The tests of backups build this image themselves.
RCLONE_IMAGE = Image("rclone/rclone:1.73.3", lambda: busybox() | {"usr/local/bin/rclone": RCLONE.programs / "rclone"})
# The tests of metrics build this image themselves.
EXPORTER_IMAGE = Image(
    "prometheuscommunity/postgres-exporter:v0.17.1",
    lambda: busybox() | EXPORTER.list_files("bin/postgres_exporter"),
    NOBODY,
    ("/bin/postgres_exporter",),
)
