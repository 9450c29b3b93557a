"""List, freeze and kill all processes of a node by means of cgroups of version 1 or 2.

The name of a cgroup is its path below the root of a hierarchy, such as ``kubeblocks-lab/lab/k8s-1``.
"""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from lab.settings import LabError
from lab.system import cgroup_hierarchies, uses_cgroup2

# The processor weight of all labs together, as a multiple of the default that other processes have. With equal weights,
# one busy playbook would get as much processor time as all labs, and slow down their etcd.
_WEIGHT = 8
# The controllers that the kubelet uses.
_CONTROLLERS = ("cpuset", "cpu", "memory", "hugetlb", "pids")


def create(name: str) -> None:
    """Create the cgroup and its parents in all hierarchies, and give the topmost parent more processor time.

    Raises LabError if the controllers of version 2 cannot be enabled, as is usual in a container.
    """
    for hierarchy in cgroup_hierarchies().values():
        folder = hierarchy
        for part in Path(name).parts:
            parent, folder = folder, folder / part
            if uses_cgroup2():
                _enable_controllers(parent)
            folder.mkdir(exist_ok=True)
            if not uses_cgroup2():
                _copy_processors(parent, folder)
        top = hierarchy / Path(name).parts[0]
        for setting, default in ((top / "cpu.shares", 1024), (top / "cpu.weight", 100)):
            if setting.exists():
                setting.write_text(str(_WEIGHT * default))


def _enable_controllers(folder: Path) -> None:
    """Make the kubelet's controllers available in the children of a cgroup of version 2."""
    available = (folder / "cgroup.controllers").read_text().split()
    enabled = (folder / "cgroup.subtree_control").read_text().split()
    missing = [f"+{name}" for name in _CONTROLLERS if name in available and name not in enabled]
    if not missing:
        return
    try:
        (folder / "cgroup.subtree_control").write_text(" ".join(missing))
    except OSError as error:
        raise LabError(
            f"cannot enable the controllers {' '.join(missing)} in {folder}: {error.strerror}. "
            "Containers often forbid this: run the lab on a machine or in a virtual machine"
        ) from error


def _copy_processors(parent: Path, folder: Path) -> None:
    """Give a new cgroup of version 1 the processors and memory nodes of its parent, because it starts with none."""
    for attribute in ("cpuset.cpus", "cpuset.mems"):
        setting = folder / attribute
        if setting.exists() and not setting.read_text().strip():
            setting.write_text((parent / attribute).read_text())


def folders(name: str) -> list[Path]:
    """Return the folder of the cgroup in each hierarchy that has it."""
    return [hierarchy / name for hierarchy in cgroup_hierarchies().values() if (hierarchy / name).is_dir()]


def processes(name: str) -> set[int]:
    """Return the IDs of all processes in the cgroup and its children, in all hierarchies."""
    return {pid for folder in folders(name) for pid in _processes_below(folder)}


def _processes_below(folder: Path) -> Iterator[int]:
    for path in _tree(folder):
        with suppress(OSError):
            yield from map(int, (path / "cgroup.procs").read_text().split())


def _tree(folder: Path) -> list[Path]:
    """Return the folder and all folders below it, parents first.

    A cgroup that disappears in the meantime is left out.
    """
    return [Path(path) for path, _, _ in os.walk(folder)]


def freeze(name: str) -> None:
    """Suspend all processes of the cgroup, and wait until the kernel reports it as frozen.

    Does nothing if the cgroup does not exist. Raises LabError after 60 seconds.
    """
    _set_frozen(name, frozen=True)


def thaw(name: str) -> None:
    """Let the processes of a frozen cgroup continue, and wait until the kernel confirms that.

    Does nothing if the cgroup does not exist. Raises LabError after 60 seconds.
    """
    _set_frozen(name, frozen=False)


def is_frozen(name: str) -> bool:
    """Return whether the cgroup exists and is frozen or being frozen."""
    state = _freezer(name)
    return state.exists() and state.read_text().strip() not in ("0", "THAWED")


def _freezer(name: str) -> Path:
    """Return the path of the control file that freezes and thaws the cgroup."""
    if uses_cgroup2():
        return cgroup_hierarchies()["unified"] / name / "cgroup.freeze"
    return cgroup_hierarchies()["freezer"] / name / "freezer.state"


def _set_frozen(name: str, *, frozen: bool, timeout: float = 60.0) -> None:
    state = _freezer(name)
    if not state.exists():
        return
    if uses_cgroup2():
        target, report, expected = str(int(frozen)), state.with_name("cgroup.events"), f"frozen {int(frozen)}"
    else:
        target = expected = "FROZEN" if frozen else "THAWED"
        report = state
    deadline = time.monotonic() + timeout
    while True:
        state.write_text(target)
        current = report.read_text().splitlines()
        if expected in current:
            return
        if time.monotonic() > deadline:
            raise LabError(f"cannot change cgroup {name} to {expected}: it is still {', '.join(current)}")
        time.sleep(0.02)


def kill(name: str, timeout: float = 120.0) -> None:
    """Kill all processes of the cgroup and its children, and remove the cgroup.

    Does nothing if the cgroup does not exist. Raises LabError if processes still run after ``timeout`` seconds.
    """
    if not folders(name):
        return
    thaw(name)
    deadline = time.monotonic() + timeout
    while pids := processes(name):
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        if time.monotonic() > deadline:
            raise LabError(f"cannot kill the processes {sorted(pids)} of cgroup {name}: they still run after SIGKILL")
        time.sleep(0.02)
    remove(name)


def remove(name: str) -> None:
    """Remove a cgroup without processes, with its children, and then its two nearest parents if they are empty."""
    for folder in folders(name):
        for path in reversed(_tree(folder)):
            _remove_one(path)
        with suppress(OSError):
            folder.parent.rmdir()
            folder.parent.parent.rmdir()


def _remove_one(path: Path, tries: int = 1500) -> None:
    for _ in range(tries):
        try:
            path.rmdir()
        except FileNotFoundError:
            return
        except OSError:
            time.sleep(0.02)  # busy until the kernel has removed the killed processes
        else:
            return
