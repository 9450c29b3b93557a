"""Test links on real API servers, where the tests give the load balancers their addresses."""

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.links import check_links
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.links import (
    connect_members,
    list_links,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.kubeblocks import make_client, make_namespace
from helpers.objects import create_objects
from helpers.preflight import DATA_PLANES
from helpers.specs import to_spec
from lab.settings import Lab

_SERVICES = "/api/v1/namespaces/{}/services/{}"


class Network:
    """Simulate the network of a PostgreSQL with three members in two data planes, and an etcd with one member.

    The third data plane has no member. The constructor creates the load balancer of the etcd's member.
    """

    def __init__(self, lab: Lab, namespace: str) -> None:
        self.clients, self.namespace = {name: make_client(lab, name) for name in DATA_PLANES}, namespace
        self.database = Database(namespace, "db", "postgresql", DATA_PLANES[:2], 3)
        etcd, contexts = f"{namespace}/etcd", {"etcd-etcd-0": "k8s-1"}
        self.setup = Setup("db", etcd, [], {}, 18, "", "1Gi", {}, "spilo", "haproxy", [], {}, 3, etcd_contexts=contexts)
        spec = {"type": "LoadBalancer", "ports": [{"port": 2379}]}
        body = {"metadata": {"name": "etcd-etcd-0"}, "spec": spec}
        self.clients["k8s-1"].create(_SERVICES.format(namespace, ""), body)

    def give(self, context: str, name: str, **ingress: str) -> None:
        """Write an ``ip`` or a ``hostname`` into the status of a load balancer, as a cloud would."""
        status = {"status": {"loadBalancer": {"ingress": [ingress]}}}
        self.clients[context].patch(_SERVICES.format(self.namespace, f"{name}/status"), status)

    def connect(self, *accept: str) -> bool:
        """Write the load balancers and links with these risks accepted, and return whether anything changed.

        Raises ModuleError at once if a load balancer has no usable address.
        """
        module = Module(to_spec(SharedSpec, {"wait_timeout": 0, "accept": accept}))
        return bool(connect_members(module, self.clients, render(self.database, self.setup, "").cluster)["changed"])

    def check(self) -> str:
        """Return the problems of the links as one text, or "" if there are none."""
        return " ".join(map(str, check_links(self.clients, self.database.key, list_links(self.database, self.setup))))

    def list_names(self, context: str) -> list[str]:
        """Return the names of the Services that the test's namespace has in a context."""
        return [each["metadata"]["name"] for each in self.clients[context].list(_SERVICES.format(self.namespace, ""))]


@pytest.fixture
def network(api_lab: Lab, request: pytest.FixtureRequest) -> Iterator[Network]:
    """Yield a ``Network`` in a namespace of its own, which is named after the test."""
    namespace = request.node.name.replace("_", "-")[:40].strip("-")
    with ExitStack() as stack:
        for context in DATA_PLANES:
            stack.enter_context(create_objects(api_lab, context, make_namespace(namespace)))
        yield Network(api_lab, namespace)


def test_no_load_balancer_is_made_on_the_internet_without_an_acceptance(network: Network) -> None:
    network.give("k8s-1", "etcd-etcd-0", ip="1.1.1.1")
    with pytest.raises(ModuleError, match=r"exposure\.client_port_internet"):
        network.connect()
    assert network.list_names("k8s-2") == []
    with pytest.raises(ModuleError, match="db-postgresql-1: no load balancer with an address"):
        network.connect("exposure.client_port_internet")
    assert network.list_names("k8s-2") == ["db-postgresql-1", "etcd-etcd-0-link"]


def test_links_follow_addresses_and_host_names(network: Network) -> None:
    """Check that links follow the IP address or host name of their load balancer when it changes.

    A data plane that reports the address of the nodes' own services (169.254.169.254) does not stop the links to the
    other members.
    """
    network.give("k8s-1", "etcd-etcd-0", ip="10.0.0.1")
    with pytest.raises(ModuleError, match="db-postgresql-1: no load balancer with an address"):
        network.connect()
    network.give("k8s-1", "db-postgresql-0", ip="10.0.0.2")
    network.give("k8s-1", "db-postgresql-2", ip="10.0.0.3")
    network.give("k8s-2", "db-postgresql-1", ip="169.254.169.254")
    with pytest.raises(ModuleError, match="k8s-2 db-postgresql-1: no load balancer with an address"):
        network.connect()
    assert network.list_names("k8s-3") == ["db-postgresql-0", "db-postgresql-2"]
    for ingress in ({"ip": "10.0.1.1"}, {"hostname": "lb.invalid"}, {"ip": "10.0.1.2"}):
        network.give("k8s-2", "db-postgresql-1", **ingress)
        assert "which is unknown in k8s-1, k8s-3" in network.check()
        assert (network.connect(), network.check(), network.connect()) == (True, "", False)
