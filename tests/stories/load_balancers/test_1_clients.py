"""Test how members and clients reach an etcd through a real MetalLB, also while a cluster is cut off."""

import json
import re
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from helpers.capture import capturing_lab
from helpers.etcd_clients import Writer, etcdctl, exec_etcdctl, get_metrics, get_services
from helpers.labs import inject_faults
from helpers.load_balancers import (
    DATA_PLANES,
    ENDPOINTS,
    ETCD,
    METALLB,
    PODS,
    await_endpoints,
    client_targets,
    is_in_pool,
    run_with_load_balancers,
)
from helpers.playbooks import SITE, call_module, kubectl, make_contexts, run_module, run_playbook
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab


def test_peer_urls_are_load_balancer_addresses(lab: Lab) -> None:
    members = json.loads(exec_etcdctl(lab, "k8s-1", PODS[0], "member", "list", "-w", "json"))["members"]
    for number, context in enumerate(DATA_PLANES):
        peer = get_services(lab, context)[PODS[number]]
        (ingress,) = peer["status"]["loadBalancer"]["ingress"]
        member = next(member for member in members if member["name"] == PODS[number])
        assert member["peerURLs"] == [f"https://{ingress['ip']}:2380"]
        assert is_in_pool(lab, context, ingress["ip"])
        assert PODS[(number + 1) % 3] not in get_services(lab, context), "a peer Service exists only with its member"


def test_writes_through_each_client_address(lab: Lab) -> None:
    targets = client_targets(await_endpoints(lab, lambda result: sorted(client_targets(result)) == PODS))
    for member, target in targets.items():
        etcdctl(target, "put", f"through/{member}", target, lab=lab)
    for target in targets.values():
        assert etcdctl(target, "get", "--prefix", "through/", "--print-value-only", lab=lab).split() == [
            targets[member] for member in PODS
        ]


def test_advertised_urls_work_in_every_cluster(lab: Lab) -> None:
    for context, pod in zip(DATA_PLANES, PODS, strict=True):
        statuses = json.loads(exec_etcdctl(lab, context, pod, "endpoint", "status", "--cluster", "-w", "json"))
        assert len(statuses) == 3
        assert len({entry["Status"]["header"]["member_id"] for entry in statuses}) == 3


def test_endpoints_are_reachable_from_all_vantages(lab: Lab) -> None:
    def is_complete(result: dict[str, Any]) -> bool:
        addresses = [address for endpoint in result["endpoints"] for address in endpoint["addresses"]]
        times = [milliseconds for address in addresses for milliseconds in address["reached"].values()]
        leaders = [endpoint["leader"] for endpoint in result["endpoints"]].count(True)
        has_tls = all(address["protocol"].startswith("tls, 7") for address in addresses)  # hundreds of days left
        return result["problems"] == [] and None not in times and leaders == 1 and has_tls

    result = await_endpoints(lab, is_complete)
    assert {vantage: entry["method"] for vantage, entry in result["vantages"].items()} == {
        "host": "host",
        "control": "probe",
        **dict.fromkeys(DATA_PLANES, "member"),
    }
    assert [endpoint["leader"] for endpoint in result["endpoints"]] == [True, False, False]
    for endpoint in result["endpoints"]:
        for address in endpoint["addresses"]:
            assert set(address["reached"]) == {"host", "control", *DATA_PLANES}


def test_client_port_on_internet_must_be_accepted(lab: Lab) -> None:
    def list_ports() -> list[int]:
        return [port["port"] for port in get_services(lab, "k8s-1")[PODS[0]]["spec"]["ports"]]

    options = {"kubeconfig": str(lab.kubeconfig), "context": "k8s-1", "contexts": make_contexts(lab), **ETCD}
    options |= {"exposure": "load_balancer", "peer_scope": "internet"}
    assert list_ports() == [2380, 2379]
    closed = call_module("etcd_services", options)
    assert closed["changed"]
    assert "port 2379 is not opened on the peer Service etcd-etcd-0" in closed["warnings"][0]
    assert list_ports() == [2380]
    assert not call_module("etcd_services", options)["changed"]
    accepted = options | {"accept": ["exposure.client_port_internet"]}
    assert run_module(lab, "etcd_services", accepted, plugin="module")["changed"]
    assert list_ports() == [2380, 2379]
    assert not run_module(lab, "etcd_services", options | {"peer_scope": "internal"}, plugin="module")["changed"]


def test_second_run_changes_nothing(lab: Lab, inventory: Path) -> None:
    repeated = run_with_load_balancers(lab, inventory)
    assert repeated.code == 0, repeated.output
    assert set(repeated.changed.values()) == {0}, repeated.output
    for context in DATA_PLANES:
        for name in ("metallb-controller", "metallb-speaker"):
            kind = "daemonset" if name.endswith("speaker") else "deployment"
            log = kubectl(lab, context, "logs", "-n", METALLB, f"{kind}/{name}", "--all-containers")
            assert "forbidden" not in log.lower()


def test_nothing_to_repair(lab: Lab, inventory: Path) -> None:
    """Check that ``repair`` changes nothing in a healthy etcd behind load balancers.

    Each member has a Service only in its own cluster, so that Service does not count as missing in the others.
    """
    repaired = run_playbook(lab, "playbooks/repair.yml", inventory=inventory)
    assert repaired.code == 0 and set(repaired.changed.values()) == {0}, repaired.output


