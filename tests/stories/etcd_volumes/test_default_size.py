"""Test that the default memory and volumes of an etcd are large enough for its backups and restores.

The lab's addon takes as much of each volume as the public addon does.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from helpers.etcd_repairs import MESH, RISKS, run, run_in_member, succeed
from helpers.failover import is_healthy, run_with_short_window
from helpers.labs import inject_faults
from helpers.load_balancers import ETCD
from helpers.sized_volumes import ON_DISK, sized_volumes
from helpers.waiting import retry, wait_until
from lab.faults import Fault
from lab.settings import Lab

SURVIVOR, LOST = ("k8s-1", "etcd-etcd-0"), {"k8s-2": "etcd-etcd-1", "k8s-3": "etcd-etcd-2"}
VOLUME = "/var/run/etcd"
ADDON_MIB = 467  # the addon 1.0.2 copies 400 links to the program busybox as 400 separate files
LOG_FILES = 5  # etcd keeps so many files of its write-ahead log, of 64 MB each
SETTINGS = {"etcd_storage_class": ON_DISK, "control_plane_etcd_values": {"programsMiB": ADDON_MIB}}
OVERWRITE = "for _ in $(seq 20); do head -c 750000 /dev/urandom | base64 -w 0 | etcdctl put large >/dev/null; done"


def read_mib(lab: Lab, *command: str) -> int:
    """Run a command such as ``du -sm`` in the member in k8s-1, and return the number that it prints first."""
    return int(run_in_member(lab, *SURVIVOR, *command).split()[0])


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Iterator[Lab]:
    """Provide a lab with an etcd on volumes of a real size, whose write-ahead log has grown to its usual size.

    The database itself stays small.
    """
    (empty_lab.inventory / "group_vars/all/volumes.yml").write_text(json.dumps(SETTINGS))
    with sized_volumes(empty_lab):
        succeed(empty_lab, "site")
        run_in_member(empty_lab, *SURVIVOR, "etcdctl", "put", "before", "it")
        while run_in_member(empty_lab, *SURVIVOR, "ls", f"{VOLUME}/default.etcd/member/wal").count(".wal") < LOG_FILES:
            run_in_member(empty_lab, *SURVIVOR, "bash", "-c", OVERWRITE)
            answer = json.loads(run_in_member(empty_lab, *SURVIVOR, "etcdctl", "get", "before", "-w", "json"))
            run_in_member(empty_lab, *SURVIVOR, "etcdctl", "compact", "--physical", str(answer["header"]["revision"]))
        yield empty_lab


def test_status_is_content(lab: Lab) -> None:
    size = int(run_in_member(lab, *SURVIVOR, "df", "-Pm", VOLUME).splitlines()[-1].split()[1])
    assert 1900 < size <= 2048  # ext4 needs the rest for itself
    assert read_mib(lab, "du", "-sm", f"{VOLUME}/bin") >= ADDON_MIB
    assert read_mib(lab, "du", "-sm", f"{VOLUME}/default.etcd") > 300
    assert "% full" not in succeed(lab, "status")


def test_backup_is_restored_into_a_new_etcd(lab: Lab, tmp_path: Path) -> None:
    succeed(lab, "backup", backup_folder=str(tmp_path), backup_restore_test=True)
    (snapshot,) = tmp_path.glob("*.db")
    succeed(lab, "site", etcd_name="restored")
    succeed(
        lab, "restore", kubeblocks_database="etcd/restored", restore_folder=str(tmp_path), restore_backup=snapshot.stem
    )
    assert run_in_member(lab, "k8s-2", "restored-etcd-1", "etcdctl", "get", "before") == "before\nit\n"


def test_last_member_goes_on(lab: Lab) -> None:
    wait_until(lambda: is_healthy(lab, ETCD))
    with inject_faults(lab, *(Fault(context, "partition") for context in LOST)):
        marked = run_with_short_window(lab, "failover", failover_names=list(LOST), kubeblocks_accept_once=RISKS, **MESH)
        assert marked.code == 0, marked.output
        restored = retry(
            lambda: run(
                lab, "playbooks/restore.yml", kubeblocks_database="etcd/etcd", restore_give_up=[*LOST.values()]
            ),
            lambda result: "no_survivor" not in result.output,
        )
        assert restored.code == 0, restored.output
        run_in_member(lab, *SURVIVOR, "etcdctl", "put", "after", "it")
        assert run_in_member(lab, *SURVIVOR, "etcdctl", "get", "before") == "before\nit\n"
