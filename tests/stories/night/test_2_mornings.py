"""Check that each playbook that status advises after a night of faults works at the first try."""

import json
import os
import secrets
import time
from datetime import UTC, datetime, timedelta

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keeper_pod import ROLE_LABEL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tokens import RENEWAL
from helpers.drains import await_ready_members, end_pod, evict, list_members, read_pod, read_uid, without_keepers
from helpers.etcd_repairs import refuse, succeed
from helpers.labs import inject_faults
from helpers.nights import Night, follow_status
from helpers.objects import make_token
from helpers.playbooks import kubectl
from helpers.postgresql import MEMBERS, await_leader, await_writes, check_rows, read_status
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab

MINUTES = float(os.environ.get("KUBEBLOCKS_NIGHT_MINUTES", "10"))
OPERATOR_SECRET = ("-n", "kb-system", "secret", "kubeblocks-contexts")


def read_phases(lab: Lab) -> set[str]:
    """Return the phases that KubeBlocks shows for the Clusters of all databases."""
    return {*kubectl(lab, "control", "get", "clusters", "-A", "-o", "jsonpath={.items[*].status.phase}").split()}


def read_etcd_roles(lab: Lab) -> dict[str, str]:
    """Map each data plane to the role label of its member of etcd, which is "" if the Pod has none."""
    pods = {context: read_pod(lab, list_members(context)[0]) for context in MEMBERS}
    return {context: pod["metadata"]["labels"].get(ROLE_LABEL, "") for context, pod in pods.items()}


def read_secret_version(lab: Lab) -> str:
    """Return the resourceVersion of the operator's Secret, which changes with each write."""
    return kubectl(lab, "control", "get", *OPERATOR_SECRET, "-o", "jsonpath={.metadata.resourceVersion}")


def check_the_day(lab: Lab) -> None:
    """Check that no row is lost, that status finds no problem, and that KubeBlocks shows all databases as running."""
    check_rows(lab)
    assert read_status(lab)["problems"] == []
    wait_until(lambda: read_phases(lab) == {"Running"}, "the phase Running of all Clusters")
    assert sorted(read_etcd_roles(lab).values()) == ["follower", "follower", "leader"]


def backdate_token_renewal(lab: Lab) -> None:
    """Make it look as if the CronJob that renews tokens had last succeeded two hours ago."""
    # The controller would take the time from a Job that it still keeps.
    kubectl(lab, "control", "delete", "-n", "kb-system", "jobs", "--field-selector=status.successful=1")
    status = {"lastSuccessfulTime": f"{datetime.now(UTC) - timedelta(hours=2):%FT%TZ}"}
    words = ("--subresource=status", "--type=merge", "-p", json.dumps({"status": status}))
    kubectl(lab, "control", "patch", "-n", "kb-system", "cronjob", RENEWAL, *words)


@pytest.mark.parametrize("namespace", ["postgresql", "etcd"])
def test_failover_lets_the_operator_create_a_missing_pod(lab: Lab, namespace: str) -> None:
    dead, evicted = sorted(MEMBERS.keys() - {await_leader(lab)})
    (pod,) = (each for each in list_members(evicted) if each.namespace == namespace)
    with without_keepers(lab, evicted, namespace), inject_faults(lab, faults.Fault(dead, "partition")):
        evict(lab, pod)
        wait_until(lambda: not read_uid(lab, pod), "the end of the Pod")
        assert follow_status(lab) == "failover"
        wait_until(lambda: read_uid(lab, pod), "a new Pod")
        await_writes(lab, MEMBERS.keys() - {dead})
    succeed(lab, "failback")
    check_rows(lab)


def test_morning_after_the_tokens_of_two_clusters_have_expired(lab: Lab) -> None:
    """Check a morning on which one cluster is dead, and another one was away earlier for longer than a token lasts.

    ``site`` refuses because of the first cluster, and the operator does not start without a token for the second.
    """
    dead, returned = sorted(MEMBERS.keys() - {await_leader(lab)})
    expired = {f"token-{context}": make_token(-60, 3600) for context in (dead, returned)}
    with inject_faults(lab, faults.Fault(dead, "partition")):
        kubectl(lab, "control", "patch", *OPERATOR_SECRET, "-p", json.dumps({"stringData": expired}))
        version = read_secret_version(lab)
        assert "nothing was written" in refuse(lab, "failover", failover_names=[returned])
        assert f"{returned}: would renew the operator's token" in succeed(lab, "failover", "--check")
        assert read_secret_version(lab) == version
        assert follow_status(lab) == "failover"
    await_ready_members(lab)  # a real failback waits for them by itself, but check mode waits for nothing
    version = read_secret_version(lab)
    assert f"{dead}: would renew the operator's token" in succeed(lab, "failback", "--check")
    assert read_secret_version(lab) == version
    assert follow_status(lab) == "failback"
    backdate_token_renewal(lab)  # in such a night it has failed since the first token expired
    check_the_day(lab)


