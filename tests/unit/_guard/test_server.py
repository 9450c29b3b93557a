"""Test which processes of PostgreSQL get a signal from the guard."""

import os
import signal
import subprocess
from functools import partial
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import places, server
from helpers.waiting import wait_until


@pytest.mark.parametrize("is_child", [True, False], ids=["startup process", "shell of restore_command"])
def test_only_a_child_of_the_postmaster_is_woken(
    is_child: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that the shell of ``restore_command`` gets no SIGHUP while it still has the title of the startup process.

    If a signal ends that shell, PostgreSQL stops the standby.
    """
    monkeypatch.setattr(places, "PROCESSES", tmp_path)  # hides the servers of other tests
    monkeypatch.setattr(server, "read_pid_file", lambda: [str(os.getpid() if is_child else os.getppid())])
    heed_signal = partial(signal.signal, signal.SIGHUP, signal.SIG_DFL)  # under nohup, cat would ignore it
    title = "postgres: db startup"
    with subprocess.Popen([title], executable="cat", stdin=subprocess.PIPE, preexec_fn=heed_signal) as process:  # noqa: PLW1509
        (tmp_path / str(process.pid)).symlink_to(f"/proc/{process.pid}")
        wait_until(lambda: places.find_processes("startup"), "the process has its title")
        server.connect_at_once()
    assert process.returncode == (-signal.SIGHUP if is_child else 0)
