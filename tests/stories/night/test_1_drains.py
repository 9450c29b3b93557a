"""Check that writes go on or return without a playbook when clusters are drained and Pods end."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import LABEL
from helpers import nights
from helpers.drains import (
    await_new_pod,
    await_ready_members,
    cordoned,
    end_pod,
    evict,
    list_members,
    list_pods,
    read_pod,
    read_uid,
)
from helpers.etcd_repairs import succeed
from helpers.failover import get_phase
from helpers.labs import inject_faults, without_program
from helpers.load_balancers import ETCD
from helpers.objects import create_node
from helpers.playbooks import kubectl
from helpers.postgresql import DATABASE, NAMESPACE, apply_postgresql, await_leader, check_rows, read_status
from helpers.waiting import poll, wait_until
from lab.settings import Lab


def test_writes_return_while_a_cluster_is_dead(lab: Lab) -> None:
    nights.drain_while_a_cluster_is_dead(lab, await_leader(lab))


def test_drains_one_after_the_other_fail_no_pooled_transaction(lab: Lab) -> None:
    assert nights.drain_one_after_the_other(lab).pooled == 0


def test_writes_return_after_three_drains_at_once(lab: Lab) -> None:
    nights.drain_all_at_once(lab)


def test_operator_accepts_the_pods_of_the_keepers(lab: Lab) -> None:
    pods = list_members("k8s-2")
    with inject_faults(lab, nights.CONTROL_PLANE_DOWN):
        for pod in pods:
            uid = read_uid(lab, pod)
            end_pod(lab, pod)
            print(f"{pod.name} has a new Pod {await_new_pod(lab, pod, uid):.0f} s after it was ended")
        await_ready_members(lab)
    uids = [read_uid(lab, pod) for pod in pods]
    wait_until(lambda: get_phase(lab, ETCD) == get_phase(lab, DATABASE) == "Running")
    succeed(lab, "site")
    assert [read_uid(lab, pod) for pod in pods] == uids and read_status(lab)["problems"] == []
    check_rows(lab)


def test_pod_that_has_ended_is_replaced_with_a_working_operator(lab: Lab) -> None:
    for pod in list_members(await_leader(lab)):
        uid = read_uid(lab, pod)
        end_pod(lab, pod)
        await_new_pod(lab, pod, uid)
    check_rows(lab)


def test_pod_that_stays_terminating_is_not_started_twice(lab: Lab) -> None:
    """Check that a keeper creates no second Pod while the Pod of its member stays ``Terminating``.

    Without the kubelet, the member goes on running, and so does its keeper.
    """
    pods = list_members("k8s-3")
    uids = [read_uid(lab, pod) for pod in pods]
    with without_program(lab, "k8s-3", "kubelet"):
        for pod in pods:
            kubectl(
                lab, pod.context, "delete", "pod", "-n", pod.namespace, pod.name, "--grace-period=1", "--wait=false"
            )
        assert not poll(lambda: [read_uid(lab, pod) for pod in pods] != uids, timeout=35)
        assert all("deletionTimestamp" in read_pod(lab, pod)["metadata"] for pod in pods)
    for pod, uid in zip(pods, uids, strict=True):
        await_new_pod(lab, pod, uid)
    check_rows(lab)


def test_status_says_why_a_keeper_cannot_work(lab: Lab) -> None:
    kubectl(lab, "k8s-2", "delete", "-n", NAMESPACE, "rolebinding/db-postgresql-keeper")
    expected = "the keeper in k8s-2 cannot keep db-postgresql-1: GET persistentvolumeclaims"
    wait_until(lambda: any(expected in line for line in read_status(lab)["problems"]), "a line about the keeper")
    succeed(lab, "site", "--tags", "postgresql")
    wait_until(lambda: read_status(lab)["problems"] == [], "the keeper works again")


def test_proxies_are_only_evicted_together_from_the_last_node(lab: Lab) -> None:
    with create_node(lab, "k8s-1"):  # the new node has no room for any Pod
        assert apply_postgresql(lab)["changed"]
        budget = ("get", "-n", NAMESPACE, "poddisruptionbudget/db-proxy", "-o", "jsonpath={.status.disruptionsAllowed}")
        wait_until(lambda: kubectl(lab, "k8s-1", *budget) == "1")
        first, second = list_pods(lab, "k8s-1", LABEL)
        with cordoned(lab, "k8s-1"):
            evict(lab, first)
            with pytest.raises(ApiError, match="disruption budget"):
                evict(lab, second)
    assert apply_postgresql(lab)["changed"]
    with cordoned(lab, "k8s-1"):
        for proxy in list_pods(lab, "k8s-1", LABEL):
            evict(lab, proxy)
    check_rows(lab)
