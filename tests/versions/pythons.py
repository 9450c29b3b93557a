"""Install a version of Python, and create a virtual environment with the packages for it."""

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
    """Describe a Python virtual environment by its folder."""

    folder: Path

    @property
    def library(self) -> Path:
        """Return the environment's folder ``site-packages``, which also has the collections of the package ansible."""
        (folder,) = self.folder.glob("lib/python*/site-packages")
        return folder

    def command(self, program: str, *words: str) -> list[str]:
        """Return the command that runs a program of this virtual environment with these arguments."""
        return [str(self.folder / "bin" / program), *words]


def create_environment(version: str, log: Log) -> Environment:
    """Install this version of Python, and return a virtual environment with the development packages for it.

    Python comes from conda-forge, and the packages are those of ``requirements-dev.txt``. An environment in the cache
    is used again as long as both are the same. Raises LabError if an installation fails.
    """
    python = Packages(f"python-{version}", (f"python {version}.*",))
    python.install(log)
    folder = cache_root() / "versions" / f"python-{version}"
    oldest = _OLDEST.get(version, ())
    # The environment has symbolic links to this Python, so it must be created again if the path of Python changes.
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
    """Return the version of each Python package that is installed in the environment, by the package's name."""
    command = environment.command("pip", "list", "--format=freeze", "--disable-pip-version-check")
    output = run(command, what=f"list the packages in {environment.folder}").stdout
    return dict(re.findall(r"^(\S+)==(\S+)$", output, re.M))
