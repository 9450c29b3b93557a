"""Test how the snapshot of a real etcd member is saved, checked, restored as a test, and copied."""

import hashlib
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import snapshot
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.snapshot import (
    delete_old_files,
    save_snapshot,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.volume import read_sizes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import read_processes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from helpers.local_etcd import FirstMember, IsolatedEtcd, run_command
from helpers.waiting import wait_until
from lab.build.programs import program

VERSIONS = ["etcd35", "etcd"]
LIMIT = 300


@pytest.fixture(params=VERSIONS)
def etcd(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[IsolatedEtcd]:
    """Provide a running etcd with one member, whose data is where the addon keeps it, once for each version."""
    folder = tmp_path / "member"
    folder.mkdir()
    # With the default cost, a busy machine checks a password for longer than etcdctl waits for a connection.
    started = IsolatedEtcd(folder, 1, request.param, "http", "--bcrypt-cost=4")
    (folder / "default.etcd").symlink_to("data-0")
    with started.running():
        yield started


def make_pod(etcd: IsolatedEtcd, credentials: Credentials | None = None) -> MemberPod:
    """Return a MemberPod that runs its commands in the first member of this etcd."""
    client: Any = FirstMember(etcd)
    return MemberPod(client, "etcd", "0", folder=str(etcd.folder), credentials=credentials)


def save(etcd: IsolatedEtcd, path: Path, *, restore: bool = False, credentials: Credentials | None = None) -> Any:
    """Save a snapshot of this etcd to the file ``path``, and return the result of ``save_snapshot``.

    With ``restore``, the snapshot is also restored in the member as a test. Raises ApiError if the snapshot fails.
    """
    return save_snapshot(make_pod(etcd, credentials), path, LIMIT, restore=restore, display=print)


def fill(etcd: IsolatedEtcd) -> None:
    """Write 20 keys of 100 kB each to this etcd."""
    for number in range(20):
        assert etcd.etcdctl(2379, "put", f"key {number}", "x" * 100_000).returncode == 0


def list_remains(etcd: IsolatedEtcd) -> list[str]:
    """Return the names of the files and the command lines of the processes that a backup has left in the Pod."""
    folder = "kubeblocks-multicluster-backup"
    remains = [path.name for path in etcd.folder.glob(f"{folder}*")]
    return remains + [line for line in read_processes("cmdline").values() if f"{etcd.folder}/{folder}" in line]


@pytest.mark.parametrize("restore", [False, True])
def test_snapshot(restore: bool, etcd: IsolatedEtcd, tmp_path: Path) -> None:
    fill(etcd)
    path = tmp_path / "snapshot.db"
    result = save(etcd, path, restore=restore)
    assert result["revision"] == etcd.get_revision() == 21
    assert result["total_keys"] >= 20
    assert (result["size"], result["sha256"]) == (path.stat().st_size, hashlib.sha256(path.read_bytes()).hexdigest())
    sizes = read_sizes(make_pod(etcd))
    assert sizes["database"] <= result["size"] <= sizes["database"] + 4096  # a snapshot ends with a checksum
    assert sizes["free"] > 0
    wait_until(lambda: list_remains(etcd) == [], "the Pod has nothing left")
    words = ("snapshot", "restore", str(path), "--data-dir", str(tmp_path / "restored"))
    assert run_command(program(etcd.module, "etcdutl"), *words).returncode == 0


def test_user(etcd: IsolatedEtcd, tmp_path: Path) -> None:
    etcd.enable_authentication("s3cret")
    with pytest.raises(ApiError, match="Set credentials_secret"):
        save(etcd, tmp_path / "refused.db")
    assert save(etcd, tmp_path / "saved.db", credentials=Credentials("root", "s3cret"))["size"] > 0


def test_lost_connection(etcd: IsolatedEtcd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a snapshot fails and leaves nothing in the Pod if the connection ends during the transfer.

    The script in the Pod gets an error when it writes, and then deletes its files.
    """
    fill(etcd)  # the snapshot must be larger than the buffer of a pipe
    monkeypatch.setattr("helpers.local_etcd.ProcessStream.exit_code", 0)
    reads = iter([b'{"size": 9, "sha256": "x", "status": {}}\n', b""])
    monkeypatch.setattr("helpers.local_etcd.ProcessStream.read", lambda _stream: next(reads))
    with pytest.raises(ApiError, match="0 of 9 bytes were received"):
        save(etcd, tmp_path / "partial.db")
    wait_until(lambda: list_remains(etcd) == [], "the Pod has nothing left")


def test_files_of_a_killed_run_are_deleted(etcd: IsolatedEtcd, tmp_path: Path) -> None:
    folder = etcd.folder / "kubeblocks-multicluster-backup.etcd"
    (folder / "999999999").mkdir(parents=True)  # no process has this number
    running = folder / "1"
    running.mkdir()
    # A backup deletes old files before it reads the free space, because those files may fill the volume.
    delete_old_files(make_pod(etcd))
    assert list(folder.iterdir()) == [running]
    (folder / "999999999").mkdir()
    assert save(etcd, tmp_path / "saved.db")
    wait_until(lambda: list(folder.iterdir()) == [running], "only the files of the running process are left")
    shutil.rmtree(folder)


def test_not_enough_time(etcd: IsolatedEtcd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshot, "_BEAT_SECONDS", 1)
    etcd.processes["0"].send_signal(signal.SIGSTOP)
    with pytest.raises(ApiError, match="not finished within 3 s"):
        save_snapshot(make_pod(etcd), tmp_path / "late.db", 3, restore=False, display=print)
    wait_until(lambda: list_remains(etcd) == [], "the Pod has nothing left")
