"""Check that uninstall deletes the PostgreSQL, and then everything else, while a cluster is dead."""

import json

import pytest

from helpers.etcd_repairs import run
from helpers.killed_runs import kill_run
from helpers.playbooks import PlaybookResult, kubectl
from helpers.postgresql import await_no_postgresql, stop_writers
from helpers.uninstall import UNINSTALL, await_same_objects
from lab import faults
from lab.settings import Lab

pytestmark = pytest.mark.unhealed


@pytest.fixture(scope="module", autouse=True)
def deleted(lab: Lab, authentication: None) -> PlaybookResult:
    """Delete the PostgreSQL while k8s-3 is dead, and return the result of uninstall."""
    stop_writers(lab)
    faults.fail(lab, faults.Fault("k8s-3", "partition"), print)
    return run(
        lab,
        UNINSTALL,
        uninstall_level="databases",
        uninstall_databases="postgresql/db",
        kubeblocks_credentials_secret="root",  # noqa: S106 - the name of a Secret
    )


def test_nothing_is_left_of_a_postgresql(lab: Lab, deleted: PlaybookResult) -> None:
    assert deleted.code != 0 and "not finished: k8s-3 could not be cleaned" in deleted.joined_output, deleted.output
    await_no_postgresql(lab, ["control", "k8s-1", "k8s-2"])


def test_uninstall_with_a_dead_cluster(lab: Lab, before: set[str]) -> None:
    kubectl(lab, "control", "delete", "secret", "-n", "etcd", "root")
    kill_run(lab, "Remove what site has created", "8", "-e", "uninstall_databases=etcd/etcd", playbook=UNINSTALL)
    removed = run(lab, UNINSTALL, uninstall_databases="etcd/etcd")
    assert removed.code != 0 and "not finished: k8s-3 could" in removed.joined_output, removed.output
    await_same_objects(lab, before, ["control", "k8s-1", "k8s-2"])
    record = json.loads((lab.inventory / ".uninstall-hosts.yml.json").read_text())
    assert (record["left"], record["databases"]) == (["k8s-3"], ["etcd/etcd", "postgresql/db"])
    faults.heal(lab, "k8s-3", print)
    finished = run(lab, UNINSTALL)
    assert finished.code == 0, finished.output
    await_same_objects(lab, before)
    repeated = run(lab, UNINSTALL)
    assert repeated.code == 0 and {*repeated.changed.values()} == {0}, repeated.output
    status = run(lab, "playbooks/status.yml")
    assert status.code != 0 and "etcd/etcd does not exist" in status.output, status.output
