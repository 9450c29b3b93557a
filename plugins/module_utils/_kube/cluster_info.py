# Private to this collection.
"""Read what identifies a cluster, how its API server is reached, and the addresses of its nodes."""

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
    """Return the InternalIP addresses of these Nodes, sorted and without duplicates."""
    return unique_sorted(
        entry["address"]
        for node in nodes
        for entry in node["status"].get("addresses") or []
        if entry["type"] == "InternalIP"
    )


def get_ipv4_addresses(nodes: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return the InternalIP addresses of these Nodes that are IPv4, because a mesh uses no others."""
    return [address for address in get_node_addresses(nodes) if ":" not in address]


def get_primary_address(node: Mapping[str, Any]) -> str:
    """Return the first Pod network of a Node, or else its first InternalIP, or "" if it has neither.

    In a dual-stack cluster, the first one has the IP family that Pods and Services use by default.
    """
    addresses = [entry["address"] for entry in node["status"].get("addresses") or [] if entry["type"] == "InternalIP"]
    return next(iter([*(node["spec"].get("podCIDRs") or []), *addresses]), "")


def is_ready(body: Mapping[str, Any]) -> bool:
    """Return whether the condition Ready of a Node or Pod is true.

    The result is False if the object has no such condition.
    """
    return _get_ready_status(body) == "True"


def is_lost(node: Mapping[str, Any]) -> bool:
    """Return whether the kubelet of a Node no longer reports to the API server.

    That is the case if the condition Ready is ``Unknown``. The result is False if the condition is ``False`` or
    missing.
    """
    return _get_ready_status(node) == "Unknown"


def _get_ready_status(body: Mapping[str, Any]) -> str:
    """Return the status of the condition Ready as "True", "False" or "Unknown", or "" without that condition."""
    conditions = body["status"].get("conditions") or []
    return next((str(entry["status"]) for entry in conditions if entry["type"] == "Ready"), "")


def read_service_networks(client: Client) -> dict[str, Any]:
    """Read the networks from which Services get their addresses, and return ``{"service_networks": [CIDR, ...]}``.

    The list of CIDRs is empty before Kubernetes 1.33, which has no API for them. Raises ApiError.
    """
    services = client.list("/apis/networking.k8s.io/v1/servicecidrs")
    return {"service_networks": unique_sorted(network for entry in services for network in entry["spec"]["cidrs"])}


def unique_sorted(values: Iterable[str]) -> list[str]:
    """Return these texts sorted, without duplicates and without the empty text."""
    return sorted(set(values) - {""})


_IN_CLUSTER_SERVER = "https://kubernetes.default.svc:443"
_REFUSED = (401, 403)  # responses to a request that is not permitted


def note_response(client: Client, name: str, responding: set[str]) -> None:
    """Query the API server of this client, and add ``name`` to the set ``responding`` if the server responds.

    A refusal (HTTP 401 or 403) is a response too. A server that tells its version but cannot read the identity from its
    own etcd does not count, and ``name`` is then removed from the set.

    Raises ApiError if the server does not respond. A missing credential or a refused request for the version raises it
    too, but ``name`` may then be in the set.
    """
    try:
        if not client.has_credential:  # ask anonymously first, because the credential plugin may fail or take long
            _require_response(read_version, client.with_token(""))
            responding.add(name)
        read_version(client)
    except ApiError as problem:
        if problem.status in _REFUSED:
            responding.add(name)
        raise
    responding.discard(name)
    _require_response(read_cluster_uid, client)  # unlike the version, this needs the API server's own etcd
    responding.add(name)


def _require_response(request: Callable[[Client], str], client: Client) -> None:
    """Call ``request`` with ``client``, discard its result, and raise its ApiError unless that is HTTP 401 or 403."""
    try:
        request(client)
    except ApiError as problem:
        if problem.status not in _REFUSED:
            raise


def read_cluster_uid(client: Client) -> str:
    """Read the identity of a cluster, which is the UID of its namespace ``kube-system``.

    Raises ApiError.
    """
    uid = client.get(IDENTITY_PATH, missing_ok=False).get("metadata", {}).get("uid")
    if not uid:
        raise ApiError(client.context, "get", describe_path(IDENTITY_PATH), f"{client.server} responds without a UID")
    return str(uid)


def require_cluster_uid(client: Client, expected_uid: str, action: str) -> None:
    """Raise ModuleError if a context leads to another cluster than expected, so that nothing is written there.

    ``action`` names in the message what is refused, such as ``write``. Raises ApiError if the UID cannot be read.
    """
    uid = read_cluster_uid(client)
    if uid != expected_uid:
        raise make_other_cluster_error(client.context, action, expected_uid, uid)


def read_cluster_identity(client: Client) -> dict[str, str]:
    """Read the UID of a cluster, and return it together with the address and the CA of its API server.

    The keys are ``uid`` (of the namespace ``kube-system``), ``server`` and ``ca_hash`` (SHA-256 of the CA certificate).
    Raises ApiError.
    """
    return {"uid": read_cluster_uid(client), **get_server_identity(client)}


def get_server_identity(client: Client) -> dict[str, str]:
    """Return the URL of the API server and the SHA-256 of its CA certificate, from the kubeconfig alone.

    The keys are ``server`` and ``ca_hash``.
    """
    return {"server": client.server, "ca_hash": hashlib.sha256(client.certificate_authority).hexdigest()}


def find_recorded_server(client: Client, recorded: Mapping[str, str]) -> str:
    """Return the recorded URL of an API server if it still leads to that cluster from here, else the kubeconfig's.

    ``recorded`` has ``server``, ``ca_hash`` and ``uid`` from the record of contexts, or is empty. If the URLs differ,
    the identity is read through the recorded one. That sends the credential, so it is only tried if the CA is the same
    and is private. The recorded URL is preferred because a change restarts the operator.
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
    """Return whether a context trusts a CA that signs for anybody.

    That is the case if the context uses the CAs of the system, or if the kubeconfig has a public CA.
    """
    own = _parse_certificates(client.certificate_authority)
    return not own or not own.isdisjoint(_parse_certificates(Path(certifi.where()).read_bytes()))


def _parse_certificates(pem: bytes) -> set[bytes]:
    """Return the base64 text of each certificate in a PEM file, without white space."""
    return set(re.findall(rb"-----BEGINCERTIFICATE-----(.+?)-----END", re.sub(rb"\s", b"", pem)))


def read_version(client: Client) -> str:
    """Read the version of the API server, such as ``v1.33.1``, or raise ApiError."""
    return str(client.get("/version", missing_ok=False).get("gitVersion", ""))


def get_api_endpoint(client: Client, server: str = "") -> dict[str, str]:
    """Return the address and the CA with which others reach the API server of this client.

    The keys are ``server``, which is that of the kubeconfig unless one is given, ``ca`` (base64), and ``tls_name`` if
    the kubeconfig expects another name in the certificate.
    """
    tls_name = client.configuration.tls_server_name
    return {
        "server": server or client.server,
        "ca": base64.b64encode(client.certificate_authority).decode(),
        **({"tls_name": tls_name} if tls_name else {}),
    }


def read_in_cluster_endpoint(client: Client) -> dict[str, str]:
    """Read how a Pod reaches the API server of its own cluster, and return ``server`` and ``ca`` (base64).

    The server is a name, never an address: KubeBlocks 1.0.2 takes a context whose server is exactly ``https://<address
    of the Service kubernetes>:443`` for the cluster that it runs in. KubeBlocks then watches no Pod there, and a
    database with a member there never leaves the phase ``Creating``. Raises ApiError.
    """
    authority = client.get("/api/v1/namespaces/default/configmaps/kube-root-ca.crt", missing_ok=False)
    return {"server": _IN_CLUSTER_SERVER, "ca": base64.b64encode(authority["data"]["ca.crt"].encode()).decode()}
