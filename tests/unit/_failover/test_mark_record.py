"""Test how many databases fit into the record of marks, and that the record can be read in each format."""

import base64
import json
import random
import re
import uuid
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.mark_record import make_marks
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_update import (
    HELM,
    UpdateMethod,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.plan import FailoverPlan
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.observe import HealthReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.sample import HealthSample
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import (
    Marks,
    decode_marks,
    encode_marks,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    parse_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from helpers.specs import to_spec

DEAD, PLANES = "k8s-2", ("k8s-1", "k8s-2", "k8s-3")
MAX_BYTES = 1024 * 1024  # of all values in a ConfigMap
DOCUMENT = Path(__file__).parents[3] / "docs" / "reference" / "playbooks.md"


@cache
def make_record(count: int) -> Marks:
    """Return the record of marks with k8s-2 marked, while ``count`` etcds have a member in each data plane."""
    rng = random.Random(count)  # noqa: S311 - the same sizes each time
    clusters: dict[str, Any] = {}
    members = {}
    for number in range(count):
        name = f"orders-{number}"
        metadata: dict[str, Any] = {"namespace": "databases", "name": name, "generation": rng.randrange(1, 50)}
        metadata |= {"uid": str(uuid.UUID(int=rng.getrandbits(128)))}
        metadata["annotations"] = {"apps.kubeblocks.io/multi-cluster-placement": ",".join(PLANES)}
        component = {"name": "etcd", "replicas": 3, "volumeClaimTemplates": [{"name": "data"}]}
        clusters[f"databases/{name}"] = {"metadata": metadata, "spec": {"componentSpecs": [component]}}
        members[f"databases/{name}"] = [
            {
                "name": f"{name}-etcd-{ordinal}",
                "id": f"{rng.getrandbits(64):x}",
                "peer_url": f"http://{name}-etcd-{ordinal}.databases.svc.cluster.local:2380",
                "domain": context,
                "voter": True,
                "healthy": context != DEAD,
                "by_quorum": True,
            }
            for ordinal, context in enumerate(PLANES)
        ]
    databases = Databases([parse_database(cluster, "etcd") for cluster in clusters.values()], [], clusters)
    health = HealthReport(
        [cast("HealthSample", {"databases": databases, "views": {}})], {}, cast("Any", members), {}, "", 0.0
    )
    plan = SimpleNamespace(
        module=Module(to_spec(FailoverSpec, {"run_id": "host/b00t/1/2/3", "purpose": "failure", "reason": "a fire"})),
        state=SimpleNamespace(marks={}, marked=[], record={DEAD: {"uid": "1", "server": "https://a", "ca_hash": "b"}}),
        health=health,
        marked_after=[DEAD],
        to_mark=[DEAD],
        get_affected_clusters=lambda _contexts: list(clusters),
    )
    return make_marks(cast("FailoverPlan", plan), UpdateMethod(HELM, "", {}, {}), [], [])


def get_size(content: dict[str, dict[str, str]]) -> int:
    """Return the bytes of a ConfigMap's values, as the API server counts them for its limit."""
    compressed = content.get("binaryData", {}).values()
    return sum(map(len, content["data"].values())) + sum(len(base64.b64decode(value)) for value in compressed)


def test_documented_number_of_databases() -> None:
    """Check that the documented limit is the number of databases that fit, rounded down to thousands."""
    per_database = get_size(encode_marks(make_record(2000), [])) / 2000
    limit = int(MAX_BYTES / per_database / 1000) * 1000
    (documented,) = re.findall(r"up to ([\d,]+) databases", DOCUMENT.read_text())
    assert documented == f"{limit:,}", per_database
    assert get_size(encode_marks(make_record(limit), [])) < MAX_BYTES


def test_compressed_and_old_records_can_be_read() -> None:
    for count in (3, 2000):
        marks = make_record(count)
        assert decode_marks(encode_marks(marks, [{"event": "restored"}])) == (marks, [{"event": "restored"}])
    # Small records stay readable for people, as they always were.
    assert json.loads(encode_marks(make_record(3), [])["data"]["marks"]) == make_record(3)
    assert decode_marks({}) == ({}, [])
