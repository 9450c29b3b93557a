# Private to this collection.
"""Connects the members of a PostgreSQL by load balancers."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.exposure import INTERNAL, check_database_ports, is_on_internet
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.links import read_objects, update_local_links, update_remote_links
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.links import Link
from .._module import Module, join_results
from .._report import select_blocking
from .remains import read_setups
from .rules.links import list_links
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup


def connect_members(module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any]) -> dict[str, Any]:
    """``clients``: of the data planes that are not marked. Raises ApiError and ModuleError."""
    database, contexts = parse_database(cluster, POSTGRESQL), Contexts(module.params)
    links = list_links(database, get_setup(cluster))
    local = update_local_links(module, clients, links)
    objects = read_objects(clients, links)
    # A range of MetalLB can be anything in the user's own network.
    of_clouds = [each for each in links if each.context in clients and not contexts[each.context].get("pools")]
    if is_on_internet(INTERNAL, filter(None, (each.find_address(objects) for each in of_clouds))):
        for finding in select_blocking(check_database_ports(database.key), module.params["accept"]):
            raise ModuleError(str(finding), changed=local["changed"])
    return join_results(local, update_remote_links(module, clients, links, objects))


def read_links(control: Client, operator_namespace: str) -> dict[str, list[Link]]:
    """By database. From the record, because a tenant can write anything into a Cluster. Raises ApiError."""
    setups = {key: each for key, each in read_setups(control, operator_namespace).items() if each.has_balancers}
    clusters = {key: control.get(cluster_path(*key.split("/"))) for key in setups}
    return {key: list_links(parse_database(body, POSTGRESQL), setups[key]) for key, body in clusters.items() if body}