def test_client_exposure_can_be_changed_without_affecting_members(lab: Lab, inventory: Path) -> None:
    peers = {
        f"{get_services(lab, context)[pod]['status']['loadBalancer']['ingress'][0]['ip']}:2379"
        for context, pod in zip(DATA_PLANES, PODS, strict=True)
    }
    metrics_before = {peer: get_metrics(lab, peer) for peer in peers}
    services_before = list_services(lab)
    only_endpoints = (SITE, "--tags", "endpoints")
    node_ports = run_with_load_balancers(lab, inventory, *only_endpoints, endpoints_client_exposure="node_port")
    assert node_ports.code == 0, node_ports.output
    # The certificate gets the addresses of the nodes, in a task for the first host.
    assert node_ports.changed == {"control": 0, "k8s-1": 2, "k8s-2": 1, "k8s-3": 1}
    result = await_endpoints(lab, lambda result: sorted(client_targets(result, "node_port")) == PODS)
    targets = client_targets(result, "node_port")
    assert {target.partition(":")[0] for target in targets.values()} == {
        lab.node(context).address for context in DATA_PLANES
    }
    for member, target in targets.items():
        etcdctl(target, "put", f"port/{member}", target, lab=lab)
    closed = run_with_load_balancers(lab, inventory, *only_endpoints, endpoints_client_exposure="none")
    assert closed.code == 0, closed.output
    assert list_services(lab) == {
        context: sorted({name for name in names if not re.search("client|any", name)})
        for context, names in services_before.items()
    }
    restored = run_with_load_balancers(lab, inventory)
    assert restored.code == 0, restored.output
    assert list_services(lab) == services_before
    assert {peer: get_metrics(lab, peer) for peer in peers} == metrics_before


def test_network_shows_no_key(lab: Lab) -> None:
    """Check that a key that is written to etcd never appears in the packets of the lab's network.

    The addresses of these peers were only known after their first certificate had been issued.
    """
    targets = client_targets(await_endpoints(lab, lambda result: result["problems"] == []))
    with capturing_lab(lab, "planted-key", "planted-in-the-open") as capture:
        for host, _colon, port in (target.rpartition(":") for target in targets.values()):
            with socket.create_connection((host, int(port)), 10) as plain:
                plain.sendall(b"planted-in-the-open")
            etcdctl(f"{host}:{port}", "put", "planted-key", host, lab=lab)
    assert capture.found == {"planted-in-the-open"}


def list_services(lab: Lab) -> dict[str, list[str]]:
    """Return the sorted names of the Services in the etcd's namespace, by data plane."""
    return {context: sorted(get_services(lab, context)) for context in DATA_PLANES}


def test_rendered_files_only_change_with_the_members(lab: Lab, inventory: Path, tmp_path: Path) -> None:
    options = {"endpoints_render": ["env", "haproxy"], "endpoints_directory": str(tmp_path)}
    result = run_with_load_balancers(lab, inventory, ENDPOINTS, **options)
    assert result.code == 0, result.output
    assert result.changed["control"] > 0
    # The files name the leader, so the first run after an election changes them, and the second does not.
    repeated = [run_with_load_balancers(lab, inventory, ENDPOINTS, **options) for _try in range(2)]
    assert {"control": 0} in [result.changed for result in repeated], repeated[-1].output


@pytest.fixture
def proxy(lab: Lab, inventory: Path, tmp_path: Path) -> Iterator[str]:
    """Start HAProxy with the configuration that ``endpoints`` renders, and provide its address as ``HOST:PORT``.

    HAProxy listens on the loopback interface, and knows all three members.
    """
    with socket.create_server(("127.0.0.1", 0)) as unused:
        bind = f"127.0.0.1:{unused.getsockname()[1]}"
    options = {"endpoints_render": ["haproxy", "env"], "endpoints_directory": str(tmp_path), "endpoints_bind": bind}

    def has_all_members() -> bool:
        result = run_with_load_balancers(lab, inventory, ENDPOINTS, **options)
        assert result.code == 0, result.output
        return (tmp_path / "etcd.env").read_text().count("https://") == 3

    wait_until(has_all_members)
    command = ["/usr/sbin/haproxy", "-db", "-f", str(tmp_path / "haproxy.cfg")]
    with (tmp_path / "log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            yield bind
        finally:
            process.terminate()
            process.wait(10)


def list_unreachable(result: dict[str, Any]) -> list[str]:
    """Return the contexts of the members that were not reached, from a result of database_endpoints."""
    return [endpoint["context"] for endpoint in result["endpoints"] if not endpoint["reached"]]


def test_writes_through_haproxy_while_the_leader_is_disconnected(
    lab: Lab, proxy: str, capsys: pytest.CaptureFixture[str]
) -> None:
    result = await_endpoints(lab, lambda result: any(endpoint["leader"] for endpoint in result["endpoints"]))
    leader = next(endpoint["context"] for endpoint in result["endpoints"] if endpoint["leader"])
    with Writer(proxy, "write-check/", lab=lab) as writer:
        wait_until(lambda: len(writer.acknowledged) > 20)
        with inject_faults(lab, faults.Fault(leader, "partition")):
            before = len(writer.acknowledged)
            wait_until(lambda: len(writer.acknowledged) > before + 40)
            result = await_endpoints(
                lab, lambda result: list_unreachable(result) == [leader] and result["endpoints"][0]["leader"]
            )
            assert any(problem.startswith(f"{leader} etcd-etcd-") for problem in result["problems"])
            assert result["vantages"][leader]["method"] == "no_answer"
        await_endpoints(lab, lambda result: result["problems"] == [])
        before = len(writer.acknowledged)
        wait_until(lambda: len(writer.acknowledged) > before + 20)
    assert writer.find_lost(proxy) == []
    with capsys.disabled():
        counts = f"{len(writer.acknowledged)} writes acknowledged, none lost, {writer.unacknowledged} unacknowledged"
        print(f"HAProxy, leader disconnected: longest gap {writer.get_longest_gap():.1f} s; {counts}")
