"""Run playbooks, and commands in the members of etcd, for the tests of repair, backup and restore."""

import json
import time
from typing import Any

from helpers.load_balancers import ETCD
from helpers.playbooks import PlaybookResult, kubectl, run_playbook
from lab.settings import Lab

REPAIR = "playbooks/repair.yml"
# The risks that failover must accept to mark most clusters.
RISKS = [f"failover.{name}" for name in ("quorum_lost", "multiple", "majority_marked", "weak_evidence")]
_WITH_CERTIFICATES = """[ "$TLS_ENABLED" != true ] ||
  export ETCDCTL_CACERT=/etc/pki/tls/ca.pem ETCDCTL_CERT=/etc/pki/tls/cert.pem ETCDCTL_KEY=/etc/pki/tls/key.pem
exec "$@"
"""
MESH: dict[str, Any] = {"kubeblocks_network": "mesh", "endpoints_client_exposure": "none"}


def run(lab: Lab, playbook: str, *words: str, **variables: Any) -> PlaybookResult:
    """Run the playbook at this path with these extra variables, and return its result, also if it fails.

    ``words`` are further arguments of ansible-playbook.
    """
    return run_playbook(lab, playbook, "-e", json.dumps(variables), *words)


def succeed(lab: Lab, playbook: str, *words: str, **variables: Any) -> str:
    """Run a playbook that must succeed, and return its output on one line.

    The playbook is named without its folder and suffix, such as ``site``.
    """
    result = run(lab, f"playbooks/{playbook}.yml", *words, **variables)
    assert result.code == 0, result.output
    return result.joined_output


def refuse(lab: Lab, playbook: str, *words: str, **variables: Any) -> str:
    """Run a playbook that must fail, and return its output on one line.

    The playbook is named without its folder and suffix, such as ``site``.
    """
    result = run(lab, f"playbooks/{playbook}.yml", *words, **variables)
    assert result.code, result
    return result.joined_output


def run_in_member(
    lab: Lab, context: str, pod: str, *command: str, container: str = "etcd", namespace: str = ETCD["namespace"]
) -> str:
    """Run a command in the Pod of an etcd member, and return its output.

    If the member has certificates, etcdctl gets them through its environment variables. Raises AssertionError if the
    command fails.
    """
    words = ("bash", "-c", _WITH_CERTIFICATES, "bash", *command)
    return kubectl(lab, context, "exec", "-n", namespace, pod, "-c", container, "--", *words)


def check_write_and_read(lab: Lab) -> None:
    """Check that a key that is written through the first of three etcd members can be read through the last."""
    value = f"written-{time.time_ns()}"
    run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "put", "test", value)
    assert run_in_member(lab, "k8s-3", "etcd-etcd-2", "etcdctl", "get", "test", "--print-value-only").strip() == value


def lose_disk(lab: Lab, context: str, pod: str) -> None:
    """Delete all data of an etcd member, and then its Pod."""
    run_in_member(lab, context, pod, "rm", "-rf", "/var/run/etcd/default.etcd", container="kbagent")
    kubectl(lab, context, "delete", "pod", "-n", ETCD["namespace"], pod)


def is_crashing(lab: Lab, context: str, pod: str) -> bool:
    """Return whether etcd has ended in this Pod, while the container ``kbagent`` runs.

    That container must run, because nobody can read the disk in a Pod that is just being created.
    """
    pods = json.loads(kubectl(lab, context, "get", "pods", "-n", ETCD["namespace"], "-o", "json"))["items"]
    statuses = {
        status["name"]: status
        for each in pods
        if each["metadata"]["name"] == pod
        for status in each["status"].get("containerStatuses", [])
    }
    if not {"etcd", "kbagent"} <= statuses.keys():
        return False
    etcd, agent = statuses["etcd"], statuses["kbagent"]
    has_ended = "running" not in etcd["state"] and "terminated" in etcd["state"] | etcd["lastState"]
    return has_ended and "running" in agent["state"]
