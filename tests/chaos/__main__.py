"""Run the missing days of random steps, and write their tables in docs/reference/fault-tables.md.

The days use the lab of the fault matrix. A second run at the same time needs its own lab: set KUBEBLOCKS_LAB_RANGE.
Both runs add their results to the same file ``rows.jsonl``.

Run: make chaos
"""

import argparse
import random
import sys
import time
from dataclasses import replace

from chaos import ROWS, table
from chaos.actions import repair
from chaos.day import run_day
from chaos.testbed import Testbed, open_testbed
from fault_matrix import postgresql, rows
from fault_matrix import testbed as matrix
from fault_matrix.runs import make_origin
from figures import machine

STEPS, DAYS, POSTGRESQL_DAYS = 10, 20, 3
_MAX_SEED = 10_000


def parse_options() -> argparse.Namespace:
    """Return the options of the command line of ``make chaos``."""
    parser = argparse.ArgumentParser(description="Run days of random steps on a lab, and check after each step.")
    parser.add_argument("--seed", type=int, metavar="N", help="run only this day, again if it exists")
    parser.add_argument("--steps", type=int, default=STEPS, metavar="K", help=f"steps in a day (default: {STEPS})")
    parser.add_argument("--postgresql", action="store_true", help="on a lab that has a PostgreSQL too")
    parser.add_argument("--days", type=int, metavar="N", help=f"number of rows ({DAYS}, or {POSTGRESQL_DAYS} of those)")
    parser.add_argument("--minutes", type=float, default=float("inf"), metavar="M", help="start no day after M minutes")
    parser.add_argument("--table", action="store_true", help="write the table and exit")
    return parser.parse_args()


def choose_seed(existing: list[rows.Row]) -> int:
    """Return a seed that none of the existing days has used.

    The seed is random, so that two runs at the same time rarely choose the same.
    """
    used = {row["seed"] for row in existing}
    return random.choice([seed for seed in range(_MAX_SEED) if seed not in used])  # noqa: S311 - not for cryptography


def prepare_testbed(*, has_postgresql: bool) -> Testbed:
    """Start or repair the lab of the fault matrix, with or without a PostgreSQL, and return it when it is healthy."""
    lab = postgresql if has_postgresql else matrix
    repair(lab.LAB)
    return replace(open_testbed(lab.LAB, lab.prepare_lab(), lab.SITE), has_postgresql=has_postgresql)


def run_days(options: argparse.Namespace) -> int:
    """Run days until there are enough or the time is over, and append the result of each to ``rows.jsonl``.

    With ``--seed``, only that day runs. Returns the exit code: 1 as soon as a day fails, otherwise 0.
    """
    began, testbed = time.monotonic(), prepare_testbed(has_postgresql=options.postgresql)
    days = options.days or (POSTGRESQL_DAYS if options.postgresql else DAYS)
    while True:
        existing = table.select_days(rows.read(ROWS), has_postgresql=options.postgresql)
        is_complete = options.seed is None and len(existing) >= days
        if is_complete or time.monotonic() - began > 60 * options.minutes:
            return 0
        seed = choose_seed(existing) if options.seed is None else options.seed
        row = run_day(testbed, seed, options.steps, matrix.log)
        rows.append({**make_origin(), **row}, ROWS)
        if row["problem"]:
            sys.stderr.write(f"chaos: day {seed} failed. The lab is left as it is. The next run repairs it.\n")
            return 1
        if options.seed is not None:
            return 0


def main() -> int:
    """Run the missing days unless ``--table`` is given, update the tables in any case, and return the exit code."""
    options, existing = parse_options(), rows.read(ROWS)
    print(f"{machine()}: {len(existing)} days")
    try:
        return 0 if options.table else run_days(options)
    finally:
        table.update(rows.read(ROWS))


if __name__ == "__main__":
    sys.exit(main())
