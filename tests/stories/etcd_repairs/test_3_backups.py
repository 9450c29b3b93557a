"""Test the playbooks ``backup`` and ``restore`` on an etcd, with the real operator and addon."""

import json
import re
import socket
import time
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.snapshot import save_snapshot
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exec_stream import ExecStream
from helpers.etcd_repairs import MESH, REPAIR, RISKS, run, run_in_member, succeed
from helpers.failover import (
    get_marks,
    have_marks,
    is_healthy,
    retry_until_output,
    retry_until_unmarked,
    run_with_short_window,
)
from helpers.kubeblocks import make_client
from helpers.labs import inject_faults
from helpers.load_balancers import ETCD
from helpers.playbooks import SITE, kubectl
from helpers.uninstall import delete_databases
from helpers.waiting import TIMEOUT, retry, wait_until
from lab import faults
from lab.settings import Lab

BACKUP, RESTORE = "playbooks/backup.yml", "playbooks/restore.yml"
SURVIVOR, LOST = ("k8s-1", "etcd-etcd-0"), {"k8s-2": "etcd-etcd-1", "k8s-3": "etcd-etcd-2"}
NEW = {"namespace": ETCD["namespace"], "name": "restored"}
SLOW_LINK = 2_000_000  # bytes per second
LARGE = 64  # MiB; more than the memory limit of a container of the operator


@pytest.fixture(scope="module", autouse=True)
def _fill(lab: Lab) -> None:
    put = "head -c 96000 /dev/urandom | base64 -w 0 | etcdctl put large/$i >/dev/null"
    fill = f"for i in $(seq {LARGE * 8}); do {put}; done"
    run_in_member(lab, *SURVIVOR, "bash", "-c", fill)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Provide an empty folder for the backups of one test."""
    (tmp_path / "backups").mkdir()
    return tmp_path / "backups"


@pytest.fixture
def backup(lab: Lab, folder: Path) -> Path:
    """Back up the lab's etcd into ``folder`` with the playbook, and provide the path of the snapshot."""
    succeed(lab, "backup", backup_folder=str(folder))
    (snapshot,) = folder.glob("*.db")
    return snapshot


def test_backup(lab: Lab, folder: Path) -> None:
    """Check that ``backup`` saves a large snapshot, deletes old backups, and leaves no files in the members.

    The snapshot is binary, and goes through the real API server and kubelet.
    """
    planned = run(lab, BACKUP, "--check", backup_folder=str(folder))
    assert planned.code == 0 and list(folder.iterdir()) == [], planned.output
    saved = run(lab, BACKUP, backup_folder=str(folder), backup_restore_test=True, backup_keep=1)
    assert saved.code == 0, saved.output
    again = run(lab, BACKUP, backup_folder=str(folder), backup_keep=1)
    assert "1 old deleted" in again.output, again.output
    (manifest,) = (json.loads(path.read_text()) for path in folder.glob("*.json"))
    (snapshot,) = folder.glob("*.db")
    assert manifest["size"] == snapshot.stat().st_size > LARGE * 2**20
    for context, pod in ({SURVIVOR[0]: SURVIVOR[1]} | LOST).items():
        assert "kubeblocks-multicluster" not in run_in_member(lab, context, pod, "ls", "/var/run/etcd")


