"""The slots of the inventory, in real servers."""

from __future__ import annotations

import time
from pathlib import Path

from helpers.local_changes import complete_entries, declare
from helpers.local_faults import cut_off, restart
from helpers.local_postgresql import LocalCluster, make_postgresql
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import find_missing_rows


def test_reader_of_a_slot_gets_each_row(tmp_path: Path) -> None:
    """After a restart of the primary, and after it was cut off while the reader was behind."""

    def read(cluster: LocalCluster) -> str:
        changes = cluster.query("SELECT data FROM pg_logical_slot_get_changes('reader', NULL, NULL)")
        return changes.replace("'", " ")

    slots = [{"name": "reader", "database": "postgres", "plugin": "test_decoding"}, {"name": "barman"}]
    with make_postgresql(tmp_path, slots=complete_entries(slots=slots)["slots"]) as database:
        database.start()
        declare(database, {}, slots=slots)
        since, first = time.time(), database.await_healthy()[0]
        database.await_writes()
        seen = read(first)
        restart(first.member)
        old, *others = database.await_healthy()
        wait_until(lambda: not any(each["details"]["missing_slots"] for each in database.read_samples()))
        database.await_writes()
        seen += read(old)
        database.await_writes()
        with cut_off(database, old):
            database.await_writes(*others)
            rows = [row for row in database.read_rows() if row.began > since]
            (new,) = wait_for(
                lambda: [each for each in others if each.query("SELECT pg_is_in_recovery()") == "f"], bool
            )
            assert not find_missing_rows(rows, seen + read(new))
            assert new.query("SELECT slot_type FROM pg_replication_slots WHERE slot_name = 'barman'") == "physical"
