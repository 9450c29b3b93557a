"""Check that a PostgreSQL keeps its archive whole, whatever happens to its members and to the store.

The programs run as plain processes.
"""

import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import places
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup import backup_commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import get_number
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import restore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.backups import CommandError
from helpers.containers import Pod
from helpers.last_member import go_on_alone, read_offer
from helpers.local_backups import Backups, check_rows_until, run_archived
from helpers.local_changes import apply_parameters
from helpers.local_faults import (
    cut_off,
    find_children,
    frozen,
    frozen_child,
    frozen_parent,
    kill,
    request_switchover,
    restart,
    slow_link,
    stopped,
)
from helpers.local_postgresql import LocalCluster
from helpers.waiting import wait_for, wait_until

pytestmark = pytest.mark.usefixtures("quiet_machine")

LIMIT = 16  # segments in a quarter of a volume


@pytest.fixture
def backups(tmp_path: Path) -> Iterator[Backups]:
    """Yield the backups of a new PostgreSQL that has writers and one base backup."""
    with run_archived(tmp_path) as archived:
        yield archived


def count_waiting(cluster: LocalCluster) -> int:
    """Count the WAL files of this member that wait to be archived."""
    return cluster.run("ls", str(places.ARCHIVE_STATUS)).count(".ready")


def find_transfers(member: Pod, segment: str) -> set[int]:
    """Return the IDs of the member's rclone processes that look for this segment in the store, or upload it."""
    return find_children(member, f"/wal/{segment}/", "rclone")


def test_copies_of_one_segment(backups: Backups) -> None:
    """Check that the store usually gets one copy of a segment, and that uploads at the same time do no harm.

    If all members upload at once, no member destroys the file of another, and any intact file is enough for a restore.
    """
    database = backups.database
    primary = database.await_healthy()[0]
    name = backups.archive_segment(primary)
    wait_until(lambda: not any(map(count_waiting, database.clusters)))
    assert len(backups.list_files(f"wal/{name}/*")) == 1
    # A member looks for the segment in the store before it uploads it. So no member may go on until all have looked.
    with ExitStack() as archivers:
        with backups.store.hanging():
            name = backups.end_segment(primary)
            for each in database.clusters:
                (search,) = wait_for(partial(find_transfers, each.member, name), bool)
                archivers.enter_context(frozen_parent(search))
        wait_until(lambda: not any(find_transfers(each.member, name) for each in database.clusters))
    wait_until(lambda: not any(map(count_waiting, database.clusters)))
    first, _second, _third = backups.list_files(f"wal/{name}/*")
    first.write_bytes(b"damaged")
    backups.check_end()
    assert backups.read_status()[0] == []


