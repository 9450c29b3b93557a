# Private to this collection.
"""Tells the members of an etcd when the load balancer of one has got another address."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

from .._kube.errors import ModuleError
from .._kube.networks import format_host_port
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.credentials import read_credentials
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.members import ListedMember
from .._kubeblocks.rules.services import list_usable_addresses
from .._kubeblocks.services import list_peer_services
from .._module import Module
from .._run_lock import hold_lock
from .member_pods import find_member_pods
from .rules.cluster_object import ETCD
from .rules.services import PEER_PORT
from .running import RunningEtcd


def update_peer_urls(module: Module) -> dict[str, Any]:
    """That needs a quorum. Raises ApiError and ModuleError."""
    params, control = module.params, module.client()
    cluster = control.get(cluster_path(params["namespace"], params["name"]))
    database = parse_database(cluster, ETCD) if cluster else None
    if database is None or not database.has_unique_services:
        return {"changed": False}
    clients = {name: client for name, client in connect_unmarked(module).items() if database.members_in(name)}
    etcd = RunningEtcd(module, control, clients, database)
    leader = next((sample for sample in etcd.read_samples()[0] if sample["members"]), None)
    moved = [(each, url) for each in (leader["members"] if leader else ()) if (url := _find_new_url(etcd, each))]
    for member, url in moved:
        module.display(f"{database.key}: {'would ' if module.check_mode else ''}give {member['name']} the URL {url}")
        if leader and not module.check_mode:
            with hold_lock(module, control, params["operator_namespace"], []):
                _update(etcd, leader["pod"], member, url)
    return {"changed": bool(moved)}


def _find_new_url(etcd: RunningEtcd, member: ListedMember) -> str:
    """Empty if the one in the list is right, or the address is unknown."""
    name, database = member["name"], etcd.database
    client = etcd.clients.get(database.get_context(name)) if name in database.pods else None
    services = list_peer_services(client, database, PEER_PORT) if client else []
    own = [body for body in services if body["metadata"]["name"] == database.get_service(name)]
    addresses = [each for body in own for each in list_usable_addresses(body)]
    urls = [urlsplit(url) for url in member["peer_urls"]]
    if not (addresses and urls) or any(url.hostname in addresses for url in urls):
        return ""
    return f"{urls[0].scheme}://{format_host_port({'host': addresses[0], 'port': PEER_PORT})}"


def _update(etcd: RunningEtcd, leader: str, member: ListedMember, url: str) -> None:
    found = find_member_pods(
        etcd.clients, etcd.database, (), read_credentials(etcd.module.params["credentials_secret"])
    )
    if leader not in found.reachable:
        raise ModuleError(f"{etcd.database.key}: cannot ask {leader}: {found.problems[leader]}. Run again later.")
    found.reachable[leader].etcdctl("member", "update", f"{int(member['id']):x}", f"--peer-urls={url}")
