"""Builds the site in build/site with Sphinx: the pages, and the reference of all modules and roles. Run: make docs"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from publish.files import BUILD, ROOT, copy_sources

SITE = BUILD / "site"
SETTINGS = Path(__file__).parent / "sphinx"
_NAME, _REFERENCE = "kubeblocks.multicluster", "collection"


def make_navigation(contents: str) -> str:
    """Sphinx's tables of contents for the sections and links of docs/README.md."""
    lines = []
    for section in contents.split("\n## ")[1:]:
        caption = section.splitlines()[0]
        links = re.findall(r"^- \[(.+?)\]\((.+?)\)", section, re.MULTILINE)
        entries = [f"{title} <docs/{path}>" for title, path in links]
        if caption == "Reference":
            entries += [f"Modules and roles <{_REFERENCE}/index>", "docs/README"]
        lines += ["```{toctree}", ":hidden:", f":caption: {caption}", *entries, "```"]
    return "\n".join(["", *lines, ""])


def collect_pages(source: Path) -> None:
    """They keep their places, so that the same links work in the repository. The README becomes the start page."""
    copy_sources(source, "docs", "README.md", "CHANGELOG.rst", "CONTRIBUTING.md", "SECURITY.md")
    copy_sources(source, "execution-environment.yml", "inventories", "*.py")  # pages link to some of them
    start = (source / "README.md").rename(source / "index.md")
    start.write_text(start.read_text() + make_navigation((ROOT / "docs" / "README.md").read_text()))


def add_reference(source: Path) -> None:
    (source / _REFERENCE).mkdir(mode=0o700)
    options = ["--use-current", "--squash-hierarchy", "--fail-on-error", "--dest-dir", str(source / _REFERENCE)]
    settings = ["--config-file", str(SETTINGS / "antsibull-docs.cfg")]
    subprocess.run(["antsibull-docs", *settings, "collection", *options, _NAME], check=True)
    for page in (source / _REFERENCE).iterdir():  # the full names are too long for titles, and for the navigation
        page.write_text(re.sub(rf"^{re.escape(_NAME)}\.(?=\w+ \w+ -- )", "", page.read_text(), flags=re.MULTILINE))


def render(source: Path, site: Path, repository: str = "") -> subprocess.CompletedProcess[str]:
    """Each warning is an error, so also each link to a page, a heading or a picture that does not exist."""
    options = ["--quiet", "--fail-on-warning", "--nitpicky", "--jobs", "auto", "--conf-dir", str(SETTINGS)]
    options += ["--doctree-dir", str(source / ".doctrees")]
    if repository:
        options += ["--define", f"html_theme_options.announcement=<a href='{repository}'>Source code and issues</a>"]
    return subprocess.run(
        ["sphinx-build", *options, str(source), str(site)], capture_output=True, text=True, check=False
    )


def build_site(repository: str = "") -> None:
    """``repository``: a URL to which each page links. Exits with the warnings if there are any."""
    shutil.rmtree(SITE, ignore_errors=True)
    with tempfile.TemporaryDirectory() as folder:
        collect_pages(Path(folder))
        add_reference(Path(folder))
        result = render(Path(folder), SITE, repository)
    if result.returncode:
        shutil.rmtree(SITE, ignore_errors=True)
        sys.exit(f"docs: cannot build the site. Are new files added to git?\n{result.stderr.replace(f'{folder}/', '')}")


if __name__ == "__main__":
    build_site()
    print(f"The site is in {SITE.relative_to(ROOT)}. Open its index.html")
