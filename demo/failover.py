"""Cut off the cluster of the primary and the control plane, and show second by second which clients write."""

import math
import sys
import time
from collections.abc import Collection, Sequence
from ipaddress import ip_address, ip_network

from helpers import written_rows
from helpers.labs import inject_faults
from helpers.postgresql import (
    LOCAL,
    MEMBERS,
    NAMESPACE,
    await_leader,
    await_writes,
    find_lost_rows,
    start_writers,
    stop_writers,
)
from helpers.written_rows import Row
from lab.faults import Fault
from lab.settings import Lab, choose_name, load

SECONDS_AROUND = 3  # so many seconds are shown before the cut, and after writes have gone on
PATIENCE = 120  # seconds without writes after which the demo fails
_COLUMN, _ROWS_IN_A_MARK = "{:16}", 3


def read_rows(lab: Lab) -> list[Row]:
    """Return the rows that PostgreSQL has acknowledged to the clients in all data planes so far.

    They are read from the clients' log files on the nodes, because nobody can ask a cluster that is cut off.
    """
    rows = []
    for context in MEMBERS:
        for path in lab.node(context).folder.glob(f"logs/containers/{NAMESPACE}_writer_*/writer/*.log"):
            complete_lines = path.read_text().split("\n")[:-1]
            output = "\n".join(line.partition(" stdout F ")[2] for line in complete_lines)
            rows += written_rows.parse_rows(context, output)
    return rows


def find_primaries(lab: Lab, rows: Sequence[Row]) -> list[str]:
    """Return the clusters whose members have acknowledged these rows, found by the Pod addresses of the servers."""
    servers = {ip_address(row.server) for row in rows}
    return [node.name for node in lab.nodes if any(server in ip_network(node.pod_network) for server in servers)]


def format_second(lab: Lab, second: int, rows: Sequence[Row]) -> str:
    """Return the demo's line for one second: the number of rows from each cluster, with a bar, and the primary.

    ``rows`` are the rows that were acknowledged in this second.
    """
    counts = [sum(row.context == context for row in rows) for context in MEMBERS]
    cells = "".join(_COLUMN.format(f"{count:2} {'#' * math.ceil(count / _ROWS_IN_A_MARK)}") for count in counts)
    return f"{second:6}  {cells}{' '.join(find_primaries(lab, rows)) or 'none'}"


def show_second(lab: Lab, zero: float, second: int) -> None:
    """Wait until a second of the demo is over, and print its line.

    The second ends ``second`` seconds after ``zero``, which is the time of the cut in seconds since the epoch.
    """
    end = zero + second
    time.sleep(max(0, end + 0.2 - time.time()))  # the node needs a moment to write its log
    print(format_second(lab, second, [row for row in read_rows(lab) if end - 1 <= row.ended < end]), flush=True)


def watch_failover(lab: Lab, survivors: Collection[str], cut: float) -> None:
    """Print a line for each second after the cut, until the clients in ``survivors`` have written for a while again.

    ``cut`` is in seconds since the epoch. Exits with an error if writes do not go on within ``PATIENCE`` seconds.
    """
    remaining = SECONDS_AROUND
    for second in range(1, PATIENCE):
        show_second(lab, cut, second)
        if written_rows.have_written(read_rows(lab), survivors, cut + 1):
            remaining -= 1
        if remaining < 0:
            return
    sys.exit(f"demo: writes have not gone on within {PATIENCE} seconds. Run the playbook status to see why")


def report(lab: Lab, rows: Sequence[Row], survivors: Collection[str], cut: float) -> None:
    """Print for how long writes stopped in the clusters ``survivors``, and how many of these rows are missing.

    ``cut`` is in seconds since the epoch. Exits with an error if a row is missing, or if there were two primaries.
    """
    gap = written_rows.find_longest_gap([row for row in rows if row.context in survivors], cut, LOCAL)
    missing = find_lost_rows(lab, rows, min(survivors))
    print(f"\nWrites went on after {gap:.1f} seconds, without a person and without the control plane.")
    print(f"{len(missing)} of {len(rows):,} acknowledged rows are missing.", flush=True)
    if missing or written_rows.find_two_primaries(rows):
        sys.exit("demo: PostgreSQL has lost rows, or has had two primaries. Please report this defect")


def lose_primary(lab: Lab) -> None:
    """Cut off the primary's cluster and the control plane, show the failover and its result, and heal the lab.

    The clients must already be writing. At the end, this waits until those in all clusters write again.
    """
    lost = await_leader(lab)
    survivors = MEMBERS.keys() - {lost}
    print("A client in each cluster inserts rows. Acknowledged rows in each second:\n")
    print(f"SECOND  {''.join(map(_COLUMN.format, MEMBERS))}PRIMARY", flush=True)
    planned = time.time() + SECONDS_AROUND
    for second in range(1 - SECONDS_AROUND, 1):
        show_second(lab, planned, second)
    with inject_faults(lab, Fault(lost, "partition"), Fault("control", "partition"), log=lambda _text: None):
        cut = time.time()
        print(f"------- {lost} and the control plane are cut off -------", flush=True)
        watch_failover(lab, survivors, cut)
        report(lab, read_rows(lab), survivors, cut)
    await_writes(lab, MEMBERS)
    print(f"The lab is healed: the primary is in {await_leader(lab)}, and {lost} has a replica that has caught up.")


def main() -> None:
    """Start a client in each data plane of the running lab, show a failover, and stop the clients."""
    lab = load(choose_name())
    if lab is None:
        sys.exit("demo: the lab is not running: run make demo")
    start_writers(lab, pause=0.1)
    lose_primary(lab)
    stop_writers(lab)


if __name__ == "__main__":
    main()
