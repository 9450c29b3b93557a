"""Test that ``uninstall`` deletes no database that was not named, and leaves nothing of those that were."""

from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import probe_pod
from helpers.etcd_repairs import run
from helpers.kubeblocks import make_client
from helpers.playbooks import PATIENT, AuditLog, call_module, make_contexts, write_kubeconfig
from helpers.postgresql import NAMESPACE, stop_writers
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


def leave_probe(lab: Lab) -> None:
    """Create in k8s-1 the Job that stays behind if ``site`` is killed while one of its probe Pods runs."""
    probe = probe_pod.ProbePod(NAMESPACE, "image", ["true"], {})
    job = probe_pod._make_job(probe, f"{probe_pod.PROBE_PREFIX}killed", seconds=3600)
    make_client(lab, "k8s-1").create(f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs", job)


def test_nothing_is_left(lab: Lab, before: set[str]) -> None:
    stop_writers(lab)
    leave_probe(lab)
    removed = run(lab, UNINSTALL, uninstall_databases="etcd/etcd,postgresql/db", **PATIENT)
    assert removed.code == 0, removed.output
    await_same_objects(lab, before)
