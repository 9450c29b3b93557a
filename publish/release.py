"""Build the archive of the collection and the website, and check both.

Run: make release [REPOSITORY=URL]
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

import yaml

from helpers.labs import make_lab, running
from lab.settings import Lab, LabError
from lab.system import require_root
from publish.files import BUILD, ROOT, copy_sources
from publish.website import SITE, build_site
from stages import passes

# galaxy-importer demands a repository.
NO_REPOSITORY = "https://example.invalid"
VERSION = yaml.safe_load((ROOT / "galaxy.yml").read_text())["version"]
ARCHIVE = f"kubeblocks-multicluster-{VERSION}.tar.gz"


def run(
    what: str, command: Sequence[str | Path], folder: Path = ROOT, variables: Mapping[str, str] | None = None
) -> str:
    """Run a command in ``folder``, and return its standard output and error as one text.

    If the command fails, the program exits with that output and ``release: cannot WHAT``. So ``what`` is a phrase such
    as ``build the archive``. ``variables`` replaces the whole environment.
    """
    result = subprocess.run(
        command, cwd=folder, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
    if result.returncode:
        sys.exit(f"{result.stdout}\nrelease: cannot {what}")
    return result.stdout


def check_changelog() -> None:
    """Exit with an error unless the changelog has the version of ``galaxy.yml``, and no fragment is left over."""
    releases = yaml.safe_load((ROOT / "changelogs" / "changelog.yaml").read_text())["releases"]
    if VERSION not in releases or any(ROOT.glob("changelogs/fragments/*.yml")):
        sys.exit(f"release: the changelog of {VERSION} is not complete. Run: antsibull-changelog release")


def describe_stories() -> str:
    """Return a message that says which stories have not passed since the product last changed, or that all have."""
    outdated = passes.list_outdated(passes.read_passes())
    if not outdated:
        return "All stories have passed since the product last changed."
    return f"These stories have not passed since the product last changed. Run make longer: {' '.join(outdated)}"


def build_archive(folder: Path, repository: str) -> Path:
    """Build the collection's archive in ``folder`` from the files that git tracks, and return its path.

    ``repository`` is a URL that is added to the archive's ``galaxy.yml``, or empty for none.
    """
    with tempfile.TemporaryDirectory() as source:
        copy_sources(Path(source))
        if repository:
            with Path(source, "galaxy.yml").open("a") as galaxy:
                yaml.safe_dump({"repository": repository}, galaxy)
        run("build the archive", ["ansible-galaxy", "collection", "build", "--force", "--output-path", folder, source])
    return folder / ARCHIVE


def make_environment(folder: Path, *requirements: str) -> dict[str, str]:
    """Create a virtual environment in ``folder``, install packages there, and return environment variables for it.

    ``requirements`` are arguments for pip, such as ``-r requirements.txt``. The variables are those of a user who has
    nothing else of Ansible or of this project.
    """
    run("create a virtual environment", [sys.executable, "-m", "venv", folder])
    run("install Python packages", ["bash", "lab/install_packages.sh", folder, *requirements])
    return {"HOME": str(folder), "PATH": f"{folder / 'bin'}{os.pathsep}{os.defpath}", "LANG": "C.UTF-8"}


def check_import(archive: Path, tools: Mapping[str, str]) -> None:
    """Check the archive with galaxy-importer, as Ansible Galaxy would, and exit if it has errors or warnings.

    ``tools`` has the environment variables of a virtual environment with galaxy-importer.
    """
    command = ["python", "-m", "galaxy_importer.main", "--output-path", tools["HOME"], str(archive)]
    output = run("import the archive with galaxy-importer", command, archive.parent, tools)
    if re.search(r"^(WARNING|ERROR)", output, re.MULTILINE) or "completed successfully" not in output:
        sys.exit(f"{output}\nrelease: galaxy-importer has found problems")


def check_execution_environment(archive: Path, folder: Path, tools: Mapping[str, str]) -> None:
    """Check that ``ansible-builder create`` accepts ``execution-environment.yml`` with this archive, or exit.

    It works in ``folder`` with the environment variables ``tools``, and builds no image.
    """
    copy_sources(folder, "execution-environment.yml")
    shutil.copy(archive, folder / "collection.tar.gz")
    run("use execution-environment.yml", ["ansible-builder", "create"], folder, tools)


def write_inventory(lab: Lab, folder: Path) -> None:
    """Write the inventory of the README into ``folder``, with the kubeconfig, the charts and the images of the lab."""
    (hosts,) = re.findall(r"^```yaml\n(.*?)^```", (ROOT / "README.md").read_text(), re.MULTILINE | re.DOTALL)
    (folder / "group_vars" / "all").mkdir(parents=True)
    (folder / "hosts.yml").write_text(hosts)
    shutil.copy(lab.inventory / "group_vars" / "all" / "kubeblocks.yml", folder / "group_vars" / "all")


def check_installation(archive: Path, folder: Path) -> None:
    """Install the archive as a new user would, and run ``preflight``, ``site`` and ``status`` from it in a lab.

    The virtual environment and the inventory are created in ``folder``. Exits with an error if a step fails, or if
    ``status`` does not show a healthy PostgreSQL.
    """
    user = make_environment(folder, "ansible", "-r", "requirements.txt")
    run("install the archive", ["ansible-galaxy", "collection", "install", "--offline", archive], folder, user)
    with running(make_lab()) as lab:
        write_inventory(lab, folder / "inventory")
        for playbook in ("preflight", "site", "status"):
            command = ["ansible-playbook", "-i", "inventory", f"kubeblocks.multicluster.{playbook}"]
            output = run(f"run {playbook} from the archive", command, folder, user)
    if "postgresql/db: 3 of 3 members are healthy" not in output:
        sys.exit(f"{output}\nrelease: status does not show a healthy PostgreSQL")


def release(repository: str, work: Path) -> None:
    """Build the website and the archive, run all checks of a release, and copy the archive into ``build/``.

    The program exits at the first check that fails, so only an archive that has passed all checks gets there.
    ``repository`` is the URL of the source code or empty, and ``work`` is a temporary folder.
    """
    check_changelog()
    run("check the licence data", ["reuse", "lint"])
    print("The changelog is complete, and reuse accepts the licence data.", flush=True)
    build_site(repository)
    print(f"The site is in {SITE.relative_to(ROOT)}.", flush=True)
    archive = build_archive(work, repository)
    tools = make_environment(work / "tools", "-r", "requirements-release.txt")
    check_import(archive if repository else build_archive(work / "copy", NO_REPOSITORY), tools)
    print(f"galaxy-importer accepts {'the archive' if repository else f'a copy with {NO_REPOSITORY}'}.", flush=True)
    check_execution_environment(archive, work / "image", tools)
    print("ansible-builder create accepts execution-environment.yml. No image was built.", flush=True)
    check_installation(archive, work / "user")
    print("Installed in an empty environment, preflight, site and status work with the lab.")
    shutil.copy(archive, BUILD)


def parse_repository(text: str) -> str:
    """Return the text if it is empty or the HTTPS URL of a repository, and otherwise raise ArgumentTypeError."""
    if text and not re.fullmatch(r"https://[\w.-]+(:\d+)?(/[\w.~-]+)+/?", text):
        raise argparse.ArgumentTypeError(f"{text} is not the URL of a repository, such as https://example.org/you/it")
    return text


def main() -> None:
    """Make a release for the repository on the command line, and print whether the archive can be published.

    This needs root for the lab. An earlier archive of this version in ``build/`` is deleted first.
    """
    parser = argparse.ArgumentParser(prog="make release", description=__doc__)
    parser.add_argument("repository", type=parse_repository, metavar="REPOSITORY")
    repository, archive = parser.parse_args().repository, (BUILD / ARCHIVE).relative_to(ROOT)
    try:
        require_root()
        (BUILD / ARCHIVE).unlink(missing_ok=True)
        with tempfile.TemporaryDirectory() as work:
            release(repository, Path(work))
    except LabError as error:
        sys.exit(f"release: {error}")
    print(describe_stories())
    if repository:
        print(f"{archive} can be published.")
    else:
        print(
            f"{archive} names no repository, and must not be published. For one that can: make release REPOSITORY=URL"
        )


if __name__ == "__main__":
    main()
