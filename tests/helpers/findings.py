"""Compare findings, and make tests from tables of cases."""

from collections.abc import Callable, Iterable, Mapping, Sequence

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity

# Nobody may accept these findings: the run would write to the wrong cluster or to none, or write something unreadable.
NEVER_ACCEPTED = frozenset(
    {"access.credential", "api.unreachable", "context.missing", "inventory.server"}
    | {"exposure.one_load_balancer", "exposure.vke_subnet"}
    | {"failback.credential", "failback.empty_disk", "failback.identity", "failback.orphans", "failback.member"}
    | {"failback.not_alive", "failover.context_duplicate", "failover.identity", "failover.no_data_plane_left"}
    | {"failover.not_dead", "failover.operation_in_progress", "failover.release_differs", "failover.unknown_context"}
    | {"identity.changed", "identity.control_plane_marked", "identity.duplicate", "identity.other_control_plane"}
    | {"identity.record", "inventory.both_planes", "inventory.context_duplicate", "inventory.context_name"}
    | {"inventory.context_in_use", "inventory.context_renamed"}
    | {"inventory.control_plane", "inventory.data_planes", "mesh.ca", "mesh.ca_differs", "mesh.endpoints", "mesh.id"}
    | {"mesh.id_duplicate", "mesh.max_clusters", "mesh.name", "mesh.name_duplicate", "mesh.nodes", "mesh.pod_cidr"}
    | {"mesh.unreachable", "mesh.version", "placement.changed", "placement.duplicate", "placement.marked"}
    | {"restore.majority", "restore.names", "restore.no_survivor", "restore.not_marked", "restore.quorum"}
    | {"restore.member_missing", "restore.not_empty", "restore.unclear", "version.feature", "version.other_series"}
    | {"version.format"}
    | {"placement.replicas", "placement.unknown", "pods.metadata", "values.multi_cluster", "values.multi_cluster_set"}
    | {
        f"postgresql.{name}"
        for name in ("changed", "domains", "etcd", "image", "in_use", "marked", "option", "orphans", "store", "volume")
    }
)

Summary = list[tuple[str, str, Severity]]  # id, subject, severity
# Name → a check with its facts, and the expected findings.
Cases = Mapping[str, tuple[Callable[[], Sequence[Finding]], Summary]]


def summarize(findings: Iterable[Finding]) -> Summary:
    """Return the id, the context and the severity of each finding, without its texts."""
    return [(finding.id, finding.subject, finding.severity) for finding in findings]


def make_finding_test(cases: Cases) -> Callable[[str], None]:
    """Return a parametrized test which checks that each of these cases gives its expected findings."""

    @pytest.mark.parametrize("name", cases)
    def test_findings(name: str) -> None:
        check, expected = cases[name]
        assert summarize(check()) == expected

    return test_findings


def make_message_test(cases: Cases, texts: Mapping[str, str]) -> Callable[[str], None]:
    """Return a parametrized test of the text and the format of a case's only finding.

    ``texts`` maps the name of each case to be tested to a part of the expected text.
    """

    @pytest.mark.parametrize("name", texts)
    def test_message(name: str) -> None:
        (finding,) = cases[name][0]()
        assert texts[name] in str(finding)
        assert str(finding).startswith(f"{finding.subject}: ")
        assert str(finding).endswith(f". [{finding.id}]")
        assert ".." not in str(finding)

    return test_message
