"""Test the runner of the tests: no test is left out, all failures are listed, and the oldest stories come first."""

import math
import os
import re
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from helpers.playbooks import ROOT, TREE
from stages import passes, suites
from stages.passes import Pass
from stages.running import Command, Run, Stage, describe_progress, holding_range, summarize

TESTS = """
import pytest

def test_passes(): pass
def test_fails(): assert 0
def test_is_skipped(): pytest.skip()
def test_has_no_fixture(absent): pass
"""
STORY = ROOT / "tests/unit/story_with_failures.py"


def list_selections(stages: list[Stage]) -> set[tuple[str, str]]:
    """Return the folder and the expression of markers, or "", of each pytest command in these stages."""
    commands = [command.words for stage in stages for command in stage.commands if command.words[0] == "pytest"]
    return {(words[1], words[words.index("-m") + 1] if "-m" in words else "") for words in commands}


def test_each_file_of_tests_belongs_to_a_stage_or_a_story() -> None:
    """Check that a stage or a story runs each file of tests, except the files of ``make soak``."""
    stages = [*suites.TEST_OF_CODE, *suites.TEST_OF_PROGRAMS, *suites.CI, *map(suites.make_story, suites.STORIES)]
    folders = {ROOT / folder for folder, _markers in list_selections(stages)}
    left_out = [path for path in ROOT.glob("tests/**/test_*.py") if not folders & {*path.parents}]
    assert {path.parent.name for path in left_out} == {"soak"}


def test_ci_has_all_tests_of_a_folder_that_make_test_has_not() -> None:
    partly = {(folder, "not quick") for folder, markers in list_selections(suites.TEST_OF_PROGRAMS) if markers}
    assert partly == {(folder, markers) for folder, markers in list_selections(suites.CI) if markers} != set()


def test_ci_never_leaves_out_a_test_of_a_danger() -> None:
    assert [stage.name for stage in suites.CI if stage.minutes_needed] == ["molecule"]


def test_everything_runs_after_a_failure(tmp_path: Path) -> None:
    (tmp_path / "test_four.py").write_text(TESTS)
    run = Run(tmp_path / "reports")
    linters = Stage("linters", [Command(["false", "first"]), Command(["false", "second"])])
    run.run_stages([linters, Stage("tests", [Command(["pytest"], tmp_path)]), Stage("last", [Command(["true"])])], 1)
    lines = summarize(run.results, run.left_out, 1.5).splitlines()
    assert [line.split()[-1] for line in lines[2:5]] == ["FAILED", "FAILED", "passed"]
    assert lines[5:8] == ["linters: false first", "linters: false second", "tests: test_four::test_fails - assert 0"]
    assert lines[8].startswith("tests: test_four::test_has_no_fixture - failed on setup")
    assert lines[-1] == "FAILED (linters, tests): 1 tests passed, 2 failed and 1 were skipped, in 1.5 minutes."


def test_story_gets_a_new_lab_after_each_failure(tmp_path: Path) -> None:
    """Check that a story gets a new lab after each test that fails.

    A lab that does not start is not made again, because the next one would fail in the same way.
    """
    command = ["pytest", "-p", "helpers.healing", "--noconftest", "--capture=no", f"--basetemp={tmp_path}", str(STORY)]
    variables = os.environ | {"PYTHONPATH": f"{ROOT}:{TREE}:{ROOT / 'tests'}"}
    output = subprocess.run(command, env=variables, capture_output=True, text=True, check=False).stdout
    events = re.findall(r"<(.* \d)>", output.partition("= ERRORS =")[0])
    assert events == [
        *("up 1", "passes on 1", "fails on 1", "down 1"),
        *("up 2", "ends badly on 2", "down 2"),
        *("up 3", "fails on 3", "down 3"),
        "up 4",
    ]
    assert "2 failed, 2 passed, 3 errors" in output


