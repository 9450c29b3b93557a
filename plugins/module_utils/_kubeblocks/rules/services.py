# Private to this collection.
"""Labels, ports and addresses of the Services of a database. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ..._kube.exposure import GLOBAL_SERVICE, LOAD_BALANCER, MESH, NODE_PORT, NONE
from ..._kube.networks import is_host, is_local
from ..._kube.ownership import OWN_LABELS
from .agreement import make_id

_TYPES = {NODE_PORT: "NodePort", LOAD_BALANCER: "LoadBalancer", MESH: "ClusterIP"}
# Labels of this collection's Services. They do not have KubeBlocks' labels, because KubeBlocks counts Services with
# those.
DATABASE_LABEL, MEMBER_LABEL = "kubeblocks.multicluster/clients-of", "kubeblocks.multicluster/member"
LINK_LABEL = "kubeblocks.multicluster/link-to"  # see links.py
# Label of a stand-in Service: the marked context whose Service it replaces.
STAND_IN_LABEL = "kubeblocks.multicluster/stands-in-for"
# Its value is a hash, so that it does not follow when somebody replaces the namespace in the text of a manifest.
_PLACE_ANNOTATION = "kubeblocks.multicluster/place"


def make_login_labels(key: str) -> dict[str, str]:
    """Of the Secrets with which applications log in to this database. Its key would be too long for a label."""
    return {**OWN_LABELS, "kubeblocks.multicluster/login-of": make_id(key)}


def make_login_metadata(key: str, namespace: str, name: str) -> dict[str, Any]:
    """Return the metadata of one such Secret, which records where it was written."""
    annotations = {_PLACE_ANNOTATION: make_id(f"{namespace}/{name}")}
    return {"namespace": namespace, "name": name, "labels": make_login_labels(key), "annotations": annotations}


def is_original_login(metadata: Mapping[str, Any]) -> bool:
    """Check that this Secret is where it was written. People and replicators make copies that have the same labels."""
    place = (metadata.get("annotations") or {}).get(_PLACE_ANNOTATION)
    return place == make_id(f"{metadata['namespace']}/{metadata['name']}")


def make_ports(ports: Mapping[str, int]) -> list[dict[str, Any]]:
    return [{"name": name, "port": port, "targetPort": port} for name, port in ports.items()]


def get_ports(service: Mapping[str, Any]) -> list[int]:
    return [int(entry["port"]) for entry in service["spec"].get("ports") or []]


def get_load_balancer_addresses(service: Mapping[str, Any]) -> list[str]:
    """Addresses or host names that a load balancer gave to a Service, without those that are neither."""
    ingress = service.get("status", {}).get("loadBalancer", {}).get("ingress") or []
    addresses = [str(entry.get("ip") or entry.get("hostname") or "") for entry in ingress]
    return [address for address in addresses if is_host(address)]


def list_usable_addresses(service: Mapping[str, Any]) -> list[str]:
    """Those to which other clusters may be led, IPv4 first. A cloud takes a while to delete a load balancer."""
    addresses = [] if service.get("metadata", {}).get("deletionTimestamp") else get_load_balancer_addresses(service)
    return sorted(
        (each.lower() for each in addresses if not is_local(each.lower())), key=lambda each: (":" in each, each)
    )


def is_waiting_for_address(service: Mapping[str, Any]) -> bool:
    return bool(service["spec"].get("type") == "LoadBalancer" and not get_load_balancer_addresses(service))


@dataclass(frozen=True)
class Exposure:
    """How clients connect: one of CLIENT_EXPOSURES, with the settings of LoadBalancer Services."""

    kind: str = NONE
    annotations: Mapping[str, str] = field(default_factory=dict)
    load_balancer_class: str = ""


def expose_service(body: dict[str, Any], exposure: Exposure) -> dict[str, Any]:
    """Set the type and the annotations of a Service."""
    body["spec"]["type"] = _TYPES[exposure.kind]
    if exposure.kind == LOAD_BALANCER:
        body["metadata"]["annotations"] = dict(exposure.annotations)
        # Avoids a second hop, and the address is announced by the member's node.
        body["spec"]["externalTrafficPolicy"] = "Local"
        if exposure.load_balancer_class:
            body["spec"]["loadBalancerClass"] = exposure.load_balancer_class
    if exposure.kind == MESH:
        body["metadata"]["annotations"] = dict(GLOBAL_SERVICE)
    return body
