"""Test a failover with sixty databases, in which the health check must consider all responses of members."""

import json
from typing import Any

import pytest

from helpers.failover import create_etcd, have_marks, retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.kubeblocks import make_namespace
from helpers.labs import inject_faults
from helpers.load_balancers import DATA_PLANES
from helpers.playbooks import PlaybookResult, call_module, kubectl, make_contexts
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.settings import Lab

DEAD = "k8s-2"
NAMESPACE = "many"
# With the etcd of the playbooks, there are sixty. These have one member each, because two processors cannot run more.
NAMES = [f"d{number}" for number in range(59)]
SMALL = {"requests": {"cpu": "5m", "memory": "32Mi"}}


@pytest.fixture(scope="module")
def lab(balanced_lab: Lab, balanced_site: PlaybookResult) -> Lab:
    """Provide the lab with load balancers, with 59 more etcds that each have one ready member in k8s-1."""
    for node in balanced_lab.nodes:
        kubectl(balanced_lab, node.name, "apply", "-f", "-", stdin=json.dumps(make_namespace(NAMESPACE)))
    for name in NAMES:
        database = {"namespace": NAMESPACE, "name": name}
        create_etcd(balanced_lab, database, placement=["k8s-1"], replicas=1, resources=SMALL)
    wait_until(lambda: count_ready_pods(balanced_lab) == len(NAMES), timeout=480)
    return balanced_lab


def count_ready_pods(lab: Lab) -> int:
    """Return how many Pods of the small etcds in k8s-1 are ready."""
    ready = 'jsonpath={range .items[*]}{.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}'
    return kubectl(lab, "k8s-1", "get", "pods", "-n", NAMESPACE, "-o", ready).split().count("True")


def check_health(lab: Lab) -> dict[str, Any]:
    """Run context_health_info for all contexts with a window of 10 seconds, and return its result."""
    return call_module("context_health_info", {"contexts": make_contexts(lab), "window": 10.0, "samples": 4})


def get_verdicts(result: dict[str, Any]) -> dict[str, str]:
    """Return the verdict of each context in a result of context_health_info."""
    return {context: entry["verdict"] for context, entry in result["verdicts"].items()}


def test_failover_with_sixty_databases(lab: Lab) -> None:
    with inject_faults(lab, faults.Fault(DEAD, "partition")):
        result = wait_for(lambda: check_health(lab), lambda result: "UNKNOWN" not in get_verdicts(result).values())
        assert get_verdicts(result) == dict.fromkeys(DATA_PLANES, "ALIVE") | {DEAD: "DEAD"}
        # On two processors some members respond too late, but the etcd with a member in the dead cluster must respond.
        responding = [key for key, members in result["members"].items() if members]
        assert len(result["members"]) >= 60 and "etcd/etcd" in responding and len(responding) > 30
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0 and have_marks(lab, DEAD), marked.output
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback"))
    assert have_marks(lab)
