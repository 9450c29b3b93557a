# Private to this collection.
"""Create and delete the stand-in Services that replace the load balancers of unavailable members."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from .._engines import find_engine, get_engine
from .._kube.client import Client
from .._kube.cluster_info import read_version, require_cluster_uid
from .._kube.objects import Change, Removal, collection_path, object_path, plan_changes
from .._kube.ownership import make_selector
from .._kube.versions import supports_ip_mode
from .._kubeblocks.clusters import Databases
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.services import STAND_IN_LABEL, get_load_balancer_addresses
from .._kubeblocks.services import list_peer_services
from .rules import stand_in_services as rules


@dataclass(frozen=True)
class Step:
    """Describe a stand-in Service that must be written or deleted in one context."""

    context: str
    step: Change | Removal
    address: str = ""  # the member's address, for the status of a Service that is written


@dataclass(frozen=True)
class StandInPlan:
    """Hold the steps that make the stand-in Services fit the marks, and the problems that remain."""

    steps: Sequence[Step]
    listed: Sequence[Mapping[str, str]]  # all Services that must exist, with "context", "service" and "address"
    missing: Sequence[str]  # a message for each Service that cannot be created or may cause problems


def plan_stand_ins(
    clients: Mapping[str, Client],
    databases: Databases,
    marked: Collection[str],
    members: Mapping[str, Sequence[Mapping[str, Any]]],
) -> StandInPlan:
    """Plan which stand-in Services to write and delete, for all databases whose peers use load balancers.

    ``clients`` has the contexts that respond. ``members`` maps each database to its member list, from which the
    addresses of the members in the ``marked`` contexts are taken. Nothing is written. Raises ApiError.
    """
    steps: list[Step] = []
    listed: list[Mapping[str, str]] = []
    missing: list[str] = []
    for database in [*databases.supported, *databases.others]:
        cluster = (databases.clusters or {}).get(f"{database.namespace}/{database.name}")
        if not rules.needs_stand_ins(cluster, database.component):
            continue
        urls = {member["name"]: urlsplit(member["peer_url"]).hostname or "" for member in members.get(database.key, [])}
        database_plan = _plan_for_database(clients, database, marked, urls)
        steps += database_plan.steps
        listed += database_plan.listed
        missing += database_plan.missing
    hosts = {stand_in["context"] for stand_in in listed if "ip" in _make_ingress(stand_in["address"])}
    missing += [sentence for host in sorted(hosts) for sentence in _find_address_problems(clients[host])]
    return StandInPlan(steps, listed, missing)


def apply_stand_ins(clients: Mapping[str, Client], steps: Sequence[Step], uids: Mapping[str, str]) -> None:
    """Write and delete stand-in Services as planned, and put the member's address into the status of each.

    ``uids`` has the recorded UID of each context. Raises ModuleError before anything is written if a context leads to
    another cluster, and ApiError if a request fails.
    """
    for context in sorted({step.context for step in steps}):
        require_cluster_uid(clients[context], uids.get(context, ""), "write stand-in Services")
    for step in steps:
        client = clients[step.context]
        if isinstance(step.step, Removal):
            client.delete(object_path(step.step.observed))
            continue
        path = object_path(step.step.desired)
        client.apply(path, step.step.desired)
        client.patch(f"{path}/status", {"status": _make_status(step.address)})


def _make_status(address: str) -> dict[str, Any]:
    """Return the status of a stand-in Service with this address, and with ``ipMode: Proxy`` for an IP address.

    With the default ``VIP``, nodes would drop packets of their own Pods to this address, because the Service has no
    endpoints. A leader there could then send no snapshot to the returned member, which could not catch up.
    """
    entry = _make_ingress(address)
    return {"loadBalancer": {"ingress": [entry | {"ipMode": "Proxy"} if "ip" in entry else entry]}}


def _make_ingress(address: str) -> dict[str, str]:
    """Return the entry for an address in a load balancer's status, with the key ``ip`` or ``hostname``."""
    (entry,) = rules.make_address_status(address)["loadBalancer"]["ingress"]
    return dict(entry)


