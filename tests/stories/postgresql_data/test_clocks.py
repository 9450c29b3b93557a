"""Check restores to a time when the times of the commits go back.

The first commit with a later time than the target is then not the end of all commits up to the target.
"""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES
from helpers.false_clocks import install_clock, set_clock
from helpers.local_backups import Backups, make_archived, make_store
from helpers.local_faults import stopped
from helpers.local_postgresql import LocalCluster
from helpers.waiting import wait_for, wait_until

pytestmark = pytest.mark.usefixtures("quiet_machine")

ERROR = 120  # seconds by which a clock is wrong


@pytest.fixture
def backups(tmp_path: Path) -> Iterator[Backups]:
    """Yield the backups of a PostgreSQL in which each server has a clock of its own, which is still right.

    The table ``notes`` has one row, ``before``.
    """
    with make_archived(tmp_path, make_store(tmp_path)) as archived:
        for each in archived.database.clusters:
            install_clock(each.member)
        archived.database.start()
        archived.await_base()
        time.sleep(2)  # the end of a base backup is rounded up
        archived.database.await_healthy()[0].query("CREATE TABLE notes AS SELECT 'before' AS note")
        yield archived


def shift_clock(cluster: LocalCluster, offset: int) -> None:
    """Put the clock of this server ``offset`` seconds ahead of the true time, and wait until the server uses it."""
    set_clock(cluster.member, offset)
    ask = "SELECT extract(epoch FROM now())"
    wait_until(lambda: abs(float(cluster.query(ask)) - time.time() - offset) < ERROR / 2)


def get_refusal(backups: Backups, target: float) -> str:
    """Restore to this time in seconds since the epoch, and return the error, or "" if the restore succeeds."""
    return str(backups.recover(backups.choose(target)).get("error", ""))


def test_former_primary_was_ahead(backups: Backups) -> None:
    former, *others = backups.database.await_healthy()
    earlier = time.time()
    backups.database.await_writes()
    shift_clock(former, ERROR)
    former.query("INSERT INTO notes VALUES ('ahead')")
    with stopped(former.member):
        (primary,) = wait_for(lambda: [each for each in others if each.is_primary()])
        primary.query("INSERT INTO notes VALUES ('after')")
        assert "that time is ambiguous" in get_refusal(backups, time.time())
        assert backups.restore(earlier, "TABLE notes") == "before"


def test_new_primary_is_behind(backups: Backups) -> None:
    """Check that a restore is refused if a later primary has committed with a clock that is behind the target.

    The failover lies some segments after the target, so that nothing near the target shows the problem.
    """
    former, *others = backups.database.await_healthy()
    for each in others:
        shift_clock(each, -ERROR)
    target = time.time()
    for _segment in range(3):
        time.sleep(1)  # the archive has the time of a segment in whole seconds
        backups.archive_segment(former)
    with stopped(former.member):
        (primary,) = wait_for(lambda: [each for each in others if each.is_primary()])
        primary.query("INSERT INTO notes VALUES ('behind')")
        assert "the clocks of the members differed" in get_refusal(backups, target)


def test_clock_of_the_primary_is_corrected(backups: Backups) -> None:
    """Check that a restore to a time is refused after the primary's clock was ahead and has been corrected.

    The clock is ahead for two whole segments, and there is no failover. A restore to an earlier time works.
    """
    primary = backups.database.await_healthy()[0]
    earlier = time.time()
    backups.database.await_writes()
    shift_clock(primary, ERROR)
    for _segment in range(3):
        backups.archive_segment(primary)
    shift_clock(primary, 0)
    primary.query("INSERT INTO notes VALUES ('after')")
    assert "a clock has gone back" in get_refusal(backups, time.time())
    assert backups.restore(earlier, "TABLE notes") == "before"


def test_clock_is_corrected_while_the_store_is_away(backups: Backups) -> None:
    """Check that a restore notices a clock that has gone back while the segments waited to be archived.

    The false clock does not change the times of files, so the test sets them. Nothing but the test commits.
    """
    primary, *replicas = backups.database.await_healthy()
    for each in backups.database.clusters:
        each.writer.stop()
    backups.archive_segment(primary)
    with backups.out_of_reach(*replicas):
        with backups.out_of_reach(primary):
            shift_clock(primary, ERROR)
            for _segment in range(2):
                name = backups.end_segment(primary)
                primary.run("touch", f"--date=@{time.time() + ERROR:.0f}", f"{FILES}/pg_wal/{name}")
            shift_clock(primary, 0)
            primary.query("INSERT INTO notes VALUES ('after')")
            target = time.time()
            time.sleep(2)  # the archive has the time of a segment in whole seconds
        backups.archive_segment(primary)
        assert "a clock has gone back" in get_refusal(backups, target)
