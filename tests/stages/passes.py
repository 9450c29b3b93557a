"""Read and write the table that says when each story has last passed, and choose the stories to run."""

import re
import subprocess
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from helpers.playbooks import ROOT

PAGE = Path("docs/reference/stories.md")
# What users get and run. A story is out of date if one of these has changed since it passed.
PRODUCT = ("meta", "playbooks", "plugins", "roles", "requirements.txt", "requirements.yml")
_UNKNOWN_MINUTES = 30.0  # assumed for a story that has never passed
_ROW = re.compile(r"^\| `(\w+)` \| (\w*) ?\| ([\d-]*) ?\| (\d*) ?\|$", re.MULTILINE)


@dataclass(frozen=True)
class Pass:
    """Describe the last run in which a story has passed.

    All fields are empty or 0 if the story has never passed.
    """

    commit: str = ""
    date: str = ""  # such as 2026-12-31
    minutes: int = 0

    @property
    def expected_minutes(self) -> float:
        """Return how many minutes the story is expected to take: as many as last time, or 30 if it has never passed."""
        return self.minutes or _UNKNOWN_MINUTES


def read_passes(root: Path = ROOT) -> dict[str, Pass]:
    """Return the last pass of each story from the table in docs/reference/stories.md, by the story's name."""
    rows = _ROW.findall((root / PAGE).read_text())
    return {name: Pass(commit, date, int(minutes or 0)) for name, commit, date, minutes in rows}


def write_pass(name: str, last: Pass, root: Path = ROOT) -> None:
    """Replace the row of the named story in the table in docs/reference/stories.md, if it has a row."""
    row = f"| `{name}` | {last.commit} | {last.date} | {last.minutes} |"
    page = root / PAGE
    page.write_text(_ROW.sub(lambda old: row if old[1] == name else old[0], page.read_text()))


def find_clean_commit(root: Path = ROOT) -> str:
    """Return the abbreviated commit of the checkout, or "" if any file but the table of stories differs from it."""
    changes = _run_git(root, "status", "--porcelain", "--", ".", f":!{PAGE}")
    commit = _run_git(root, "rev-parse", "--short=10", "HEAD")
    return "" if changes.stdout or commit.returncode else commit.stdout.strip()


def list_outdated(passes: Mapping[str, Pass], root: Path = ROOT) -> list[str]:
    """Return the names of the stories that have not passed with the product as it is in the checkout.

    The product is the files in ``PRODUCT``. A commit that git does not know, as in a shallow clone, counts as another
    product.
    """
    commits = {last.commit for last in passes.values() if last.commit}
    current = {each for each in commits if _run_git(root, "diff", "--quiet", each, "--", *PRODUCT).returncode == 0}
    return [name for name, last in passes.items() if last.commit not in current]


def sort_oldest_first(passes: Mapping[str, Pass], outdated: Collection[str]) -> list[str]:
    """Return the names of all stories, with the outdated ones first, and then by the date of their last pass.

    Among the stories of one date the longest come first, so that two stories that run side by side end at about the
    same time.
    """
    return sorted(passes, key=lambda name: (name not in outdated, passes[name].date, -passes[name].minutes))


def choose_stories(
    names: Sequence[str], passes: Mapping[str, Pass], solitary: Collection[str], minutes: float, lanes: int
) -> list[str]:
    """Return those of the named stories that fit into ``minutes`` if ``lanes`` stories run at the same time.

    Earlier names get their time first. A story in ``solitary`` runs alone, so it takes all lanes.
    """
    chosen, ends = list[str](), [0.0] * lanes
    for name in names:
        needed = passes[name].expected_minutes
        new_ends = [end + needed for end in ends] if name in solitary else [ends[0] + needed, *ends[1:]]
        if max(new_ends) <= minutes:
            chosen.append(name)
            ends = sorted(new_ends)
    return chosen


def _run_git(root: Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["git", *words], cwd=root, capture_output=True, text=True, check=False)
