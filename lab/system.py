"""Run programs, and check and provide what the lab needs of this machine: packages, cgroups and limits."""

import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path

from lab.settings import CILIUM, ROUTES, LabError

_CGROUPS = Path("/sys/fs/cgroup")

# Debian package → a file that it installs.
PACKAGES = {
    "bash-static": "/bin/bash-static",
    "busybox-static": "/bin/busybox",
    "conntrack": "/usr/sbin/conntrack",
    "containerd": "/usr/bin/containerd",
    "containernetworking-plugins": "/usr/lib/cni/ptp",
    "e2fsprogs": "/sbin/mkfs.ext4",
    "haproxy": "/usr/sbin/haproxy",
    "iproute2": "/sbin/ip",
    "iptables": "/usr/sbin/iptables-restore",
    "iputils-ping": "/bin/ping",
    "mount": "/bin/mount",
    "procps": "/sbin/sysctl",
    "runc": "/usr/sbin/runc",
    "util-linux": "/usr/bin/unshare",
}
POSTGRESQL, IMAGE_REGISTRY, JDBC, BROWSER, FALSE_CLOCK = "postgresql", "registry", "jdbc", "browser", "false clock"
JDBC_DRIVER = "/usr/share/java/postgresql.jar"
_FONT = "/usr/share/fonts/truetype/dejavu/DejaVuSans.ttf"
_MORE_PACKAGES = {
    # Cilium's agent compiles BPF programs and runs ipset, and the tests of the mesh run Python.
    CILIUM: {"clang-19": "/usr/bin/clang-19", "ipset": "/usr/sbin/ipset", "python3": "/usr/bin/pydoc3"},
    POSTGRESQL: {"curl": "/usr/bin/curl", "python3": "/usr/bin/pydoc3"},
    JDBC: {"default-jdk-headless": "/usr/bin/javac", "libpostgresql-jdbc-java": JDBC_DRIVER},
    BROWSER: {"chromium": "/usr/bin/chromium", "chromium-driver": "/usr/bin/chromedriver", "fonts-dejavu-core": _FONT},
    FALSE_CLOCK: {"faketime": "/usr/bin/faketime"},
    IMAGE_REGISTRY: {"docker-registry": "/usr/bin/docker-registry"},
}
# Debian runs this program before it starts the service of a new package.
POLICY = Path("/usr/sbin/policy-rc.d")


def run(
    command: Sequence[str],
    *,
    what: str,
    stdin: str | None = None,
    check: bool = True,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    errors: Path | None = None,
) -> subprocess.CompletedProcess[str]:
    """Run a program until it ends, and return its exit code and its output as text.

    If the program fails and ``check`` is set, raises LabError with the message "cannot <what>: …". ``errors`` is a file
    for the program's error output, which others can read while the program runs.
    """
    with errors.open("w") if errors else nullcontext(subprocess.PIPE) as stderr:
        result = subprocess.run(  # noqa: PLW1510 - checked below, with a better message
            list(command), input=stdin, text=True, stdout=subprocess.PIPE, stderr=stderr, cwd=cwd, env=env
        )
    if errors:
        result.stderr = errors.read_text()
    if check and result.returncode != 0:
        reason = (result.stderr or result.stdout).strip()[-2000:] or f"exit code {result.returncode}"
        raise LabError(f"cannot {what}: {reason} ({' '.join(command[:4])} …)")
    return result


def require_root() -> None:
    """Raise LabError unless this process runs as root."""
    if os.geteuid() != 0:
        raise LabError(
            "the lab needs root to create network namespaces, mounts and cgroups, but the user ID is "
            f"{os.geteuid()}. Run it as root, for example with sudo -E"
        )


