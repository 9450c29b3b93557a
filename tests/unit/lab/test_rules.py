"""Test the lab's addresses, packet rules, service mirror and installation of packages."""

import ipaddress
import itertools
import os
import re
import stat
import subprocess
from pathlib import Path
from typing import Any

import pytest

from lab import system
from lab.faults import KINDS, Fault
from lab.firewall import node_rules
from lab.service_mirror import GLOBAL, MANAGER, SHARED, desired_slices, exported_slices
from lab.settings import (
    API_PORT,
    MAX_DATA_PLANES,
    MAX_RANGE,
    STATE_ROOT,
    Lab,
    LabError,
    host_network,
    write_atomically,
)

# Settings

# Message → invalid options of a lab.
INVALID_OPTIONS: dict[str, dict[str, Any]] = {
    "name '': use 1 to 8 lower-case letters and digits, a letter first": {"name": ""},
    "name 'Lab': use": {"name": "Lab"},
    "name '1lab': use": {"name": "1lab"},
    "name 'my-lab': use": {"name": "my-lab"},
    "name 'lab\\n': use": {"name": "lab\n"},
    "name 'ninechars': use": {"name": "ninechars"},
    "range -1: use 0 to 7, one for each lab": {"range": -1},
    "range 8: use 0 to 7": {"range": MAX_RANGE + 1},
    "0 data planes: use 1 to 14": {"data_planes": 0},
    "15 data planes: use 1 to 14": {"data_planes": MAX_DATA_PLANES["pods"] + 1},
    "21 data planes: use 1 to 20": {"data_planes": MAX_DATA_PLANES["servers"] + 1, "profile": "servers"},
    "profile 'vm': use pods or api or servers": {"profile": "vm"},
}


def all_labs() -> list[Lab]:
    """Return one lab for every range of addresses, each with the maximum number of data planes."""
    return [Lab(f"lab{number}", range=number, data_planes=MAX_DATA_PLANES["pods"]) for number in range(MAX_RANGE + 1)]


@pytest.mark.parametrize("message", INVALID_OPTIONS)
def test_invalid_options(message: str) -> None:
    with pytest.raises(LabError, match=rf"^cannot describe the lab: {re.escape(message)}"):
        Lab(**INVALID_OPTIONS[message])


def test_all_problems_are_reported() -> None:
    with pytest.raises(LabError, match=r"name '': .*; range 9: .*; 99 data planes: .*; profile 'x': "):
        Lab("", range=9, data_planes=99, profile="x")


def test_networks_of_all_labs_do_not_overlap() -> None:
    nodes = [node for lab in all_labs() for node in lab.nodes]
    texts = [text for node in nodes for text in (node.pod_network, node.service_network)]
    networks = [ipaddress.ip_network(text) for text in texts] + [host_network(lab.range) for lab in all_labs()]
    assert len(networks) == 8 * (15 * 2 + 1)
    ends = sorted((int(network[0]), int(network[-1])) for network in networks)
    assert all(last < first for (_, last), (first, _) in itertools.pairwise(ends))
    assert all(network.is_private for network in networks)


def test_addresses_of_a_lab() -> None:
    addresses = [(node.address, node.pod_network, node.api_service) for node in Lab(range=1, data_planes=1).nodes]
    assert addresses == [("172.31.249.10", "10.32.0.0/16", "10.48.0.1"), ("172.31.249.11", "10.33.0.0/16", "10.49.0.1")]


def test_addresses_are_unique_and_in_their_network() -> None:
    for lab in all_labs():
        addresses = [lab.host_address, lab.mesh_address, *(node.address for node in lab.nodes)]
        assert len(set(addresses)) == len(addresses) == 2 + 15
        assert all(ipaddress.ip_address(address) in host_network(lab.range) for address in addresses)
        for node in lab.nodes:
            assert ipaddress.ip_address(node.api_service) in ipaddress.ip_network(node.service_network)
            assert node.server == f"https://{node.address}:{API_PORT}"


