"""Name the folders of the checkout and of the build, and copy the sources for the website and the archive."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).parent.parent
BUILD = ROOT / "build"


def copy_sources(target: Path, *patterns: str) -> None:
    """Copy the files that git tracks into ``target``, or only those that match one of the git pathspecs ``patterns``.

    The files keep their relative paths. Untracked files are left out, so that no kubeconfig in the checkout is
    published.
    """
    command = ["git", "ls-files", "-z", "--", *patterns]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    for name in filter(None, listed.split("\0")):
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, target / name)
