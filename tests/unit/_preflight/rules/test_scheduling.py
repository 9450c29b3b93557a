"""Test which nodes accept a Pod, and how many resources all Pods need together."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.nodes import is_tolerated
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.scheduling import (
    Demand,
    check_quotas,
    check_room,
)

TAINT = {"key": "dedicated", "value": "database", "effect": "NoSchedule"}


@pytest.mark.parametrize(
    ("toleration", "expected"),
    [
        (TAINT, True),
        ({"key": "dedicated", "value": "database"}, True),
        ({"key": "dedicated", "operator": "Exists"}, True),
        ({"operator": "Exists"}, True),
        ({"key": "dedicated"}, False),
        ({"key": "other", "operator": "Exists"}, False),
        ({**TAINT, "value": "web"}, False),
        ({**TAINT, "effect": "NoExecute"}, False),
    ],
    ids=str,
)
def test_tolerations(toleration: dict[str, str], expected: bool) -> None:
    assert is_tolerated(TAINT, [toleration]) is expected


@pytest.mark.parametrize(
    "changed", [{"effect": "PreferNoSchedule"}, {"key": "node.kubernetes.io/unschedulable"}], ids=str
)
def test_taints_that_need_no_toleration(changed: dict[str, str]) -> None:
    assert is_tolerated(TAINT | changed, [])


def make_demand(count: int, resources: dict[str, Any], **settings: Any) -> Demand:
    """Return the demand of ``count`` members that have one container with these resources, and these Pod settings."""
    return Demand("members", "ns", count, {"containers": [{"resources": resources}], **settings})


def make_node(*taints: dict[str, str], **labels: str) -> dict[str, Any]:
    """Return the facts of a node with these taints and labels, which can allocate 1.9 CPUs and 4 GiB."""
    return {"labels": labels, "taints": taints, "allocatable": {"cpu": "1900m", "memory": "4194304Ki"}}


@pytest.mark.parametrize(
    ("demand", "expected"),
    [
        (make_demand(4, {"requests": {"memory": "2Gi"}}), ""),
        (make_demand(5, {"requests": {"memory": "2Gi"}}), "all Pods request 10.0 GiB of memory"),
        (make_demand(1, {"limits": {"cpu": 2}}), "members request 2 of cpu, but the largest node has 1.9"),
        (make_demand(1, {}, nodeSelector={"pool": "db"}), "the taint dedicated=database:NoSchedule"),
        (make_demand(1, {}, nodeSelector={"pool": "db"}, tolerations=[TAINT]), ""),
        (make_demand(1, {}, nodeSelector={"pool": "x"}), "no node has the labels pool=x"),
    ],
)
def test_room(demand: Demand, expected: str) -> None:
    findings = check_room("a", [make_node(), make_node(), make_node(TAINT, pool="db")], [demand])
    assert [expected in each.message for each in findings] == ([True] if expected else [])


@pytest.mark.parametrize(
    ("name", "enough", "less"),
    [("pods", "3", "2"), ("count/pods", "3", "2"), ("cpu", "300m", "299m"), ("limits.memory", "3Gi", "3G")],
)
def test_quotas(name: str, enough: str, less: str) -> None:
    def count(limit: str, **more: Any) -> int:
        quota = {"metadata": {"name": "q"}, "spec": {"hard": {name: limit, "services": "0"}, **more}}
        demand = make_demand(3, {"requests": {"cpu": 0.1}, "limits": {"memory": "1Gi"}})
        return len(check_quotas("a", "ns", [quota], [demand], is_running=False))

    assert (count(enough), count(less), count(less, scopes=["BestEffort"])) == (0, 1, 0)
