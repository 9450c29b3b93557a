"""Check the replication slots of the inventory in real servers."""

import time
from concurrent.futures import ThreadPoolExecutor, wait

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import find_missing_slots
from helpers.local_changes import declare
from helpers.local_faults import cut, cut_off, dropped, frozen_child, request_switchover, restart, slow_link
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.postgresql_fixtures import SLOTS
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import NAMESPACE, find_missing_rows

HAS_SLOT = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'reader'"


def read(cluster: LocalCluster) -> str:
    """Consume the changes of the slot ``reader`` in this member, and return the changes of rows as text.

    Quotes are replaced by spaces and a space is appended, so that results can be joined and split into the keys of
    rows.
    """
    changes = "SELECT data FROM pg_logical_slot_get_changes('reader', NULL, NULL) WHERE data LIKE 'table%'"
    return cluster.query(changes).replace("'", " ") + " "


def answers(cluster: LocalCluster, statement: str, expected: str) -> bool:
    """Return whether this member gives the expected answer to a SQL statement, and False while its server restarts."""
    words = ["psql", "-XAtc", statement]
    return cluster.execute(NAMESPACE, cluster.member.name, "postgresql", words, 60) == (0, f"{expected}\n")


def await_primary(*clusters: LocalCluster) -> LocalCluster:
    """Wait until the server in one of these clusters is out of recovery, and return that cluster."""
    (new,) = wait_for(lambda: [each for each in clusters if answers(each, "SELECT pg_is_in_recovery()", "f")], bool)
    return new


def await_slots(database: LocalPostgreSQL) -> None:
    """Wait until no member reports a missing slot."""
    wait_until(lambda: not find_missing_slots("", database.read_samples()))


def write_alone(primary: LocalCluster, megabytes: int) -> None:
    """Let the primary write so many megabytes of WAL, without waiting for a replica."""
    message = f"SELECT pg_logical_emit_message(true, '', repeat('x', {megabytes} * 1000000))"
    primary.run("psql", "-c", "SET synchronous_commit = local", "-c", message)


def test_reader_of_a_slot_gets_each_row(logical: LocalPostgreSQL) -> None:
    """Check that the reader of a logical slot misses no row across a restart of the primary and a failover.

    The reader is behind when the primary is cut off.
    """
    declare(logical, {}, slots=SLOTS)
    since, first = time.time(), logical.await_healthy()[0]
    logical.await_writes()
    seen = read(first)
    restart(first.member)
    old, *others = logical.await_healthy()
    await_slots(logical)
    logical.await_writes()
    seen += read(old)
    logical.await_writes()
    with cut_off(logical, old):
        logical.await_writes(*others)
        rows, new = [row for row in logical.read_rows() if row.began > since], await_primary(*others)
        assert not find_missing_rows(rows, seen + read(new))
        assert new.query("SELECT slot_type FROM pg_replication_slots WHERE slot_name = 'barman'") == "physical"


def test_position_of_a_former_primary_moves_no_slot(logical: LocalPostgreSQL) -> None:
    """Check that the reader of a slot misses no row after it has read WAL that only a former primary had.

    A primary without etcd tells the replicas how far its reader is. That position is in WAL that the replicas never
    get.
    """
    declare(logical, {}, slots=SLOTS)
    since, (old, *others) = time.time(), logical.await_healthy()
    count_failsafe_rounds = old.watch_log("continue to run as a leader because failsafe")
    with cut([old.member], logical.etcd.pods):
        wait_until(count_failsafe_rounds)
        with dropped([each.member for each in others], [old.member], 5432):
            write_alone(old, 2)
            seen, new = read(old), await_primary(*others)
            logical.await_writes(*others)
            time.sleep(10)  # five rounds of Patroni
    logical.await_healthy()
    await_slots(logical)
    (third,) = (each for each in others if each is not new)
    request_switchover(new, third)
    await_primary(third)
    rows = [row for row in logical.read_rows() if row.began > since]
    assert not find_missing_rows(rows, seen + read(third))


def test_slots_of_the_replicas_follow_the_reader(logical: LocalPostgreSQL) -> None:
    """Check that the replicas advance their slots with the reader, because they would otherwise keep all WAL."""
    declare(logical, {}, slots=SLOTS)
    primary, *replicas = logical.await_healthy()
    logical.await_writes()
    read(primary)
    position = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 'reader'"
    wait_until(lambda: {each.query(position) for each in replicas} == {primary.query(position)})


def test_replica_that_lags_gets_a_new_slot_when_it_has_caught_up(logical: LocalPostgreSQL) -> None:
    primary, behind, latest = logical.await_healthy()
    with ThreadPoolExecutor(1) as pool:
        with slow_link(logical, behind):
            write_alone(primary, 40)
            declared = pool.submit(declare, logical, {}, slots=SLOTS)
            wait_until(lambda: answers(latest, HAS_SLOT, "1"))
            time.sleep(6)  # three rounds of Patroni
            assert behind.query(HAS_SLOT) == "0"
        declared.result()
    assert behind.query(HAS_SLOT) == "1"


def test_slot_is_not_taken_for_dropped_while_a_replica_answers_no_query(logical: LocalPostgreSQL) -> None:
    """Check that site goes on waiting for the drop of a slot while a replica does not say which slots it has.

    The replay of the replica is frozen while it holds a lock, for which the query about the slots then waits.
    """
    declare(logical, {}, slots=SLOTS)
    primary, replica, _other = logical.await_healthy()
    has_physical_slot = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'barman'"
    is_locked = "SELECT count(*) FROM pg_locks WHERE relation = 'pg_file_settings'::regclass AND granted"
    with ThreadPoolExecutor(1) as pool:
        pool.submit(primary.query, "BEGIN; LOCK pg_file_settings; SELECT pg_sleep(60)")
        wait_until(lambda: answers(replica, is_locked, "1"))
        with frozen_child(replica.member, "startup"):
            primary.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
            declared = pool.submit(declare, logical, {}, slots=[{"name": "barman", "state": "absent"}])
            wait_until(lambda: answers(primary, has_physical_slot, "0"))
            has_ended_early = bool(wait([declared], timeout=20).done)
    assert not has_ended_early
    assert declared.result() == ["give up slot barman on all members", "drop slot barman"]
    assert [each.query(has_physical_slot) for each in logical.clusters] == ["0", "0", "0"]
