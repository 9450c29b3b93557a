"""Test which options the modules take from the inventory."""

from importlib import import_module
from types import SimpleNamespace
from typing import Any

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar, trust_as_template

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import _require_known_keys

VARIABLES = {
    "inventory_hostname": "east",
    "group_names": ["control_plane"],
    "kubeblocks_kubeconfig": trust_as_template("/{{ inventory_hostname }}"),
    "kubeblocks_namespace": "operator",
    "hostvars": {"east": {}},
    "kubeblocks_database": "db/one",
    "kubeblocks_request_timeout": 0,
}
OF_HOST = {"context": "east", "kubeconfig": "/east", "operator_namespace": "operator"}


def read_inventory(name: str, options: dict[str, Any], entry: Any = None, **changed: Any) -> Any:
    """Return what the action ``name`` reads from the inventory for a task with these options.

    ``changed`` overrides the host's variables. The task gets an empty option ``contexts``, because the filter
    ``contexts`` needs a running Ansible. All tests of playbooks use that filter.
    """
    kind = import_module(f"ansible_collections.kubeblocks.multicluster.plugins.action.{name}").ActionModule
    action, variables = kind.__new__(kind), VARIABLES | changed
    action._task, action._templar = SimpleNamespace(args={"contexts": [], **options}), Templar(variables=variables)
    return action._read_inventory(variables, entry or {})


@pytest.mark.parametrize(
    "name", ["context_mark", "mesh_peers", "database_repair", "database_restore", "database_leader"]
)
def test_emergencies_get_no_database(name: str) -> None:
    assert read_inventory(name, {}) == OF_HOST


@pytest.mark.parametrize("name", ["etcd_cluster", "context_mark", "database_repair", "uninstall"])
def test_risks_of_one_run_are_added_to_the_lasting_ones(name: str) -> None:
    accepted = {"kubeblocks_accept": ["clock.skew"], "kubeblocks_accept_once": "lease.held=1,failover.multiple"}
    assert read_inventory(name, {}, **accepted)["accept"] == ["clock.skew", "lease.held=1", "failover.multiple"]
    assert "accept" not in read_inventory(name, {"accept": []}, **accepted)


@pytest.mark.parametrize(
    "risk", ["postgresql.drop=1", "postgresql.alone=1", "failover.quorum_lost", "lease.held=1", "uninstall.no_network"]
)
def test_lasting_risks_cannot_delete_data_or_mark_a_cluster(risk: str) -> None:
    with pytest.raises(AnsibleActionFail, match="can only be accepted for one run"):
        read_inventory("postgresql_cluster", {}, kubeblocks_accept=[risk])


def test_risks_of_one_run_are_refused_in_an_inventory() -> None:
    accepted = {"kubeblocks_accept_once": ["failover.multiple"]}
    with pytest.raises(AnsibleActionFail, match="is set in the inventory"):
        read_inventory("context_mark", {}, **accepted, hostvars={"east": accepted})


def test_only_a_misspelled_risk_of_this_run_stops_a_failover() -> None:
    assert read_inventory("context_mark", {}, kubeblocks_accept=["clock.scew"])["accept"] == ["clock.scew"]
    with pytest.raises(AnsibleActionFail, match="is not the id of a finding"):
        read_inventory("context_mark", {}, kubeblocks_accept_once="failover.mutiple")


def test_context_of_a_task_is_not_looked_for_in_the_kubeconfig_of_its_host() -> None:
    assert read_inventory("crd_bundle", {"context": "west"}) == {"operator_namespace": "operator"}


def test_only_clusters_have_a_context() -> None:
    assert read_inventory("crd_bundle", {}, kubeblocks_context="admin@east")["context"] == "admin@east"
    assert "context" not in read_inventory("crd_bundle", {}, group_names=["ungrouped"])


def test_entry_of_a_database_wins_over_variables_and_loses_to_the_task() -> None:
    variables = {"postgresql_storage": "2Gi", "postgresql_version": 16, "postgresql_backup_hour": 1}
    entry = {"storage": "3Gi", "pool_size": 5, "backup_keep_days": 7}
    options = read_inventory("postgresql_cluster", {"pool_size": 6}, entry, **variables)
    assert options == OF_HOST | {"storage": "3Gi", "version": 16, "backup": {"hour": 1, "keep_days": 7}}


def test_false_and_zero_are_values() -> None:
    assert read_inventory("etcd_cluster", {}, etcd_tls=False)["tls"] is False
    assert read_inventory("postgresql_cluster", {}, {"drain_seconds": 0})["drain_seconds"] == 0


@pytest.mark.parametrize(
    ("name", "variable"), [("database_repair", "repair_new_volumes"), ("database_restore", "restore_give_up")]
)
def test_members_to_give_up_are_refused_in_an_inventory(name: str, variable: str) -> None:
    members: dict[str, Any] = {variable: ["db-postgresql-1"]}
    assert ["db-postgresql-1"] in read_inventory(name, {}, **members).values()
    with pytest.raises(AnsibleActionFail, match=f"{variable} is set in the inventory"):
        read_inventory(name, {}, **members, hostvars={"east": members})


@pytest.mark.parametrize("user", [{"name": "shop", "password:hunter22": None}, "shop password:hunter22"])
def test_unknown_key_of_a_user_is_not_shown(user: Any) -> None:
    with pytest.raises(AnsibleActionFail, match="entry 2 of users can only have the keys") as error:
        _require_known_keys(PostgresqlSpec, {"users": [{"name": "app", "password": "x"}, user]})
    assert "hunter22" not in str(error.value)
