# Private to this collection.
"""Make the stand-in Services that replace those of unavailable members while their context is marked.

If peers use load balancers, KubeBlocks needs the address of every member. If one Service is unreachable, KubeBlocks
stops reconciling the database but still reports it as healthy. With a Service of the same name and address in another
context, it reports the true status. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ..._context_names import make_valid_name
from ..._kubeblocks.rules.database import PLACEMENT_ANNOTATION, POD_NAME_LABEL, Database, is_unique
from ..._kubeblocks.rules.services import STAND_IN_LABEL

ABSENT_CLASS = "kubeblocks.multicluster/absent"  # a load balancer class that no controller serves


def needs_stand_ins(cluster: Mapping[str, Any] | None, component: str) -> bool:
    """Return whether each member of a component has a load balancer that exists only in its own context.

    Only such a component needs stand-in Services when a context is marked. This is read from the component's
    ``services`` in the Cluster object ``cluster``, and is False for None.
    """
    components = ((cluster or {}).get("spec") or {}).get("componentSpecs") or []
    specs = [each for each in components if each["name"] == component]
    services = [service for each in specs for service in each.get("services") or []]
    return any(service.get("serviceType") == "LoadBalancer" and is_unique(service) for service in services)


def choose_host(database: Database, marked: Collection[str]) -> str:
    """Return the context for a database's stand-in Services: the first unmarked one of its placement, or ""."""
    return next((context for context in database.placement if context not in marked), "")


def make_stand_in(database: Database, pod: str, sibling: Mapping[str, Any], port: int) -> dict[str, Any]:
    """Return the stand-in Service for an unavailable member, modelled on the Service of another member.

    ``sibling`` is that other Service, of whose ports only ``port`` is kept. The stand-in selects a Pod that does not
    exist in its cluster, and has a load balancer class that no controller serves.
    """
    labels = sibling["metadata"].get("labels") or {}
    context = database.get_context(pod)
    ports = [_copy_port(entry) for entry in sibling["spec"]["ports"] if entry["port"] == port]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "namespace": database.namespace,
            "name": database.get_service(pod),
            "labels": {**labels, STAND_IN_LABEL: make_valid_name(context)},
            "annotations": {PLACEMENT_ANNOTATION: context},
        },
        "spec": {
            "type": "LoadBalancer",
            "loadBalancerClass": ABSENT_CLASS,
            "allocateLoadBalancerNodePorts": False,
            "externalTrafficPolicy": "Local",
            "publishNotReadyAddresses": True,
            "ports": ports,
            "selector": {**sibling["spec"]["selector"], POD_NAME_LABEL: pod},
        },
    }


def make_address_status(address: str) -> dict[str, Any]:
    """Return the status of a Service whose load balancer has the given IP address or host name.

    That is ``{"loadBalancer": {"ingress": [{"ip": address}]}}``, with ``hostname`` in place of ``ip`` for a name.
    """
    numeric = address.replace(".", "").isdigit() or ":" in address
    return {"loadBalancer": {"ingress": [{"ip" if numeric else "hostname": address}]}}


def select_superfluous(stand_ins: Sequence[Mapping[str, Any]], kept: Collection[str]) -> list[Mapping[str, Any]]:
    """Return the stand-in Services that are no longer needed, because their names are not in ``kept``."""
    return [body for body in stand_ins if body["metadata"]["name"] not in kept]


def _copy_port(entry: Mapping[str, Any]) -> dict[str, Any]:
    """Return the name, number, protocol and target of a Service's port, without its node port."""
    return {key: entry[key] for key in ("name", "port", "protocol", "targetPort") if key in entry}
