"""Provide the lab of the story ``mesh``."""

import json

import pytest

from helpers.etcd_repairs import succeed
from helpers.playbooks import PlaybookResult
from helpers.postgresql import add_postgresql
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(mesh_lab: Lab, mesh_site: PlaybookResult) -> Lab:
    """Provide a lab in which ``site`` has created a real Cilium Cluster Mesh, and an etcd over it."""
    return mesh_lab


@pytest.fixture(scope="session")
def more_databases(lab: Lab) -> None:
    """Add a PostgreSQL and the etcd ``other/other`` with one member to the inventory, and run ``site``."""
    etcds = [{"name": "etcd"}, {"namespace": "other", "name": "other", "replicas": 1, "placement": ["k8s-1"]}]
    add_postgresql(lab, load_balancer_addresses=[], postgresql_client_exposure="none", etcd_clusters=etcds)
    accept = {"kubeblocks_accept": ["placement.replicas", "placement.domains", "placement.fragile"]}
    # Of two files with the same variable, Ansible takes the one whose name comes later.
    (lab.inventory / "group_vars/all/one_member.yml").write_text(json.dumps(accept))
    succeed(lab, "site")
