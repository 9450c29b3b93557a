"""Run the stages of make test, make ci or make longer, each to its end, and list all failures last."""

import argparse
import json
import math
import signal
import sys
import threading
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import date

from lab.settings import CILIUM, LabError, cache_root
from lab.system import require_root
from stages import passes, suites
from stages.running import Result, Run, Stage, summarize

# With more labs on 2 cores, API servers miss their deadlines, and the whole is not faster.
AT_ONCE = 2
NAMES = {
    "test": [stage.name for stage in (*suites.TEST_OF_CODE, *suites.TEST_OF_PROGRAMS)],
    "ci": [stage.name for stage in suites.CI],
    "longer": suites.STORIES,
}


def select(stages: Sequence[Stage], names: Sequence[str]) -> list[Stage]:
    """Return the stages with these names, or all of them if there are no names."""
    return [stage for stage in stages if stage.name in names or not names]


def build(run: Run, *options: str, beside: Sequence[Stage] = ()) -> bool:
    """Run ``lab build`` with these options as a stage, and return whether it has succeeded.

    The stages in ``beside`` run at the same time. Raises LabError if the user is not root.
    """
    require_root()
    stage = suites.make_build(*options)
    run.run_stages([stage, *beside], 1 + len(beside))
    return not any(result.failures for result in run.results if result.name == stage.name)


def run_test(run: Run, names: Sequence[str]) -> None:
    """Run the named stages of ``make test``, or all of them if there are no names.

    The linters and unit tests run beside the build. The stages that need the built programs only run if the build
    succeeds.
    """
    of_code, of_programs = select(suites.TEST_OF_CODE, names), select(suites.TEST_OF_PROGRAMS, names)
    if not of_programs:
        run.run_stages(of_code, AT_ONCE)
    elif build(run, "--without-pods", beside=of_code):
        run.run_stages(of_programs, AT_ONCE)


def run_ci(run: Run, names: Sequence[str]) -> None:
    """Run the named stages of ``make ci``, or all of them if there are no names.

    The lab is built first, unless only background stages are chosen. No stage runs if that build fails.
    """
    stages = select(suites.CI, names)
    if all(stage.in_background for stage in stages) or build(run):
        run.run_stages(stages, AT_ONCE)


def run_longer(run: Run, names: Sequence[str], minutes: float) -> None:
    """Build the lab and run the named stories, or else all stories, as far as they fit into the minutes.

    Without names, outdated stories and those that passed longest ago are chosen first. Exits if no story fits.
    """
    known = passes.read_passes()
    candidates = names or passes.sort_oldest_first(known, passes.list_outdated(known))
    chosen = passes.choose_stories(candidates, known, suites.SOLITARY_STORIES, minutes, AT_ONCE)
    if not chosen:
        shortest = min(known[name].expected_minutes for name in candidates)
        sys.exit(f"make longer: no story fits into {minutes:g} minutes. The shortest one takes {shortest:g}.")
    run.left_out += [name for name in candidates if name not in chosen]
    needs_cilium = any(name.startswith("mesh") for name in chosen)
    if build(run, *(["--network", CILIUM] if needs_cilium else [])):
        # On a slower machine than that of the table, the last stories no longer fit. The oldest one always runs.
        first, *others = map(suites.make_story, chosen)
        stages = [first, *(replace(each, minutes_needed=known[each.name].expected_minutes) for each in others)]
        stages.sort(key=lambda stage: stage.name in suites.STORIES_OF_PROCESSES)
        run.run_stages([stage for stage in stages if stage.name in suites.SOLITARY_STORIES], 1)
        run.run_stages([stage for stage in stages if stage.name not in suites.SOLITARY_STORIES], AT_ONCE)


def make_recorder() -> Callable[[Result], None]:
    """Return a function that takes the result of a stage, and enters a story that has passed in the table.

    The table is in docs/reference/stories.md. A story is only entered if the checkout is clean and on the same commit
    both now and when the story ends.
    """
    commit, lock = passes.find_clean_commit(), threading.Lock()

    def record(result: Result) -> None:
        if result.failures or result.name not in suites.STORIES:
            return
        if not commit or passes.find_clean_commit() != commit:
            print(f"{result.name} is not written into {passes.PAGE}, because the checkout has changes.", flush=True)
            return
        with lock:
            passes.write_pass(result.name, passes.Pass(commit, str(date.today()), math.ceil(result.seconds / 60)))

    return record


def parse_options() -> argparse.Namespace:
    """Return the options of the command line, or exit if it names a stage that the suite does not have."""
    parser = argparse.ArgumentParser(prog="make", description=__doc__)
    parser.add_argument("suite", choices=NAMES)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only these stages or stories")
    parser.add_argument("--minutes", type=float, default=math.inf, help="leave out what would end later, if it may be")
    parser.add_argument("--list", action="store_true", help="print the names of the stages as JSON, and run nothing")
    options = parser.parse_args()
    known = NAMES[options.suite]
    if unknown := [name for name in options.names if name not in known]:
        sys.exit(f"make {options.suite}: there is no {', '.join(unknown)}. NAME can be: {' '.join(known)}")
    return options


def main() -> int:
    """Run or list the stages of the suite that the command line names, and return the exit code.

    A run ends with a summary. The exit code is 1 if a stage has failed, and 0 otherwise.
    """
    options = parse_options()
    if options.list:
        print(json.dumps(NAMES[options.suite]))
        return 0
    reports = cache_root() / "reports" / options.suite  # in the cache, so that the reports outlive this checkout
    run = Run(reports, options.minutes, make_recorder()) if options.suite == "longer" else Run(reports, options.minutes)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, run.interrupt)
    print(f"Each stage writes its output to {reports}.", flush=True)
    try:
        if options.suite == "longer":
            run_longer(run, options.names, options.minutes)
        else:
            (run_test if options.suite == "test" else run_ci)(run, options.names)
    except LabError as error:
        sys.exit(f'make {options.suite}: {error}. Without root, run: make test NAME="lint unit"')
    print(summarize(run.results, run.left_out, run.minutes))
    return int(any(result.failures for result in run.results))


if __name__ == "__main__":
    sys.exit(main())
