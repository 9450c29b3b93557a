"""Provide the fixtures of the tests that use API servers: tests/integration and the story ``api``."""

import json
from collections.abc import Iterator
from itertools import product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import (
    RenderedCharts,
    render_charts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight import collect
from helpers.kubeblocks import SMALL_CRDS, make_client
from helpers.labs import StartLab
from helpers.objects import await_default_account
from helpers.preflight import create_storage_classes
from lab.settings import Lab

_RENDERED: dict[str, RenderedCharts] = {}


@pytest.fixture(scope="session")
def api_lab(start_lab: StartLab) -> Lab:
    """Provide a lab of four clusters that only have an API server, its storage and the controllers.

    Any test can be the first, so the fixture waits until the controllers have created the default ServiceAccounts.
    """
    lab = start_lab(Lab("tapi", range=3, profile="api"))
    for node, namespace in product(lab.nodes, ("default", "kube-system")):
        await_default_account(make_client(lab, node.name), namespace)
    return lab


@pytest.fixture(scope="module")
def stocked_lab(api_lab: Lab, render_charts_once: None) -> Iterator[Lab]:
    """Provide the lab of API servers with a StorageClass in each data plane, so that preflight has no findings."""
    with create_storage_classes(api_lab):
        yield api_lab


@pytest.fixture(scope="session")
def small_crds(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Provide the path of a file with small CRDs for ``kubeblocks_crds``, for tests that need no real schemas."""
    path = tmp_path_factory.mktemp("crds") / "crds.yaml"
    path.write_text("\n---\n".join(map(json.dumps, SMALL_CRDS)))
    return str(path)


@pytest.fixture(scope="module")
def render_charts_once() -> Iterator[None]:
    """Cache the charts that preflight renders with helm, during the tests of one module.

    Preflight starts helm four times, which costs more than all its checks. Equal input gives equal output.
    """

    def render(*arguments: Any) -> RenderedCharts:
        key = json.dumps(arguments)
        if key not in _RENDERED:
            _RENDERED[key] = render_charts(*arguments)
        return _RENDERED[key]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(collect, "render_charts", render)
        yield
