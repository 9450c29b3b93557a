"""Installs a version of Python, and creates a virtual environment with the packages for it."""

from __future__ import annotations

import re
import shutil
from dataclasses import dataclass
from pathlib import Path

from helpers.playbooks import ROOT
from lab.build.packages import Packages
from lab.build.store import Log
from lab.settings import cache_root
from lab.system import run

# Python → packages that replace those in requirements-dev.txt, to test the oldest supported versions.
_OLDEST = {"3.11": ("kubernetes==35.0.0",)}


@dataclass(frozen=True)
class Environment:
    """A virtual environment."""

    folder: Path

    @property
    def library(self) -> Path:
        """The folder of its packages, which also has the collections of the package ansible."""
        (folder,) = self.folder.glob("lib/python*/site-packages")
        return folder

    def command(self, program: str, *words: str) -> list[str]:
        return [str(self.folder / "bin" / program), *words]


def create_environment(version: str, log: Log) -> Environment:
    """A virtual environment with this version of Python, and its packages."""
    python = Packages(f"python-{version}", (f"python {version}.*",))
    python.install(log)
    folder = cache_root() / "versions" / f"python-{version}"
    oldest = _OLDEST.get(version, ())
    # The environment consists of links to this Python.
    requirements = "\n".join([str(python.programs), (ROOT / "requirements-dev.txt").read_text(), *oldest])
    complete = folder / "requirements.txt"
    if not complete.exists() or complete.read_text() != requirements:
        log(f"Python {version}: installing packages")
        shutil.rmtree(folder, ignore_errors=True)
        run([str(python.programs / "python"), "-m", "venv", str(folder)], what=f"create an environment with {version}")
        command = ["bash", str(ROOT / "lab" / "install_packages.sh"), str(folder)]
        for words in (["-r", str(ROOT / "requirements-dev.txt")], oldest):
            if words:
                run([*command, *words], what=f"install packages for {version}")
        complete.write_text(requirements)
    return Environment(folder)


def read_packages(environment: Environment) -> dict[str, str]:
    """Package → installed version."""
    command = environment.command("pip", "list", "--format=freeze", "--disable-pip-version-check")
    output = run(command, what=f"list the packages in {environment.folder}").stdout
    return dict(re.findall(r"^(\S+)==(\S+)$", output, re.M))
