"""Test ``site.yml --check`` on empty clusters."""

from helpers.playbooks import (
    SITE,
    AuditLog,
    run_playbook,
)
from lab.settings import Lab


def test_check_mode_shows_all_changes_and_writes_nothing(empty_lab: Lab) -> None:
    audit = AuditLog(empty_lab)
    result = run_playbook(empty_lab, SITE, "--check", "--diff")
    assert result.code == 0, result.output
    assert audit.writes() == {node.name: [] for node in empty_lab.nodes}
    assert all(count > 0 for count in result.changed.values()), result.changed
    for text in (
        "kind: ServiceAccount",
        "clusters.apps.kubeblocks.io",
        "Secret kubeblocks-contexts",
        "Releases | Install kubeblocks",
        "Cluster etcd",
        "apps.kubeblocks.io/multi-cluster-placement: k8s-1,k8s-2,k8s-3",
    ):
        assert text in result.output
