"""Test when the port of KubeBlocks' agent counts as closed.

An agent that does not answer another Pod may be closed, or may just not run.
"""

from collections.abc import Sequence
from typing import Any
from unittest.mock import Mock

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import ports
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.ports import CLOSED, OPEN, UNKNOWN
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database

MEMBER, ADDRESS = "etcd-etcd-0", "10.0.0.1"
PEER, AGENT, OWN_AGENT = ("probe", f"{ADDRESS}:2380"), ("probe", f"{ADDRESS}:3501"), (MEMBER, "127.0.0.1:3501")


def make_pod(uid: str = "first", **agent: Any) -> dict[str, Any]:
    """Return the Pod of a member whose agent has started, with the changes in ``agent`` in that container's status."""
    containers = [{"name": "kbagent", "started": True, "restartCount": 0, **agent}]
    return {"metadata": {"name": MEMBER, "uid": uid}, "status": {"podIP": ADDRESS, "containerStatuses": containers}}


# Case → the connections that work, the Pod afterwards, and the result.
CASES = {
    "closed": ([PEER, OWN_AGENT], make_pod(), CLOSED),
    "open": ([PEER, OWN_AGENT, AGENT], make_pod(), OPEN),
    "no network": ([OWN_AGENT], make_pod(), UNKNOWN),
    "ended, which is not shown yet": ([PEER], make_pod(), UNKNOWN),
    "ended": ([PEER, OWN_AGENT], make_pod(started=False), UNKNOWN),
    "restarted": ([PEER, OWN_AGENT], make_pod(restartCount=1), UNKNOWN),
    "new Pod": ([PEER, OWN_AGENT], make_pod("second"), UNKNOWN),
}


@pytest.mark.parametrize("case", CASES)
def test_only_an_agent_that_runs_is_closed(case: str, monkeypatch: pytest.MonkeyPatch) -> None:
    working, later, result = CASES[case]

    def execute(_namespace: str, pod: str, _container: str, _command: Sequence[str], _seconds: float) -> Any:
        return 0, "".join(f"{target} 100\n" for source, target in working if source == pod)

    monkeypatch.setattr(ports._Ports, "list_pods", Mock(side_effect=[[make_pod()], [later]]))
    assert ports._try_agents(ports._Ports(Mock(execute=execute), Database("etcd", "etcd", "etcd")), "probe") == result
