"""Provide the lab for the life of an installation with etcd and PostgreSQL, from ``site`` to ``uninstall``.

The clusters are empty before the first test and after the last one.
"""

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
    """Provide a lab of empty clusters whose inventory also names a PostgreSQL."""
    new_lab = start_lab(make_lab())
    add_postgresql(new_lab, load_balancer_addresses=[], postgresql_client_exposure="none")
    return new_lab


@pytest.fixture(scope="session", autouse=True)
def before(lab: Lab) -> set[str]:
    """Provide all objects of the lab before ``site`` has run, each as ``CONTEXT KIND NAMESPACE/NAME``.

    The namespace ``etcd`` is first created in k8s-1, as if somebody else had created one of the namespaces that
    ``site`` uses.
    """
    kubectl(lab, "k8s-1", "apply", "-f", "-", stdin=json.dumps(make_namespace("etcd")))
    return list_before_site(lab)
