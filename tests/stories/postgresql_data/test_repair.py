"""Check what repair does for members whose volumes are still there."""

import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any
from unittest.mock import patch

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES, VOLUME, VOTE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.volumes import Volumes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import alone
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import hold
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.repair import Repair
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import get_reports
from helpers.last_member import go_on_alone, leave_one_that_starts, read_offer
from helpers.local_changes import repair, repair_after_timeouts, replace_volume
from helpers.local_faults import (
    BROKEN_CONTROL,
    break_data,
    cut,
    cut_off_primary,
    frozen_child,
    request_switchover,
    restart,
    slow_logins,
    stopped,
)
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import NAMESPACE


def write_wal(primary: LocalCluster, segments: int) -> None:
    """Let the primary write to so many WAL segments and end each of them, and then make a checkpoint."""
    for _segment in range(segments):
        primary.run("psql", "-c", "SELECT pg_logical_emit_message(false, 'a', 'b')", "-c", "SELECT pg_switch_wal()")
    primary.query("CHECKPOINT")


def read_offers(database: LocalPostgreSQL, marked: LocalCluster | None = None) -> list[str]:
    """Run a repair that must refuse to delete data, and return the ids ``postgresql.one_copy=…`` that it names.

    The cluster ``marked`` is left out of the repair, as if it were marked.
    """
    with pytest.raises(ModuleError, match="will not delete its data") as refusal:
        repair(database, marked=marked)
    return re.findall(r"\[(postgresql.one_copy=.*)\]", str(refusal.value))


def test_nothing_to_do(database: LocalPostgreSQL) -> None:
    assert repair(database) == []


def test_replica_was_away_too_long(database: LocalPostgreSQL) -> None:
    """Check that the guard of a replica asks for a new copy of the data, so that nothing is left for repair."""
    primary, away, _other = database.await_healthy()
    count_requests = away.watch_log("the primary no longer has the WAL that it needs")
    with stopped(away.member):
        write_wal(primary, 20)
        assert "lost" in primary.query("SELECT wal_status FROM pg_replication_slots")
    database.check_rows()
    assert count_requests()
    assert repair(database) == []


def test_replica_is_broken_and_the_other_is_lost(database: LocalPostgreSQL) -> None:
    primary, broken, lost = database.await_healthy()
    break_data(database, broken, BROKEN_CONTROL)
    with stopped(lost.member):
        repair(database, *read_offers(database, marked=lost), marked=lost)
        database.await_writes(primary, broken)
    database.check_rows()