def test_only_stages_that_name_their_minutes_are_left_out(tmp_path: Path) -> None:
    danger = Stage("danger", [Command(["true"])])
    run = Run(tmp_path, minutes=-5)
    run.run_stages([replace(danger, name="optional", minutes_needed=1), danger], 1)
    assert [result.name for result in run.results] == ["danger"]
    assert "the time was too short: optional\nPassed: " in summarize(run.results, run.left_out, 0)


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        ("", "stage"),
        ("[gw0] [  9%] PASSED a\n[gw1] [ 64%] PASSED b\nc", "stage (64%)"),
        ("[  1.0 s] dns: built\n[ 41.9 s] compiling etcd\n", "stage (compiling etcd)"),
    ],
)
def test_progress(output: str, expected: str) -> None:
    assert describe_progress("stage", output) == expected


# The table of stories


def test_table_has_a_row_for_each_story() -> None:
    assert [*passes.read_passes()] == suites.STORIES


def commit_file(root: Path, name: Path | str, text: str) -> str:
    """Write a file, commit it in the git repository ``root``, which is created if needed, and return the commit."""
    (root / name).parent.mkdir(parents=True, exist_ok=True)
    (root / name).write_text(text)
    person = ("-c", "user.name=test", "-c", "user.email=test@example.invalid", "-c", "commit.gpgsign=false")
    for words in (("init",), ("add", "--all"), (*person, "commit", "--message=change")):
        subprocess.run(["git", *words], cwd=root, check=True, capture_output=True)
    return passes.find_clean_commit(root)


def test_story_is_outdated_when_the_product_has_changed(tmp_path: Path) -> None:
    names = ("before", "after", "never", "unknown")
    first = commit_file(tmp_path, passes.PAGE, "".join(f"| `{name}` | | | |\n" for name in names))
    second = commit_file(tmp_path, "plugins/guard.py", "changed")
    commit_file(tmp_path, "README.md", "not the product")
    for name, commit in (("before", first), ("after", second), ("unknown", "0123456789")):
        passes.write_pass(name, Pass(commit, "2026-12-31", 7), tmp_path)
    known = passes.read_passes(tmp_path)
    assert (known["after"], known["never"]) == (Pass(second, "2026-12-31", 7), Pass())
    assert passes.list_outdated(known, tmp_path) == ["before", "never", "unknown"]
    assert passes.find_clean_commit(tmp_path), "the table itself may change"
    (tmp_path / "plugins/guard.py").write_text("not committed")
    assert passes.list_outdated(known, tmp_path) == [*names]
    assert passes.find_clean_commit(tmp_path) == ""


def test_oldest_stories_come_first() -> None:
    known = {
        "current": Pass("b", "2026-12-01", 9),
        "short": Pass("a", "2026-12-30", 5),
        "long": Pass("a", "2026-12-30", 9),
        "old": Pass("a", "2026-12-02", 1),
        "never": Pass(),
    }
    assert passes.sort_oldest_first(known, known.keys() - {"current"}) == ["never", "old", "long", "short", "current"]


@pytest.mark.parametrize(
    ("minutes", "expected"), [(math.inf, "abcde"), (36, "abcde"), (30, "abce"), (20, "abc"), (10, "bc"), (4, "")]
)
def test_stories_fit_into_the_minutes_on_two_lanes(minutes: float, expected: str) -> None:
    """Check which stories are chosen for a number of minutes if two stories run at once.

    The story ``d`` is solitary, so it takes both lanes.
    """
    known = {name: Pass(minutes=each) for name, each in zip("abcde", (20, 10, 10, 11, 5), strict=True)}
    assert passes.choose_stories([*known], known, "d", minutes, 2) == [*expected]


def test_two_runs_get_different_address_ranges(tmp_path: Path) -> None:
    with holding_range(tmp_path) as first, holding_range(tmp_path) as second:
        assert first != second
    with holding_range(tmp_path) as later:
        assert later == first
