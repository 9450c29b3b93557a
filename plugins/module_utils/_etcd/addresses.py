# Private to this collection.
"""Correct the member list of an etcd when the load balancer of a member has got another address."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

from .._kube.errors import ModuleError
from .._kube.networks import format_host_port
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.credentials import Credentials, read_credentials
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.members import ListedMember
from .._kubeblocks.rules.quorum import quorum
from .._kubeblocks.rules.services import list_usable_addresses
from .._kubeblocks.services import list_peer_services
from .._module import Module
from .._run_lock import hold_lock
from .._spec.shared import DatabaseSpec
from .member_pods import find_member_pods
from .rules.cluster_object import ETCD
from .rules.services import PEER_PORT
from .running import RunningEtcd


def update_peer_urls(module: Module[DatabaseSpec]) -> dict[str, Any] | None:
    """Write the new address of each member's load balancer into etcd's member list, and restart that member.

    Returns a dictionary with ``changed``, or None if no member shows the member list, as while etcd has no quorum.
    Nothing is done if the etcd does not exist or has no load balancers. Members in marked clusters are skipped. A
    member is only restarted if the others have a quorum without it. Holds the Lease during each change, and only
    displays the changes in check mode. Raises ApiError and ModuleError.
    """
    spec = module.spec
    control = module.client()
    cluster = control.get(cluster_path(spec.namespace, spec.name))
    database = parse_database(cluster, ETCD) if cluster else None
    if database is None or not database.has_unique_services:
        return {"changed": False}
    clients = {name: client for name, client in connect_unmarked(module).items() if database.members_in(name)}
    etcd = RunningEtcd(module, control, clients, database)
    samples = etcd.read_samples()[0]
    members = next((sample["members"] for sample in samples if sample["members"]), ())
    if not members:
        return None
    moved = [(member, url) for member in members if (url := _find_new_url(etcd, member))]
    # A member only restarts if the others have a quorum without it, so the members that do not work come first.
    working = {sample["pod"] for sample in samples if sample["linearizable"]}
    for member, url in sorted(moved, key=lambda move: move[0]["name"] in working):
        module.display(f"{database.key}: {'would ' if module.check_mode else ''}give {member['name']} the URL {url}")
        if not module.check_mode:
            with hold_lock(module, control, spec.operator_namespace, []):
                _move_member(etcd, member, url)
    return {"changed": bool(moved)}


def _find_new_url(etcd: RunningEtcd, member: ListedMember) -> str:
    """Return a member's new peer URL, such as ``https://10.0.0.5:2380``, if its load balancer has another address.

    The addresses are read from the member's peer Service. The result is "" if a listed URL has one of them, or if the
    address or the listed URL is unknown.
    """
    name = member["name"]
    database = etcd.database
    client = etcd.clients.get(database.get_context(name)) if name in database.pods else None
    services = list_peer_services(client, database, PEER_PORT) if client else []
    own = [body for body in services if body["metadata"]["name"] == database.get_service(name)]
    addresses = [each for body in own for each in list_usable_addresses(body)]
    urls = [urlsplit(url) for url in member["peer_urls"]]
    if not (addresses and urls) or any(url.hostname in addresses for url in urls):
        return ""
    return f"{urls[0].scheme}://{format_host_port({'host': addresses[0], 'port': PEER_PORT})}"


def _move_member(etcd: RunningEtcd, member: ListedMember, url: str) -> None:
    """Restart a member, set its peer URL in the member list to ``url``, and wait until it serves reads.

    If the others have no quorum without the member, this warns and only changes the URL. Raises ApiError, and
    ModuleError if no member works or the member does not come back.

    The restart ends the connections that the others have opened to the old address. etcd would keep them, and once that
    address is unreachable, the member would serve no request until TCP gives up, which has taken three to five minutes.
    The restart comes first, so that a run that was killed repeats it.
    """
    name = member["name"]
    timeout = etcd.module.spec.wait_timeout
    credentials = read_credentials(etcd.module.spec.credentials_secret)
    working = etcd.list_working_members()
    others = [pod for pod in working if pod != name]
    if not working:
        raise ModuleError(f"{etcd.database.key}: cannot give {name} its new URL: no member works. Run again later.")
    if len(others) >= quorum(etcd.database.replicas):
        etcd.restart_member(name, timeout)
        _update_url(etcd, others[0], member, url, credentials)
        etcd.await_member(name, lambda: [] if name in etcd.list_working_members() else ["it serves no reads"], timeout)
    else:
        etcd.module.warn(
            f"{etcd.database.key}: {name} is not restarted, because the others have no quorum without it. If its old "
            "address stops working, etcd can refuse requests for five minutes or more, until TCP gives up."
        )
        _update_url(etcd, working[0], member, url, credentials)


def _update_url(etcd: RunningEtcd, asked: str, member: ListedMember, url: str, credentials: Credentials | None) -> None:
    """Set the peer URL of a member in the member list, with etcdctl in the Pod ``asked``.

    Raises ModuleError if no program can run in that Pod, and ApiError if etcdctl fails.
    """
    found = find_member_pods(etcd.clients, etcd.database, (), credentials)
    if asked not in found.reachable:
        raise ModuleError(f"{etcd.database.key}: cannot ask {asked}: {found.problems[asked]}. Run again later.")
    found.reachable[asked].etcdctl("member", "update", f"{int(member['id']):x}", f"--peer-urls={url}")
