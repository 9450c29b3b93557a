"""Delete all four clusters, and measure what a PostgreSQL loses and when it writes again in new clusters.

Run: make bench NAME=disaster
"""

import secrets
import tempfile
import time
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup.archive import list_copies
from figures import RUNS, format_median, machine, warn_if_busy
from helpers.etcd_repairs import succeed
from helpers.lab_backups import await_base, make_store, prepare_lab, read_keys, restore_in_new_clusters
from helpers.labs import running
from helpers.postgresql import LOCAL, read_rows, start_writers
from helpers.s3_store import S3Store
from helpers.written_rows import find_missing_rows
from lab.settings import Lab

LAB = Lab("tdis", range=5)
PAUSE, TARGET = 1, 60  # seconds


def list_exposures(store: S3Store) -> list[float]:
    """Return for each WAL segment how many seconds old its first commit was when the segment reached the store.

    That is the most that a disaster just before the upload would have lost. The age counts from the last write to the
    previous segment, so the first segment of each archive is left out.
    """
    seconds = []
    for archive in store.bucket.glob("*/postgresql/*/*/*"):
        copies = list_copies([str(path.relative_to(archive).with_suffix("")) for path in archive.glob("wal/*/*")])
        first = [min(copies[name]) for name in sorted(copies) if "." not in name]
        for earlier, copy in pairwise(first):
            seconds.append((archive / f"{copy.path}.bin").stat().st_mtime - (earlier.written - 1))
    return seconds


def lose_all(store: S3Store, labs: ExitStack, number: int) -> tuple[float, float]:
    """Delete the lab at a random moment, and restore its PostgreSQL from the store in a new lab.

    Returns the seconds of writing whose rows were lost, and the seconds from new, empty clusters until writes work.
    ``labs`` holds the running lab, and ``number`` counts the runs from 0.
    """
    await_base(store, number + 1)
    time.sleep(25 + secrets.randbelow(45))  # so the disaster can hit at any moment of a WAL segment
    rows = [row for row in read_rows(LAB, ["k8s-1"]) if row.address == LOCAL]
    with store.hanging():  # nothing is saved while the clusters are deleted
        labs.close()
    labs.enter_context(running(LAB))
    prepare_lab(LAB, store)
    began = time.monotonic()
    restore_in_new_clusters(LAB)
    seconds = time.monotonic() - began
    missing = find_missing_rows(rows, read_keys(LAB, "db"))
    lost = PAUSE * len(missing)
    print(f"  {len(missing)} of {len(rows)} rows of one writer lost. Restored after {seconds:.0f} s", flush=True)
    start_writers(LAB, PAUSE)
    return lost, seconds


def main() -> None:
    """Lose all clusters several times, and print the lost seconds of writes and the time of the restore."""
    warn_if_busy()
    print(machine(), flush=True)
    with tempfile.TemporaryDirectory() as folder, ExitStack() as labs:
        labs.enter_context(running(LAB))
        store = make_store(LAB, Path(folder))
        with store.serving():
            prepare_lab(LAB, store)
            succeed(LAB, "site")
            start_writers(LAB, PAUSE)
            lost, seconds = zip(*(lose_all(store, labs, number) for number in range(RUNS)), strict=True)
            print(format_median("rows that were lost", lost, f", target {TARGET} s"))
            exposures = list_exposures(store)
            print(f"at the worst moment of {len(exposures)} segments: {max(exposures):.0f} s, target {TARGET} s")
            print(format_median("site and restore in new clusters", seconds))


if __name__ == "__main__":
    main()
