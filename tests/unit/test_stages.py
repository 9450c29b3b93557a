"""How the tests are run: no test is left out, all failures are listed, and shards take turns."""

from __future__ import annotations

from pathlib import Path

import pytest
import stages
from stages import SHARDS, STAGES, Command, Stage, choose_shard, make_shard

from helpers.playbooks import ROOT


def test_each_file_of_tests_belongs_to_a_stage_or_a_shard() -> None:
    """Except those of make killed and make soak."""
    every_stage = [*STAGES.values(), *map(make_shard, SHARDS)]
    commands = [command.words for stage in every_stage for command in stage.commands]
    folders = {ROOT / word for words in commands if words[0] == "pytest" for word in words}
    left_out = [path for path in ROOT.glob("tests/**/test_*.py") if not folders & {*path.parents}]
    assert {path.parent.name for path in left_out} == {"soak"}


@pytest.mark.parametrize("commits", [0, 7, 100])
def test_shards_take_turns_on_one_machine(commits: int) -> None:
    last_passed, turns = dict.fromkeys(SHARDS, 0.0), list[str]()
    for now in range(1, 2 * len(SHARDS) + 1):
        turns.append(choose_shard(last_passed, commits * now))
        last_passed[turns[-1]] = now
    assert sorted(turns[: len(SHARDS)]) == sorted(turns[len(SHARDS) :]) == SHARDS


def test_shards_take_turns_on_new_machines() -> None:
    assert [choose_shard(dict.fromkeys(SHARDS, 0.0), commits) for commits in range(len(SHARDS))] == SHARDS


def test_everything_runs_after_a_failure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stages, "REPORTS", tmp_path)
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests" / "test_two.py").write_text("def test_a(): assert 0\ndef test_b(): assert 0\n")
    three = [
        Stage("linters", [Command(["false", "first"]), Command(["false", "second"])]),
        Stage("tests", [Command(["pytest", "-q", "tests"], tmp_path)]),
        Stage("last", [Command(["true"])]),
    ]
    assert stages.summarize(stages.run_stages(three, 1), 0).splitlines()[-4:] == [
        "linters: false first",
        "linters: false second",
        "tests: FAILED tests/test_two.py::test_a - assert 0",
        "tests: FAILED tests/test_two.py::test_b - assert 0",
    ]
    assert [path.name for path in tmp_path.glob("*.passed")] == ["last.passed"]
