"""Check a PostgreSQL whose coordinator gets a password, and is restored from a backup with an old leader key."""

from contextlib import suppress
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PASSWORDS
from helpers.etcd_clients import exec_etcdctl
from helpers.etcd_repairs import run
from helpers.kubeblocks import make_cluster
from helpers.load_balancers import ETCD
from helpers.objects import create_objects
from helpers.postgresql import (
    MEMBERS,
    apply_postgresql,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    move_leader,
    run_in_postgresql,
    signal_member,
)
from lab.settings import Lab

pytestmark = pytest.mark.usefixtures("authentication")


def test_etcd_with_authentication(lab: Lab) -> None:
    """Check that Patroni needs no restart when etcd requires a password, and that its user can read no other keys."""
    move_leader(lab, min(MEMBERS.keys() - {await_leader(lab)}))
    applied = apply_postgresql(lab)
    assert not applied["changed"] and not applied.get("failed"), applied
    user = run_in_postgresql(lab, "k8s-1", "sh", "-c", f"echo $PATRONI_ETCD3_USERNAME:$(cat {PASSWORDS}/etcd)").strip()
    with pytest.raises(AssertionError, match="permission denied"):
        exec_etcdctl(lab, "k8s-1", "etcd-etcd-0", f"--user={user}", "get", "other")


def test_etcd_of_a_postgresql_is_not_moved(lab: Lab, tmp_path: Path) -> None:
    """Check that neither restore nor site moves a PostgreSQL to another coordinator.

    The other etcd needs no members for this test.
    """
    other = make_cluster(
        "etcd", "other", "k8s-1", componentSpecs=[{"name": "etcd", "componentDef": "etcd-none", "replicas": 1}]
    )
    with create_objects(lab, "control", other):
        refused = call_for(
            lab, "database_restore", ETCD, name="other", backup="etcd_etcd_etcd_1_2", folder=str(tmp_path)
        )
    assert "[restore.in_use]" in refused["msg"]
    kept = apply_postgresql(lab, etcd="etcd/other")
    assert not kept["changed"] and "it stays with etcd/etcd" in str(kept["warnings"]), kept


def test_old_primary_returns_to_a_restored_etcd(lab: Lab, tmp_path: Path) -> None:
    """Check that no row is lost when a frozen former primary returns, and the restored etcd says that it leads.

    The guards use their password for etcd to replace that primary.
    """
    old = await_leader(lab)
    others, variables = (
        sorted(MEMBERS.keys() - {old}),
        {"backup_folder": str(tmp_path), "kubeblocks_credentials_secret": "root", "kubeblocks_database": "etcd/etcd"},
    )
    saved = run(lab, "playbooks/backup.yml", **variables)
    assert saved.code == 0, saved.output
    signal_member(lab, old, "STOP")
    await_writes(lab, others)
    restored = run(lab, "playbooks/restore.yml", restore_backup="latest", **variables)
    assert restored.code == 0 and "Run site for the present ones" in restored.joined_output, restored.output
    with suppress(AssertionError):  # Kubernetes may just be replacing its container
        signal_member(lab, old, "CONT")
    await_writes(lab, MEMBERS)
    check_rows(lab)
