"""Test the addresses of nodes in clusters with IPv4, IPv6 or both, and which CAs count as public."""

import base64
import json
from pathlib import Path
from typing import Any

import certifi
import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import (
    get_ipv4_addresses,
    get_node_addresses,
    get_primary_address,
    trusts_public_ca,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig

END = "-----END CERTIFICATE-----\n"
PUBLIC = Path(certifi.where()).read_text().split(END)[0].partition("-----BEGIN")
PUBLIC_CA = f"-----BEGIN{PUBLIC[2]}{END}".encode()
PRIVATE_CA = certificates.create_ca("kubernetes")["ca.crt"]


def make_node(*addresses: str, networks: list[str] | None = None) -> dict[str, Any]:
    """Return a Node with these internal IP addresses, and with ``networks`` as its Pod networks."""
    entries = [{"type": "Hostname", "address": "node"}, *({"type": "InternalIP", "address": one} for one in addresses)]
    return {"spec": {"podCIDRs": networks} if networks else {}, "status": {"addresses": entries}}


NODES = {
    "": {"spec": {}, "status": {}},
    "10.0.0.1": make_node("10.0.0.1", "fd00::1"),
    "fd00::1": make_node("fd00::1", "10.0.0.1"),
    "fd01::/64": make_node("10.0.0.1", networks=["fd01::/64", "10.1.0.0/24"]),
}


@pytest.mark.parametrize("expected", NODES)
def test_primary_address(expected: str) -> None:
    assert get_primary_address(NODES[expected]) == expected


def test_addresses_for_a_mesh() -> None:
    nodes = [make_node("10.0.0.2", "2001:db8::2"), make_node("2001:db8::1", "10.0.0.1")]
    assert get_node_addresses(nodes) == ["10.0.0.1", "10.0.0.2", "2001:db8::1", "2001:db8::2"]
    assert get_ipv4_addresses(nodes) == ["10.0.0.1", "10.0.0.2"]


@pytest.mark.parametrize(
    ("authority", "expected"),
    [(b"", True), (PRIVATE_CA, False), (PUBLIC_CA, True), (PRIVATE_CA + PUBLIC_CA, True)],
    ids=["the system's", "private", "public", "both"],
)
def test_public_cas(tmp_path: Path, authority: bytes, expected: bool) -> None:
    cluster = {"server": "https://127.0.0.1:1"}
    if authority:
        cluster["certificate-authority-data"] = base64.b64encode(authority).decode()
    kubeconfig = {
        "clusters": [{"name": "one", "cluster": cluster}],
        "users": [{"name": "one", "user": {"token": "x"}}],
        "contexts": [{"name": "one", "context": {"cluster": "one", "user": "one"}}],
    }
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(kubeconfig))
    assert trusts_public_ca(Client(ClientConfig("one", str(path)))) is expected