def _find_address_problems(client: Client) -> list[str]:
    """Read a cluster's version, and return a list with one message if its Kubernetes is too old for ``ipMode``.

    Otherwise the list is empty. Without ``ipMode``, the Pods of the cluster cannot reach the address of a stand-in
    Service.
    """
    version = read_version(client)
    if supports_ip_mode(version):
        return []
    return [
        (
            f"{client.context} runs Kubernetes {version}, where Pods cannot reach the addresses of unavailable "
            "members. If a returned member does not catch up, move the leader to another cluster (etcdctl move-leader)"
        )
    ]


def _plan_for_database(
    clients: Mapping[str, Client], database: Database, marked: Collection[str], urls: Mapping[str, str]
) -> StandInPlan:
    """Plan the stand-in Services of one database in one unmarked context, and the deletion of all others.

    ``urls`` maps each member to the host of its peer URL. A member without one keeps the address of its existing
    stand-in Service. Contexts that are marked or missing in ``clients`` are skipped. If a Service cannot be planned,
    for example because the address is unknown, ``missing`` of the result has a message. Nothing is written.
    """
    lost = database.unavailable_members(marked)
    host_context = rules.choose_host(database, marked)
    existing = {
        context: list_stand_ins(clients[context], database)
        for context in dict.fromkeys(database.placement)
        if context in clients and context not in marked
    }
    known_addresses = {
        body["metadata"]["name"]: get_load_balancer_addresses(body) for bodies in existing.values() for body in bodies
    }
    addresses = {pod: urls.get(pod) or (known_addresses.get(database.get_service(pod)) or [""])[0] for pod in lost}
    missing = [f"{database.key} {pod}: its address is unknown" for pod in lost if not addresses[pod]]
    known_pods = [pod for pod in lost if addresses[pod]] if host_context in existing else []
    engine = find_engine(database.definition)
    peer_services = (
        list_peer_services(clients[host_context], database, engine.peer_port) if engine and known_pods else []
    )
    if known_pods and not peer_services:
        missing = [f"{database.key}: {host_context} has no peer Service that could be copied"]
        known_pods = []
    steps = (
        _plan_changes(clients[host_context], database, known_pods, peer_services[0], existing[host_context], addresses)
        if known_pods
        else []
    )
    if lost and host_context not in existing:
        missing = [f"{database.key}: no context with members responds"]
    for context, bodies in existing.items():
        kept = [*map(database.get_service, known_pods)] if context == host_context else []
        steps += [Step(context, Removal(dict(body))) for body in rules.select_superfluous(bodies, kept)]
    listed = [
        {
            "context": host_context,
            "service": f"{database.namespace}/{database.get_service(pod)}",
            "address": addresses[pod],
        }
        for pod in known_pods
    ]
    return StandInPlan(steps, listed, missing)


def _plan_changes(
    client: Client,
    database: Database,
    pods: Sequence[str],
    sibling: Mapping[str, Any],
    existing: Sequence[dict[str, Any]],
    addresses: Mapping[str, str],
) -> list[Step]:
    """Return a step for each of these members whose stand-in Service is missing, differs or has another address.

    ``sibling`` is another member's Service, which is the model. ``existing`` are the stand-in Services that the cluster
    has, and ``addresses`` maps each Pod's name to its address. No request is made.
    """
    by_name = {body["metadata"]["name"]: body for body in existing}
    steps = []
    for pod in pods:
        body = rules.make_stand_in(database, pod, sibling, get_engine(database.definition).peer_port)
        observed = by_name.get(body["metadata"]["name"])
        stale = observed and get_load_balancer_addresses(observed) != [addresses[pod]]
        changes = plan_changes([observed], [body]) or ([Change(observed, body)] if stale else [])
        steps += [Step(client.context, change, addresses[pod]) for change in changes]
    return steps


def list_stand_ins(client: Client, database: Database) -> list[dict[str, Any]]:
    """Return the stand-in Services that one cluster has for the members of a database."""
    labels = f"{STAND_IN_LABEL},{make_selector(database.labels)}"
    services = client.list(collection_path("v1", "Service", database.namespace), labels=labels)
    return [{**body, "apiVersion": "v1", "kind": "Service"} for body in services]
