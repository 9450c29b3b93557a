# Private to this collection.
"""Build and read the labels, ports and addresses of a database's Services, and the metadata of its logins.

The functions are pure.
"""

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
DATABASE_LABEL = "kubeblocks.multicluster/clients-of"
MEMBER_LABEL = "kubeblocks.multicluster/member"
LINK_LABEL = "kubeblocks.multicluster/link-to"  # see links.py
# Label of a stand-in Service: the marked context whose Service it replaces.
STAND_IN_LABEL = "kubeblocks.multicluster/stands-in-for"
# Its value is a hash, so that it does not follow when somebody replaces the namespace in the text of a manifest.
_PLACE_ANNOTATION = "kubeblocks.multicluster/place"


def make_login_labels(key: str) -> dict[str, str]:
    """Return the labels of the Secrets with which applications log in to the database with this key.

    The label has a hash of the key, because the key itself could be too long for a label.
    """
    return {**OWN_LABELS, "kubeblocks.multicluster/login-of": make_id(key)}


def make_login_metadata(key: str, namespace: str, name: str) -> dict[str, Any]:
    """Return the metadata of a Secret with which applications log in to the database with this key.

    An annotation records the namespace and the name under which the Secret was written.
    """
    annotations = {_PLACE_ANNOTATION: make_id(f"{namespace}/{name}")}
    return {"namespace": namespace, "name": name, "labels": make_login_labels(key), "annotations": annotations}


def is_original_login(metadata: Mapping[str, Any]) -> bool:
    """Return whether a Secret with a login still has the namespace and the name under which it was written.

    People and replicators make copies of such Secrets, which have the same labels.
    """
    place = (metadata.get("annotations") or {}).get(_PLACE_ANNOTATION)
    return place == make_id(f"{metadata['namespace']}/{metadata['name']}")


def make_ports(ports: Mapping[str, int]) -> list[dict[str, Any]]:
    """Return the ``ports`` of a Service from names and numbers. Each port leads to the same port of the Pod."""
    return [{"name": name, "port": port, "targetPort": port} for name, port in ports.items()]


def get_ports(service: Mapping[str, Any]) -> list[int]:
    """Return the numbers of the ports of a Service."""
    return [int(entry["port"]) for entry in service["spec"].get("ports") or []]


def get_load_balancer_addresses(service: Mapping[str, Any]) -> list[str]:
    """Return the IP addresses and host names that a load balancer has given to a Service, without invalid ones."""
    ingress = service.get("status", {}).get("loadBalancer", {}).get("ingress") or []
    addresses = [str(entry.get("ip") or entry.get("hostname") or "") for entry in ingress]
    return [address for address in addresses if is_host(address)]


def list_usable_addresses(service: Mapping[str, Any]) -> list[str]:
    """Return the addresses of a Service's load balancer that other clusters may use, sorted with IPv6 last.

    Addresses that only have a local meaning, such as loopback addresses, are left out. A Service that is being deleted
    has no usable address, although a cloud takes a while to delete its load balancer.
    """
    addresses = [] if service.get("metadata", {}).get("deletionTimestamp") else get_load_balancer_addresses(service)
    return sorted(
        (each.lower() for each in addresses if not is_local(each.lower())), key=lambda each: (":" in each, each)
    )


def is_waiting_for_address(service: Mapping[str, Any]) -> bool:
    """Return whether a Service has the type LoadBalancer and no address yet."""
    return bool(service["spec"].get("type") == "LoadBalancer" and not get_load_balancer_addresses(service))


@dataclass(frozen=True)
class Exposure:
    """Describe how clients connect to a database, with the settings for Services of the type LoadBalancer."""

    kind: str = NONE  # one of CLIENT_EXPOSURES
    annotations: Mapping[str, str] = field(default_factory=dict)
    load_balancer_class: str = ""


def expose_service(body: dict[str, Any], exposure: Exposure) -> dict[str, Any]:
    """Set the type, the annotations and the load balancer settings of a Service in place, and return the Service.

    LOAD_BALANCER and MESH replace all annotations that the Service had. A load balancer also gets the
    ``externalTrafficPolicy`` Local. The kind of the exposure must not be NONE, which raises KeyError.
    """
    body["spec"]["type"] = _TYPES[exposure.kind]
    if exposure.kind == LOAD_BALANCER:
        body["metadata"]["annotations"] = dict(exposure.annotations)
        # This avoids a second hop, and the address is announced by the member's node.
        body["spec"]["externalTrafficPolicy"] = "Local"
        if exposure.load_balancer_class:
            body["spec"]["loadBalancerClass"] = exposure.load_balancer_class
    if exposure.kind == MESH:
        body["metadata"]["annotations"] = dict(GLOBAL_SERVICE)
    return body
