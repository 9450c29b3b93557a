"""The life of an installation with etcd and PostgreSQL, from empty clusters to empty clusters."""

from __future__ import annotations

import json

import pytest

from helpers.kubeblocks import make_namespace
from helpers.labs import StartLab, make_lab
from helpers.playbooks import kubectl
from helpers.postgresql import add_postgresql
from helpers.uninstall import list_before_site
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(start_lab: StartLab) -> Lab:
    """Its inventory names a PostgreSQL."""
    new_lab = start_lab(make_lab())
    add_postgresql(new_lab, load_balancer_addresses=[], postgresql_client_exposure="none")
    return new_lab


@pytest.fixture(scope="session", autouse=True)
def before(lab: Lab) -> set[str]:
    """All objects before site. Somebody else has already created one of its namespaces."""
    kubectl(lab, "k8s-1", "apply", "-f", "-", stdin=json.dumps(make_namespace("etcd")))
    return list_before_site(lab)
