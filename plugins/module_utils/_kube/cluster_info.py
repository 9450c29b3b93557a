# Private to this collection.
"""Reads what identifies a cluster and how to reach it."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from .client import IDENTITY_PATH, Client
from .errors import ApiError, describe_path, make_other_cluster_error

with suppress(ImportError):  # the package kubernetes needs it too
    import certifi


def get_node_addresses(nodes: Iterable[Mapping[str, Any]]) -> list[str]:
    """The InternalIP addresses of nodes."""
    return unique_sorted(
        entry["address"]
        for node in nodes
        for entry in node["status"].get("addresses") or []
        if entry["type"] == "InternalIP"
    )


def get_ipv4_addresses(nodes: Iterable[Mapping[str, Any]]) -> list[str]:
    """The same without IPv6, for a mesh."""
    return [address for address in get_node_addresses(nodes) if ":" not in address]


def get_primary_address(node: Mapping[str, Any]) -> str:
    """The first Pod network of a node, else its first InternalIP. In dual-stack clusters, the first has the family that
    Pods and Services use by default."""
    addresses = [entry["address"] for entry in node["status"].get("addresses") or [] if entry["type"] == "InternalIP"]
    return next(iter([*(node["spec"].get("podCIDRs") or []), *addresses]), "")


def is_ready(body: Mapping[str, Any]) -> bool:
    """Whether a node or Pod has the condition Ready."""
    return _get_ready_status(body) == "True"


def is_lost(node: Mapping[str, Any]) -> bool:
    """Whether the kubelet of a node no longer reports to the API server."""
    return _get_ready_status(node) == "Unknown"


def _get_ready_status(body: Mapping[str, Any]) -> str:
    """True, False or Unknown, as text. Empty without the condition."""
    conditions = body["status"].get("conditions") or []
    return next((str(entry["status"]) for entry in conditions if entry["type"] == "Ready"), "")


def read_service_networks(client: Client) -> dict[str, Any]:
    """The networks of Services. Empty before Kubernetes 1.33, which has no API for them."""
    services = client.list("/apis/networking.k8s.io/v1/servicecidrs")
    return {"service_networks": unique_sorted(network for entry in services for network in entry["spec"]["cidrs"])}


def unique_sorted(values: Iterable[str]) -> list[str]:
    return sorted(set(values) - {""})


_IN_CLUSTER_SERVER = "https://kubernetes.default.svc:443"
_REFUSED = (401, 403)  # responses to a request that is not permitted


def note_response(client: Client, name: str, responding: set[str]) -> None:
    """Add the name of a cluster as soon as it is known that its API server responds, which it also does if it refuses a
    request. Raises ApiError if it does not respond, or if there is no credential."""
    try:
        if not client.has_credential:  # its plugin may fail, or take long
            _require_response(read_version, client.with_token(""))
            responding.add(name)
        read_version(client)
    except ApiError as problem:
        if problem.status in _REFUSED:
            responding.add(name)
        raise
    responding.discard(name)
    _require_response(read_cluster_uid, client)  # needs the API server's own etcd
    responding.add(name)


def _require_response(request: Callable[[Client], str], client: Client) -> None:
    """Raises ApiError if the API server does not respond."""
    try:
        request(client)
    except ApiError as problem:
        if problem.status not in _REFUSED:
            raise


def read_cluster_uid(client: Client) -> str:
    """UID of the namespace kube-system, which identifies the cluster."""
    uid = client.get(IDENTITY_PATH, missing_ok=False).get("metadata", {}).get("uid")
    if not uid:
        raise ApiError(client.context, "get", describe_path(IDENTITY_PATH), f"{client.server} responds without a UID")
    return str(uid)


def require_cluster_uid(client: Client, expected_uid: str, action: str) -> None:
    """Raises ModuleError if a context leads to another cluster than expected, so that nothing is written there."""
    uid = read_cluster_uid(client)
    if uid != expected_uid:
        raise make_other_cluster_error(client.context, action, expected_uid, uid)


def read_cluster_identity(client: Client) -> dict[str, str]:
    """UID of kube-system, server address, and SHA-256 of the CA certificate."""
    return {"uid": read_cluster_uid(client), **get_server_identity(client)}


def get_server_identity(client: Client) -> dict[str, str]:
    """Server address and SHA-256 of the CA certificate, from the kubeconfig alone."""
    return {"server": client.server, "ca_hash": hashlib.sha256(client.certificate_authority).hexdigest()}


def find_recorded_server(client: Client, recorded: Mapping[str, str]) -> str:
    """The recorded address of a cluster if it still works from here, else that of the kubeconfig.

    Hosts may know a cluster by different addresses. The operator keeps one of them, because a change restarts it. The
    credential is only sent to the other address if a private CA vouches for it.
    """
    own = get_server_identity(client)
    if not recorded or recorded["server"] == own["server"] or recorded["ca_hash"] != own["ca_hash"]:
        return own["server"]
    try:
        is_same = (
            not trusts_public_ca(client) and read_cluster_uid(client.with_server(recorded["server"])) == recorded["uid"]
        )
    except ApiError:
        is_same = False
    return recorded["server"] if is_same else own["server"]


def trusts_public_ca(client: Client) -> bool:
    """Whether a context trusts a CA that signs for anybody: the system's, or a public one in the kubeconfig."""
    own = _parse_certificates(client.certificate_authority)
    return not own or not own.isdisjoint(_parse_certificates(Path(certifi.where()).read_bytes()))


def _parse_certificates(pem: bytes) -> set[bytes]:
    return set(re.findall(rb"-----BEGINCERTIFICATE-----(.+?)-----END", re.sub(rb"\s", b"", pem)))


def read_version(client: Client) -> str:
    """Version of the API server."""
    return str(client.get("/version", missing_ok=False).get("gitVersion", ""))


def get_api_endpoint(client: Client, server: str = "") -> dict[str, str]:
    """How others reach this API server: ``server`` (the kubeconfig's unless given), ``ca`` (base64), and ``tls_name``
    if its certificate has another name."""
    tls_name = client.configuration.tls_server_name
    return {
        "server": server or client.server,
        "ca": base64.b64encode(client.certificate_authority).decode(),
        **({"tls_name": tls_name} if tls_name else {}),
    }


def read_in_cluster_endpoint(client: Client) -> dict[str, str]:
    """How a Pod reaches the API server of its own cluster: ``server`` and ``ca`` (base64).

    The server is a name, never an address: KubeBlocks 1.0.2 takes a context whose server is exactly ``https://<address
    of the Service kubernetes>:443`` for the cluster that it runs in. It then watches no Pod there, and a database with
    a member there never leaves the phase ``Creating``.
    """
    authority = client.get("/api/v1/namespaces/default/configmaps/kube-root-ca.crt", missing_ok=False)
    return {"server": _IN_CLUSTER_SERVER, "ca": base64.b64encode(authority["data"]["ca.crt"].encode()).decode()}
