"""Measure a PostgreSQL: the time of a commit, how long writes stop after a fault, and its idle load.

Run: make bench NAME=postgresql
"""

import os
import secrets
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.disks import DEVICE
from helpers.etcd_repairs import run
from helpers.labs import inject_faults, running
from helpers.load_balancers import ETCD
from helpers.local_faults import delaying, far_away, hanging_disk
from helpers.local_postgresql import LocalPostgreSQL, make_postgresql
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import (
    LOCAL,
    MEMBERS,
    NAMESPACE,
    POOL,
    VARIABLES,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    find_lost_rows,
    move_leader,
    read_rows,
    start_writers,
)
from helpers.written_rows import find_longest_gap
from lab import faults, system
from lab.cluster import cgroups
from lab.cluster.network import UPLINK
from lab.settings import Lab

LAB = Lab("tpg", range=5)
NODES = [LAB.node(context) for context in MEMBERS]
LOSS_TARGETS = {0: 5, 40: 6}  # round trip in milliseconds → seconds
SWITCHOVER_TARGET, DISK_TARGET = 4, 20  # seconds
_QUEUE = 2  # the netfilter queue for delayed packets. The lab's fault "slow" uses another queue


@contextmanager
def apart(milliseconds: int) -> Iterator[None]:
    """Simulate a round trip of these milliseconds between the data planes while the block runs.

    Each packet that enters a data plane is delayed by half of the round trip. With 0, nothing is delayed.
    """
    rule = ["PREROUTING", "-t", "raw", "-i", UPLINK, "-j", "NFQUEUE", f"--queue-num={_QUEUE}", "--queue-bypass"]
    with ExitStack() as stack:
        for node in NODES if milliseconds else ():
            enter = ["ip", "netns", "exec", node.namespace]
            stack.enter_context(delaying(enter, _QUEUE, milliseconds / 2000))
            system.run([*enter, "iptables", "--wait", "--append", *rule], what="delay packets")
            stack.callback(system.run, [*enter, "iptables", "--wait", "--delete", *rule], what="end the delay")
        yield


def measure_round_trip() -> float:
    """Return the average round trip of ten pings between two data planes, in milliseconds."""
    # Without -U, ping takes the time at which the answer has arrived, which is before its delay.
    ping = ["ip", "netns", "exec", NODES[0].namespace, "ping", "-Uqc10", "-i0.1", NODES[1].address]
    return float(subprocess.run(ping, capture_output=True, text=True, check=True).stdout.split("/")[-3])


def measure_idle_processor() -> float:
    """Return the percent of a core that all Pods of the PostgreSQL take together, over twenty seconds."""
    uids = list[str]()
    for context in MEMBERS:
        uids += kubectl(LAB, context, "get", "pods", "-n", NAMESPACE, "-o", "jsonpath={.items[*].metadata.uid}").split()

    def count_ticks() -> int:
        ticks = 0
        for pid in (each for node in NODES for each in cgroups.processes(node.cgroup)):
            with suppress(OSError):  # the process has ended
                if any(uid in Path(f"/proc/{pid}/cgroup").read_text() for uid in uids):
                    # The time of the process itself, and that of the children which it has waited for.
                    ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
        return ticks

    before = count_ticks()
    time.sleep(20)
    return 100 * (count_ticks() - before) / os.sysconf("SC_CLK_TCK") / 20


def measure_gap(contexts: Collection[str], since: float, address: str = LOCAL) -> float:
    """Return the most seconds that a writer in these clusters has waited between two acknowledged rows.

    Only the rows that were written through ``address`` count, and only the gaps that end after ``since``, which is in
    seconds since the epoch.
    """
    return find_longest_gap(read_rows(LAB, contexts, 3000), since, address)


def measure_commits(context: str) -> tuple[float, ...]:
    """Watch the writer in this cluster for five seconds, and return the median milliseconds of its commits.

    The first value is for port 5432, and the second for PgBouncer on port 6432.
    """
    began = time.time()
    time.sleep(5)
    rows = [row for row in read_rows(LAB, [context], 1000) if row.began > began]
    seconds = [[row.ended - row.began for row in rows if row.address == address] for address in (LOCAL, POOL)]
    return tuple(1000 * statistics.median(each) for each in seconds)


def lose_cluster(*, with_leader_of_etcd: bool) -> float:
    """Cut off the primary's cluster and the control plane, and return for how many seconds writes stopped.

    ``with_leader_of_etcd`` says whether the coordinator's leader is moved into the lost cluster first, or into another
    one. At the end, the clusters are connected again and all of them write.
    """
    lost = await_leader(LAB)
    others = [context for context in MEMBERS if context != lost]
    move_leader(LAB, lost if with_leader_of_etcd else others[0], ETCD)
    time.sleep(5 + secrets.randbelow(50) / 10)  # so the cut can hit at any moment between Patroni's heartbeats
    began = time.time()
    with inject_faults(LAB, faults.Fault("control", "partition"), faults.Fault(lost, "partition")):
        await_writes(LAB, others)
        gap = measure_gap(others, began)
    time.sleep(time.time() - began)
    await_writes(LAB, MEMBERS)
    print(f"  {lost}, {'with' if with_leader_of_etcd else 'without'} the leader of etcd: {gap:.1f} s", flush=True)
    return gap


