"""Test the lab's cache of builds."""

import os
import re
import threading
import time
from pathlib import Path

import pytest

from helpers.waiting import wait_until
from lab.build import store
from lab.build.store import build_once, build_path, content_key, reporting
from lab.settings import LabError, cache_root


@pytest.fixture
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Make an empty directory the lab's cache, and return it."""
    monkeypatch.setenv("KUBEBLOCKS_LAB_CACHE", str(tmp_path))
    assert cache_root() == tmp_path
    return tmp_path


def build(folder: Path) -> None:
    """Simulate a build, by writing one file into a folder that must be empty."""
    assert list(folder.iterdir()) == []
    (folder / "file").write_text("built")


def build_slowly(folder: Path) -> None:
    """Simulate a build that takes a second, which is long enough to be reported."""
    build(folder)
    time.sleep(1)  # only long builds are reported


def fail_to_build(folder: Path) -> None:
    """Simulate a failed build, by writing a partial file and raising LabError."""
    (folder / "partial").write_text("partial")
    raise LabError("no")


def test_content_keys(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("ab")
    cases: list[list[str | bytes | Path]] = [[], [""], ["", ""], ["ab"], ["a", "b"], ["b", "a"], ["ab", ""], ["", "ab"]]
    keys = [content_key(parts) for parts in cases]
    assert len(set(keys)) == len(cases)
    assert all(re.fullmatch("[0-9a-f]{16}", key) for key in keys)
    assert content_key(["ab"]) == content_key([b"ab"]) == content_key([tmp_path / "file"])


def test_builds_are_reused(cache: Path) -> None:
    messages: list[str] = []
    built = build_once("kind", "name", "0" * 16, build_slowly, messages.append)
    assert built == build_path("kind", "name", "0" * 16) == cache / "kind" / f"name-{'0' * 16}"
    assert (built / "file").read_text() == "built"
    assert [message.split(" in ")[0] for message in messages] == ["name: built"]
    assert build_once("kind", "name", "0" * 16, fail_to_build, messages.append) == built
    assert len(messages) == 1
    assert build_once("kind", "name", "1" * 16, build, print) != built


@pytest.mark.usefixtures("cache")
def test_failed_build_is_repeated() -> None:
    target = build_path("kind", "name", "0" * 16)
    for _ in range(2):
        with pytest.raises(LabError, match="no"):
            build_once("kind", "name", "0" * 16, fail_to_build, print)
        assert not target.exists()
    assert build_once("kind", "name", "0" * 16, build, print) == target


def test_failed_build_is_removed(cache: Path) -> None:
    """Check that a failed build leaves no files in the cache.

    The next build has another key, so it would never remove the files of the failed build.
    """
    with pytest.raises(LabError):
        build_once("kind", "name", "0" * 16, fail_to_build, print)
    assert [path.name for path in cache.rglob("*") if path.name != ".name.lock"] == ["kind"]


@pytest.mark.usefixtures("cache")
def test_parallel_builds_run_once() -> None:
    folders: list[Path] = []

    def build_slowly(folder: Path) -> None:
        folders.append(folder)
        time.sleep(0.05)

    arguments = ("kind", "name", "0" * 16, build_slowly, print)
    threads = [threading.Thread(target=build_once, args=arguments) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(10)
    assert len(folders) == 1


def test_last_three_builds_are_kept(cache: Path) -> None:
    for number in range(5):
        built = build_once("kind", "name", str(number) * 16, build, print)
        os.utime(built, (1000 + number, 1000 + number))
    other = build_once("kind", "name-other", "0" * 16, build, print)
    build_once("kind", "name", "9" * 16, build, print)
    kept = sorted(path.name for path in (cache / "kind").iterdir() if path.is_dir())
    assert kept == [f"name-{digit * 16}" for digit in "349"] + [other.name]


def test_long_steps_say_how_far_they_are(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store, "_REPORT_INTERVAL", 0.01)
    messages: list[str] = []
    with reporting(messages.append, "compiling x", 30, lambda: "2 of 3 packages, "):
        wait_until(lambda: messages, "a message")
    reported = len(messages)
    assert set(messages) == {"compiling x: 2 of 3 packages, 0 s so far, usually 30 s"}
    time.sleep(0.05)
    assert len(messages) == reported
