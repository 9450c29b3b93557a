"""Test the options of a failover, uncertain verdicts, and with which identity a returned cluster is compared."""

from types import SimpleNamespace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.mark import (
    _require_verdicts,
    list_undecided,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_state import OperatorState
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.plan import require_valid_options
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import Health, Verdict
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from helpers.specs import to_spec

PARAMS = {"window": 60.0, "samples": 5, "simulate": False, "state": "marked", "names": []}


def test_lease_of_a_killed_run_can_be_accepted() -> None:
    require_valid_options(
        Module(to_spec(FailoverSpec, {**PARAMS, "accept": ["lease.held=host/boot/1/2/3", "failover.multiple"]}))
    )
    with pytest.raises(
        ModuleError, match=r"cannot accept failover.not_dead: it is not a risk\. Risks are .*lease\.held"
    ):
        require_valid_options(Module(to_spec(FailoverSpec, {**PARAMS, "accept": ["failover.not_dead"]})))


@pytest.mark.parametrize(("uid", "expected"), [("old", ("old", "new CA")), ("new", ("new", "new CA"))])
def test_identity_of_a_cluster_that_has_returned(uid: str, expected: tuple[str, str]) -> None:
    """Check that a CA counts which ``site`` has confirmed while the cluster was marked.

    The UID of the cluster must be the same as when it was marked, unless the cluster was replaced.
    """
    marked = {"uid": "old", "server": "", "ca_hash": "old CA"}
    record: Any = {"k8s-2": {"uid": uid, "server": "", "ca_hash": "new CA"}}
    state = OperatorState("control", [], record, {"k8s-2": {"identity": marked}}, {}, {}, {}, {}, ())
    recorded = state.get_identity_when_marked("k8s-2").recorded
    assert recorded and (recorded["uid"], recorded["ca_hash"]) == expected


def test_host_that_can_ask_no_member() -> None:
    """Check that a search for dead clusters fails if this host can ask no member.

    That happens, for example, if its credential may not run commands in Pods. Then nothing is known, which does not
    mean that all is well.
    """
    verdicts = {"k8s-1": Verdict(Health.UNKNOWN, "?"), "k8s-2": Verdict(Health.UNKNOWN, "?")}

    def check(names: list[str], *problems: str) -> None:
        health = SimpleNamespace(samples=[{"problems": dict.fromkeys(problems, "forbidden")}], verdicts=verdicts)
        plan: Any = SimpleNamespace(health=health, module=Module(to_spec(FailoverSpec, {"names": names})))
        _require_verdicts(plan)

    check(["k8s-1"], "k8s-1", "k8s-2")
    check([], "k8s-1")
    with pytest.raises(ModuleError, match=r"no command can be run in any member from this host.*request_timeout"):
        check([], "k8s-1", "k8s-2")


def test_contexts_without_a_verdict() -> None:
    health = SimpleNamespace(verdicts={name.lower(): Verdict(name, "why") for name in Health})

    def find(requested: list[str], marked: list[str]) -> list[str]:
        plan: Any = SimpleNamespace(
            health=health, module=Module(to_spec(FailoverSpec, {"names": requested})), marked_after=marked
        )
        return list_undecided(plan)

    assert find([], ["dead"]) == ["observer_isolated: OBSERVER_ISOLATED: why", "unknown: UNKNOWN: why"]
    assert find([], ["unknown", "observer_isolated"]) == find(["dead"], ["dead"]) == []
