# Private to this collection.
"""Refuse the changes of an existing Cluster that would damage its etcd.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._kube.errors import ModuleError
from ..._kubeblocks.rules.database import PLACEMENT_ANNOTATION
from .cluster_object import has_tls


def require_safe_change(context: str, observed: Mapping[str, Any] | None, desired: Mapping[str, Any]) -> None:
    """Raise ModuleError if changing a Cluster would move, duplicate or disconnect the members of its etcd.

    The placement, the number of replicas, the type of the peer Services and the annotations of their load balancers
    must stay. A Cluster without a component ``etcd`` is refused too. ``observed`` is None for a new Cluster, which
    always passes. ``context`` is only for the message.
    """
    if observed is None:
        return
    metadata = observed["metadata"]
    prefix = f"{context}: cannot change Cluster {metadata['namespace']}/{metadata['name']}"
    old = metadata.get("annotations", {}).get(PLACEMENT_ANNOTATION, "")
    new = desired["metadata"]["annotations"][PLACEMENT_ANNOTATION]
    if old != new:
        raise ModuleError(
            f"{prefix}: its members are placed on {old or 'no contexts'}, but {new} was requested. Another "
            "placement would start duplicate members. Set etcd_placement to the current value."
        )
    replicas = {
        component["name"]: component.get("replicas") for component in observed["spec"].get("componentSpecs", [])
    }
    desired_replicas = desired["spec"]["componentSpecs"][0]["replicas"]
    if "etcd" not in replicas:
        raise ModuleError(
            f"{prefix}: it has no component etcd (it has: {', '.join(sorted(replicas)) or 'none'}), so it is "
            "another database. Set etcd_name to another name."
        )
    if replicas["etcd"] != desired_replicas:
        raise ModuleError(
            f"{prefix}: replicas is {replicas['etcd']}, but {desired_replicas} was requested. Changing the "
            "number of replicas does not add or remove etcd members correctly across clusters. Set etcd_replicas "
            "to the current value."
        )
    service_types = [_get_peer_service_type(body) for body in (observed, desired)]
    if service_types[0] != service_types[1]:
        raise ModuleError(
            f"{prefix}: its peer Services have type {service_types[0]}, but {service_types[1]} was requested. The "
            "members know each other by these addresses, so all would lose contact at once. Set "
            "kubeblocks_network to the current value."
        )
    if service_types[0] == "LoadBalancer":
        _require_same_annotations(prefix, observed, desired)


def require_same_tls(observed: Mapping[str, Any] | None, desired: Mapping[str, Any]) -> None:
    """Raise ModuleError if an existing etcd would gain or lose TLS, or get its certificates from elsewhere.

    The members know each other by their URLs, which contain the scheme. ``observed`` and ``desired`` are Clusters.
    ``observed`` is None for a new Cluster, which always passes.
    """
    if observed is None or _get_issuer(observed) == _get_issuer(desired):
        return
    if not has_tls(observed):
        state = "no TLS, so every Pod that reaches it can read and change it"
        cure = "set etcd_tls to false"
    elif has_tls(desired):
        state = "certificates that this collection has not made"
        cure = "remove it from the inventory"
    else:
        state = "TLS"
        cure = "set etcd_tls to true"
    raise ModuleError(
        f"{observed['metadata']['namespace']}/{observed['metadata']['name']} is left as it is: it has {state}, and "
        f"that cannot be changed. To keep it, {cure}. Or move its data to a new etcd with backup and restore."
    )


def _get_issuer(cluster: Mapping[str, Any]) -> Any:
    """Return the ``issuer`` of the certificates in an etcd's Cluster, or None if the etcd has no TLS."""
    issuers = [each.get("issuer") for each in cluster["spec"].get("componentSpecs") or [] if each["name"] == "etcd"]
    return issuers[0] if has_tls(cluster) else None


def _require_same_annotations(prefix: str, observed: Mapping[str, Any], desired: Mapping[str, Any]) -> None:
    """Raise ModuleError if the annotations of the members' load balancers would change.

    ``observed`` and ``desired`` are Clusters, and ``prefix`` is the beginning of the error message. With other
    annotations, a cloud may recreate the load balancers with new addresses, for all members at once.
    """
    old, new = (_get_peer_service(body).get("annotations") or {} for body in (observed, desired))
    differing = sorted(key for key in {*old, *new} if old.get(key) != new.get(key))
    if differing:
        raise ModuleError(
            f"{prefix}: the load balancers of its peers would get other annotations ({', '.join(differing)}). A "
            "cloud may then change their addresses, and the members would lose contact. Set kubeblocks_clouds, "
            "etcd_peer_scope and etcd_peer_annotations to the current values."
        )


def _get_peer_service(cluster: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the entry ``peer`` of the etcd's ``services`` in a Cluster, or an empty dictionary."""
    component = next(entry for entry in cluster["spec"]["componentSpecs"] if entry["name"] == "etcd")
    return next((entry for entry in component.get("services", []) if entry["name"] == "peer"), {})


def _get_peer_service_type(cluster: Mapping[str, Any]) -> str:
    """Return the type of the peer Services in an etcd's Cluster, which is ``ClusterIP`` by default."""
    return _get_peer_service(cluster).get("serviceType") or "ClusterIP"
