"""Check a PostgreSQL behind load balancers that have host names, in clusters without routes between their Pods."""

from collections.abc import Iterator

import pytest

from helpers.etcd_repairs import succeed
from helpers.failover import get_object
from helpers.labs import inject_faults
from helpers.named_balancers import named_balancers
from helpers.playbooks import kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    add_postgresql,
    apply_postgresql,
    await_leader,
    await_writes,
    check_rows,
    read_status,
    start_writers,
)
from helpers.postgresql_changes import watching
from lab.faults import Fault
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Iterator[Lab]:
    """Yield a lab with an etcd, a PostgreSQL and its writers, whose load balancers have host names."""
    add_postgresql(empty_lab, load_balancer_addresses=[], postgresql_client_exposure="none")
    with named_balancers(empty_lab):
        succeed(empty_lab, "site")
        start_writers(empty_lab)
        yield empty_lab


def get_target(lab: Lab, context: str, name: str, namespace: str = NAMESPACE) -> str:
    """Return the host name to which the link of this name leads in this cluster."""
    return str(get_object(lab, "services", name, namespace, context)["spec"]["externalName"])


def test_members_find_each_other_by_host_names(lab: Lab) -> None:
    targets = [get_target(lab, "k8s-1", MEMBERS["k8s-2"]), get_target(lab, "k8s-1", "etcd-etcd-2-link", "etcd")]
    assert all(each.endswith(".lab.test") for each in targets)
    assert read_status(lab)["failures"] == []


def test_cluster_of_the_primary_is_lost(lab: Lab) -> None:
    lost = await_leader(lab)
    with watching(lab, MEMBERS.keys() - {lost}), inject_faults(lab, Fault(lost, "partition")):
        await_writes(lab, MEMBERS.keys() - {lost})


def test_load_balancer_is_deleted(lab: Lab) -> None:
    context, other = sorted(MEMBERS.keys() - {await_leader(lab)})
    before = get_target(lab, other, MEMBERS[context])
    kubectl(lab, context, "delete", "service", "-n", NAMESPACE, MEMBERS[context])
    assert f"the load balancer of {MEMBERS[context]} in {context} has no address" in str(read_status(lab)["failures"])
    repaired = apply_postgresql(lab)
    assert not repaired.get("failed") and get_target(lab, other, MEMBERS[context]) != before, repaired
    await_writes(lab, MEMBERS)
    check_rows(lab)
