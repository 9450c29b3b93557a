"""The etcd of a PostgreSQL gets a password, and is restored from a backup that names an old primary."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread

import pytest

from helpers.etcd_repairs import run, run_in_member
from helpers.kubeblocks import make_cluster
from helpers.load_balancers import ETCD
from helpers.objects import create_objects
from helpers.postgresql import (
    LOCAL,
    MEMBERS,
    apply_postgresql,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    enable_authentication,
    move_leader,
    read_status,
    run_in_postgresql,
    signal_member,
)
from helpers.waiting import wait_for, wait_until
from lab.settings import Lab


def test_etcd_with_authentication(lab: Lab) -> None:
    """Patroni needs no restart for it, and its user has no other keys."""
    enable_authentication(lab)
    move_leader(lab, min(MEMBERS.keys() - {await_leader(lab)}))
    applied = apply_postgresql(lab)
    assert not applied["changed"] and not applied.get("failed"), applied
    user = run_in_postgresql(lab, "k8s-1", "sh", "-c", "echo $PATRONI_ETCD3_USERNAME:$PATRONI_ETCD3_PASSWORD").strip()
    with pytest.raises(AssertionError, match="permission denied"):
        run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", f"--user={user}", "get", "other")


def test_etcd_of_a_postgresql_is_not_moved(lab: Lab, tmp_path: Path) -> None:
    """The other etcd needs no members for that."""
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


@contextmanager
def keep_frozen(lab: Lab, context: str) -> Iterator[None]:
    """Also in the new container that Kubernetes starts when the member has not responded for some time."""
    ended = Event()

    def send(signal: str) -> bool:
        with suppress(AssertionError):  # between two containers
            signal_member(lab, context, signal)
            return True
        return False

    def repeat() -> None:
        while not ended.wait(0.7):
            send("STOP")

    signal_member(lab, context, "STOP")
    thread = Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        wait_until(lambda: send("CONT"))


def test_old_primary_returns_first_to_a_restored_etcd(lab: Lab, tmp_path: Path) -> None:
    """It was frozen, so it still runs as a primary, and the backup says that it leads."""
    old = await_leader(lab)
    others, variables = (
        sorted(MEMBERS.keys() - {old}),
        {"backup_folder": str(tmp_path), "kubeblocks_credentials_secret": "root"},
    )
    saved = run(lab, "playbooks/backup.yml", **variables)
    assert saved.code == 0, saved.output
    signal_member(lab, old, "STOP")
    await_writes(lab, others)
    with keep_frozen(lab, others[1]):
        with keep_frozen(lab, others[0]):
            restored = run(lab, "playbooks/restore.yml", restore_backup="latest", **variables)
            assert restored.code == 0 and "0 of 3 members respond" in restored.joined_output, restored.output
            signal_member(lab, old, "CONT")
            report = wait_for(
                lambda: read_status(lab), lambda report: "since its etcd was restored" in str(report["problems"])
            )
            assert "postgresql/db cannot write" in report["failures"]
            assert "1 of 3 members respond" in str(call_for(lab, "database_restore", ETCD)["warnings"])
            assert '"pause": true' in run_in_postgresql(lab, old, "curl", "-s", "localhost:8008/config")
            with pytest.raises(AssertionError, match="closed the connection|reset by peer"):  # noqa: RUF043 - either of them
                run_in_postgresql(lab, old, "psql", f"postgresql://{LOCAL}/postgres?connect_timeout=10", "-wc", "")
        wait_for(lambda: call_for(lab, "database_restore", ETCD), lambda result: result["changed"])
        await_writes(lab, [old, others[0]])
    assert await_leader(lab) == others[0]
    check_rows(lab)
