"""``uninstall`` deletes nothing that was not named, and leaves nothing of what was."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from helpers.etcd_repairs import run
from helpers.playbooks import PATIENT, AuditLog, call_module, make_contexts, write_kubeconfig
from helpers.postgresql import stop_writers
from helpers.uninstall import UNINSTALL, await_same_objects
from lab.settings import Lab


def test_uninstall_is_refused(lab: Lab, tmp_path: Path) -> None:
    def call(**options: Any) -> str:
        return str(
            call_module("uninstall", {"contexts": make_contexts(lab), "record": str(tmp_path / "record"), **options})[
                "msg"
            ]
        )

    audit, both = AuditLog(lab), ["etcd/etcd", "postgresql/db"]
    assert "-e uninstall_databases=etcd/etcd,postgresql/db" in call()
    assert "etcd/etcd is in use by postgresql/db" in call(level="databases", databases=both[:1])
    assert "uninstall.no_network" in call(level="cilium", databases=both)
    for context, reason in (("k8s-1", "k8s-1 was cluster"), ("control", "belongs to control plane")):
        wrong = {context: write_kubeconfig(lab, "k8s-2", context, tmp_path / context)}
        assert reason in call(databases=both, contexts=make_contexts(lab, kubeconfigs=wrong))
    assert "the operator still uses this cluster" in call(only_data_planes=True)
    planned = run(lab, UNINSTALL, "--check", uninstall_databases=both)
    assert planned.code == 0 and "PersistentVolumeClaim postgresql/data-db-postgresql-0" in planned.output, (
        planned.output
    )
    assert not any(audit.writes().values()) and not (tmp_path / "record").exists()


def test_nothing_is_left(lab: Lab, before: set[str]) -> None:
    stop_writers(lab)
    removed = run(lab, UNINSTALL, uninstall_databases="etcd/etcd,postgresql/db", **PATIENT)
    assert removed.code == 0, removed.output
    await_same_objects(lab, before)