def test_restore_waits_for_a_segment_that_is_late(backups: Backups, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a restore waits for a missing segment while the members still run.

    The later segments are in the store already, as they can be after a failover.
    """
    database = backups.database
    primary = database.await_healthy()[0]
    backups.archive_segment(primary)
    name = backups.archive_segment(primary)
    wait_until(lambda: not any(map(count_waiting, database.clusters)))
    backups.archive_segment(primary)
    with ExitStack() as schedules, ExitStack() as late:
        for each in database.clusters:  # a new base backup would hide the hole
            schedules.enter_context(frozen(each.member, "backups"))
        late.enter_context(backups.without_segment(name))
        with monkeypatch.context() as patch:
            patch.setattr(restore, "_ARCHIVE_SECONDS", 0)
            with pytest.raises(ModuleError, match="Its members still run, and may complete the archive"):
                backups.choose()

        def deliver_when_missed(_module: Module, line: str) -> None:
            if "a hole" in line:
                late.close()

        monkeypatch.setattr(Module, "display", deliver_when_missed)
        backups.check_end()


def test_replica_restarts_before_it_has_the_end_of_a_segment(backups: Backups) -> None:
    """Check that a restore works although a replica archives a segment with other bytes after the last WAL record.

    The replica restarts when it has the last WAL record of the segment. The rest of its file stays as it was before the
    file was recycled.
    """
    database = backups.database
    primary, replica, _other = database.await_healthy()
    with slow_link(database, replica):
        name = backups.end_segment(primary)
        wait_until(
            lambda: replica.query("SELECT pg_last_wal_replay_lsn() - '0/0'") == str((get_number(name) + 1) << 24)
        )
        replica.member.stop()
    files = replica.member.find_volume("data") / places.FILES.relative_to(places.VOLUME)
    with (files / "pg_wal" / name).open("r+b") as file:
        file.seek(-100, os.SEEK_END)
        file.write(b"of an earlier segment")
    replica.member.start()
    database.await_healthy()
    # The replica only archives such a file when it is about to remove it, so it must be older than wal_keep_size.
    kept_megabytes = int(replica.query("SELECT setting FROM pg_settings WHERE name = 'wal_keep_size'"))
    for _segment in range(kept_megabytes // 16 + 3):
        backups.archive_segment(primary)
        for each in (primary, replica):
            each.query("CHECKPOINT")
            database.await_writes(primary)
    wait_until(lambda: len(backups.list_files(f"wal/{name}/*")) > 1, "a second content")
    backups.check_end()


def test_primary_that_is_cut_off_archives_wal_of_its_own(backups: Backups) -> None:
    """Check that a restore has no rows from a former primary that was cut off but still reached the store.

    The segments of the former primary have the same numbers as those of the new primary.
    """
    database = backups.database
    old, *others = database.await_healthy()
    with cut_off(database, old), frozen(old.member, "patroni"):
        for _segment in range(3):
            old.query("SET synchronous_commit = local; INSERT INTO written VALUES ('ghost ' || random())")
            backups.archive_segment(old)
        database.await_writes(*others)
        wait_until(lambda: backups.list_files("wal/*.history/*"))
    database.check_rows()
    backups.check_end()
    assert "ghost" not in backups.restore()


def test_timeline_numbers_are_skipped(backups: Backups) -> None:
    database = backups.database
    last, *others = database.await_healthy()
    backups.archive_segment(last)
    time.sleep(2)  # the end of a base backup is rounded up
    before = time.time()
    database.await_writes()
    with stopped(*(each.member for each in others)):
        wait_until(lambda: not database.read_samples(last)[0].get("heard"))
        go_on_alone(database, read_offer(database))
    database.await_healthy()
    database.await_writes()
    after = time.time()
    database.await_writes()
    assert int(database.read_rows(last=1)[0].timeline, 16) > 100
    backups.check_end()
    for target in (before, after):
        check_rows_until(target, database.read_rows(), backups.restore(target))
    assert len(backups.list_files("done/*")) == 1


def test_commits_that_the_last_member_lacked_can_be_restored(backups: Backups) -> None:
    database = backups.database
    primary, other, last = database.await_healthy()
    last.member.stop()
    time.sleep(2)  # the end of a base backup is rounded up
    database.await_writes(primary, other)
    target = time.time()
    database.await_writes(primary, other)
    backups.archive_segment(primary)
    for each in (primary, other):
        each.member.stop()
    last.member.start()
    last.await_role("standby")
    go_on_alone(database, read_offer(database))
    wait_until(lambda: backups.list_files("wal/*.history/*"))
    check_rows_until(target, database.read_rows(), backups.restore(target))


def test_store_hangs(backups: Backups) -> None:
    """Check that writes and a switchover go on while the store hangs, and that the waiting WAL has a limit.

    When the store is back, a new base backup follows.
    """
    database = backups.database
    old, new, _other = database.await_healthy()
    with backups.store.hanging():
        backups.end_segment(old)
        wait_until(lambda: find_children(old.member, "/wal/", "rclone"), "archive_command hangs")
        request_switchover(old, new)
        wait_until(lambda: database.await_healthy()[0] is new, timeout=60)  # one attempt of rclone lasts longer
        for _segment in range(5 * LIMIT):  # more than the volume has
            backups.end_segment(new)
            time.sleep(0.5)
        database.await_writes()
        wait_until(lambda: all(count_waiting(each) <= LIMIT + 1 for each in database.clusters))
        failures, lines = wait_for(backups.read_status, lambda found: len(found[0]) == 2)
        assert "archiving fails in all members" in failures and "has a hole" in failures[1], lines
    backups.await_base(2)
    wait_for(backups.read_status, lambda found: not found[0])
    database.check_rows()
    backups.check_end()


def test_primary_crashes_while_the_store_hangs(backups: Backups) -> None:
    """Check that writes return within a minute if the primary crashes while the store hangs and a replica is lost.

    After a crash, Patroni archives the waiting WAL before it starts the server, and the last replica needs the vote of
    that member.
    """
    database = backups.database
    old, other, lost = database.await_healthy()
    with backups.store.hanging():
        for _segment in range(3):
            backups.end_segment(old)
        with cut_off(database, lost):
            restart(old.member)
            database.await_writes(old, other, timeout=60)
    database.check_rows()
    backups.check_end()


def test_interrupted_backup_leaves_nothing_that_counts(backups: Backups) -> None:
    primary, replica, _other = backups.database.await_healthy()
    primary.query("CREATE TABLE large AS SELECT md5(number::text) FROM generate_series(1, 1000000) AS number")
    before = backups.list_files("done/*") + backups.list_files("base/*")
    with ThreadPoolExecutor() as pool:
        taken = pool.submit(backups.take, replica)
        wait_until(lambda: replica.member.network.list_processes("pg_basebackup"), pause=0.05)
        time.sleep(0.3)
        kill(replica.member, "pg_basebackup")
        with pytest.raises(CommandError, match="pg_basebackup"):
            taken.result()
    assert backups.list_files("done/*") + backups.list_files("base/*") == before
    assert replica.query("SELECT count(*) FROM pg_replication_slots WHERE temporary") == "0"
    backups.check_end()


def test_schedule_goes_on_without_the_member_whose_turn_it_is(backups: Backups) -> None:
    """Check that the second replica takes the scheduled base backup while the first replica lags or is dead."""
    primary, first, second = backups.database.await_healthy()

    def check_next_backup(*running: LocalCluster) -> None:
        for path in backups.list_files("done/*"):
            path.unlink()
        for each in running:  # without a restart, their schedules would look again in a quarter of an hour
            kill(each.member, "backups")
        backups.await_base()
        assert second.member.name in backups.list_files("done/*")[0].name

    with frozen_child(first.member, "startup"):
        for _segment in range(2):
            backups.archive_segment(primary)
        check_next_backup(primary, first, second)
    first.member.stop()
    check_next_backup(primary, second)
    backups.check_end()


def test_each_second_of_the_kept_days_stays(tmp_path: Path) -> None:
    kept = 30  # seconds
    with run_archived(tmp_path, keep_days=kept / 86400) as backups:
        primary, replica, _other = backups.database.await_healthy()
        oldest = backups.archive_segment(primary)
        primary.query("CHECKPOINT")  # the next base backup of a replica begins at this checkpoint
        backups.archive_segment(primary)
        assert backups.take(replica)["expired"] == 0
        time.sleep(kept)
        began = time.time()
        # The previous backup stays, however long this one takes: the kept seconds can only be restored from it.
        assert backups.take(replica)["expired"] == 1
        assert len(backups.list_files("base/*")) == 2 and not backups.list_files(f"wal/{oldest}/*")
        target = began - kept + 3
        check_rows_until(target, backups.database.read_rows(), backups.restore(target))
        backups.check_end()
        # The new number of days must count although no Secret changes, as in a cluster that is marked.
        assert apply_parameters(backups.database, {}, backup_keep_days=7) == []
        time.sleep(kept)
        assert backups.take(replica)["expired"] == 0
        apply_parameters(backups.database, {}, backup_keep_days=1 / 86400, backup_place="another bucket")
        assert backups.take(replica)["expired"] == 0


def test_restore_test_finds_a_damaged_index(backups: Backups) -> None:
    primary, replica, _other = backups.database.await_healthy()
    define = "CREATE OR REPLACE FUNCTION public.changed(int) RETURNS int IMMUTABLE LANGUAGE sql AS"
    primary.query(f"{define} 'SELECT $1'; CREATE TABLE indexed AS SELECT generate_series(1, 100) AS number")
    primary.query("CREATE INDEX ON indexed (changed(number))")
    backups.archive_segment(primary)
    backups.commands.run(backup_commands.prove, 18)
    backups.take(replica)
    assert "last restore test" in backups.read_status()[1][0]
    backups.check_end()
    primary.query(f"{define} 'SELECT -$1'")
    backups.archive_segment(primary)
    with pytest.raises(CommandError, match="pg_amcheck"):
        backups.commands.run(backup_commands.prove, 18)


def test_restore_test_with_prepared_transactions_and_many_origins(tmp_path: Path) -> None:
    parameters = {"max_prepared_transactions": 5, "max_active_replication_origins": 20}
    with run_archived(tmp_path, parameters=parameters) as backups:
        primary = backups.database.await_healthy()[0]
        primary.query("SELECT pg_replication_origin_create('o' || n) FROM generate_series(1, 11) AS n")
        primary.query("SELECT pg_replication_origin_advance(roname, '0/1') FROM pg_replication_origin")
        primary.query("CREATE TABLE locked (key int)")
        primary.query("BEGIN; LOCK locked; PREPARE TRANSACTION 'it''s open'")
        backups.archive_segment(primary)
        backups.commands.run(backup_commands.prove, 18, seconds=120)


def test_earlier_base_backup_takes_the_place_of_a_damaged_one(backups: Backups) -> None:
    """Check that a restore falls back to an earlier base backup, but that a restore test does not."""
    backups.take(backups.database.await_healthy()[1])
    backups.list_files("base/*")[-1].write_bytes(b"damaged")
    backups.check_end()
    with pytest.raises(CommandError):
        backups.commands.run(backup_commands.prove, 18)


def test_status_sees_another_archive_command(backups: Backups) -> None:
    primary = backups.database.await_healthy()[0]
    primary.query("ALTER SYSTEM SET archive_command = '/bin/true'")
    primary.query("SELECT pg_reload_conf()")
    wait_for(backups.read_status, lambda found: f"{primary.member.name} does not archive: it runs with" in str(found))
    backups.check_end()  # the replicas have archived the WAL
