"""Check that no client keeps a primary from stopping, because a member that is stopping cannot vote."""

import re
from concurrent.futures import ThreadPoolExecutor

from helpers.local_faults import cut_off, find_children, frozen_child, request_restart, request_switchover
from helpers.local_postgresql import LocalPostgreSQL
from helpers.playbooks import ROOT
from helpers.waiting import wait_for, wait_until

READER = (ROOT / "tests/helpers/stalled_reader.py").read_text()
SESSION = (ROOT / "tests/helpers/stalled_session.py").read_text()
FIND_SESSION = "SELECT pid FROM pg_stat_activity WHERE usename = 'stalled' AND wait_event = 'PgSleep'"
LIST_SENDERS = "SELECT pid FROM pg_stat_replication WHERE usename = 'reader' AND flush_lsn IS NOT NULL"
# Without the 50 MB, the connections would have room for all that is sent, including the error at the end.
FILL_CONNECTIONS = "SELECT pg_logical_emit_message(true, '', repeat('x', 1000000)) FROM generate_series(1, 50)"


def list_signalled(log: str, signal: str) -> set[str]:
    """Return the IDs of the processes to which the guard has sent this signal, according to a member's log."""
    return {*re.findall(rf"sending {signal} to the process (\d+)", log)}


def test_writes_return_although_replication_clients_confirm_nothing(logical: LocalPostgreSQL) -> None:
    """Restart the primary while a cluster is lost, and while a logical and a physical client are stuck."""
    primary, replica, lost = logical.await_healthy()
    primary.query("CREATE ROLE reader LOGIN REPLICATION PASSWORD 'of-reader'")
    primary.query("SELECT pg_create_logical_replication_slot('stuck', 'test_decoding')")
    address = f"host={primary.member.name} user=reader password=of-reader dbname=postgres"
    with ThreadPoolExecutor() as pool:
        readers = [pool.submit(replica.run, "python3", "-c", READER, address, slot) for slot in ("stuck", "")]
        senders = wait_for(lambda: primary.query(LIST_SENDERS).split(), lambda pids: len(pids) == len(readers))
        primary.query(FILL_CONNECTIONS)
        with cut_off(logical, lost):
            request_restart(primary)
            assert [reader.result() for reader in readers] == ["closed", "closed"]
            logical.await_writes(primary, replica)
    assert list_signalled(primary.read_log(), "SIGTERM") == {*senders}
    assert not list_signalled(primary.read_log(), "SIGKILL")
    logical.await_healthy()
    logical.check_rows()


def test_writes_return_although_a_session_reads_nothing(database: LocalPostgreSQL) -> None:
    """Restart the primary while a cluster is lost, and while a user without any privilege blocks a session."""
    primary, replica, lost = database.await_healthy()
    begin = len(primary.read_log())
    primary.query("CREATE ROLE stalled LOGIN PASSWORD 'of-stalled'")
    # Other tests share this PostgreSQL, and may have closed the SQL database postgres to ordinary users.
    primary.query("CREATE DATABASE stalled TEMPLATE template0")
    address = f"host={primary.member.name} user=stalled password=of-stalled dbname=stalled"
    with ThreadPoolExecutor() as pool:
        client = pool.submit(replica.run, "python3", "-c", SESSION, address)
        pid = wait_for(lambda: primary.query(FIND_SESSION), lambda found: found or client.done())
        assert pid, client.result()
        with cut_off(database, lost):
            request_restart(primary)
            assert client.result() == "closed"
            database.await_writes(primary, replica)
    assert pid in list_signalled(primary.read_log()[begin:], "SIGTERM")
    primary = database.await_healthy()[0]
    primary.query("DROP DATABASE stalled")
    primary.query("DROP ROLE stalled")
    database.check_rows()


def test_switchover_ends_although_a_session_ignores_signals(database: LocalPostgreSQL) -> None:
    """Check a session that hangs in a function which cannot be interrupted. A frozen process stands in for that."""
    primary, candidate, _other = database.await_healthy()
    count_kills = primary.watch_log("sending SIGKILL")
    with ThreadPoolExecutor() as pool:
        pool.submit(primary.query, "DO $$BEGIN PERFORM pg_sleep(60); END$$")
        wait_until(lambda: find_children(primary.member, "[local] DO"), "the start of the session")
        with frozen_child(primary.member, "[local] DO"):
            request_switchover(primary, candidate)
            wait_until(count_kills, "the end of the session")
            database.await_writes()
    assert database.await_healthy()[0] is not primary
    database.check_rows()
