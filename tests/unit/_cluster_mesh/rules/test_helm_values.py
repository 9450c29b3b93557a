"""Test the complete values of Cilium's chart for each minor version, and the addresses in the lists of peers."""

import json
import random
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.config import (
    LOAD_BALANCER,
    NATIVE,
    MeshConfig,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.helm_values import (
    MANAGED,
    Settings,
    get_server_names,
    list_peers,
    make_peer,
    make_values,
    select_node_addresses,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.versions import MINORS

RELEASES = {(1, 17): "1.17.18", (1, 18): "1.18.12", (1, 19): "1.19.6", (1, 20): "1.20.0"}
CONFIG = MeshConfig("k8s-1", 1, pod_cidrs=("10.1.0.0/16",))
PEERS = [{"name": "k8s-2", "port": 32379, "ips": ["192.0.2.2"]}, {"name": "k8s-3", "port": 32379, "ips": ["192.0.2.3"]}]
CERTGEN_JOB = {"enabled": True, "method": "cronJob", "schedule": "0 0 1 */4 *"}
# Values that are the same in every minor version.
COMMON_VALUES: dict[str, Any] = {
    "cluster": {"name": "k8s-1", "id": 1},
    "ipam": {
        "mode": "cluster-pool",
        "operator": {"clusterPoolIPv4PodCIDRList": ["10.1.0.0/16"], "clusterPoolIPv4MaskSize": 24},
    },
    "routingMode": "tunnel",
    "tunnelProtocol": "vxlan",
    "kubeProxyReplacement": False,
    "rollOutCiliumPods": True,
    "operator": {"replicas": 2, "rollOutPods": True},
    "certgen": {"generateCA": False},
}
HUBBLE = {"enabled": True, "tls": {"auto": {"method": "cronJob", "schedule": "0 0 1 */4 *"}}}
MESH: dict[str, Any] = {
    "useAPIServer": True,
    "maxConnectedClusters": 255,
    "config": {"enabled": True, "clusters": PEERS},
}
SERVICE = {"type": "NodePort", "nodePort": 32379}
# Minor version → days of certgen's certificates, whether it has cacheTTL, whether it makes Secrets by default.
FEATURES = {
    (1, 17): (1095, False, True),
    (1, 18): (1095, False, True),
    (1, 19): (1095, True, True),
    (1, 20): (365, True, False),
}


def make_for_minor(
    minor: tuple[int, int], *, nodes: int = 3, settings: Settings | None = None, **changed: Any
) -> dict[str, Any]:
    """Return the Helm values for a minor version of Cilium, such as ``(1, 19)``, with these changes of ``CONFIG``."""
    return make_values(replace(CONFIG, version=RELEASES[minor], **changed), nodes, PEERS, settings or Settings())


def test_all_minor_versions_are_tested() -> None:
    assert list(MINORS) == list(FEATURES) == list(RELEASES)


@pytest.mark.parametrize("minor", FEATURES)
def test_values(minor: tuple[int, int]) -> None:
    days, has_cache_ttl, _makes_secrets = FEATURES[minor]
    ttl = {"cacheTTL": "60s"} if has_cache_ttl else {}
    tls = {"auto": {**CERTGEN_JOB, "certValidityDuration": days}}
    mesh = {**MESH, **ttl, "apiserver": {"service": SERVICE, "tls": tls}}
    assert make_for_minor(minor) == {**COMMON_VALUES, "hubble": HUBBLE, "clustermesh": mesh}


@pytest.mark.parametrize("minor", FEATURES)
def test_values_with_managed_certificates(minor: tuple[int, int]) -> None:
    """Check that the chart makes neither Jobs nor Secrets for certificates if this collection manages them."""
    _days, has_cache_ttl, makes_secrets = FEATURES[minor]
    ttl = {"cacheTTL": "60s"} if has_cache_ttl else {}
    tls = {"auto": {"enabled": False}, **({"enableSecrets": False} if makes_secrets else {})}
    mesh = {**MESH, **ttl, "apiserver": {"service": SERVICE, "tls": tls}}
    values = make_for_minor(minor, settings=Settings(MANAGED))
    assert values == {**COMMON_VALUES, "hubble": {"enabled": False}, "clustermesh": mesh}


@pytest.mark.parametrize("minor", FEATURES)
def test_values_are_reproducible(minor: tuple[int, int]) -> None:
    assert json.dumps(make_for_minor(minor)) == json.dumps(make_for_minor(minor))


def test_operator_replicas() -> None:
    assert [make_for_minor((1, 19), nodes=count)["operator"]["replicas"] for count in (1, 2, 3)] == [1, 2, 2]


def test_native_routing() -> None:
    values = make_for_minor((1, 19), routing_mode=NATIVE, native_cidr="10.0.0.0/8")
    assert values["routingMode"] == "native"
    assert values["ipv4NativeRoutingCIDR"] == "10.0.0.0/8"
    assert {"tunnelProtocol", "tunnelPort"} & values.keys() == set()


def test_tunnel_port() -> None:
    assert make_for_minor((1, 19), tunnel_port=8473)["tunnelPort"] == 8473


def test_kube_proxy_replacement() -> None:
    values = make_for_minor((1, 19), kube_proxy_replacement=True, api_server="192.0.2.1:6443")
    assert (values["kubeProxyReplacement"], values["k8sServiceHost"], values["k8sServicePort"]) == (
        True,
        "192.0.2.1",
        6443,
    )


def test_another_registry() -> None:
    """Check that the values name Cilium's images in another registry if one is configured.

    Images are set only in this case, because the chart pins its own by digest.
    """
    settings = Settings(registry="registry.example", digests=False)
    values = make_for_minor((1, 19), settings=settings)
    assert values["image"] == {"repository": "registry.example/cilium/cilium", "useDigest": False}
    assert values["envoy"]["image"]["repository"] == "registry.example/cilium/cilium-envoy"
    assert values["operator"]["image"]["repository"] == "registry.example/cilium/operator"
    assert values["certgen"]["image"]["repository"] == "registry.example/cilium/certgen"
    assert values["clustermesh"]["apiserver"]["image"]["repository"] == "registry.example/cilium/clustermesh-apiserver"
    managed = make_for_minor((1, 19), settings=replace(settings, certificates=MANAGED))
    assert managed["certgen"] == {"generateCA": False}


def test_load_balancer_with_a_dns_name() -> None:
    """Check that a load balancer's DNS name is in the certificate, and that peers use the port of the mesh API."""
    settings = Settings(service_annotations={"example.com/internal": "true"})
    name = "mesh.example.com"
    values = make_for_minor((1, 19), settings=settings, service_type=LOAD_BALANCER, endpoints=(name,))
    mesh_api = values["clustermesh"]["apiserver"]
    assert mesh_api["service"] == {"type": "LoadBalancer", "annotations": {"example.com/internal": "true"}}
    assert mesh_api["tls"]["server"] == {"extraDnsNames": [name]}
    config = replace(CONFIG, service_type=LOAD_BALANCER, endpoints=(name,))
    assert make_peer(config, ["192.0.2.1"]) == {"name": "k8s-1", "port": 2379, "address": name}
    assert get_server_names(config) == [name]


def test_entry_in_the_lists_of_peers() -> None:
    assert make_peer(CONFIG, ["192.0.2.9", "192.0.2.1"]) == {
        "name": "k8s-1",
        "port": 32379,
        "ips": ["192.0.2.1", "192.0.2.9"],
    }
    named = replace(CONFIG, name="one", endpoints=("192.0.2.7",), node_port=32380)
    assert make_peer(named, ["192.0.2.9"]) == {"name": "one", "port": 32380, "ips": ["192.0.2.7"]}
    assert get_server_names(named) == []


def test_list_of_peers_is_sorted_and_without_disconnected_ones() -> None:
    peers = {f"k8s-{number}": {"name": f"c{10 - number}"} for number in range(1, 6)}
    assert [entry["name"] for entry in list_peers(CONFIG, peers)] == ["c5", "c6", "c7", "c8"]
    assert [entry["name"] for entry in list_peers(CONFIG, peers, disconnected=["k8s-3"])] == ["c5", "c6", "c8"]


# Name → the previous nodes, those that are ready now, others that exist, and the expected ones. Each node is a letter.
SELECTIONS = {
    "new cluster": ("", "abcd", "", "abc"),
    "before the network is installed": ("", "", "abcd", "abc"),
    "no nodes": ("", "", "", ""),
    "nodes were added": ("fgh", "abcfgh", "", "fgh"),
    "one of three does not respond": ("abc", "bcd", "a", "abc"),
    "one of three was deleted": ("abc", "bcd", "", "bc"),
    "two of three do not respond": ("abc", "cde", "ab", "cde"),
    "the only one does not respond": ("a", "bc", "a", "bc"),
    "one node, others were added": ("a", "abcd", "", "abc"),
    "one node": ("a", "a", "", "a"),
    "one of two does not respond": ("ab", "b", "a", "ab"),
    "none responds": ("abc", "", "abcd", "abc"),
    "none responds, and one was deleted": ("abc", "", "bcd", "bc"),
    "all were replaced": ("abc", "xyz", "", "xyz"),
}


@pytest.mark.parametrize("name", SELECTIONS)
def test_selection_of_node_addresses(name: str) -> None:
    previous, ready, others, expected = SELECTIONS[name]
    assert "".join(select_node_addresses(previous, ready, ready + others)) == expected


def test_selected_node_addresses_work_and_stay_the_same() -> None:
    generator = random.Random(1)  # noqa: S311 - not for cryptography
    for _ in range(2000):
        current = generator.sample("abcdefgh", generator.randint(1, 8))
        ready = generator.sample(current, generator.randint(0, len(current)))
        selected = select_node_addresses(generator.sample("abcdefgh", generator.randint(0, 3)), ready, current)
        assert {*selected} <= {*current}
        assert 1 <= len(selected) <= 3
        assert len({*selected} & {*ready}) >= min(2, len(ready))
        assert select_node_addresses(selected, ready, current) == selected
