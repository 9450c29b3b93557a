"""Test that the documents list all findings, and that their hyperlinks lead somewhere."""

import re
import subprocess
from pathlib import Path

from markdown_it import MarkdownIt
from words import find_old_words

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import RISKS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import catalog
from helpers.findings import NEVER_ACCEPTED
from helpers.mutations import load_module

ROOT = Path(__file__).parents[2]
# The prefixes of the ids of preflight's findings.
_PREFIXES = (
    "access|address|api|ca|chart|clock|context|crds|credential|exposure|failure_domain|helm|identity|image|inventory|"
    "load_balancer|mark|mesh|namespace|network_policy|nodes|operator|orphans|placement|pod_role|pods|probe|reach|"
    "release|round_trip|server|storage|token|values|version"
)
# Strings that only look like the id of a finding.
_FILE_NAME = r".*\.(cfg|conf|crt|db|env|gz|ini|json|key|pem|pgpass|pid|py|signal|socket|txt|yaml|yml)"
_NO_ID = re.compile(
    rf"{_FILE_NAME}|.*\.(internal|invalid|io)|(control_plane_values|kubeblocks|metadata|pg_\w+|raft)\..*"
)
# These IDs are made from the keys of the facts.
FAILURE_DOMAINS = {f"failure_domain.{key}" for key in ("boot_id", "machine_id", "zone", "backend")}


def find_ids_in_code() -> set[str]:
    """Return the ids of all findings, by searching the modules and their utilities for strings of that form."""
    paths = [
        path for path in (ROOT / "plugins").rglob("*.py") if path.name != "catalog.py" and "_guard" not in path.parts
    ]
    paths.append(ROOT / "plugins/module_utils/_guard/backup/recovery.py")
    text = "\n".join(path.read_text() for path in paths)
    text += "".join(
        f'"{name}"' for name in re.findall(r"\bid: (\S+)", (ROOT / "roles/report/tasks/main.yml").read_text())
    )
    return {
        name for name in re.findall(r'"([a-z_]+\.[a-z0-9_]+)(?:"|={)', text) if not _NO_ID.fullmatch(name)
    } | FAILURE_DOMAINS


def test_catalog_has_each_id_once() -> None:
    assert sorted(kind.id.partition("=")[0] for kind in catalog.KINDS) == sorted(find_ids_in_code())


def test_findings_are_tested_in_the_lab() -> None:
    """Check that the id of each finding of preflight occurs in a test that is not a unit test.

    The exceptions are about versions of Kubernetes that the lab cannot run. They have unit tests.
    """
    folders = [ROOT / "tests" / name for name in ("etcd", "integration", "e2e", "stories", "helpers")]
    texts = "\n".join(path.read_text() for folder in folders for path in folder.rglob("*.py"))
    findings = {name for name in find_ids_in_code() if re.match(rf"({_PREFIXES})\.", name)}
    untested = {finding for finding in findings if finding not in texts and re.escape(finding) not in texts}
    assert untested == {"version.old", "version.skew"}


def exists(folder: Path, link: str) -> bool:
    """Return whether the target of a relative hyperlink exists, and has the heading that its anchor names."""
    name, _, anchor = link.partition("#")
    path = folder / name
    if not anchor or not path.is_file():
        return path.exists()
    headings = re.findall(r"^#+ (.*)", path.read_text(), re.MULTILINE)
    return anchor in (re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings)


def test_no_module_returns_results() -> None:
    """Check that no module returns or documents the key ``results``.

    In a loop, Ansible takes that key for its own list of items, and then shows no diff of the module.
    """
    sources = {path: path.read_text() for path in ROOT.glob("plugins/**/*.py")}
    assert [path for path, source in sources.items() if re.search(r'^results:|"results"', source, re.MULTILINE)] == []


def list_documents() -> list[Path]:
    """Return the paths of all Markdown documents of the project."""
    patterns = ("*.md", "docs/**/*.md", "roles/*/README.md", "plugins/**/README.md")
    return [path for pattern in patterns for path in ROOT.glob(pattern)]


def test_links_between_documents() -> None:
    links = [
        (path, f"{path.name}{link}" if link.startswith("#") else link)
        for path in list_documents()
        for link in re.findall(r"\]\((?!https?:)([^)]+)", path.read_text())
    ]
    assert len(links) > 300
    assert [(path, link) for path, link in links if not exists(path.parent, link)] == []


def test_pages_that_messages_and_comments_name() -> None:
    command = ["git", "grep", "--only-matching", "-h", "-E", r"\bdocs/[a-z/-]+\.md(#[a-z-]+)?", "--", ".", ":!*.md"]
    links = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    assert [link for link in links if not exists(ROOT, link)] == []


def test_each_alert_has_its_section() -> None:
    names = re.findall(r"^- alert: (\w+)$", (ROOT / "roles/metrics/files/alerts.yml").read_text(), re.MULTILINE)
    assert names == re.findall(r"^## (\w+)$", (ROOT / "docs/how-to/alerts.md").read_text(), re.MULTILINE) != []


def test_prose_is_wrapped() -> None:
    """Check that no line of a paragraph is too long. Tables, code and a single long link cannot be wrapped."""
    too_long = []
    for path in list_documents():
        text = path.read_text()
        lines = text.splitlines()
        paragraphs = [token for token in MarkdownIt("js-default").parse(text) if token.type == "paragraph_open"]
        for paragraph in paragraphs:
            first, end = paragraph.map or (0, 0)
            too_long += [f"{path}: {line}" for line in lines[first:end] if len(line) > 120 and " " in line.strip()]
    assert too_long == []


def test_refusals_of_failover() -> None:
    listed = {kind.id: kind.acceptance != catalog.NEVER for kind in catalog.FAILOVER if "=" not in kind.id}
    never = {name for name in NEVER_ACCEPTED if name.startswith(("failover.", "failback."))}
    assert listed == dict.fromkeys(never, False) | dict.fromkeys(RISKS, True)
    tests = Path(__file__).parent / "_failover" / "rules"
    mark, unmark = (load_module(str(tests / f"test_{name}.py"), name) for name in ("mark", "unmark"))
    cases = [mark.get_refusals(**case[0]) for case in mark.CASES.values()] + list(
        map(unmark.get_refusals, unmark.CASES)
    )
    assert {(each.id, each.acceptable) for case in cases for each in case} == {*listed.items()}


def test_words() -> None:
    assert list(find_old_words()) == []
