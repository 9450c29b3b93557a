"""Check when repair deletes the data of a member, and when restore gives a member up.

The data of a member is only deleted when both other members have all of it. A member is only given up if it learns of
that.
"""

import re
import time
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from threading import Timer
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import SEGMENT_BYTES
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES, VOLUME
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.wal_files import get_segment
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.volumes import Volumes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import volumes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import (
    change_volume,
    find_own_transactions,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import MemberRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from helpers.last_member import go_on_alone, leave_one_that_starts, read_offer
from helpers.local_changes import replace_volume
from helpers.local_faults import BROKEN_CONTROL, break_data, cut_off, cut_off_primary, frozen, frozen_child, lagging
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import NAMESPACE

PAGE_BYTES = 8192
LATE_SECONDS = 7.0  # longer than a playbook waits for Patroni


def delete_data(database: LocalPostgreSQL, cluster: LocalCluster, *accept: str) -> None:
    """Stop the member in this cluster and delete its data, as repair does before a new copy of the data.

    ``accept`` has the ids of accepted risks. Raises ModuleError if the deletion is refused.
    """

    def delete(module: Module) -> None:
        roll = MemberRoll(module, database.clients, database.cluster, bool)
        with volumes.without_own_commits(roll, cluster.member.name):
            change_volume(database.clients[cluster.context], NAMESPACE, cluster.member.name, "delete-data")

    database.call(delete, accept=accept)


def test_data_is_kept_while_the_other_replica_lacks_commits(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, latest, behind = database.await_healthy()

    with pytest.raises(ApiError, match="this member is not stopped"):
        change_volume(database.clients[latest.context], NAMESPACE, latest.member.name, "delete-data")
    count_copies = latest.watch_log("replica has been created")
    with monkeypatch.context() as patch, lagging(database, primary, behind):
        patch.setattr(volumes, "_CATCH_UP_SECONDS", 3.0)
        with pytest.raises(ModuleError, match="will not delete its data"):
            delete_data(database, latest)
    database.await_healthy()
    assert count_copies() == 0
    with ThreadPoolExecutor() as pool, frozen(primary.member, "patroni"):  # a busy primary misses the first question
        deletion = pool.submit(delete_data, database, latest)
        time.sleep(LATE_SECONDS)
    deletion.result()
    database.check_rows()
    assert count_copies() == 1


def test_data_is_kept_while_the_member_has_not_stopped(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that no data is deleted while the member has not stopped, because it could still confirm a commit.

    After the refusal, the member starts again by itself.
    """
    hung = database.await_healthy()[1]
    count_copies = hung.watch_log("replica has been created")
    monkeypatch.setattr(volumes, "_STOP_SECONDS", 3.0)
    with frozen_child(hung.member, "checkpointer"), pytest.raises(ModuleError) as refusal:
        delete_data(database, hung)
    assert f"{hung.member.name} has not stopped. No data was deleted." in str(refusal.value)
    database.check_rows()
    assert count_copies() == 0


def test_wal_is_checked_whenever_the_container_restarts(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that the pause between two starts of a container does not spare a member the check of its WAL.

    If the container starts during the checks, the member is stopped again, and its WAL is read.
    """
    replica = database.await_healthy()[1]
    count_copies = replica.watch_log("replica has been created")
    container = replica.member.containers[POSTGRESQL]
    container.stop()
    with pytest.raises(ModuleError, match=rf"accept \[postgresql.own_wal={replica.member.name}.unknown\]"):
        delete_data(database, replica)
    stopped = volumes.stopped

    @contextmanager
    def start_when_stopped(roll: MemberRoll, pods: Collection[str]) -> Iterator[volumes.Holds]:
        with stopped(roll, pods) as holds:
            container.start()
            database.await_healthy()
            yield holds

    monkeypatch.setattr(volumes, "stopped", start_when_stopped)
    delete_data(database, replica)
    database.check_rows()
    assert count_copies() == 1


def test_volume_is_kept_if_its_member_starts_after_the_checks(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check a member whose container starts just before repair ends its Pod, and while the third is cut off.

    That member and the primary then have the only copies of new commits. There is no API server here, so stopping the
    container stands in for the end of the Pod.
    """
    primary, replica, third = database.await_healthy()
    container = replica.member.containers[POSTGRESQL]
    container.stop()
    monkeypatch.setattr(volumes, "_CATCH_UP_SECONDS", 10.0)

    with ExitStack() as faults:

        @contextmanager
        def start_before_the_end(*_arguments: object) -> Iterator[None]:
            faults.enter_context(cut_off(database, third))
            container.start()
            database.await_writes(primary)
            container.stop()
            faults.callback(container.start)
            yield

        monkeypatch.setattr(Volumes, "ended", start_before_the_end)
        with pytest.raises(ModuleError, match="It may have the only copy of a commit"):
            replace_volume(database, replica)
    database.check_rows()


def test_volume_is_kept_if_its_pod_starts_for_the_first_time_after_the_checks(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check a member whose Pod still waits for its node when repair would read its WAL, and starts just afterwards.

    Nothing has read that WAL, although it can be read now. There is no API server here, so the Pod is reported without
    a container while the container is stopped.
    """
    replica = database.await_healthy()[1]
    container = replica.member.containers[POSTGRESQL]
    get, require_shared_history = LocalCluster.get, volumes._require_shared_history

    def get_as_pending(cluster: LocalCluster, path: str, **options: bool) -> Any:
        body = get(cluster, path, **options)
        is_pending = path.endswith(f"/pods/{replica.member.name}") and not container.is_started
        return {**body, "status": {"phase": "Pending"}} if is_pending else body

    def start_afterwards(roll: MemberRoll, pod: str) -> None:
        require_shared_history(roll, pod)
        container.start()

    container.stop()
    monkeypatch.setattr(LocalCluster, "get", get_as_pending)
    monkeypatch.setattr(volumes, "_require_shared_history", start_afterwards)
    with pytest.raises(ModuleError, match="because its Pod has only just started"):
        replace_volume(database, replica)
    database.check_rows()


def test_volume_is_kept_while_a_pod_that_was_deleted_by_force_still_runs(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check a member that starts at the last moment, and goes on although Kubernetes says that its Pod has ended."""
    replica = database.await_healthy()[1]
    container = replica.member.containers[POSTGRESQL]
    container.stop()
    monkeypatch.setattr(volumes, "_CATCH_UP_SECONDS", 10.0)

    @contextmanager
    def start_instead(*_arguments: object) -> Iterator[None]:
        container.start()
        database.await_healthy()
        yield

    monkeypatch.setattr(Volumes, "ended", start_instead)
    with pytest.raises(ModuleError, match="because it still confirms commits"):
        replace_volume(database, replica)


def test_member_starts_again_if_its_container_was_down_at_the_end(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that a run waits for a container to release its member, and warns if the container stays down."""
    replica = database.await_healthy()[1]
    container = replica.member.containers[POSTGRESQL]

    def stop(module: Module, restart: Timer) -> list[str]:
        with volumes.stopped(MemberRoll(module, database.clients, database.cluster, bool), [replica.member.name]):
            container.stop()
            restart.start()
        restart.join()
        return module.warnings

    with monkeypatch.context() as patch:
        patch.setattr(volumes, "_RELEASE_SECONDS", 0.0)
        (warning,) = database.call(partial(stop, restart=Timer(3, container.start)))
    assert "It stays stopped" in warning and "Run repair" in warning
    replica.await_role("stopped")
    assert database.call(partial(stop, restart=Timer(3, container.start))) == []
    database.check_rows()


def test_members_that_do_not_hear_the_last_one_are_not_given_up(database: LocalPostgreSQL) -> None:
    """Check that restore does not give up members that have their data and do not hear the last member.

    These members would not learn of the last member's vote, and would elect each other if they ever start.
    """
    control, kept = str(FILES / "global/pg_control"), str(VOLUME / "pg_control")
    last, broken = leave_one_that_starts(database, f"cp {control} {kept} && {BROKEN_CONTROL}")
    pods = [each.member.name for each in broken]
    assert last.member.name in read_offer(database, give_up=pods)
    with cut_off(database, last):
        wait_until(lambda: last.member.name not in str([each.get("heard") for each in database.read_samples()]))
        with pytest.raises(ModuleError, match="have their data"):
            go_on_alone(database, give_up=pods)
        for each in broken:
            each.run("mv", kept, control)
        database.await_writes(*broken)
    database.check_rows()


def test_wal_that_the_primary_lacks_is_kept(database: LocalPostgreSQL) -> None:
    """Check that a commit which only a former primary has is only deleted when a person accepts that risk.

    The data of the former primary is broken, so it cannot start.
    """
    old, *others = database.await_healthy()
    with cut_off_primary(database, old) as allow_demotion:
        old.query("SELECT pg_logical_emit_message(false, '', repeat('x', 40000))")  # the commit is in a later page
        old.query("SET synchronous_commit = local; CREATE TABLE only_here ()")
        allow_demotion()
        break_data(database, old, BROKEN_CONTROL)
        database.await_writes(*others)
    database.await_writes()
    segments = old.list_wal("0*")
    with pytest.raises(ModuleError, match="will not delete its data, because it has transactions that") as refusal:
        delete_data(database, old)
    assert segments and old.list_wal("0*") == segments
    (risk,) = re.findall(r"\[(postgresql.own_wal=.*)\]", str(refusal.value))
    check_damaged_wal(database, old, risk.removeprefix(f"postgresql.own_wal={old.member.name}."))
    delete_data(database, old, risk)
    database.check_rows()


def check_damaged_wal(database: LocalPostgreSQL, old: LocalCluster, position: str) -> None:
    """Check that three kinds of damage do not hide the transactions of a stopped member after ``TIMELINE.LSN``."""
    timeline, lsn = position.split(".")
    number, fork = divmod(int(lsn, 16), SEGMENT_BYTES)
    (segment,) = old.list_wal(get_segment(int(timeline), number).name)
    whole = segment.read_bytes()
    checksum = fork + 20
    damages = {
        "a byte of the first record": (checksum, bytes([whole[checksum] ^ 255])),
        "the page of the fork": (fork - fork % PAGE_BYTES, bytes(PAGE_BYTES)),
        "the first page of the file": (0, b"\xff" * PAGE_BYTES),
    }

    def read_damaged(module: Module) -> None:
        roll = MemberRoll(module, database.clients, database.cluster, bool)
        client = roll.get_client(old.member.name)
        primary = roll.read().primary
        assert primary and primary.report
        with volumes.stopped(roll, [old.member.name]):
            for name, (offset, data) in damages.items():
                segment.write_bytes(whole[:offset] + data + whole[offset + len(data) :])
                assert find_own_transactions(client, NAMESPACE, old.member.name, primary.report) == "unknown", name
            segment.write_bytes(whole)

    database.call(read_damaged)
