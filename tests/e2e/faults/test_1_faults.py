"""Test ``failover`` while the Ansible host is cut off, and ``repair`` after a member has lost its disk."""

import re

from helpers.etcd_repairs import MESH, REPAIR, is_crashing, lose_disk, run, run_in_member
from helpers.failover import (
    have_marks,
    is_healthy,
    run_with_short_window,
)
from helpers.labs import inject_faults
from helpers.load_balancers import ETCD
from helpers.postgresql import read_status
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.settings import Lab


def test_isolated_observer_marks_nothing(lab: Lab) -> None:
    with inject_faults(lab, faults.Fault("observer", "observer")):
        result = run_with_short_window(lab, "failover", failover_names=["k8s-2"], **MESH)
        assert result.code != 0
    assert have_marks(lab)


def test_failover_without_a_verdict_fails(lab: Lab) -> None:
    """Check that failover fails and marks nothing if the Ansible host reaches only half of the clusters."""
    with inject_faults(lab, faults.Fault("k8s-2", "api"), faults.Fault("k8s-3", "api")):
        result = run_with_short_window(lab, "failover", **MESH)
    assert result.code != 0 and "cannot tell whether these clusters are dead" in result.joined_output, result.output
    assert have_marks(lab)


def test_lost_disk(lab: Lab) -> None:
    run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "put", "before", "it")
    context, pod = "k8s-3", "etcd-etcd-2"
    lose_disk(lab, context, pod)
    wait_until(lambda: is_crashing(lab, context, pod))
    advice = re.compile(rf"etcd/etcd: {pod}: .*\. Run repair -e kubeblocks_database=etcd/etcd")
    wait_for(lambda: read_status(lab, ETCD), lambda report: bool(advice.fullmatch(report["summary"][0])))
    members = run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "member", "list")
    planned = run(lab, REPAIR, "--check")
    assert planned.code == 0 and "its disk is empty" in planned.output, planned.output
    assert run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "member", "list") == members
    repaired = run(lab, REPAIR)
    assert repaired.code == 0, repaired.output
    assert run_in_member(lab, context, pod, "etcdctl", "get", "before", "--consistency=s") == "before\nit\n"
    wait_until(lambda: is_healthy(lab, ETCD))
    repeated = run(lab, REPAIR)
    assert set(repeated.changed.values()) == {0}, repeated.output
