"""The lab of these tests, with load balancers. The tests depend on each other."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator

import pytest

from helpers.kubeblocks import make_namespace
from helpers.labs import running
from helpers.playbooks import kubectl
from helpers.postgresql import add_postgresql
from helpers.uninstall import list_before_site
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab() -> Iterator[Lab]:
    """Its inventory names a PostgreSQL."""
    with running(Lab("tpg", range=5), keep=bool(os.environ.get("KUBEBLOCKS_LAB_KEEP"))) as lab:
        add_postgresql(lab)
        yield lab


@pytest.fixture(scope="session", autouse=True)
def before(lab: Lab) -> set[str]:
    """All objects before site. Somebody else has already created one of its namespaces."""
    kubectl(lab, "k8s-1", "apply", "-f", "-", stdin=json.dumps(make_namespace("etcd")))
    return list_before_site(lab)
