"""Findings and links in the documents."""

from __future__ import annotations

import re
from pathlib import Path

from words import find_old_words

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import RISKS, TWO_VOTERS
from helpers.findings import NEVER_ACCEPTED
from helpers.mutations import load_module

ROOT = Path(__file__).parents[2]
_PREFIXES = (
    "access|address|api|ca|chart|clock|context|crds|credential|exposure|failure_domain|helm|identity|image|inventory|"
    "load_balancer|mark|mesh|namespace|network_policy|nodes|operator|orphans|placement|pod_role|pods|probe|reach|"
    "release|round_trip|server|storage|token|values|version"
)
FILES = {"ca.crt", "ca.key", "values.yaml"}  # not findings
# These IDs are made from the keys of the facts.
FAILURE_DOMAINS = {f"failure_domain.{key}" for key in ("boot_id", "machine_id", "zone", "backend")}


def find_ids_in_code() -> set[str]:
    utils, modules = ROOT / "plugins" / "module_utils", ROOT / "plugins" / "modules"
    text = "\n".join(path.read_text() for path in [*sorted(utils.rglob("*.py")), modules / "mesh_plan_info.py"])
    return (set(re.findall(rf'"((?:{_PREFIXES})\.[a-z_]+)"', text)) - FILES) | FAILURE_DOMAINS


def test_documents_list_all_findings() -> None:
    documents = "".join(
        (ROOT / "docs" / f"{name}.md").read_text() for name in ("preflight-reference", "clusters", "mesh")
    )
    listed = set(re.findall(rf"`((?:{_PREFIXES})\.[a-z_]+)`", documents))
    expected = find_ids_in_code()
    assert len(expected) > 30
    assert listed == expected


def test_findings_are_tested_in_the_lab() -> None:
    """Except those about versions of Kubernetes that the lab cannot run. They have unit tests."""
    folders = [ROOT / "tests" / name for name in ("etcd", "integration", "e2e", "shards", "helpers")]
    texts = "\n".join(path.read_text() for folder in folders for path in folder.rglob("*.py"))
    untested = {finding for finding in find_ids_in_code() if finding not in texts}
    assert untested == {"version.old", "version.skew"}


def test_links_between_documents() -> None:
    for path in [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *(ROOT / "docs").glob("*.md")]:
        targets = re.findall(r"\]\((?!https?:)([^)#]+)", path.read_text())
        assert [target for target in targets if not (path.parent / target).exists()] == [], path.name


def test_refusals_in_the_document_of_failover() -> None:
    text = (ROOT / "docs" / "failover-reference.md").read_text()
    listed = dict(re.findall(r"^\| `(fail(?:over|back)\.[a-z_]+)` \|.*\| (yes|no) \|$", text, re.MULTILINE))
    never = {name for name in NEVER_ACCEPTED if name.startswith(("failover.", "failback."))}
    assert listed == dict.fromkeys(never, "no") | dict.fromkeys({*RISKS} - {TWO_VOTERS}, "yes")
    tests = Path(__file__).parent / "_failover" / "rules"
    mark, unmark = (load_module(str(tests / f"test_{name}.py"), name) for name in ("mark", "unmark"))
    cases = [mark.get_refusals(**case[0]) for case in mark.CASES.values()] + list(
        map(unmark.get_refusals, unmark.CASES)
    )
    assert {(each.id, "yes" if each.acceptable else "no") for case in cases for each in case} == {*listed.items()}


def test_words() -> None:
    assert list(find_old_words()) == []
