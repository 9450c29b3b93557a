"""Test the lab's use of cgroups of version 2, also on a machine where version 1 controls the processes."""

import subprocess
import time
from collections.abc import Iterator

import pytest

from helpers.waiting import wait_until
from lab import system
from lab.cluster import cgroups

NAME = "kubeblocks-lab/tcgroup/node"


@pytest.fixture
def cgroup2(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Let the lab see only the cgroup hierarchy of version 2, or skip the test if that is not mounted.

    The cgroup of the test is removed with its processes before and after the test.
    """
    unified = system.cgroup_hierarchies().get("unified")
    if unified is None:
        pytest.skip("cgroup version 2 is not mounted")
    monkeypatch.setattr(cgroups, "cgroup_hierarchies", lambda: {"unified": unified})
    monkeypatch.setattr(cgroups, "uses_cgroup2", lambda: True)
    cgroups.kill(NAME)
    yield
    cgroups.kill(NAME)


def is_counting(process: subprocess.Popen[str]) -> bool:
    """Return whether this process gets processor time within the next 0.2 seconds."""
    times = []
    for _ in range(2):
        with open(f"/proc/{process.pid}/schedstat") as file:  # noqa: PTH123 - not a regular file
            times.append(file.read())
        time.sleep(0.2)
    return times[0] != times[1]


@pytest.mark.usefixtures("cgroup2")
def test_freeze_and_kill() -> None:
    cgroups.create(f"{NAME}/system")
    (folder,) = cgroups.folders(f"{NAME}/system")
    script = f"echo $$ > {folder}/cgroup.procs; while :; do :; done"
    with subprocess.Popen(["sh", "-c", script], text=True) as process:
        wait_until(lambda: cgroups.processes(NAME) == {process.pid})
        assert (cgroups.is_frozen(NAME), is_counting(process)) == (False, True)
        cgroups.freeze(NAME)
        assert (cgroups.is_frozen(NAME), is_counting(process)) == (True, False)
        cgroups.thaw(NAME)
        assert (cgroups.is_frozen(NAME), is_counting(process)) == (False, True)
        cgroups.freeze(NAME)
        cgroups.kill(NAME)  # also when it is frozen
        assert process.wait(10) == -9
    assert cgroups.folders(NAME) == []