def test_snapshot_over_a_slow_link(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a snapshot arrives completely over a slow connection.

    Megabytes are still on their way when the Pod has sent the last byte.
    """
    read = ExecStream.read

    def read_slowly(stream: ExecStream) -> bytes:
        part = read(stream)
        time.sleep(len(part) / SLOW_LINK)
        return part

    monkeypatch.setattr(ExecStream, "read", read_slowly)
    pod = MemberPod(make_client(lab, SURVIVOR[0]), ETCD["namespace"], SURVIVOR[1])
    saved = save_snapshot(pod, tmp_path / "snapshot.db", int(TIMEOUT), restore=False, display=print)
    assert saved["size"] == (tmp_path / "snapshot.db").stat().st_size > LARGE * 2**20


def test_backups_are_named(lab: Lab, folder: Path, backup: Path) -> None:
    """Check that ``restore`` and ``status`` name an existing backup, also to a user with another folder."""
    name = backup.stem
    own = run(lab, RESTORE, "--check", backup_folder=str(folder))
    assert re.search(rf"^{name} +\d+ minutes? +[\d.]+ MiB$", own.output, re.MULTILINE), own.output
    for result in (run(lab, "playbooks/status.yml"), run(lab, RESTORE, "--check", backup_folder=str(folder / "other"))):
        assert f" on {socket.gethostname()}, in {folder}: {name}" in result.output, result.output


def test_restore_is_refused_with_a_quorum(lab: Lab) -> None:
    refused = run(lab, RESTORE, restore_give_up=list(LOST.values()))
    assert refused.code != 0 and "[restore.quorum]" in refused.output, refused.output
    nothing = run(lab, RESTORE)
    assert nothing.code == 0 and set(nothing.changed.values()) == {0}, nothing.output


def restart_etcd(lab: Lab) -> None:
    """Restart the container of the surviving member as after a power failure, and wait for that restart.

    The member then answers no client, because it has no quorum.
    """
    count = "jsonpath={.status.containerStatuses[?(@.name=='etcd')].restartCount}"
    words = (SURVIVOR[0], "get", "pod", "--namespace", ETCD["namespace"], SURVIVOR[1], "-o", count)
    before = kubectl(lab, *words)
    run_in_member(lab, *SURVIVOR, "bash", "-c", "(sleep 1; kill 1; sleep 2; kill -QUIT 1) >/dev/null 2>&1 &")
    wait_until(lambda: kubectl(lab, *words) != before)


def test_two_of_three_clusters_are_lost_and_return(lab: Lab, backup: Path) -> None:
    run_in_member(lab, *SURVIVOR, "etcdctl", "put", "before", "it")
    with inject_faults(lab, *(faults.Fault(context, "partition") for context in LOST)):
        unmarked = run(lab, RESTORE, restore_give_up=list(LOST.values()))
        assert unmarked.code != 0 and unmarked.output.count("[restore.not_marked]") >= 2, unmarked.output
        # This host reaches only half of the clusters, so the verdict stays uncertain.
        marked = run_with_short_window(lab, "failover", failover_names=list(LOST), kubeblocks_accept_once=RISKS, **MESH)
        assert marked.code == 0 and have_marks(lab, *LOST), marked.output
        unnamed = run(lab, RESTORE, restore_wait_timeout=5)
        assert unnamed.code != 0 and "[restore.names]" in unnamed.output, unnamed.output
        restart_etcd(lab)
        give_up = list(LOST.values())
        restored = retry(
            lambda: run(lab, RESTORE, restore_give_up=give_up), lambda result: "no_survivor" not in result.output
        )
        assert restored.code == 0, restored.output
        run_in_member(lab, *SURVIVOR, "etcdctl", "put", "after", "it")
        repeated = run(lab, RESTORE, restore_give_up=list(LOST.values()))
        assert repeated.code == 0 and set(repeated.changed.values()) == {0}, repeated.output
    refused = retry_until_output(lambda: run_with_short_window(lab, "failback", **MESH), "repair_marked")
    assert refused.code != 0 and "without its old data" in refused.output, refused.output
    repaired = run(lab, REPAIR, repair_marked=list(LOST))
    assert repaired.code == 0, repaired.output
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    assert have_marks(lab) and get_marks(lab) == {}
    wait_until(lambda: is_healthy(lab, ETCD))
    for context, pod in LOST.items():
        assert run_in_member(lab, context, pod, "etcdctl", "get", "after", "--consistency=s") == "after\nit\n"
    succeed(lab, "backup", backup_folder=str(backup.parent), backup_keep=1)
    assert backup.exists(), "restore has changed the cluster ID, and the last backup with an earlier one is kept"


def test_backup_is_restored_into_a_new_database(lab: Lab, folder: Path, backup: Path) -> None:
    name = backup.stem
    refused = run(lab, RESTORE, restore_folder=str(folder), restore_backup=name)
    assert refused.code != 0 and "[restore.not_empty]" in refused.output, refused.output
    created = run(lab, SITE, etcd_name=NEW["name"])
    assert created.code == 0, created.output
    restored = run(
        lab,
        RESTORE,
        kubeblocks_database="{namespace}/{name}".format(**NEW),
        restore_folder=str(folder),
        restore_backup=name,
    )
    assert restored.code == 0, restored.output
    count = run_in_member(lab, "k8s-2", "restored-etcd-1", "etcdctl", "get", "large/", "--prefix", "--keys-only")
    assert len(count.split()) == LARGE * 8
    wait_until(lambda: is_healthy(lab, NEW))
    delete_databases(lab, "{namespace}/{name}".format(**NEW))
