"""Test the command that is suggested after a refusal, and the name of the person who has marked a cluster."""

from __future__ import annotations

import json
import shlex
import socket

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.next_command import (
    suggest_command,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import FatalFinding, Finding
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_author

PARAMS = {
    **{"command": "ansible-playbook -i here", "state": "marked", "names": ["k8s-2"], "purpose": "failure"},
    **{"reason": "it's on fire", "orphans": "report", "delete_claims": [], "accept": ["earlier"]},
}
RISK, FATAL = Finding("risk", "c", "m", "i", "r"), FatalFinding("fatal", "c", "m", "i", "r")


def test_command_keeps_the_options_of_the_run() -> None:
    *words, variables = shlex.split(suggest_command(PARAMS, [RISK, RISK], is_check=True)[1])
    assert words == ["ansible-playbook", "-i", "here", "kubeblocks.multicluster.failover", "--check", "-e"]
    assert json.loads(variables) == {
        "failover_names": ["k8s-2"],
        "failover_reason": "it's on fire",
        "failover_accept": ["earlier", "risk"],
    }


def test_nothing_is_accepted_while_something_must_be_repaired() -> None:
    command = suggest_command({**PARAMS, "state": "unmarked"}, [RISK, FATAL], is_check=False)[1]
    assert ".failback -e" in command and '"failover_accept": ["earlier"]' in command


def test_author_after_sudo(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LOGNAME", "root")
    monkeypatch.setenv("SUDO_USER", "anna")
    assert get_author() == f"anna (as root) on {socket.gethostname()}"