def expand_pool(pool: str) -> set[str]:
    """Return all IPv4 addresses of a range such as ``10.0.0.1-10.0.0.8``, including both ends."""
    first, last = map(ipaddress.IPv4Address, pool.split("-"))
    return {str(ipaddress.IPv4Address(number)) for number in range(int(first), int(last) + 1)}


def test_each_cluster_has_eight_load_balancer_addresses() -> None:
    for lab in all_labs():
        pools = [expand_pool(node.pool) for node in lab.nodes if node.pool]
        used = {lab.host_address, lab.mesh_address, *(node.address for node in lab.nodes)}
        assert [len(addresses) for addresses in pools] == [8] * 15
        assert len(used.union(*pools)) == len(used) + 8 * 15
        usable = {str(address) for address in host_network(lab.range).hosts()}
        assert usable >= used.union(*pools)


def test_load_balancer_pools() -> None:
    pools = [node.pool for node in Lab(range=1, data_planes=14, profile="api").nodes]
    assert pools[::14] == ["172.31.249.100-172.31.249.107", "172.31.249.212-172.31.249.219"]
    servers = Lab(data_planes=MAX_DATA_PLANES["servers"], profile="servers")
    assert {node.pool for node in servers.nodes} == {None}


def test_names_of_all_labs_are_unique() -> None:
    labs = all_labs()
    nodes = [node for lab in labs for node in lab.nodes]
    interfaces = [node.uplink for node in nodes] + [lab.bridge for lab in labs]
    namespaces = [node.namespace for node in nodes] + [lab.mesh_namespace for lab in labs]
    cgroups = [node.cgroup for node in nodes] + [lab.mesh_cgroup for lab in labs]
    folders = [node.folder for node in nodes] + [lab.folder for lab in labs]
    for names in (interfaces, namespaces, cgroups, folders):
        assert len({*names}) == len(names)
    assert max(map(len, interfaces)) <= 15
    assert all(STATE_ROOT in folder.parents for folder in folders)
    assert all(node.volumes.is_relative_to(node.data) and node.data.parent == node.folder for node in nodes)


def test_nodes_by_name() -> None:
    lab = Lab("x", range=1, data_planes=2)
    assert [node.name for node in lab.nodes] == ["control", "k8s-1", "k8s-2"]
    assert [lab.node(node.name) for node in lab.nodes] == list(lab.nodes)
    with pytest.raises(LabError, match=r"no context 'k8s-3' in lab 'x': it has control, k8s-1, k8s-2$"):
        lab.node("k8s-3")


def test_shared_identity() -> None:
    assert len({node.zone for node in Lab().nodes}) == 4
    assert {node.zone for node in Lab(own_identity=False).nodes} == {"zone-0"}


def test_write_atomically(tmp_path: Path) -> None:
    path = tmp_path / "file"
    for text, mode in (("one", 0o600), ("two, and longer", 0o644)):
        write_atomically(path, text, mode)
        assert path.read_text() == text
        assert stat.S_IMODE(path.stat().st_mode) & ~mode == 0
    assert list(tmp_path.iterdir()) == [path]


# Packets

RULE = re.compile(
    r"(?P<negated>! )?(?P<tcp>-p tcp )?"
    r"(?:-m tcp ! --dport (?P<dport>\d+) -m tcp ! --sport (?P<sport>\d+) )?-j (?P<target>\w+).*"
)


def filter_packet(rules: dict[str, list[str]], direction: str, protocol: str, *, dport: int, sport: int) -> str:
    """Evaluate the rules for a packet as iptables would, and return ``DROP``, ``NFQUEUE`` or ``ACCEPT``.

    ``direction`` is ``in`` for a packet to a node, and ``out`` for a packet from it.
    """
    chains = {"in": ["LAB-IN", "LAB-API"], "out": ["LAB-OUT"]}[direction]
    verdict = "ACCEPT"
    for chain in chains:
        if chain == "LAB-API" and (protocol, dport) != ("tcp", API_PORT):
            continue  # the hook sends only these packets to the chain
        for rule in rules[chain]:
            match = RULE.fullmatch(rule)
            assert match, rule
            wrong_protocol = match["tcp"] and (protocol == "tcp") is bool(match["negated"])
            if wrong_protocol or (match["dport"] and (dport == int(match["dport"]) or sport == int(match["sport"]))):
                continue
            if match["target"] == "DROP":
                return "DROP"
            verdict = match["target"]
            break
    return verdict


