# Private to this collection.
"""Build and check the links, which give a member behind a load balancer the same DNS name in all clusters.

A link is a Service of that name. In the cluster of the member it selects the member's Pod, and in the other clusters it
leads to the member's load balancer. So programs and certificates use the same names as in a mesh, and a new address
changes only links. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity, advise
from ..._kube.compare import contains
from ..._kube.networks import is_ip
from ..._kube.ownership import FIELD_MANAGER, OWN_LABELS
from .database import POD_NAME_LABEL, Database
from .services import LINK_LABEL, get_ports, list_usable_addresses, make_ports

# The name of a link gets this suffix if KubeBlocks makes the load balancer, because KubeBlocks looks for a Service with
# the member's own name in all clusters.
SUFFIX = "-link"
SLICES = ("discovery.k8s.io/v1", "EndpointSlice")
_SERVICE_LABEL = "kubernetes.io/service-name"
Key = tuple[str, str, str]  # kind, namespace and name
Objects = Mapping[str, Mapping[Key, dict[str, Any]]]  # by context


@dataclass(frozen=True)
class Link:
    """Describe the link to one member, whose load balancer is the Service with the name of the member's Pod."""

    database: Database
    pod: str
    context: str  # the data plane with the member and its load balancer
    ports: Mapping[str, int]
    labels: Mapping[str, str]  # the labels by which the link is found and deleted with a database
    places: Collection[str] | None = None  # the data planes that need the link; None stands for all
    # If the link in ``context`` is itself the load balancer, these are its annotations. Otherwise this is None.
    annotations: Mapping[str, str] | None = None

    @property
    def name(self) -> str:
        """Return the name of the link's Service: that of the Pod, with SUFFIX if KubeBlocks makes the load balancer."""
        return self.pod + (SUFFIX if self.annotations is None else "")

    def is_needed_in(self, context: str) -> bool:
        """Return whether a data plane must have the link: it is in ``places``, or ``places`` is None."""
        return self.places is None or context in self.places

    def find_balancer(self, objects: Objects) -> Mapping[str, Any]:
        """Return the member's LoadBalancer Service from ``objects``, or {} if it does not exist or was not read."""
        return objects.get(self.context, {}).get(("Service", self.database.namespace, self.pod), {})

    def find_address(self, objects: Objects) -> str:
        """Return the first address of the member's load balancer that other clusters may use, or "" if it has none."""
        return next(iter(list_usable_addresses(self.find_balancer(objects))), "")


def get_key(body: Mapping[str, Any]) -> Key:
    """Return the kind, the namespace and the name of a Kubernetes object."""
    return body["kind"], body["metadata"]["namespace"], body["metadata"]["name"]


def _make_service(link: Link, spec: Mapping[str, Any]) -> dict[str, Any]:
    """Return a Service with this spec, and with the name, the labels and the ports of a link."""
    labels = {**OWN_LABELS, **link.labels, LINK_LABEL: link.database.workload}
    metadata = {"namespace": link.database.namespace, "name": link.name, "labels": labels}
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {**spec, "ports": make_ports(link.ports)},
    }


def make_local_link(link: Link) -> dict[str, Any]:
    """Return the Service of a link for the member's own cluster, where it selects the member's Pod.

    It is a LoadBalancer if the link has ``annotations``, even empty ones, and otherwise a ClusterIP. It also leads to a
    Pod that is not ready, because the other members must reach it before that.
    """
    selector = {**link.database.labels, POD_NAME_LABEL: link.pod}
    kind = "ClusterIP" if link.annotations is None else "LoadBalancer"
    service = _make_service(link, {"type": kind, "selector": selector, "publishNotReadyAddresses": True})
    service["metadata"]["annotations"] = dict(link.annotations or {})
    return service


def make_remote_link(link: Link, address: str) -> list[dict[str, Any]]:
    """Return the objects of a link for another cluster than the member's, which lead to this address.

    For an IP address, these are a Service and then its EndpointSlice. For a host name, there is only a Service of the
    type ExternalName: the addresses behind a host name change, so DNS must resolve it.
    """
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
    """Return whether an object of a link exists, has all desired fields, and has exactly the desired selector.

    One more key in the selector would lead a Service nowhere.
    """
    selectors = [each.get("spec", {}).get("selector") for each in (observed or {}, desired)]
    return contains(observed, desired) and selectors[0] == selectors[1]


def find_wrong_links(key: str, links: Iterable[Link], objects: Objects) -> list[Finding]:
    """Return failures for the links of the database ``key`` that do not lead to their members, or not only there.

    Each link gets a finding for its first fault: its load balancer lacks an address or a port, or one of its objects is
    missing or was changed. Each foreign EndpointSlice that leads the link elsewhere gets a finding too.

    ``objects`` has the Services and EndpointSlices of each context that was read. A link is skipped if the context of
    its member was not read.
    """
    findings = []
    for link in links:
        if link.context not in objects:
            continue
        if problem := _find_problem(link, objects):
            message = f"the load balancer of {link.pod} in {link.context} {problem}"
            findings.append(advise("status.link", key, message, commands.SITE, Severity.FAIL))
        for message in _find_foreign_targets(link, objects):
            findings.append(Finding("status.link", key, message, remediation="Delete it"))
    return findings


def _find_problem(link: Link, objects: Objects) -> str:
    """Return the first fault of a link or its load balancer as the end of a sentence, or "" if there is none.

    The faults are, in this order: the load balancer has no address, it lacks a port, or the link is missing or changed
    in the member's cluster, or in another. An example is "lacks port 5432".
    """

    def lacks(context: str, bodies: Iterable[Mapping[str, Any]]) -> bool:
        """Return whether this context needs the link, and one of ``bodies`` is missing or changed there."""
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
    """Return a line for each foreign EndpointSlice that takes a share of the connections through this link."""
    return [
        f"{context}: the EndpointSlice {namespace}/{name} leads {link.name} to another address"
        for context, bodies in objects.items()
        if context != link.context
        for (kind, namespace, name), body in bodies.items()
        if (kind, namespace) == (SLICES[1], link.database.namespace)
        and (body["metadata"].get("labels") or {}).get(_SERVICE_LABEL) == link.name != name
        and body.get("endpoints")
    ]
