"""Test which options the modules take from the inventory."""

from __future__ import annotations

from importlib import import_module
from types import SimpleNamespace
from typing import Any

import pytest
from ansible.template import Templar, trust_as_template

VARIABLES = {
    "inventory_hostname": "east",
    "group_names": ["control_plane"],
    "kubeblocks_kubeconfig": trust_as_template("/{{ inventory_hostname }}"),
    "kubeblocks_namespace": "operator",
    "kubeblocks_accept": ["lease.held=1"],
    "kubeblocks_database": "db/one",
    "kubeblocks_request_timeout": 0,
}
OF_HOST = {"context": "east", "kubeconfig": "/east", "operator_namespace": "operator"}


def read_inventory(name: str, options: dict[str, Any], **changed: Any) -> Any:
    """Return what the action ``name`` reads from the inventory for a task with these options.

    ``changed`` overrides the host's variables. The task gets an empty option ``contexts``, because the filter
    ``contexts`` needs a running Ansible. All tests of playbooks use that filter.
    """
    kind = import_module(f"ansible_collections.kubeblocks.multicluster.plugins.action.{name}").ActionModule
    action, variables = kind.__new__(kind), VARIABLES | changed
    action._task, action._templar = SimpleNamespace(args={"contexts": [], **options}), Templar(variables=variables)
    return action._read_inventory(variables)


@pytest.mark.parametrize(
    "name", ["context_mark", "mesh_peers", "database_repair", "database_restore", "database_leader"]
)
def test_emergencies_get_neither_accepted_risks_nor_a_database(name: str) -> None:
    assert read_inventory(name, {}) == OF_HOST


def test_site_gets_accepted_findings() -> None:
    assert read_inventory("etcd_cluster", {}) == OF_HOST | {"accept": ["lease.held=1"]}
    assert read_inventory("etcd_cluster", {"accept": []}) == OF_HOST


def test_context_of_a_task_is_not_looked_for_in_the_kubeconfig_of_its_host() -> None:
    assert read_inventory("crd_bundle", {"context": "west"}) == {"operator_namespace": "operator"}


def test_only_clusters_have_a_context() -> None:
    assert read_inventory("crd_bundle", {}, kubeblocks_context="admin@east")["context"] == "admin@east"
    assert "context" not in read_inventory("crd_bundle", {}, group_names=["ungrouped"])
