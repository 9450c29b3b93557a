"""Break a PostgreSQL of plain processes at random, until it has had enough faults or has broken a promise."""

import argparse
import secrets
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

from helpers.local_postgresql import LocalPostgreSQL
from random_faults.defects import DEFECTS, plant, read_defect
from random_faults.plan import Conditions, draw_rounds, has_backups
from random_faults.search import Tally, count_cancelled, play, start_database


def describe_conditions(conditions: Conditions) -> str:
    """Return the conditions of a round that are set as one line, such as ``round_trip 0.04, has_load True``."""
    return ", ".join(f"{name} {value}" for name, value in conditions._asdict().items() if value)


def summarize(database: LocalPostgreSQL, tally: Tally) -> str:
    """Return the report of a search that has found no problem: its faults, rows and times of recovery.

    The report also lists the cancelled commits that were reported as done and are lost. At least one round must have
    run.
    """
    cancelled, lost = count_cancelled(database)
    moments = "".join(time.strftime("a commit of %T was cancelled, and is lost\n", time.localtime(at)) for at in lost)
    return (
        f"{moments}"
        f"{', '.join(f'{kind} {count}' for kind, count in tally.kinds.most_common())}\n"
        f"{tally.kinds.total()} faults in {len(tally.recoveries)} rounds, {tally.set_off} of them set off by an event. "
        f"{len(database.read_rows())} rows acknowledged, and each member has all. {cancelled} commits were cancelled "
        f"and reported as done, and {len(lost)} of those are lost. Two sound members wrote during {tally.survived} "
        f"rounds. After the faults, writes returned in a median of {statistics.median(tally.recoveries):.1f} s, at "
        f"most {max(tally.recoveries):.1f} s."
    )


def main() -> int:
    """Play rounds of random faults as the command line says, and return the exit code.

    The exit code is 1 if a promise was broken, and the logs then stay in a temporary folder. Otherwise it is 0.
    """
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=secrets.randbelow(10**6), help="by default a new one")
    parser.add_argument("--faults", type=int, default=100, help="about six in a minute")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="begin no round after this time")
    parser.add_argument("--skip", type=int, default=0, help="leave out so many rounds, to get to one that has failed")
    parser.add_argument("--defect", help=f"put one back, which it should find: {', '.join(DEFECTS)}, or a JSON file")
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="random-faults-"))
    print(f"seed {options.seed}. If it fails, the logs stay in {folder}", flush=True)
    programs = plant(read_defect(options.defect) if options.defect else [])
    tally, began = Tally(), time.monotonic()
    with start_database(folder, programs, has_backups=has_backups(options.seed)) as database:
        for number, plan in enumerate(draw_rounds(options.seed)):
            if tally.kinds.total() >= options.faults or time.monotonic() - began > 60 * options.minutes:
                break
            if number < options.skip:
                continue
            print(time.strftime("%T"), f"round {number}:", describe_conditions(plan.conditions), flush=True)
            try:
                play(database, plan, tally)
            except AssertionError as problem:
                print(f"FOUND after {(time.monotonic() - began) / 60:.1f} minutes, in round {number}: {problem}")
                return 1
        print(summarize(database, tally))
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
