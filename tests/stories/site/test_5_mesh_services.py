"""Test an etcd whose peers use Services of a mesh: advertised URLs, clients in the mesh, and a marked context."""

import json
from functools import partial
from typing import Any

from helpers.etcd_clients import exec_etcdctl, get_services
from helpers.failover import mark_in_operator
from helpers.load_balancers import DATA_PLANES, PODS, await_endpoints
from helpers.playbooks import SITE, run_playbook
from helpers.waiting import wait_until
from lab.settings import Lab


def test_advertised_urls_work_in_every_cluster(lab: Lab) -> None:
    for context, pod in zip(DATA_PLANES, PODS, strict=True):
        statuses = json.loads(exec_etcdctl(lab, context, pod, "endpoint", "status", "--cluster", "-w", "json"))
        assert sorted(entry["Endpoint"] for entry in statuses) == [f"https://{member}:2379" for member in PODS]
        assert len({entry["Status"]["header"]["member_id"] for entry in statuses}) == 3


def test_services_for_clients_in_the_mesh(lab: Lab) -> None:
    before = {context: sorted(get_services(lab, context)) for context in DATA_PLANES}
    opened = run_playbook(lab, SITE, "-e", "endpoints_client_exposure=mesh")
    assert opened.code == 0, opened.output
    for context, pod in zip(DATA_PLANES, PODS, strict=True):
        assert {f"{pod}-client", "etcd-etcd-any"} <= set(get_services(lab, context))
        wait_until(partial(is_any_member_healthy, lab, context, pod))
    repeated = run_playbook(lab, SITE, "-e", "endpoints_client_exposure=mesh")
    assert set(repeated.changed.values()) == {0}, repeated.output
    closed = run_playbook(lab, SITE)
    assert closed.code == 0, closed.output
    assert {context: sorted(get_services(lab, context)) for context in DATA_PLANES} == before


def is_any_member_healthy(lab: Lab, context: str, pod: str) -> bool:
    """Return whether etcdctl in this Pod reaches a healthy member through the Service of all members.

    A new Service has no backends at first.
    """
    try:
        health = exec_etcdctl(lab, context, pod, "--endpoints=https://etcd-etcd-any:2379", "endpoint", "health")
    except AssertionError:
        return False
    return "is healthy" in health


def test_endpoints_omit_marked_context(lab: Lab) -> None:
    with mark_in_operator(lab, "k8s-3"):
        result = await_endpoints(
            lab, lambda result: list_contexts(result) == ["k8s-1", "k8s-2"], in_cluster="members", render=["env"]
        )
    assert result["left_out"] == ["k8s-3"]
    assert "k8s-3: skipped, because it is marked as unavailable" in result["problems"]
    assert PODS[2] not in result["rendered"]["env"]
    assert PODS[1] in result["rendered"]["env"]
    unmarked = await_endpoints(lab, lambda result: result["problems"] == [], in_cluster="members")
    assert unmarked["left_out"] == []
    assert list_contexts(unmarked) == DATA_PLANES


def list_contexts(result: dict[str, Any]) -> list[str]:
    """Return the sorted contexts of the members in a result of database_endpoints."""
    return sorted(endpoint["context"] for endpoint in result["endpoints"])
