"""Measure backups and restores of a PostgreSQL, and compare them with pg_basebackup and tar alone.

The members run as plain processes. The benchmark needs 15 GB of disk.

Run: make bench NAME=backup
"""

import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import places
from figures import RUNS, format_median, machine, warn_if_busy
from helpers.containers import Pod
from helpers.local_backups import Backups, make_archived, make_store
from helpers.local_postgresql import LocalCluster
from helpers.waiting import wait_until
from lab.settings import cache_root

SEGMENTS, MB_OF_SEGMENT, TARGET = 12, 16.78, 1.5
ROWS_OF_100_MB = 580_000
# gzip compresses these rows to a fifth of their size.
INSERT = "INSERT INTO filled SELECT n, md5(n::text), repeat('text ' || n % 97, 13) FROM generate_series(1, {}) n"
PROGRAMS = ("python3", "rclone", "pg_basebackup", "tar", "pg_verifybackup")
PLAIN = "pg_basebackup --checkpoint=fast --format=tar --pgdata=- --wal-method=fetch --compress=1"


class Run(NamedTuple):
    """Hold the duration and the memory of one measured operation, such as a backup or a restore."""

    seconds: float
    memory: float = 0  # the most MB that the programs of the operation have had together, or 0 if not measured


def read_memory(pids: Iterable[int]) -> float:
    """Return the resident memory of these processes together in MB, without those that have ended."""
    total = 0
    for pid in pids:
        with suppress(OSError):
            total += int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * 4096
    return total / 1e6


def measure(work: Callable[[], Any], pod: Pod | None = None) -> Run:
    """Call ``work``, and return its seconds and the peak memory of the backup programs that start in ``pod``.

    The memory is read four times a second, and is 0 without a Pod.
    """
    others, peak = pod.network.list_processes(*PROGRAMS) if pod else set(), 0.0
    with ThreadPoolExecutor() as pool:
        began, done = time.monotonic(), pool.submit(work)
        while not wait([done], 0.25).done:
            peak = max(peak, read_memory(pod.network.list_processes(*PROGRAMS) - others)) if pod else 0
        done.result()
    return Run(time.monotonic() - began, peak)


def await_archive(backups: Backups) -> None:
    """Wait until no member has a WAL file that is still to be archived, and fail after 15 minutes."""
    members = backups.database.clusters
    wait_until(lambda: all(".ready" not in each.run("ls", str(places.ARCHIVE_STATUS)) for each in members), timeout=900)


def recover(backups: Backups) -> Run:
    """Restore the latest backup and its WAL into an empty volume, and return the time and memory of that.

    Exits if the restore fails.
    """
    restore = backups.choose()
    backups.run("rm", "-rf", str(places.FILES))
    results: list[dict[str, Any]] = []
    run = measure(lambda: results.append(backups.recover(restore)), backups.pod)
    if "error" in results[0]:
        raise SystemExit(f"bench: {results[0]}")
    return run


def measure_wal(backups: Backups, primary: LocalCluster, replica: LocalCluster) -> tuple[float, float]:
    """Return how fast WAL is archived after the store has hung, and how fast it is replayed, in MB per second.

    The time of the replay includes the restore of a small base backup. The table ``filled`` is emptied first.
    """
    primary.query("TRUNCATE filled")
    backups.take(replica)
    await_archive(backups)
    first = backups.archive_segment(primary)
    with backups.store.hanging():
        primary.query(INSERT.format(SEGMENTS * ROWS_OF_100_MB // 7))
        last = backups.end_segment(primary)
    size = MB_OF_SEGMENT * (int(last[-8:], 16) - int(first[-8:], 16))
    archived = measure(lambda: wait_until(lambda: backups.list_files(f"wal/{last}/*"), pause=0.1))
    await_archive(backups)
    return size / archived.seconds, size / recover(backups).seconds


def compare(backups: Backups, replica: LocalCluster, folder: Path) -> tuple[Run, Run, Run, Run]:
    """Measure one backup and one restore with the plain tools, and one of each with this collection.

    Returns the plain backup, the collection's backup, the plain restore and the collection's restore, in this order.
    """
    file, target = replica.member.find_volume("data") / "plain.tar.gz", folder / "plain"
    plain = measure(lambda: replica.run("sh", "-c", f"{PLAIN} >{places.VOLUME / file.name}"))
    subprocess.run(["sync"], check=True)
    ours = measure(lambda: backups.take(replica), replica.member)
    target.mkdir()
    subprocess.run(["sync"], check=True)
    unpacked = measure(lambda: subprocess.run(["sh", "-c", f"tar -xzf {file} -C {target} && sync"], check=True))
    shutil.rmtree(target)
    return plain, ours, unpacked, recover(backups)


def report(name: str, plain: tuple[Run, ...], ours: tuple[Run, ...]) -> None:
    """Print the median times of the plain tools and of the collection, their ratio, and the collection's memory."""
    ratio = statistics.median(one.seconds / other.seconds for one, other in zip(ours, plain, strict=True))
    print(format_median(f"{name}, plain", [each.seconds for each in plain]))
    print(format_median(f"{name}, ours", [each.seconds for each in ours], f", ratio {ratio:.2f}, target {TARGET}"))
    print(f"  peak memory {max(each.memory for each in ours):.0f} MB", flush=True)


def fill(backups: Backups, primary: LocalCluster, size: int) -> None:
    """Insert rows until the SQL database has at least ``size`` bytes, and wait until all WAL is archived."""
    while (now := int(primary.query("SELECT pg_database_size('postgres')"))) < size:
        primary.query(INSERT.format(ROWS_OF_100_MB))
    primary.query("VACUUM FREEZE filled")
    primary.query("CHECKPOINT")
    backups.end_segment(primary)
    await_archive(backups)
    print(f"a database of {now / 1e9:.1f} GB", flush=True)


def main() -> None:
    """Start a PostgreSQL with a store, and print the speed of its WAL archive, its backups and its restores."""
    warn_if_busy()
    print(machine(), flush=True)
    with tempfile.TemporaryDirectory(dir=cache_root()) as name:
        folder = Path(name)
        options = {"storage": "10Gi", "storage_class": "disk"}
        with make_archived(folder, make_store(folder), keep_days=1e-5, **options) as backups:
            backups.database.start_members()
            primary, replica, _other = backups.database.await_healthy()
            backups.await_base()
            primary.query("CREATE TABLE filled (id int, hash text, words text)")
            rates = zip(*(measure_wal(backups, primary, replica) for _run in range(RUNS)), strict=True)
            for verb, values in zip(("archived", "replayed"), rates, strict=True):
                print(f"WAL {verb}, {RUNS} runs: median {statistics.median(values):.0f} MB/s", flush=True)
            fill(backups, primary, 5 * 10**8)
            backup, restore = measure(lambda: backups.take(replica), replica.member), recover(backups)
            print(f"  peak memory of a backup {backup.memory:.0f} MB, of a restore {restore.memory:.0f} MB")
            fill(backups, primary, 2 * 10**9)
            runs = [*zip(*(compare(backups, replica, folder) for _run in range(RUNS)), strict=True)]
            report("backup", *runs[:2])
            report("restore", *runs[2:])


if __name__ == "__main__":
    main()
