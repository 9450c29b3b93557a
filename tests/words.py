"""Find the words that this project does not use in code and documents, and say what to write instead.

Usage: python tests/words.py
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).parent.parent
# Names are split at underscores and capitals, so WriteSentinel and write_sentinel are found too.
WORDS = {
    "anew": "again",
    "askable": "applicable",
    "bring": "update, apply, create",
    "doubled": "duplicate",
    "fate": "failure domain",
    "hypothetical": "simulated",
    "judge": "check, decide",
    "leftover": "orphan",
    "lying": "orphaned",
    "mend": "repair, fix",
    "outlook": "summary",
    "proof": "quorum",
    "rival": "other controller",
    "scene": "plan, testbed",
    "sentinel": "write check",
    "silence": "no response",
    "silent": "unreachable, does not respond",
    "told": "configured",
    "truth": "status",
    "wanted": "desired, expected",
    "whoever": "name who it is",
    "wish": "config",
    "witness": "vantage",
}
NAMES = {
    "helm_release_claim": "helm_release_lock",
    "member_services": "etcd_services",
    "mesh_test": "mesh_connectivity",
    "supposed_dead": "assume_dead",
}
# File and word → why the word is allowed in this file.
EXCEPTIONS = {
    ("lab/cluster/supervisor.py", "silent"): "an option of supervisord",
    ("docs/how-to/schedule.md", "wanted"): "an option of systemd",
    ("tests/stock_machine.sh", "wanted"): "an option of systemd",
}
_SKIPPED = {
    "LICENSE": "not our text",
    "LICENSES/GPL-3.0-or-later.txt": "the same",
    "tests/fault_matrix/rows.jsonl": "recorded output of older versions",
    "tests/words.py": "this list",
}
_ENDINGS = ("", "s", "d", "ed", "ing")


def find_old_words() -> Iterator[str]:
    """Yield a line for each banned word or name in the files of the repository, except for ``EXCEPTIONS``.

    A line has the form ``FILE:NUMBER: WORD: write REPLACEMENT``. Untracked files are searched too, unless git ignores
    them.
    """
    listing = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )
    endings = {f"{word}{ending}": word for word in WORDS for ending in _ENDINGS}
    for name in listing.stdout.splitlines():
        path = ROOT / name
        if name in _SKIPPED or path.suffix == ".sum" or not path.is_file():
            continue
        for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
            old_words = {endings[word]: WORDS[endings[word]] for word in _split(line) if word in endings}
            old_words |= {old: new for old, new in NAMES.items() if old in line}
            for old, new in old_words.items():
                if (name, old) not in EXCEPTIONS:
                    yield f"{name}:{number}: {old}: write {new}"


def _split(line: str) -> list[str]:
    return re.findall(r"[a-z]+", re.sub(r"([a-z])([A-Z])", r"\1 \2", line).lower())


def main() -> int:
    """Print the occurrences of banned words, and return the exit code: 1 if there are any, otherwise 0."""
    lines = list(find_old_words())
    sys.stdout.write("".join(f"{line}\n" for line in lines))
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main())
