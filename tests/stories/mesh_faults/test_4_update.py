"""Test that an update of Cilium begins with one cluster, so that a version that does not work stops there."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from helpers.mesh import KUBE_SYSTEM, list_contexts, list_objects
from helpers.playbooks import SITE, PlaybookResult, run_playbook
from lab.build.programs import CILIUM_VERSION
from lab.inventory import CHARTS
from lab.settings import Lab

FIRST = "k8s-1"
NEW_VERSION = f"{CILIUM_VERSION}1"


@pytest.fixture
def chart(tmp_path: Path) -> Path:
    """Provide the folder of a copy of the lab's Cilium chart, with a newer version and the same images."""
    folder = shutil.copytree(CHARTS / "cilium", tmp_path / "cilium")
    description = folder / "Chart.yaml"
    description.write_text(description.read_text().replace(f"\nversion: {CILIUM_VERSION}", f"\nversion: {NEW_VERSION}"))
    return folder


def count_revisions(lab: Lab) -> dict[str, int]:
    """Return for each context how often Helm has installed or updated Cilium there."""
    labels = ("-l", "owner=helm,name=cilium")
    return {
        context: len(list_objects(lab, context, "secrets", "-n", KUBE_SYSTEM, *labels))
        for context in list_contexts(lab)
    }


def update(lab: Lab, chart: Path, **variables: Any) -> PlaybookResult:
    """Run ``site`` with this chart as the new version of Cilium, and return its result, also if it fails."""
    options = {"cluster_mesh_chart_ref": str(chart), "cluster_mesh_version": NEW_VERSION, **variables}
    return run_playbook(lab, SITE, "-e", json.dumps(options))


def test_update(lab: Lab, chart: Path) -> None:
    before = count_revisions(lab)
    missing_image = {"image": {"override": "lab.invalid/missing:1"}}
    stopped = update(lab, chart, cluster_mesh_values=missing_image, kubeblocks_wait_timeout=20)
    assert stopped.code != 0, stopped.output
    assert count_revisions(lab) == {**before, FIRST: before[FIRST] + 1}
    updated = update(lab, chart)
    assert updated.code == 0, updated.output
    assert all(count > before[context] for context, count in count_revisions(lab).items())
