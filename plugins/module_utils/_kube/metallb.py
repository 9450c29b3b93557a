# Private to this collection.
"""Build the objects that configure MetalLB from the options of a module.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._spec.network import MetallbSpec
from .networks import complete_range
from .ownership import OWN_LABELS

V1 = "metallb.io/v1beta1"
V2 = "metallb.io/v1beta2"
# Options whose fields in MetalLB are not simply the same name in camel case.
_FIELDS = {
    "my_asn": "myASN",
    "peer_asn": "peerASN",
    "router_id": "routerID",
    "ebgp_multi_hop": "ebgpMultiHop",
    "aggregation_length_v6": "aggregationLengthV6",
}


def make_objects(spec: MetallbSpec) -> list[dict[str, Any]]:
    """Return the Kubernetes objects that configure MetalLB as the options of a module say.

    They are, in this order, one IPAddressPool, a BGPPeer for each of ``bgp_peers``, an L2Advertisement if ``layer2`` is
    set, and a BGPAdvertisement for each of ``bgp_advertisements``. So each comes after those that it refers to.
    """
    pool = {
        "addresses": [complete_range(text) for text in spec.addresses],
        "autoAssign": spec.auto_assign,
        "avoidBuggyIPs": spec.avoid_buggy_ips,
    }
    objects = [_make_object(spec, V1, "IPAddressPool", spec.pool, pool)]
    objects += [_make_object(spec, V2, "BGPPeer", peer["name"], _make_spec(peer)) for peer in spec.bgp_peers]
    selected_pools = {"ipAddressPools": [spec.pool]}
    if spec.layer2:
        interfaces = {"interfaces": spec.interfaces} if spec.interfaces else {}
        objects.append(_make_object(spec, V1, "L2Advertisement", spec.pool, selected_pools | interfaces))
    return objects + [
        _make_object(spec, V1, "BGPAdvertisement", entry["name"], selected_pools | _make_spec(entry))
        for entry in spec.bgp_advertisements
    ]


def _make_object(spec: MetallbSpec, version: str, kind: str, name: str, content: Mapping[str, Any]) -> dict[str, Any]:
    """Return one object of MetalLB in the namespace from the options, with the labels of this collection.

    ``version`` is its ``apiVersion``, and ``content`` becomes the ``spec`` of the object.
    """
    metadata = {"namespace": spec.namespace, "name": name, "labels": dict(OWN_LABELS)}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": dict(content)}


def _make_spec(options: Mapping[str, Any]) -> dict[str, Any]:
    """Turn the options that are set, except ``name``, into a spec with MetalLB's field names.

    None, False and an empty list count as not set. The name in ``password_secret`` becomes a reference
    ``{"name": ...}``.
    """
    given = {
        key: value
        for key, value in options.items()
        if key != "name" and value is not None and value is not False and value != []
    }
    spec = {_FIELDS.get(key) or _to_camel_case(key): value for key, value in given.items()}
    if "passwordSecret" in spec:
        spec["passwordSecret"] = {"name": spec["passwordSecret"]}
    return spec


def _to_camel_case(key: str) -> str:
    """Convert a name such as ``hold_time`` to camel case, such as ``holdTime``."""
    first, *rest = key.split("_")
    return first + "".join(word.title() for word in rest)
