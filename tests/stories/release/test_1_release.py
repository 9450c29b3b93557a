"""Test ``make release``, and the archive and the website that it builds."""

import json
import subprocess
import tarfile
from pathlib import Path

import pytest

from publish import release, website
from publish.files import BUILD, ROOT


def read_repository(archive: Path) -> object:
    """Return the URL of the repository in the manifest of a collection archive, or None if it names none."""
    with tarfile.open(archive) as files:
        manifest = files.extractfile("MANIFEST.json")
        assert manifest is not None
        return json.load(manifest)["collection_info"]["repository"]


@pytest.fixture(scope="module")
def output() -> str:
    """Run ``make release`` without the URL of a repository, and provide what it has printed."""
    command = ["make", "--no-print-directory", "release", "REPOSITORY="]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.mark.timeout(1800)
def test_release_without_a_repository(output: str) -> None:
    assert "must not be published" in output.splitlines()[-1]
    assert read_repository(BUILD / release.ARCHIVE) is None


@pytest.mark.timeout(1800)
@pytest.mark.usefixtures("output")
def test_site_has_the_reference_and_a_search() -> None:
    index = (website.SITE / "searchindex.js").read_text()
    pages = [f"{path.stem}_module" for path in ROOT.glob("plugins/modules/*.py")]
    pages += [f"{path.name}_role" for path in ROOT.glob("roles/*")]
    assert [page for page in pages if f"collection/{page}" not in index] == []
    assert [path for path in website.SITE.rglob("*.html") if "galaxy.ansible.com" in path.read_text()] == []


def test_archive_with_a_repository(tmp_path: Path) -> None:
    """Check that the archive names its repository, and has no tests and no file that git does not track."""
    stray = ROOT / "inventories" / "example" / "kubeconfig"
    stray.touch(exist_ok=False)
    try:
        archive = release.build_archive(tmp_path, "https://example.org/you/it")
    finally:
        stray.unlink()
    assert read_repository(archive) == "https://example.org/you/it"
    with tarfile.open(archive) as files:
        assert [
            name for name in files.getnames() if name.startswith((".", "lab", "tests")) or name.endswith("/kubeconfig")
        ] == []


def test_broken_links_fail_the_site(tmp_path: Path) -> None:
    links = ("[page](lost-page.md)", "[heading](other.md#lost-heading)", "[own](#lost-own)", "![picture](lost.svg)")
    (tmp_path / "index.md").write_text("\n\n".join(["# Start", *links, "```{toctree}\nother\n```"]))
    (tmp_path / "other.md").write_text("# Other")
    result = website.render(tmp_path, tmp_path / "site")
    assert result.returncode != 0
    assert [name for name in ("lost-page", "lost-heading", "lost-own", "lost.svg") if name not in result.stderr] == []
