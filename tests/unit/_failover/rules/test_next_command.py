"""Test the command that is suggested after a refusal, and the name of the person who has marked a cluster."""

import json
import shlex
import socket

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.next_command import (
    suggest_command,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_author
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from helpers.specs import to_spec

PARAMS = {
    **{"command": "ansible-playbook -i here", "state": "marked", "names": ["k8s-2"], "purpose": "failure"},
    **{"reason": "it's on fire", "orphans": "report", "delete_claims": [], "accept": ["clock.skew", "lease.held=1"]},
}
RISK = Finding("failover.multiple", "c", "m")
FATAL = Finding("failover.not_dead", "c", "m")


def test_nothing_is_accepted_while_something_must_be_repaired() -> None:
    command = suggest_command(to_spec(FailoverSpec, {**PARAMS, "state": "unmarked"}), [RISK, FATAL], is_check=False)[1]
    assert ".failback -e" in command and command.endswith("-e kubeblocks_accept_once=lease.held=1")


def test_author_after_sudo(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LOGNAME", "root")
    monkeypatch.setenv("SUDO_USER", "anna")
    assert get_author() == f"anna (as root) on {socket.gethostname()}"


def test_command_keeps_the_options_of_the_run_except_for_lasting_risks() -> None:
    words = shlex.split(
        suggest_command(to_spec(FailoverSpec, PARAMS | {"names": ["k8s-2", "k8s-3"]}), [RISK, RISK], is_check=True)[1]
    )
    assert words == [
        *("ansible-playbook", "-i", "here", "kubeblocks.multicluster.failover", "--check"),
        *("-e", "failover_names=k8s-2,k8s-3"),
        *("-e", json.dumps({"failover_reason": "it's on fire"})),
        *("-e", "kubeblocks_accept_once=lease.held=1,failover.multiple"),
    ]
