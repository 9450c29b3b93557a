"""Check that a standby only goes on after its ``restore_command`` if no stream had to end, or if it has ended."""

import os
import shlex
import subprocess

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import end_stream
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import NEXT_TIMELINE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import make_command
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    make_configuration,
)

GOES_ON, STOPS = 1, 255


@pytest.mark.parametrize(
    ("link", "program", "limits", "expected"),
    [
        ("/missing", "/bin/false", [], GOES_ON),
        ("/", "/bin/true", [], GOES_ON),
        ("/", "/bin/false", [], STOPS),
        ("/", "/bin/true", ["--nproc=0"], STOPS),
    ],
    ids=["no later timeline", "the stream has ended", "the program fails", "no process can start"],
)
def test_exit_code(link: str, program: str, limits: list[str], expected: int) -> None:
    command = make_configuration(18, "db-postgresql-0")["postgresql"]["recovery_conf"]["restore_command"]
    command = command.replace(str(NEXT_TIMELINE), link).replace(shlex.join(make_command(end_stream)), program)
    user = "nobody" if os.getuid() == 0 else None  # the limit does not apply to root
    ended = subprocess.run(["prlimit", "--core=0", *limits, "sh", "-c", command], user=user, check=False)
    assert ended.returncode == expected
