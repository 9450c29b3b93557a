"""Build the website in ``build/site`` with Sphinx, from the pages and the reference of all modules and roles.

Run: make docs
"""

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
    """Return a hidden ``toctree`` for Sphinx for each section of ``docs/README.md``, with the pages that it lists.

    ``contents`` is the text of that file. The section "Reference" also gets the reference of modules and roles.
    """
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
    """Copy the pages, and the files to which they refer, into Sphinx's folder ``source``.

    The files keep their places, so that the same hyperlinks work in the repository. The README becomes the start page,
    and gets the navigation.
    """
    copy_sources(source, "docs", "README.md", "CHANGELOG.rst", "CONTRIBUTING.md", "SECURITY.md")
    copy_sources(source, "execution-environment.yml", "inventories", "*.py")  # pages link to some of them
    start = (source / "README.md").rename(source / "index.md")
    start.write_text(start.read_text() + make_navigation((ROOT / "docs" / "README.md").read_text()))


def add_reference(source: Path) -> None:
    """Generate the reference pages of all modules and roles with antsibull-docs in Sphinx's folder ``source``.

    Raises CalledProcessError if antsibull-docs fails.
    """
    (source / _REFERENCE).mkdir(mode=0o700)
    options = ["--use-current", "--squash-hierarchy", "--fail-on-error", "--dest-dir", str(source / _REFERENCE)]
    settings = ["--config-file", str(SETTINGS / "antsibull-docs.cfg")]
    subprocess.run(["antsibull-docs", *settings, "collection", *options, _NAME], check=True)
    for page in (source / _REFERENCE).iterdir():  # the full names are too long for titles, and for the navigation
        page.write_text(re.sub(rf"^{re.escape(_NAME)}\.(?=\w+ \w+ -- )", "", page.read_text(), flags=re.MULTILINE))


def render(source: Path, site: Path, repository: str = "") -> subprocess.CompletedProcess[str]:
    """Run Sphinx to turn the folder ``source`` into HTML in ``site``, and return the finished process.

    Each warning makes Sphinx fail, and so does each hyperlink to a page, a heading or a picture that does not exist.
    The caller must check the return code. Each page refers to the URL ``repository``, unless that is empty.
    """
    options = ["--quiet", "--fail-on-warning", "--nitpicky", "--jobs", "auto", "--conf-dir", str(SETTINGS)]
    options += ["--doctree-dir", str(source / ".doctrees")]
    if repository:
        options += ["--define", f"html_theme_options.announcement=<a href='{repository}'>Source code and issues</a>"]
    return subprocess.run(
        ["sphinx-build", *options, str(source), str(site)], capture_output=True, text=True, check=False
    )


def build_site(repository: str = "") -> None:
    """Replace ``build/site`` with a new build of the website, or exit with Sphinx's warnings and leave no website.

    Each page refers to the URL ``repository``, unless that is empty.
    """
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
