"""Kill a run of Ansible with all its processes.

Killing the process group is not enough, because the workers have sessions of their own.
"""

import os
import signal
from contextlib import suppress

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import read_processes


def kill_tree(pid: int) -> None:
    """Kill a process and all its descendants with SIGKILL.

    Each process is stopped first, so that it cannot start others in the meantime.
    """
    stopped: list[int] = []
    pending = [pid]
    while pending:
        each = pending.pop()
        with suppress(ProcessLookupError):
            os.kill(each, signal.SIGSTOP)
        stopped.append(each)
        pending += [child for child in list_children(each) if child not in stopped]
    for each in stopped:
        with suppress(ProcessLookupError):
            os.kill(each, signal.SIGKILL)


def list_children(pid: int) -> list[int]:
    """Return the PIDs of the direct children of a process."""
    # PID (NAME) STATE PARENT: the name may contain parentheses and spaces.
    parents = {child: int(status.rpartition(")")[2].split()[1]) for child, status in read_processes("stat").items()}
    return [child for child, parent in parents.items() if parent == pid]
