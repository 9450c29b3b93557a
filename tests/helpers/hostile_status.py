"""Make a status with hostile text wherever a cluster or an inventory can put text."""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import ENGINES
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import advise
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.rules import overview
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._status.rules.findings import DatabaseStatus

HOSTILE = "\"'></text></title><img src=x onerror=alert(1)><script>alert(2)</script>{{ 7 * 191 }}" + 60 * "w"


def make_overview() -> dict[str, Any]:
    """Return the data for the page of status, with HTML, a script and a template in its names and messages."""
    contexts = [f"{HOSTILE}{end}" for end in ("<img src=x>", "b", "c", "d", "e")]
    state = {"cluster_id": "1", "member_id": "1", "leader_id": "1", "linearizable": True, "members": [], "error": ""}
    sample: Any = {**state, "context": contexts[0], "pod": HOSTILE, "role": HOSTILE, "free": 1}
    statuses = [DatabaseStatus(Database(HOSTILE, HOSTILE, "etcd", contexts, 5), ENGINES[0], [sample], HOSTILE)]
    control = {"error": "", "operator_ready": True, "marked_contexts": contexts[1:2], "operator_contexts": contexts}
    states: dict[str, Any] = {"control": {"plane": "control", **control}}
    states |= {name: {"plane": "data", "error": HOSTILE * (name != contexts[0])} for name in contexts}
    finding = advise("status.phase", HOSTILE, HOSTILE, commands.SITE)
    return {
        **{"time": "2020-01-01T00:00:00Z", "verdict": "failure"},
        **{key: [finding.as_dict()] for key in ("actions", "warnings", "notes")},
        "clusters": overview.list_clusters(states, statuses),
        "links": overview.list_links(states, statuses),
        "databases": overview.list_databases(statuses, {}, {statuses[0].name: HOSTILE}, 0),
    }
