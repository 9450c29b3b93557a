# Private to this collection.
"""Gives a member with a load balancer the same name in all clusters. Pure functions.

A link is a Service of that name. In the cluster of the member it selects its Pod, and in the others it leads to its
load balancer. So programs and certificates use the same names as in a mesh, and a new address changes only links.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ..._kube.networks import is_ip
from ..._kube.ownership import FIELD_MANAGER, OWN_LABELS
from .database import POD_NAME_LABEL, Database
from .services import LINK_LABEL, get_ports, list_usable_addresses, make_ports

# Of the name of a link, where KubeBlocks makes the load balancer. It looks for a Service with the member's own name in
# all clusters.
SUFFIX = "-link"
SLICES = ("discovery.k8s.io/v1", "EndpointSlice")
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
    labels = {"kubernetes.io/service-name": link.name, "endpointslice.kubernetes.io/managed-by": FIELD_MANAGER}
    endpoints = {
        "apiVersion": SLICES[0],
        "kind": SLICES[1],
        "metadata": {"namespace": link.database.namespace, "name": link.name, "labels": {**OWN_LABELS, **labels}},
        "addressType": "IPv6" if ":" in address else "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
        "ports": [{"name": name, "port": port} for name, port in link.ports.items()],
    }
    return [_make_service(link, {"type": "ClusterIP"}), endpoints]


def get_target(link: Link, objects: Mapping[Key, Mapping[str, Any]]) -> str:
    """Where it leads in another cluster with these objects. Empty if nowhere."""
    service, endpoints = (objects.get((kind, link.database.namespace, link.name)) for kind in ("Service", SLICES[1]))
    if service and service["spec"].get("type") == "ExternalName":
        return str(service["spec"].get("externalName"))
    entries = (endpoints or {}).get("endpoints") or []
    return " ".join(address for each in entries for address in each["addresses"]) if service else ""


def find_wrong_links(links: Iterable[Link], objects: Objects) -> list[str]:
    """A line for each member that not all of these clusters would find."""
    lines = []
    for link in (each for each in links if each.context in objects):
        address, subject = link.find_address(objects), f"the load balancer of {link.pod} in {link.context}"
        others = [context for context in objects if context != link.context and link.is_needed_in(context)]
        if not address:
            lines.append(f"{subject} has no address. Run site")
        elif closed := sorted({*link.ports.values()} - {*get_ports(link.find_balancer(objects))}):
            lines.append(f"{subject} lacks port {closed[0]}. Run site")
        elif wrong := [context for context in others if get_target(link, objects[context]) != address]:
            lines.append(f"{subject} has the address {address}, which is unknown in {', '.join(wrong)}. Run site")
    return lines