def test_morning_after_members_have_started_in_a_cluster_that_is_cut_off(lab: Lab) -> None:
    """Check a morning on which a cluster returns whose keepers have created both members while it was cut off."""
    lost = max(MEMBERS.keys() - {await_leader(lab)})
    for pod in list_members(lost):
        end_pod(lab, pod)
    with inject_faults(lab, faults.Fault(lost, "partition")):
        cut_at = time.time()
        time.sleep(120)  # in which a container that cannot start would be restarted several times
        assert follow_status(lab) == "failover"
    assert follow_status(lab) == "failback"
    pod = read_pod(lab, list_members(lost)[1])
    assert cut_at < datetime.fromisoformat(pod["metadata"]["creationTimestamp"]).timestamp() < cut_at + 120
    (container,) = pod["status"]["containerStatuses"]
    assert container["restartCount"] == 0
    check_the_day(lab)


def test_morning_after_a_token_was_revoked(lab: Lab) -> None:
    """Check a morning on which one cluster is dead, and the operator's ServiceAccount in another one was deleted."""
    dead, revoked = sorted(MEMBERS.keys() - {await_leader(lab)})
    account = ("-n", "kb-system", "serviceaccount", "kubeblocks-operator")
    with inject_faults(lab, faults.Fault(dead, "partition")):
        kubectl(lab, revoked, "delete", *account)
        try:
            refusal = refuse(lab, "failover")
        finally:
            kubectl(lab, revoked, "create", *account)
        assert f"{revoked}: cannot renew the operator's token" in refusal and "no mark was changed" in refusal
        assert follow_status(lab) == "failover"
    assert follow_status(lab) == "failback"
    check_the_day(lab)


@pytest.mark.parametrize(
    ("playbook", "change", "phase"),
    [
        ("site", f"{ROLE_LABEL}-", "Failed"),
        ("site", f"{ROLE_LABEL}=leader", "Running"),
        ("failback", f"{ROLE_LABEL}-", "Failed"),
    ],
    ids=["site for a missing label", "site for an outdated label", "failback"],
)
def test_role_label_that_the_operator_has_missed(lab: Lab, playbook: str, change: str, phase: str) -> None:
    """Check the label that is left when the Event of a member has expired before the operator read it."""
    check_the_day(lab)
    roles = read_etcd_roles(lab)
    context = next(context for context, role in roles.items() if role == "follower")
    pod = list_members(context)[0]
    kubectl(lab, context, "delete", "events", "-n", pod.namespace, "--field-selector=reason=roleProbe")
    kubectl(lab, context, "label", "--overwrite", "pod", "-n", pod.namespace, pod.name, change)
    wait_until(lambda: phase in read_phases(lab), f"the phase {phase} of the etcd")
    is_advised = any("although all its members work. Run site" in line for line in read_status(lab)["summary"])
    assert is_advised == (phase == "Failed")
    wrong_roles = read_etcd_roles(lab)
    assert f"{context}: would label the Pod" in succeed(lab, playbook, "--check")
    assert read_etcd_roles(lab) == wrong_roles != roles
    assert f"{context}: label the Pod" in succeed(lab, playbook)
    assert read_etcd_roles(lab) == roles
    check_the_day(lab)


@pytest.mark.timeout(60 * MINUTES + 3000)
def test_night(lab: Lab) -> None:
    seed = int(os.environ.get("KUBEBLOCKS_NIGHT_SEED") or secrets.randbelow(10**6))
    print(f"To repeat this night, set KUBEBLOCKS_NIGHT_SEED={seed}")
    night = Night(lab, seed)
    night.run(MINUTES)
    print(f"{len(night.effects)} events, longest pause {max(each.gap for each in night.effects):.1f} s")
    assert follow_status(lab) == "failover"
    faults.heal(lab, None, print)
    assert follow_status(lab) == "failback"
    check_the_day(lab)
