"""Test the failback of a cluster whose members have no Pods, because it was drained for maintenance."""

from collections.abc import Iterator

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import WEAK_EVIDENCE
from helpers.drains import without_keepers
from helpers.failover import (
    PLAIN,
    get_marks,
    get_object,
    get_refusals,
    have_marks,
    is_healthy,
    retry_until_unmarked,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.load_balancers import ETCD
from helpers.playbooks import kubectl
from helpers.waiting import retry, wait_until
from lab.settings import Lab

MARKED = "k8s-2"


def etcdctl(lab: Lab, *words: str) -> str:
    """Run etcdctl in the member of the etcd ``plain/plain`` in the marked cluster, and return its output."""
    return kubectl(lab, MARKED, "exec", "-n", PLAIN["namespace"], "plain-etcd-1", "-c", "etcd", "--", "etcdctl", *words)


@pytest.fixture
def stopped_keeper(lab: Lab) -> Iterator[None]:
    """Stop the keeper of the etcd ``etcd/etcd`` in the marked cluster during the test.

    The second etcd, ``plain/plain``, was created without keepers.
    """
    with without_keepers(lab, MARKED, ETCD["namespace"]):
        yield


@pytest.mark.usefixtures("stopped_keeper")
def test_failback_without_pods(lab: Lab) -> None:
    """Check that ``failback`` needs an accepted risk if the members in the marked cluster have no running Pods.

    That is the state after the nodes of a cluster that is marked for maintenance were drained, because the operator
    creates no Pods there. One Pod is deleted, as by a drain. The other Pod fails, as after an eviction.
    """
    etcdctl(lab, "put", "before", "it")
    marked = retry_while_uncertain(
        lambda: run_with_short_window(lab, "failover", failover_names=[MARKED], failover_purpose="maintenance")
    )
    assert marked.code == 0 and have_marks(lab, MARKED), marked.output
    kubectl(lab, MARKED, "delete", "pod", "-n", ETCD["namespace"], "etcd-etcd-1")
    deadline = '{"spec": {"activeDeadlineSeconds": 1}}'
    kubectl(lab, MARKED, "patch", "pod", "-n", PLAIN["namespace"], "plain-etcd-1", "-p", deadline)
    wait_until(
        lambda: get_object(lab, "pods", "plain-etcd-1", PLAIN["namespace"], MARKED)["status"]["phase"] == "Failed"
    )
    # On a busy machine a late response can cause other refusals, too.
    refused = retry(
        lambda: run_with_short_window(lab, "failback"), lambda result: get_refusals(result) == {WEAK_EVIDENCE}
    )
    assert refused.code != 0 and get_refusals(refused) == {WEAK_EVIDENCE}, refused.output
    assert refused.output.count(f"[{WEAK_EVIDENCE}]") >= 2
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", kubeblocks_accept_once=[WEAK_EVIDENCE]))
    assert have_marks(lab) and get_marks(lab) == {} and is_healthy(lab, ETCD) and is_healthy(lab, PLAIN)
    assert etcdctl(lab, "get", "before", "--consistency=s") == "before\nit\n"
