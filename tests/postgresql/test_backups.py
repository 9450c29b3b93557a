"""Check that a restore has exactly the rows of its target time, or fails.

The story postgresql_data has more tests of backups.
"""

import time
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.backup_commands import list_archives
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.restore import read_result
from helpers.local_backups import Backups, check_rows_until, make_archived, run_archived
from helpers.s3_store import CREDENTIALS, KEY
from helpers.written_rows import LIST_KEYS


def check_hole_is_refused(archived: Backups, name: str) -> None:
    """Check that a restore is refused while the WAL segment ``name`` is missing from the archive.

    PostgreSQL itself would stop at the missing segment, and report success.
    """
    with archived.without_segment(name), pytest.raises(ModuleError, match="a hole after its last base backup"):
        archived.choose()


@pytest.mark.timeout(1500)  # on a new machine, this test first compiles the S3 server
def test_dropped_table_is_back_across_a_failover_without_the_store(tmp_path: Path) -> None:
    with run_archived(tmp_path / "old") as old:
        lost, *others = old.database.await_healthy()
        old.archive_segment(lost)
        with old.store.hanging():
            first = old.end_segment(lost)
            old.database.await_writes()
            lost.member.stop()
            old.database.await_writes(*others)
        (primary,) = (each for each in others if each.await_role("primary", "standby").role == "primary")
        primary.query(
            "ALTER DATABASE postgres SET default_transaction_read_only = on"
        )  # Patroni must write all the same
        target = time.time()
        primary.run("psql", "-c", "SET default_transaction_read_only = off", "-c", "ALTER DATABASE postgres RESET ALL")
        old.database.await_writes(*others)
        primary.query("DROP TABLE written")
        rows = old.database.read_rows()
        for each in old.database.clusters:
            each.writer.stop()  # after each error a writer logs in again, which takes all processors
        restore = old.choose(target)
        for each in old.database.clusters:
            each.member.stop()
        check_hole_is_refused(old, first)
        found = old.commands.run(list_archives, old.database.archive.rpartition("/")[0])["archives"]
        assert found == [old.database.archive]  # so site creates no empty database of this name
    before = {path: path.stat().st_mtime_ns for path in old.list_files("**/*")}
    assert all(path.read_bytes().startswith(b"RCLONE") for path in before)  # the header of rclone's encryption

    with make_archived(tmp_path / "new", old.store, restore=restore) as new:
        new.database.start_members()
        members = new.database.await_healthy()
        result = read_result(new.database.clients["k8s-1"], new.database.database, restore["attempt"])
        assert target - 5 < result["last_commit"] <= target
        for each in members:
            check_rows_until(target, rows, each.query(LIST_KEYS))
        new.await_base()
    assert {path: path.stat().st_mtime_ns for path in old.list_files("**/*")} == before
    logs = "".join(path.read_text(errors="replace") for path in tmp_path.rglob("*.log"))
    assert KEY not in logs and CREDENTIALS["AWS_SECRET_ACCESS_KEY"] not in logs