def switch_over() -> tuple[float, float]:
    """Move the primary to another cluster, and return for how many seconds writes stopped.

    The first value is for port 5432, and the second for PgBouncer on port 6432. Exits if the primary did not move.
    """
    primary, began = await_leader(LAB), time.time()
    moved = call_for(LAB, "database_leader", avoid=[primary])
    if not moved["changed"]:
        sys.exit(f"bench: no switchover: {moved}")
    await_writes(LAB, MEMBERS)
    await_leader(LAB)
    return measure_gap(MEMBERS, began), measure_gap(MEMBERS, began, POOL)


def let_disk_hang(database: LocalPostgreSQL) -> float:
    """Let the primary's disk hang until writes work again, and return for how many seconds they stopped."""
    old = database.await_healthy()[0]
    database.await_writes()
    began = time.time()
    with hanging_disk(old.member):
        time.sleep(1)
        database.await_writes()
    return find_longest_gap(database.read_rows(), began)


def measure_lab(milliseconds: int) -> None:
    """Measure and print the times of pings, commits, switchovers and lost clusters on the running lab.

    ``milliseconds`` is the round trip that the caller has set up with ``apart``. It only chooses the heading and the
    target.
    """
    print(f"With {milliseconds} ms between the clusters:")
    primary = await_leader(LAB)
    print(format_median("a ping", [measure_round_trip() for _run in range(RUNS)], unit="ms"))
    direct, pooled = zip(*(measure_commits(primary) for _run in range(RUNS)), strict=True)
    print(format_median("a commit in the cluster of the primary", direct, unit="ms"))
    print(format_median("the same through PgBouncer", pooled, unit="ms"), flush=True)
    direct, pooled = zip(*(switch_over() for _run in range(RUNS)), strict=True)
    print(format_median("switchover, longest gap", direct, f", target {SWITCHOVER_TARGET} s"))
    print(format_median("the same through PgBouncer", pooled), flush=True)
    gaps = [lose_cluster(with_leader_of_etcd=bool(number % 2)) for number in range(2 * RUNS)]
    target = f", target {LOSS_TARGETS[milliseconds]} s"
    print(format_median("cluster of the primary and control plane lost", gaps, target))
    print(format_median("of these, the leader of etcd elsewhere", gaps[::2]))
    print(format_median("of these, the leader of etcd lost too", gaps[1::2]), flush=True)


def measure_disks(milliseconds: int) -> None:
    """Print how long writes stop when the primary's disk hangs, with a round trip of these milliseconds.

    The volumes of a lab cannot hang, so the members of this PostgreSQL run as plain processes. Fails if a row is lost.
    """
    with (
        tempfile.TemporaryDirectory() as folder,
        make_postgresql(Path(folder), storage_class=DEVICE) as database,
        far_away(database, milliseconds / 1000) if milliseconds else ExitStack(),
    ):
        database.start()
        gaps = [let_disk_hang(database) for _run in range(RUNS)]
        database.check_rows()
    name = f"disk of the primary hangs, with {milliseconds} ms between the clusters"
    print(format_median(name, gaps, f", target {DISK_TARGET} s"), flush=True)


def main() -> None:
    """Install a PostgreSQL on a new lab, and print all measurements without a delay and with one of 40 ms.

    Fails if an acknowledged row is lost. The lab is kept if ``KUBEBLOCKS_LAB_KEEP`` is set.
    """
    warn_if_busy()
    print(machine(), flush=True)
    with running(LAB, keep=bool(os.environ.get("KUBEBLOCKS_LAB_KEEP"))):
        site = run(LAB, SITE, **VARIABLES)
        if site.code:
            sys.exit(f"bench: site failed:\n{site.output}")
        shares = [measure_idle_processor() for _run in range(RUNS)]
        print(format_median("an idle PostgreSQL with its proxies", shares, " of a core", unit="%"), flush=True)
        start_writers(LAB, pause=0.1)
        for milliseconds in LOSS_TARGETS:
            with apart(milliseconds):
                measure_lab(milliseconds)
        rows = read_rows(LAB)
        print(f"{len(rows)} rows acknowledged, {len(find_lost_rows(LAB, rows))} lost")
        check_rows(LAB)
    for milliseconds in LOSS_TARGETS:
        measure_disks(milliseconds)


if __name__ == "__main__":
    main()
