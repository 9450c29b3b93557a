"""Check the playbooks with several databases in one inventory."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from helpers.etcd_repairs import run, succeed
from helpers.playbooks import PATIENT, SITE, kubectl
from helpers.postgresql import NAMESPACE
from helpers.uninstall import await_same_objects, list_before_site
from helpers.waiting import wait_for
from lab.inventory import ACCEPTED
from lab.settings import Lab

LIBRARIES = {"shared_preload_libraries": ["pg_stat_statements", "auto_explain"]}
ORDERS: dict[str, Any] = {"name": "orders", "parameters": {"work_mem": "7MB", **LIBRARIES}}
BILLING: dict[str, Any] = {"name": "billing", "namespace": "money", "etcd": "second", "version": 14}
HEALTHY = r"(\S+): 3 of 3 members [^:]*: any one more cluster may fail"
pytestmark = pytest.mark.unhealed


def write_inventory(lab: Lab, *entries: dict[str, Any]) -> None:
    """Give the inventory two etcd databases, ``first`` and ``second``, and a PostgreSQL for each of these entries."""
    variables = {
        "etcd_clusters": [{"name": "first"}, {"name": "second", "namespace": "other", "storage": "2Gi"}],
        "etcd_heartbeat_interval": 100,
        "postgresql_clusters": entries,
        "postgresql_storage": "1Gi",
        "postgresql_parameters": {"work_mem": "5MB"},
    }
    (lab.inventory / "group_vars/all/databases.yml").write_text(json.dumps(variables))


def show_work_mem(lab: Lab, namespace: str, name: str) -> str:
    """Return the value of ``work_mem`` in the member that the PostgreSQL of this name has in k8s-2."""
    return kubectl(
        lab, "k8s-2", "exec", "-n", namespace, f"{name}-postgresql-1", "--", "psql", "-XAtc", "SHOW work_mem"
    ).strip()


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Lab:
    """Return a lab in which nothing is installed yet."""
    return empty_lab


@pytest.fixture(scope="module", autouse=True)
def before(lab: Lab) -> set[str]:
    """Return the objects that the clusters have before site has run."""
    return list_before_site(lab)


@pytest.fixture(scope="module")
def site(lab: Lab) -> str:
    """Run site with an inventory that is correct, and return its output."""
    write_inventory(lab, ORDERS, BILLING)
    return succeed(lab, "site")


def test_creation_that_fails_does_not_stop_the_others(lab: Lab) -> None:
    """Check that site creates the third PostgreSQL although it cannot create the first two.

    PostgreSQL refuses a parameter of the first, and no node has room for the second.
    """
    refused = {"name": "shop", "parameters": {"shared_preload_libraries": ["absent"]}}
    write_inventory(lab, refused, ORDERS | {"resources": {"requests": {"cpu": "900"}}, "parameters": {}}, BILLING)
    succeed(lab, "site", kubeblocks_database="first")
    failed = run(lab, SITE, kubeblocks_wait_timeout=180, kubeblocks_accept=[*ACCEPTED, "pods.no_node"])
    assert failed.code != 0 and "site has not finished postgresql/shop, postgresql/orders." in failed.joined_output, (
        failed.output
    )
    assert 'could not access file "absent"' in failed.joined_output
    assert "shop" not in kubectl(lab, "control", "get", "-n", NAMESPACE, "clusters.apps.kubeblocks.io,secrets")
    assert show_work_mem(lab, "money", "billing") == "5MB"


def test_corrected_inventory_finishes_the_creation(lab: Lab, site: str) -> None:
    assert {*re.findall(HEALTHY, site)} == {
        "etcd/first",
        "other/second",
        "postgresql/orders",
        "money/billing",
    }
    assert show_work_mem(lab, NAMESPACE, "orders") == "7MB"
    assert {*run(lab, SITE).changed.values()} == {0}


@pytest.mark.usefixtures("site")
def test_only_the_database_that_differs_is_changed(lab: Lab) -> None:
    """Check a change that needs no write to an API server, so that reading side by side cannot overlook it."""
    write_inventory(lab, ORDERS, BILLING | {"databases": [{"name": "invoices"}]})
    output = succeed(lab, "site")
    assert dict(re.findall(r"(\S+/\S+): (changed|nothing to change) ", output)) == {
        "etcd/first": "nothing to change",
        "other/second": "nothing to change",
        "postgresql/orders": "nothing to change",
        "money/billing": "changed",
    }
    assert output.count("create database invoices") == 1


@pytest.mark.usefixtures("site")
def test_one_is_chosen(lab: Lab, tmp_path: Path) -> None:
    asked = run(lab, "playbooks/switchover.yml", switchover_avoid=["k8s-1"])
    assert asked.code != 0 and "or -e kubeblocks_database=money/billing" in asked.joined_output, asked.output
    succeed(lab, "switchover", switchover_avoid=["k8s-1"], kubeblocks_database="billing")
    assert "orders" not in succeed(lab, "status", kubeblocks_database="billing")
    unknown = run(lab, "playbooks/status.yml", kubeblocks_database="shop")
    assert "The inventory has no PostgreSQL or etcd shop" in unknown.output
    succeed(lab, "endpoints", endpoints_render=["env"], endpoints_directory=str(tmp_path))
    files = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*.env")}
    assert files == {"etcd.env", "other/second/etcd.env", "postgresql.env", "money/billing/postgresql.env"}


@pytest.mark.usefixtures("site")
def test_refused_database_does_not_keep_from_choosing_another(lab: Lab) -> None:
    write_inventory(lab, ORDERS, BILLING | {"placement": ["k8s-3", "k8s-2", "k8s-1"]}, {"name": "a", "etcd": "no/such"})
    refused = run(lab, SITE, "--check")
    assert refused.code != 0 and "its etcd no/such is neither" in refused.joined_output, refused.output
    assert "-e kubeblocks_database=NAME goes on with another" in refused.joined_output
    succeed(lab, "site", kubeblocks_database="orders")


@pytest.mark.usefixtures("site")
def test_etcd_without_addresses_does_not_stop_postgresql(lab: Lab) -> None:
    """Check that site changes a PostgreSQL although the load balancers of the etcd databases get no addresses.

    This lab has no load balancers. Only the data planes wait for the addresses, so only they get a short timeout.
    """
    write_inventory(lab, ORDERS | {"parameters": {"work_mem": "6MB", **LIBRARIES}, "client_exposure": "none"})
    seconds = "{{ 15 if 'data_plane' in group_names else 420 }}"
    options = {"endpoints_client_exposure": "load_balancer", "kubeblocks_wait_timeout": seconds}
    failed = run(lab, SITE, "--tags", "endpoints,postgresql", **options)
    assert failed.code != 0 and "site has not finished etcd/first, other/second." in failed.joined_output, failed.output
    assert show_work_mem(lab, NAMESPACE, "orders") == "6MB"


@pytest.mark.usefixtures("site")
def test_removed_entry_is_kept_and_shown(lab: Lab) -> None:
    write_inventory(lab, ORDERS)
    for output in (succeed(lab, "site"), succeed(lab, "status")):
        assert "money/billing: it is not in the inventory, so site neither changes nor deletes it" in output
        assert "money/billing" in re.findall(HEALTHY, output)


@pytest.mark.parametrize(
    "variables", [{"postgresql_name": "renamed"}, {"postgresql_name": "orders", "postgresql_namespace": "money"}]
)
@pytest.mark.usefixtures("site")
def test_changed_name_is_warned_of(lab: Lab, variables: dict[str, Any]) -> None:
    output = succeed(lab, "site", "--check", postgresql_clusters=[], **variables)
    assert "postgresql/orders: it is not in the inventory, so site neither changes nor deletes it" in output


@pytest.mark.usefixtures("site")
def test_protection_is_only_lifted_with_an_acceptance(lab: Lab) -> None:
    cluster = ("-n", NAMESPACE, "clusters.apps.kubeblocks.io", "orders")
    kubectl(
        lab, "control", "patch", *cluster, "--type=merge", "-p", '{"spec": {"terminationPolicy": "DoNotTerminate"}}'
    )
    risk, words = "cluster.unprotected=postgresql/orders", ("--tags", "postgresql")
    assert f"[{risk}]" in run(lab, SITE, *words).output
    kubectl(lab, "control", "delete", *cluster, "--wait=false")
    assert "somebody has deleted its Cluster" in run(lab, SITE, *words).joined_output
    assert show_work_mem(lab, NAMESPACE, "orders") == "7MB"
    assert "it is being deleted" in run(lab, SITE, *words, kubeblocks_accept_once=[risk]).joined_output
    wait_for(lambda: kubectl(lab, "control", "get", *cluster, "--ignore-not-found"), lambda output: not output)


@pytest.mark.usefixtures("site")
def test_nothing_is_left(lab: Lab, before: set[str]) -> None:
    succeed(lab, "uninstall", uninstall_databases="etcd/first,other/second,postgresql/orders,money/billing", **PATIENT)
    await_same_objects(lab, before)
