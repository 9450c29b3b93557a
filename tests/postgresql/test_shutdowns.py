"""Check that no replication client keeps a primary from stopping, because a member that is stopping cannot vote."""

import re
from concurrent.futures import ThreadPoolExecutor

from helpers.local_faults import cut_off, request_restart
from helpers.local_postgresql import LocalPostgreSQL
from helpers.playbooks import ROOT
from helpers.waiting import wait_for

READER = (ROOT / "tests/helpers/stalled_reader.py").read_text()
LIST_SENDERS = "SELECT pid FROM pg_stat_replication WHERE usename = 'reader' AND flush_lsn IS NOT NULL"
# Without the 50 MB, the connections would have room for all that is sent, including the error at the end.
FILL_CONNECTIONS = "SELECT pg_logical_emit_message(true, '', repeat('x', 1000000)) FROM generate_series(1, 50)"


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
    assert {*re.findall(r"ending the WAL sender (\d+)", primary.read_log())} == {*senders}
    logical.await_healthy()
    logical.check_rows()