def get_expected_verdict(faults: set[tuple[str, str]], direction: str, protocol: str, *, dport: int, sport: int) -> str:
    """Return what must happen to a packet under these faults: ``DROP``, ``NFQUEUE`` or ``ACCEPT``.

    Each fault is a pair of its kind and its direction. This is the model with which the rules are compared.
    """
    kinds = {how for how, _ in faults}
    is_api = protocol == "tcp" and API_PORT in (dport, sport)
    is_api_request = direction == "in" and protocol == "tcp" and dport == API_PORT
    opposite = {"in": "out", "out": "in"}[direction]
    is_lost = "partition" in kinds or ("asymmetric", opposite) in faults or ("data" in kinds and not is_api)
    if is_lost or ("api" in kinds and is_api_request):
        return "DROP"
    return "NFQUEUE" if "slow" in kinds else "ACCEPT"


def test_packet_rules_of_all_faults() -> None:
    single = [(how, "") for how in KINDS if how != "asymmetric"] + [("asymmetric", "in"), ("asymmetric", "out")]
    packets = [(API_PORT, 40000), (40000, API_PORT), (2380, 40000), (40000, 2380)]
    for size in range(4):
        for faults in itertools.combinations(single, size):
            rules = node_rules(faults)
            for direction, protocol, (dport, sport) in itertools.product(("in", "out"), ("tcp", "udp"), packets):
                verdict = filter_packet(rules, direction, protocol, dport=dport, sport=sport)
                expected = get_expected_verdict(set(faults), direction, protocol, dport=dport, sport=sport)
                assert verdict == expected, (faults, direction, protocol, dport, sport)


def test_the_order_of_faults_does_not_matter() -> None:
    faults = [("slow", ""), ("data", ""), ("asymmetric", "out")]
    assert len({str(node_rules(order)) for order in itertools.permutations(faults)}) == 1
    assert node_rules([("slow", "out"), ("data", "in")]) == node_rules([("slow", ""), ("data", "")])
    assert node_rules([]) == {"LAB-IN": [], "LAB-OUT": [], "LAB-API": []}


def test_fault_as_text() -> None:
    assert str(Fault("k8s-1", "api", done=True)) == "api"
    assert str(Fault("k8s-1", "asymmetric", "out", done=True)) == "asymmetric (out passes)"
    assert str(Fault("k8s-1", "wipe")) == "wipe, unfinished: run lab heal k8s-1"


# The service mirror

Slices = dict[tuple[str, str], list[dict[str, Any]]]


def make_service(name: str, annotations: dict[str, str] | None = None) -> dict[str, Any]:
    """Return a Service in the namespace ``etcd`` that has only this name and these annotations."""
    return {"metadata": {"namespace": "etcd", "name": name} | ({"annotations": annotations} if annotations else {})}


def make_slice(service: str, *addresses: str, manager: str = "endpointslice-controller.k8s.io") -> dict[str, Any]:
    """Return an EndpointSlice of a Service with these ready addresses, which belongs to the controller ``manager``."""
    labels = {"kubernetes.io/service-name": service, "endpointslice.kubernetes.io/managed-by": manager}
    return {
        "metadata": {"namespace": "etcd", "name": f"{service}-x", "labels": labels, "uid": "1"},
        "addressType": "IPv4",
        "endpoints": [
            {"addresses": [address], "conditions": {"ready": True}, "nodeName": "n"} for address in addresses
        ],
        "ports": [{"name": "peer", "port": 2380}],
    }


