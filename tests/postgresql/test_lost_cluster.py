"""Check that writes go on and no acknowledged row is lost when the cluster of the primary is lost."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import find_dangers
from helpers.local_clients import PYTHON_DRIVERS, check_cancelled_commits, check_reported, connect_impatient
from helpers.local_faults import cut_off, frozen, hanging_disk
from helpers.local_postgresql import LocalPostgreSQL, make_postgresql
from helpers.waiting import wait_until


@pytest.mark.quick
def test_writes_go_on_and_no_row_is_lost(database: LocalPostgreSQL) -> None:
    old, *others = database.await_healthy()
    began = time.time()
    database.await_writes()
    with cut_off(database, old):
        database.await_writes(*others)
    primary = database.await_healthy()[0]
    assert primary in others
    assert old.query("SELECT pg_is_in_recovery()") == "t"
    database.await_writes()
    database.check_rows()
    assert len({row.server for row in database.read_rows() if row.began > began}) == 2


@pytest.mark.quick
def test_cancelled_commit_is_not_reported_and_lost(database: LocalPostgreSQL) -> None:
    check_cancelled_commits(database, PYTHON_DRIVERS)
    database.check_rows()


def test_commit_is_not_cancelled_while_the_disk_stalls(on_disks: LocalPostgreSQL) -> None:
    """Check that no commit is reported and then lost if clients cancel it while the primary's disk hangs.

    The server would remember the request to cancel, and would not wait for a replica when its disk is back.
    """
    database = on_disks
    old, *others = database.await_healthy()
    with connect_impatient(database, old, PYTHON_DRIVERS) as write, ThreadPoolExecutor(1) as pool, ExitStack() as lost:
        with hanging_disk(old.member):
            reported = pool.submit(write)
            time.sleep(4)  # the clients cancel after two seconds
            lost.enter_context(cut_off(database, old))
        database.await_writes(*others)
        reported.result()
    check_reported(database, reported.result())
    database.check_rows()


def test_unsafe_database_fails_the_check(tmp_path: Path) -> None:
    """Show that the other tests can fail, with a primary that commits without a replica.

    The Patroni of that primary is frozen, so it cannot stop the server.
    """
    with make_postgresql(tmp_path, parameters={"synchronous_commit": "local"}) as database:
        database.start()
        old, *others = database.await_healthy()
        dangers = find_dangers("db/one", database.read_samples())
        assert dangers and all("another synchronous_commit" in each.message for each in dangers)
        with frozen(old.member, "patroni"), cut_off(database, old):
            database.await_writes(*others)
            successors = database.read_rows(others)[-1].ended
            wait_until(
                lambda: any(row.began > successors for row in database.read_rows([old], 30)), "the old one writes"
            )
            (primary,) = (each for each in others if each.query("SELECT pg_is_in_recovery()") == "f")
            with pytest.raises(AssertionError, match=r"\d+ acknowledged rows are lost; two primaries"):
                database.check_rows(primary)
