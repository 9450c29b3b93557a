"""Measure the missing rows of the fault matrix, and write its tables in docs/reference/fault-tables.md.

A second run at the same time needs its own lab: set KUBEBLOCKS_LAB_RANGE. Both runs add their results to the same file
``rows.jsonl``.

Run: make fault-matrix
"""

import argparse
import sys
import time

from fault_matrix import kinds, rows, table
from figures import machine

Missing = tuple[str, str, float]  # kind of row, fault, window


def parse_options() -> argparse.Namespace:
    """Return the options of the command line of ``make fault-matrix``."""
    parser = argparse.ArgumentParser(description="Measure the missing rows of the fault matrix.")
    names = sorted({kind.name for kind in (*kinds.KINDS, *kinds.POSTGRESQL_KINDS)})
    parser.add_argument("--postgresql", action="store_true", help="measure the rows of PostgreSQL, not those of etcd")
    parser.add_argument("--only", metavar="FAULT", choices=names, help="measure only this fault")
    parser.add_argument("--rows", type=int, metavar="N", help="number of rows of each kind")
    parser.add_argument("--minutes", type=float, default=float("inf"), metavar="M", help="start no row after M minutes")
    parser.add_argument("--defaults", action="store_true", help="measure only with the default window")
    parser.add_argument("--verdicts", action="store_true", help="measure only false verdicts")
    parser.add_argument("--list", action="store_true", help="list the missing rows and exit")
    parser.add_argument("--table", action="store_true", help="write the tables and exit")
    return parser.parse_args()


def list_missing(options: argparse.Namespace, existing: list[rows.Row]) -> list[Missing]:
    """Return the rows that the options ask for and that do not exist yet, in the order of their measurement.

    Each entry has the kind of the row, the name of the fault, and the value of ``failover_window`` in seconds.
    """
    missing = (_list_for_postgresql if options.postgresql else _list_for_etcd)(options, existing)
    return [key for key in missing if options.only in (None, key[1])]


def _list_for_etcd(options: argparse.Namespace, existing: list[rows.Row]) -> list[Missing]:
    windows = [kinds.DEFAULT] if options.defaults else [kinds.SHORT, kinds.DEFAULT]
    missing: list[Missing] = []
    for window in [] if options.verdicts else windows:
        required = kinds.get_required_rows(window, options.rows or kinds.ROWS_BY_WINDOW[window])
        missing += [(rows.FAULT, *key) for key in rows.list_missing(existing, required)]
    if not options.defaults:
        outages = {(fault, kinds.SHORT): options.rows or kinds.ROWS_BY_OUTAGE for fault in kinds.FALSE_VERDICTS}
        missing += [(rows.VERDICT, *key) for key in rows.list_missing(existing, outages, rows.VERDICT)]
    return missing


def _list_for_postgresql(options: argparse.Namespace, existing: list[rows.Row]) -> list[Missing]:
    required = {(kind.name, kinds.SHORT): options.rows or kinds.POSTGRESQL_ROWS for kind in kinds.POSTGRESQL_KINDS}
    return [(rows.POSTGRESQL, *key) for key in rows.list_missing(existing, required, rows.POSTGRESQL)]


def measure(options: argparse.Namespace) -> int:
    """Prepare the lab, and measure the missing rows until none is left or the time is over.

    Each row is appended to ``rows.jsonl``. Returns the exit code: 1 as soon as an acknowledged write is lost or the lab
    is not healthy after a fault, otherwise 0.
    """
    from fault_matrix import postgresql, runs, testbed

    began, inventory = time.monotonic(), (postgresql if options.postgresql else testbed).prepare_lab()
    while missing := list_missing(options, existing := rows.read()):
        if time.monotonic() - began > 60 * options.minutes:
            break
        kind, fault, window = missing[0]
        if kind == rows.VERDICT:
            row = runs.measure_verdicts(fault, sum(1 for row in existing if row["kind"] == kind))
        else:
            row = (
                postgresql.measure_fault(fault) if options.postgresql else runs.measure_fault(fault, window, inventory)
            )
        rows.append(row)
        testbed.log(format_row(row))
        if failure := rows.find_failure(row):
            sys.stderr.write(f"fault-matrix: {failure}\n")
            return 1
    return 0


def format_row(row: rows.Row) -> str:
    """Return one line for the log that sums up a measured row, and points out an unexpected verdict."""
    if row["kind"] == rows.VERDICT:
        return f"{row['fault']} in {row['context']}: {row['verdicts']}"
    expected = kinds.BY_NAME[row["fault"]].verdict if row["kind"] == rows.FAULT else row["verdict"]
    difference = "" if row["verdict"] == expected else f", EXPECTED {expected}"
    return (
        f"{row['fault']} ({row['window']:.0f} s): {row['verdict']}{difference}; {'; '.join(row['actions'])}; "
        f"write gap {row['write_gap']} s, {row['lost']} of {row['acknowledged']} writes lost; "
        f"{row['state']} after {row['recovery']} s; took {row['duration']} s"
    )


def main() -> int:
    """List or measure the missing rows, as the command line says, and return the exit code.

    Except with ``--list``, the tables in the documentation are updated, also after an error.
    """
    options, existing = parse_options(), rows.read()
    missing = list_missing(options, existing)
    if options.list:
        for kind, fault, window in missing:
            print(f"{kind} {fault} {window:.0f} s")
        return 0
    print(f"{machine()}: {len(existing)} rows measured, {len(missing)} missing")
    try:
        return 0 if options.table else measure(options)
    finally:
        table.update(rows.read())


if __name__ == "__main__":
    sys.exit(main())
