"""Fixtures of the integration tests."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from helpers.playbooks import AuditLog, kubectl, run_playbook
from helpers.preflight import DATA_PLANES
from lab.settings import Lab


@pytest.fixture(scope="module")
def stocked_lab(api_lab: Lab) -> Iterator[Lab]:
    """A lab with a StorageClass on every data plane, so that preflight has no findings."""
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "standard"},
        "provisioner": "lab.invalid/local",
    }
    for context in DATA_PLANES:
        kubectl(api_lab, context, "apply", "-f", "-", stdin=json.dumps(storage_class))
    yield api_lab
    for context in DATA_PLANES:
        kubectl(api_lab, context, "delete", "storageclass", "standard")


@pytest.fixture
def check_refusal(api_lab: Lab) -> Callable[..., None]:
    """Checks that site.yml fails with exactly these findings and writes nothing."""

    def check(expected: list[str], *words: str, inventory: Path | None = None) -> None:
        audit = AuditLog(api_lab)
        accepted = '{"kubeblocks_accept": ["storage.default_class"]}'
        result = run_playbook(api_lab, "playbooks/site.yml", "-e", accepted, *words, inventory=inventory)
        assert result.code != 0
        noun = "finding" if len(expected) == 1 else "findings"
        message = f"preflight: {len(expected)} {noun} must be fixed before anything is written: " + " ".join(expected)
        assert message in result.joined_output, result.output
        assert audit.writes() == {node.name: [] for node in api_lab.nodes}

    return check
