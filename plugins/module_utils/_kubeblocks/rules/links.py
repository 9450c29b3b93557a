# Private to this collection.
"""Gives a member with a load balancer the same name in all clusters. Pure functions.

A link is a Service of that name. In the cluster of the member it selects its Pod, and in the others it leads to its
load balancer. So programs and certificates use the same names as in a mesh, and a new address changes only links.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ..._kube.compare import contains
from ..._kube.networks import is_ip
from ..._kube.ownership import FIELD_MANAGER, OWN_LABELS
from .database import POD_NAME_LABEL, Database
from .services import LINK_LABEL, get_ports, list_usable_addresses, make_ports

# Of the name of a link, where KubeBlocks makes the load balancer. It looks for a Service with the member's own name in
# all clusters.
SUFFIX = "-link"
SLICES = ("discovery.k8s.io/v1", "EndpointSlice")
_SERVICE_LABEL = "kubernetes.io/service-name"
Key = tuple[str, str, str]  # kind, namespace and name
Objects = Mapping[str, Mapping[Key, dict[str, Any]]]  # by context


@dataclass(frozen=True)
class Link:
    """To ``pod`` of ``database``, whose load balancer is the Service of the same name in ``context``.

    ``labels``: by which it is deleted with that database. ``places``: the data planes that need it, None for all.
    ``annotations``: of the load balancer if the link in ``context`` is that itself, or else None.
    """

    database: Database
    pod: str
    context: str
    ports: Mapping[str, int]
    labels: Mapping[str, str]
    places: Collection[str] | None = None
    annotations: Mapping[str, str] | None = None

    @property
    def name(self) -> str:
        return self.pod + (SUFFIX if self.annotations is None else "")

    def is_needed_in(self, context: str) -> bool:
        return self.places is None or context in self.places

    def find_balancer(self, objects: Objects) -> Mapping[str, Any]:
        """Empty if it does not exist, or was not read."""
        return objects.get(self.context, {}).get(("Service", self.database.namespace, self.pod), {})

    def find_address(self, objects: Objects) -> str:
        return next(iter(list_usable_addresses(self.find_balancer(objects))), "")


def get_key(body: Mapping[str, Any]) -> Key:
    return body["kind"], body["metadata"]["namespace"], body["metadata"]["name"]


def _make_service(link: Link, spec: Mapping[str, Any]) -> dict[str, Any]:
    labels = {**OWN_LABELS, **link.labels, LINK_LABEL: link.database.workload}
    metadata = {"namespace": link.database.namespace, "name": link.name, "labels": labels}
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {**spec, "ports": make_ports(link.ports)},
    }


def make_local_link(link: Link) -> dict[str, Any]:
    """In the cluster of the member. The others must reach it before it is ready."""
    selector = {**link.database.labels, POD_NAME_LABEL: link.pod}
    kind = "ClusterIP" if link.annotations is None else "LoadBalancer"
    service = _make_service(link, {"type": kind, "selector": selector, "publishNotReadyAddresses": True})
    service["metadata"]["annotations"] = dict(link.annotations or {})
    return service


def make_remote_link(link: Link, address: str) -> list[dict[str, Any]]:
    """In another cluster, the Service first. The addresses behind a host name change, so DNS resolves it."""
    if not is_ip(address):
        return [_make_service(link, {"type": "ExternalName", "externalName": address})]
    labels = {_SERVICE_LABEL: link.name, "endpointslice.kubernetes.io/managed-by": FIELD_MANAGER}
    endpoints = {
        "apiVersion": SLICES[0],
        "kind": SLICES[1],
        "metadata": {"namespace": link.database.namespace, "name": link.name, "labels": {**OWN_LABELS, **labels}},
        "addressType": "IPv6" if ":" in address else "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
        "ports": [{"name": name, "port": port} for name, port in link.ports.items()],
    }
    return [_make_service(link, {"type": "ClusterIP"}), endpoints]


def is_intact(observed: Mapping[str, Any] | None, desired: Mapping[str, Any]) -> bool:
    """One more key in a selector would lead a Service nowhere."""
    selectors = [each.get("spec", {}).get("selector") for each in (observed or {}, desired)]
    return contains(observed, desired) and selectors[0] == selectors[1]


def find_wrong_links(links: Iterable[Link], objects: Objects) -> list[str]:
    """A line for each member that not all of these clusters would find."""
    lines = []
    for link in (each for each in links if each.context in objects):
        problem = _find_problem(link, objects)
        lines += [f"the load balancer of {link.pod} in {link.context} {problem}. Run site"] if problem else []
        lines += _find_foreign_targets(link, objects)
    return lines


def _find_problem(link: Link, objects: Objects) -> str:
    def lacks(context: str, bodies: Iterable[Mapping[str, Any]]) -> bool:
        intact = (is_intact(objects[context].get(get_key(body)), body) for body in bodies)
        return link.is_needed_in(context) and not all(intact)

    if not (address := link.find_address(objects)):
        return "has no address"
    if closed := sorted({*link.ports.values()} - {*get_ports(link.find_balancer(objects))}):
        return f"lacks port {closed[0]}"
    if lacks(link.context, [make_local_link(link)]):
        return f"is of no use, because the Service {link.name} there is missing or was changed"
    wrong = [
        context for context in objects if context != link.context and lacks(context, make_remote_link(link, address))
    ]
    return f"has the address {address}, which is unknown in {', '.join(wrong)}" if wrong else ""


def _find_foreign_targets(link: Link, objects: Objects) -> list[str]:
    """A line for each EndpointSlice of somebody else that takes a share of the connections to this member."""
    return [
        f"{context}: the EndpointSlice {namespace}/{name} leads {link.name} to another address. Delete it"
        for context, bodies in objects.items()
        if context != link.context
        for (kind, namespace, name), body in bodies.items()
        if (kind, namespace) == (SLICES[1], link.database.namespace)
        and (body["metadata"].get("labels") or {}).get(_SERVICE_LABEL) == link.name != name
        and body.get("endpoints")
    ]
