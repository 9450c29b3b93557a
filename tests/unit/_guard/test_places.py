"""Test how the programs in a member's container find the processes of PostgreSQL in ``/proc``."""

import os
import resource
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import places
from helpers.waiting import wait_until

TITLE = "postgres: db walreceiver streaming 0/3000060"


@pytest.fixture
def receiver() -> Iterator[subprocess.Popen[bytes]]:
    """Start a process with the title of a WAL receiver, and yield it once that title can be found."""
    with subprocess.Popen([TITLE], executable="cat", stdin=subprocess.PIPE) as process:
        wait_until(lambda: process.pid in places.find_processes("walreceiver"), "the process has its title")
        yield process


def test_process_that_ends_during_the_search_is_left_out(
    receiver: subprocess.Popen[bytes], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that the search for processes skips a process that ends while it is being read.

    Linux reports ESRCH if a process ends after its folder in ``/proc`` was found. The test keeps that folder open to
    make this moment last.
    """
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as ended:
        folder = os.open(f"/proc/{ended.pid}", os.O_RDONLY)
    try:
        (tmp_path / str(ended.pid)).symlink_to(f"/proc/self/fd/{folder}")
        (tmp_path / str(receiver.pid)).symlink_to(f"/proc/{receiver.pid}")
        with pytest.raises(ProcessLookupError):
            (tmp_path / str(ended.pid) / "cmdline").stat()
        monkeypatch.setattr(places, "PROCESSES", tmp_path)
        assert places.find_processes("walreceiver") == {receiver.pid: TITLE}
    finally:
        os.close(folder)


def test_lack_of_file_descriptors_is_not_the_end_of_a_process(receiver: subprocess.Popen[bytes]) -> None:
    """Check that reading a process raises an error if no file descriptor is free.

    If the process counted as ended instead, a member could vote with a position beyond which its WAL receiver still
    confirms commits.
    """
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    with pytest.raises(OSError, match="Too many open files"):
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
        try:
            places.read_process(receiver.pid, "cmdline")
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)