def raise_limits() -> list[str]:
    """Increase the kernel's inotify limits if they are too low, and return the changes as ``name=value``.

    Each kubelet and containerd uses inotify instances: the default of 128 per user is enough for about eight nodes. The
    limits stay raised after the lab has ended, because other programs may need them by then.
    """
    raised = []
    for name, minimum in (("max_user_instances", 8192), ("max_user_watches", 524288)):
        path = Path("/proc/sys/fs/inotify") / name
        if int(path.read_text()) < minimum:
            path.write_text(str(minimum))
            raised.append(f"fs.inotify.{name}={minimum}")
    return raised


def require_cgroups() -> None:
    """Raise LabError unless this machine uses cgroups of version 2, or has the freezer of version 1."""
    hierarchies = cgroup_hierarchies()
    if "freezer" not in hierarchies and not uses_cgroup2():
        raise LabError(
            "the lab needs cgroups, either version 2 in /sys/fs/cgroup or the hierarchies of version 1, but it found "
            f"{', '.join(hierarchies) or 'none'}. Run it on a machine or in a virtual machine, not in a container"
        )


def uses_cgroup2() -> bool:
    """Return whether this machine uses only cgroups of version 2, mounted at ``/sys/fs/cgroup``.

    Otherwise each controller has a hierarchy of version 1.
    """
    return cgroup_hierarchies().get("unified") == _CGROUPS


def cgroup_hierarchies() -> dict[str, Path]:
    """Return the folders of the mounted cgroup hierarchies, by their names.

    The hierarchies of version 1 have names such as ``freezer`` or ``cpu,cpuacct``. That of version 2 is ``unified``.
    """
    hierarchies = {}
    for line in Path("/proc/mounts").read_text().splitlines():
        _, path, kind, *_ = line.split()
        folder = Path(path)
        if kind in ("cgroup", "cgroup2") and folder.is_relative_to(_CGROUPS):
            hierarchies["unified" if kind == "cgroup2" else folder.name] = folder
    return hierarchies


def missing_packages(purpose: str) -> list[str]:
    """Return the names of the Debian packages that are needed for this purpose and are not installed.

    ``purpose`` is a network of the lab, or a constant such as ``POSTGRESQL``. The packages that every lab needs always
    count. A package counts as installed if one known file of it exists.
    """
    packages = PACKAGES | _MORE_PACKAGES.get(purpose, {})
    return [name for name, file in sorted(packages.items()) if not Path(file).exists()]


def install_packages(purpose: str = ROUTES) -> list[str]:
    """Install the missing Debian packages for a network or another purpose, and return their names.

    Raises LabError if packages are missing and cannot be installed, for example without root or without apt-get.
    """
    missing = missing_packages(purpose)
    if not missing:
        return []
    require_root()
    if shutil.which("apt-get") is None:
        raise LabError(
            f"these packages are missing: {', '.join(missing)}. There is no apt-get here: install them yourself"
        )
    env = dict(os.environ, DEBIAN_FRONTEND="noninteractive")
    run(["apt-get", "update"], what="update Debian's package lists", env=env)
    command = ["apt-get", "install", "-y", "--no-install-recommends", *missing]
    with no_services_started():
        run(command, what=f"install {', '.join(missing)}", env=dict(env, RUNLEVEL="1"))
    remaining = missing_packages(purpose)
    if remaining:
        raise LabError(f"apt-get succeeded, but these packages are still missing: {', '.join(remaining)}")
    return missing


@contextmanager
def no_services_started() -> Iterator[None]:
    """Prevent Debian from starting the services of packages that are installed during the block.

    The lab needs only the programs of packages such as containerd and HAProxy. RUNLEVEL=1 is not enough, because
    systemd ignores it, so a ``policy-rc.d`` is written. An existing policy is kept. The lab's policy has no effect
    after this process has ended, even if the process was killed.
    """
    if POLICY.exists():
        yield
        return
    POLICY.write_text(f"#!/bin/sh\n# lab build installs packages.\n[ -d /proc/{os.getpid()} ] || exit 0\nexit 101\n")
    POLICY.chmod(0o755)
    try:
        yield
    finally:
        POLICY.unlink()
