"""Test the refusals of failover and failback because of contexts that stay unmarked and do not respond."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.other_contexts import (
    OTHER_UNREACHABLE,
    check_other_contexts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import Health

# Name → verdict, whether it responds now, whether the operator would not start.
CASES = {
    "alive": (Health.ALIVE, True, False),
    "alive until now": (Health.ALIVE, False, True),
    "only its members are down": (Health.DATA_DOWN, True, False),
    "only its API server is down": (Health.API_DOWN, True, True),
    "dead": (Health.DEAD, True, True),
    "unknown": (Health.UNKNOWN, True, False),
    "unknown, does not respond": (Health.UNKNOWN, False, True),
    "this host is isolated, does not respond": (Health.OBSERVER_ISOLATED, False, True),
}


@pytest.mark.parametrize("name", CASES)
def test_refusals(name: str) -> None:
    verdict, responds, is_refused = CASES[name]
    findings = check_other_contexts({"k8s-1": Health.ALIVE, "k8s-2": verdict}, [] if responds else ["k8s-2"])
    assert [(finding.id, finding.subject) for finding in findings] == [(OTHER_UNREACHABLE, "k8s-2")] * is_refused


def test_message() -> None:
    assert str(*check_other_contexts({"k8s-2": Health.DEAD}, [])) == (
        "k8s-2: it does not respond (verdict DEAD), and would stay unmarked. The operator is restarted, and does not "
        "start while an unreachable context is not marked. Mark it in the same run or before, or wait until it has "
        "returned. [failover.other_unreachable]"
    )