# Name → annotations of the Service, whether it is global, whether its backends are exported.
SERVICES: dict[str, tuple[dict[str, str], bool, bool]] = {
    "plain": ({}, False, False),
    "global": ({GLOBAL: "true"}, True, True),
    "global in capitals": ({GLOBAL: "True"}, False, False),
    "not global": ({GLOBAL: "false"}, False, False),
    "global and not shared": ({GLOBAL: "true", SHARED: "false"}, True, False),
    "global and shared": ({GLOBAL: "true", SHARED: "true"}, True, True),
    "shared and not global": ({SHARED: "true"}, False, False),
}


@pytest.mark.parametrize("name", SERVICES)
def test_exported_slices(name: str) -> None:
    annotations, is_global, is_exported = SERVICES[name]
    own, other = make_slice("one", "10.1.0.1"), make_slice("two", "10.1.0.9")
    mirrored = make_slice("one", "10.2.0.1", manager=MANAGER)
    exported = exported_slices([make_service("one", annotations), make_service("two")], [own, mirrored, other])
    assert exported == ({("etcd", "one"): [own] if is_exported else []} if is_global else {})


def test_desired_slices() -> None:
    exported: dict[str, Slices] = {
        "k8s-1": {("etcd", "one"): [make_slice("one", "10.1.0.1")], ("etcd", "two"): [make_slice("two", "10.1.0.2")]},
        "k8s-2": {("etcd", "one"): [make_slice("one", "10.2.0.1"), make_slice("one", "10.2.0.2")]},
        "k8s-3": {("etcd", "one"): [make_slice("one")], ("other", "one"): [make_slice("one", "10.3.0.9")]},
        "control": {},
    }
    desired = {context: desired_slices(context, exported) for context in exported}
    addresses = {
        context: {name: slices["endpoints"][0]["addresses"] for (_, name), slices in bodies.items()}
        for context, bodies in desired.items()
    }
    from_second = {"one-mesh-k8s-2-0": ["10.2.0.1"], "one-mesh-k8s-2-1": ["10.2.0.2"]}
    assert addresses == {
        "k8s-1": from_second,
        "k8s-2": {"one-mesh-k8s-1-0": ["10.1.0.1"]},
        "k8s-3": {"one-mesh-k8s-1-0": ["10.1.0.1"], **from_second},
        "control": {},
    }
    body = desired["k8s-2"]["etcd", "one-mesh-k8s-1-0"]
    assert body["endpoints"] == [{"addresses": ["10.1.0.1"], "conditions": {"ready": True}}]
    assert body["ports"] == [{"name": "peer", "port": 2380}]
    assert body["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"] == MANAGER
    without_ports = {("etcd", "one"): [{**make_slice("one", "10.1.0.1"), "ports": None}]}
    assert desired_slices("a", {"a": {("etcd", "one"): []}, "b": without_ports})["etcd", "one-mesh-b-0"]["ports"] == []
    # Mirrored slices are not exported again.
    assert exported_slices([make_service("one", {GLOBAL: "true"})], [body]) == {("etcd", "one"): []}


# Packages


def run_policy(policy: Path) -> int:
    """Run a ``policy-rc.d`` as Debian does before it starts a service, and return the exit code.

    The code 0 allows the start, and 101 forbids it.
    """
    return subprocess.run([policy, "haproxy", "start"], check=False).returncode


def test_no_service_starts_during_an_installation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    policy = tmp_path / "policy-rc.d"
    monkeypatch.setattr(system, "POLICY", policy)
    with system.no_services_started():
        assert run_policy(policy) == 101
        text = policy.read_text()
    assert not policy.exists()
    policy.write_text(text.replace(f"/proc/{os.getpid()} ", "/proc/gone "))  # as after a killed build
    policy.chmod(0o755)
    assert run_policy(policy) == 0


def test_existing_policy_is_kept(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    policy = tmp_path / "policy-rc.d"
    policy.write_text("existing")
    monkeypatch.setattr(system, "POLICY", policy)
    with system.no_services_started():
        pass
    assert policy.read_text() == "existing"