def test_one_copy_is_only_enough_while_the_primary_works(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that an accepted risk which rests on the vote of a member outlasts its Pod, but not the primary."""
    primary, broken, lost = database.await_healthy()
    break_data(database, broken, BROKEN_CONTROL)
    ending = [broken]
    replaced = list[str]()

    @contextmanager
    def stop_containers(*_arguments: object) -> Iterator[None]:
        with ExitStack() as faults:
            for each in ending:
                faults.enter_context(stopped(each.member))
            yield

    monkeypatch.setattr(Volumes, "ended", stop_containers)
    monkeypatch.setattr(Volumes, "replace", lambda _self, pod, **_options: replaced.append(pod))
    with stopped(lost.member):
        (risk,) = read_offers(database, marked=lost)
        replace_volume(database, broken, risk, marked=lost)
        ending.append(primary)
        with pytest.raises(ModuleError, match="neither of the others is an elected primary"):
            replace_volume(database, broken, risk, marked=lost)
    assert replaced == [broken.member.name]
    database.await_writes(primary, lost)
    repair(database)
    database.check_rows()


def test_replica_does_not_replay(database: LocalPostgreSQL) -> None:
    """Check that repair gives a new Pod to a replica whose replay hangs.

    The test freezes the startup process, because Patroni itself would end a pause of ``pg_wal_replay_pause()``.
    """
    primary, hung, _other = database.await_healthy()
    with frozen_child(hung.member, "startup"):
        write_wal(primary, 3)
        wait_until(lambda: not database.read_samples(hung)[0]["linearizable"], "its lag")
        assert repair(database) == [f"give {hung.member.name} a new Pod: it does not replay the WAL that it has"]
    database.check_rows()


@pytest.mark.parametrize("more", ["true", f"rm {FILES}/pg_tblspc/*"], ids=["linked", "as after half a copy"])
def test_new_copy_with_a_tablespace(database: LocalPostgreSQL, more: str) -> None:
    primary, broken, _other = database.await_healthy()
    for each in database.clusters:
        each.run("mkdir", "-p", f"{VOLUME}/space")
    primary.query(f"CREATE TABLESPACE space LOCATION '{VOLUME}/space'")
    primary.query("CREATE TABLE placed TABLESPACE space AS SELECT 7")
    wait_until(lambda: broken.query("SELECT to_regclass('placed')"), "the table")
    break_data(database, broken, f"{BROKEN_CONTROL}; {more}")
    assert any("new copy of the data" in step for step in repair(database))
    assert broken.query("TABLE placed") == "7"
    primary.run("psql", "-c", "DROP TABLE placed", "-c", "DROP TABLESPACE space")
    database.check_rows()


def test_primary_has_a_page_with_a_wrong_checksum(database: LocalPostgreSQL) -> None:
    primary, broken, other = database.await_healthy()
    primary.query("CREATE TABLE cold AS SELECT generate_series(1, 10000)")
    primary.run("psql", "-c", "VACUUM FREEZE ANALYZE cold", "-c", "CHECKPOINT")
    file = FILES / primary.query("SELECT pg_relation_filepath('cold')")
    primary.run("dd", "if=/dev/urandom", f"of={file}", "bs=100", "seek=120", "count=1", "conv=notrunc")
    break_data(database, broken, BROKEN_CONTROL)
    with pytest.raises(ModuleError, match=r"its last copy has failed \(checksum error occurred\)"):
        repair(database, timeout=30)
    request_switchover(primary, other)
    repair(database)
    assert broken.query("SELECT count(*) FROM cold") == "10000"
    # A query must read the bad page, because pg_basebackup does not count a single one in the statistics.
    primary.run("sh", "-c", "! psql -c 'TABLE cold'")
    assert [pod for pod, each in get_reports(database.read_samples()).items() if each.has_bad_pages] == [
        primary.member.name
    ]
    # The member works, so no problem keeps a repair going that first has to reset a password. It must still come to
    # the new volume, where this test ends it for lack of an API server.
    other.query("ALTER ROLE rewinder PASSWORD 'new'")
    with patch.object(Repair, "replace", side_effect=InterruptedError) as cure, pytest.raises(InterruptedError):
        repair_after_timeouts(database, primary.member.name)
    assert cure.call_args.args[0].reason == "it has pages with a wrong checksum"
    with slow_logins(primary.member), pytest.raises(ModuleError, match="cannot tell whether it needs a new volume"):
        repair_after_timeouts(database, primary.member.name)
    other.query("DROP TABLE cold")
    primary.query("SELECT pg_stat_reset()")
    database.check_rows()


def test_shutdown_that_hangs(database: LocalPostgreSQL) -> None:
    hung = database.await_healthy()[1]
    with frozen_child(hung.member, "checkpointer"):
        hold(database.clients[hung.context], NAMESPACE, hung.member.name)
        wait_until(lambda: not hung.member.network.list_processes("postgres"), "the end of PostgreSQL")
    log = hung.read_log()
    assert "have not stopped within" in log and re.search(r'patroni/ha.py", line \d+ in shutdown', log)
    hung.await_role("stopped")
    assert repair(database) == [f"start {hung.member.name}, which an earlier run has stopped"]
    database.check_rows()


def test_former_primary_lacks_the_wal_after_its_rewind(database: LocalPostgreSQL) -> None:
    old = database.await_healthy()[0]
    count_rewinds = old.watch_log("pg_rewind exit code=0")
    old.query("CHECKPOINT")  # pg_rewind needs the WAL from there on
    database.await_healthy()
    with cut_off_primary(database, old) as allow_demotion:
        old.run("psql", "-c", "SET synchronous_commit = local", "-c", "CREATE TABLE rewound ()")
        allow_demotion()
        others = [each for each in database.clusters if each is not old]
        database.await_writes(*others)
        write_wal(next(each for each in others if each.await_role("primary", "standby").role == "primary"), 20)
    wait_until(count_rewinds, "its rewind")
    database.check_rows()
    assert old.read_log().rfind("asking for a new copy") > old.read_log().rfind("pg_rewind exit code=0")


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (BROKEN_CONTROL, "PostgreSQL does not start"),
        (f"rm {VOTE}", "its data has an unknown age"),
    ],
)
def test_replica_has_broken_data(database: LocalPostgreSQL, damage: str, reason: str) -> None:
    _primary, broken, _other = database.await_healthy()
    break_data(database, broken, damage)
    pod = broken.member.name
    assert repair(database) == [
        f"start {pod}, which an earlier run has stopped",
        f"give {pod} a new copy of the data: {reason}",
    ]
    database.check_rows()


def test_only_copy_is_not_deleted(database: LocalPostgreSQL) -> None:
    """Check that repair keeps the data of a member without a vote while the third member does not stream.

    Only the member without a vote and the primary have the latest commits.
    """
    _primary, latest, away = database.await_healthy()
    with stopped(away.member):
        database.await_writes(latest)
        with stopped(latest.member):
            (latest.member.find_volume("data") / VOTE.name).unlink()
        latest.await_role("standby")
        with pytest.raises(ModuleError, match="will not delete its data, because the third member does not stream"):
            repair(database)
    repair(database)
    database.check_rows()


@pytest.mark.parametrize("damage", [BROKEN_CONTROL, f"rm {VOTE}"], ids=["alike", "the last without a vote"])
def test_both_replicas_are_broken(database: LocalPostgreSQL, damage: str) -> None:
    _primary, first, last = database.await_healthy()
    break_data(database, first, BROKEN_CONTROL)
    break_data(database, last, damage)
    assert len(repair(database, *read_offers(database))) == 2
    database.check_rows()


def test_both_replicas_are_broken_and_the_primary_restarts(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that the last member can go on alone when both replicas are broken, and can then repair them.

    The connections to the replicas break just when the last member begins to go on alone.
    """
    last, broken = leave_one_that_starts(database, BROKEN_CONTROL)
    pods, begin = [each.member.name for each in broken], alone._begin
    with pytest.raises(ModuleError, match="use restore_give_up"):
        go_on_alone(database)
    with ExitStack() as links, monkeypatch.context() as patch:

        def cut_and_begin(*arguments: Any) -> None:
            links.enter_context(cut([last.member], [each.member for each in broken]))
            begin(*arguments)

        patch.setattr(alone, "_begin", cut_and_begin)
        patch.setattr(alone, "_SECONDS", 40.0)
        with pytest.raises(ModuleError, match=r"has not heard of the new primary\. Do not let these start"):
            go_on_alone(database, read_offer(database, give_up=pods), give_up=pods)
    wait_until(lambda: '"is_alone": false' in last.run("cat", str(VOTE)))
    assert f"{last.member.name} goes on alone already" in go_on_alone(database, give_up=pods)["summary"]
    repair(database, *read_offers(database))
    database.check_rows()


def test_data_is_open_to_its_group(database: LocalPostgreSQL) -> None:
    _primary, replica, _other = database.await_healthy()
    replica.run("chmod", "-R", "g+rwX", str(FILES))
    restart(replica.member)
    database.check_rows()
