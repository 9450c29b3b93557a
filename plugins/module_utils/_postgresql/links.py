# Private to this collection.
"""Connect the members of a PostgreSQL through load balancers, if the clusters have no mesh."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._findings.finding import select_blocking
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.exposure import INTERNAL, check_database_ports, is_on_internet
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.links import update_links
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.links import Link, Objects
from .._kubeblocks.rules.services import DATABASE_LABEL
from .._module import Module
from .remains import read_setups
from .rules.objects import LABEL, PORTS
from .rules.settings import ETCD_PORT, POSTGRESQL
from .rules.setup import Setup, get_setup


def connect_members(module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any]) -> dict[str, Any]:
    """Write the load balancers and links of a PostgreSQL, wait for their addresses, and return a module result.

    There is nothing to write in a mesh. ``clients`` are those of the data planes that are not marked. Raises ApiError,
    and ModuleError if an address does not come in time, or is on the internet and that risk is not accepted.
    """
    database = parse_database(cluster, POSTGRESQL)
    links = list_links(database, get_setup(cluster))
    refusals = check_database_ports(database.key)

    def require_internal(objects: Objects) -> None:
        """Raise ModuleError if a load balancer has an address on the internet, and that risk is not accepted.

        The members get the same kind of load balancers as their coordinator, so this is seen before they have any.
        """
        blocking = select_blocking(refusals, module.spec.accept)
        if blocking and is_on_internet(INTERNAL, filter(None, (each.find_address(objects) for each in links))):
            raise ModuleError(str(blocking[0]))

    return update_links(module, clients, links, require_internal)


def read_links(control: Client, operator_namespace: str) -> dict[str, list[Link]]:
    """Return the links of each PostgreSQL that uses load balancers, by ``namespace/name``.

    The setups are taken from the record of setups, because a tenant can write anything into a Cluster. A database whose
    Cluster is gone is left out. Raises ApiError.
    """
    setups = {key: each for key, each in read_setups(control, operator_namespace).items() if each.has_balancers}
    clusters = {key: control.get(cluster_path(*key.split("/"))) for key in setups}
    return {key: list_links(parse_database(body, POSTGRESQL), setups[key]) for key, body in clusters.items() if body}


def list_links(database: Database, setup: Setup) -> list[Link]:
    """Return the links to the members of a PostgreSQL and to the members of its coordinator.

    The list is empty if the clusters are connected by a mesh.
    """
    if not setup.has_balancers:
        return []
    namespace, _slash, name = setup.etcd.partition("/")
    etcd = Database(namespace, name, "etcd")
    labels = {LABEL: database.name}
    own = [
        Link(database, pod, database.get_context(pod), PORTS, labels, annotations=setup.mesh) for pod in database.pods
    ]
    return own + [
        Link(etcd, pod, context, {"client": ETCD_PORT}, {DATABASE_LABEL: etcd.workload}, database.placement)
        for pod, context in setup.etcd_contexts.items()
    ]
