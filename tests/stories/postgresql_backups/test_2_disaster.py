"""Check that a database is restored under its old name in new clusters, after all four clusters were deleted."""

import pytest

from helpers.etcd_repairs import run
from helpers.lab_backups import await_base, prepare_lab, read_keys, restore_in_new_clusters
from helpers.labs import StartLab
from helpers.playbooks import SITE
from helpers.postgresql import await_leader, check_rows, query, read_rows, start_writers
from helpers.s3_store import S3Store
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import Row, find_missing_rows
from lab.settings import Lab

pytestmark = pytest.mark.usefixtures("backups")


def await_archived_rows(lab: Lab, store: S3Store) -> list[Row]:
    """Return the rows that are acknowledged now, as soon as the store has the WAL segment with the last of them.

    The test does not end that segment, so it has to wait for ``archive_timeout``.
    """
    acknowledged = read_rows(lab)
    segment = query(lab, await_leader(lab), "SELECT pg_walfile_name(pg_current_wal_flush_lsn())")
    wait_until(lambda: store.list_files(f"**/db/*/wal/{segment}/*"), f"{segment} in the store", timeout=2 * TIMEOUT)
    return acknowledged


def test_it_is_restored_in_new_clusters(lab: Lab, start_lab: StartLab, store: S3Store) -> None:
    rows = await_archived_rows(lab, store)
    start_lab(lab)
    bases = len(store.list_files("**/done/*"))
    before = {path: path.stat().st_mtime_ns for path in store.list_files()}
    prepare_lab(lab, store)
    assert "postgresql/db is restored from the archive db-" in restore_in_new_clusters(lab)
    assert find_missing_rows(rows, read_keys(lab, "db")) == set()
    start_writers(lab)
    check_rows(lab)
    await_base(store, bases + 1)
    assert {path: path.stat().st_mtime_ns for path in before} == before
    again = run(lab, SITE)
    assert again.code == 0 and not any(again.changed.values()), again
