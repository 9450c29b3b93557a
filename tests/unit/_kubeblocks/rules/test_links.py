"""Test where links lead, and what ``status`` says about them."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.links import (
    Key,
    Link,
    find_wrong_links,
    get_key,
    make_local_link,
    make_remote_link,
)

LINK = Link(Database("ns", "db", "postgresql"), "db-postgresql-0", "a", {"port": 1}, {}, ["a", "b"], {})


def index(*bodies: dict[str, Any]) -> dict[Key, dict[str, Any]]:
    """Return these objects in a dictionary by their keys, as the rules for links expect them."""
    return {get_key(body): body for body in bodies}


def make_balancer(*ingress: dict[str, str]) -> dict[Key, dict[str, Any]]:
    """Return the objects of a member's own cluster: only its load balancer, which has these addresses."""
    return index(make_local_link(LINK) | {"status": {"loadBalancer": {"ingress": list(ingress)}}})


@pytest.mark.parametrize(
    "ingress", [{"ip": "192.0.2.1"}, {"ip": "2001:db8::1"}, {"hostname": "Lb.example.com"}], ids=str
)
def test_link_is_right_only_with_the_present_address(ingress: dict[str, str]) -> None:
    (address,), own = map(str.lower, ingress.values()), make_balancer(ingress)
    assert (
        find_wrong_links("db/one", [LINK], {"a": own, "b": index(*make_remote_link(LINK, address)), "not needed": {}})
        == []
    )
    others = [make_remote_link(LINK, each) for each in ("192.0.2.2", "old.example.com")]
    for bodies in (*others, make_remote_link(LINK, address)[1:]):
        (line,) = find_wrong_links("db/one", [LINK], {"a": own, "b": index(*bodies)})
        assert f"{address}, which is unknown in b" in str(line)


def test_order_of_addresses_does_not_matter() -> None:
    ingress = [{"ip": "192.0.2.2"}, {"ip": "1::1"}, {"ip": "192.0.2.1"}]
    assert {LINK.find_address({"a": make_balancer(*each)}) for each in (ingress, ingress[::-1])} == {"192.0.2.1"}


@pytest.mark.parametrize(
    "address", ["", "a b; c", "127.0.0.1", "169.254.169.254", "::", "vault", "vault.ns.svc.cluster.local"]
)
def test_address_that_another_cluster_must_not_use(address: str) -> None:
    assert "has no address" in find_wrong_links("db/one", [LINK], {"a": make_balancer({"ip": address})})[0].advice


def test_load_balancer_that_is_being_deleted_or_lacks_a_port() -> None:
    objects = make_balancer({"ip": "192.0.2.1"})
    (body,) = objects.values()
    body["spec"]["ports"] = []
    assert "lacks port 1" in find_wrong_links("db/one", [LINK], {"a": objects})[0].advice
    body["metadata"]["deletionTimestamp"] = "now"
    assert "has no address" in find_wrong_links("db/one", [LINK], {"a": objects})[0].advice


def test_cluster_that_does_not_respond() -> None:
    assert find_wrong_links("db/one", [LINK], {"b": {}}) == []


def test_link_that_somebody_has_changed() -> None:
    own, address = make_balancer({"ip": "192.0.2.1"}), "192.0.2.1"
    service, endpoints = make_remote_link(LINK, address)
    changed = [
        (service | {"spec": service["spec"] | {"selector": {"a": "b"}}}, endpoints),
        (service, endpoints | {"ports": [{"name": "port", "port": 2}]}),
        (service, endpoints | {"endpoints": [{"addresses": [address], "conditions": {"ready": False}}]}),
    ]
    for bodies in changed:
        assert "unknown in b" in find_wrong_links("db/one", [LINK], {"a": own, "b": index(*bodies)})[0].advice
    foreign = endpoints | {"metadata": endpoints["metadata"] | {"name": "other"}}
    (line,) = find_wrong_links("db/one", [LINK], {"a": own, "b": index(service, endpoints, foreign)})
    assert line.advice.startswith("b: the EndpointSlice ns/other leads db-postgresql-0 to another address")
    next(iter(own.values()))["spec"]["selector"]["one"] = "more"
    assert "is missing or was changed" in find_wrong_links("db/one", [LINK], {"a": own})[0].advice
