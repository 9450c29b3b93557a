"""A restore to a time, when the members disagree about the time."""

from __future__ import annotations

import time
from pathlib import Path

from helpers.false_clocks import install_clock, set_clock
from helpers.local_backups import make_archived, make_store
from helpers.local_faults import stopped
from helpers.waiting import wait_for, wait_until

AHEAD = 120  # seconds


def test_time_goes_back_at_a_failover(tmp_path: Path) -> None:
    """The first commit with a later time is not the end of all commits up to the target."""
    with make_archived(tmp_path, make_store(tmp_path)) as backups:
        database = backups.database
        for each in database.clusters:
            install_clock(each.member)
        database.start()
        backups.await_base()
        former, *others = database.await_healthy()
        time.sleep(2)  # the end of a base backup is rounded up
        former.query("CREATE TABLE notes AS SELECT 'before' AS note")
        earlier = time.time()
        database.await_writes()
        set_clock(former.member, AHEAD)
        wait_until(lambda: float(former.query("SELECT extract(epoch FROM now())")) > time.time() + AHEAD / 2)
        former.query("INSERT INTO notes VALUES ('ahead')")
        with stopped(former.member):
            (primary,) = wait_for(lambda: [each for each in others if each.is_primary()])
            primary.query("INSERT INTO notes VALUES ('after')")
            error = backups.recover(backups.choose(time.time())).get("error", "")
            assert "the clocks of the members differed" in error
            assert backups.restore(earlier, "TABLE notes") == "before"
