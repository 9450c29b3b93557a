"""Test that mesh_connectivity finds all connections of a real mesh working, and reports a broken one."""

import json
from pathlib import Path
from xml.etree import ElementTree

from helpers.mesh import check_connectivity, drop_packets, list_contexts
from helpers.playbooks import kubectl, run_playbook
from helpers.waiting import wait_until
from lab.settings import Lab

SOURCE, TARGET = "k8s-1", "k8s-2"


def list_test_objects(lab: Lab) -> list[str]:
    """Return the names of the Jobs, Pods and Services of the connectivity test that still exist in any cluster."""
    kinds = "jobs,pods,services"
    outputs = [kubectl(lab, name, "get", kinds, "-n", "kb-system", "-o", "name") for name in list_contexts(lab)]
    return [line for text in outputs for line in text.split() if "probe" in line or "connectivity-" in line]


def test_all_connections_work(lab: Lab, tmp_path: Path) -> None:
    report = tmp_path / "mesh.xml"
    variables = json.dumps({"cluster_mesh_connectivity_junit": str(report)})
    result = run_playbook(lab, "playbooks/mesh_connectivity.yml", "-e", variables)
    assert result.code == 0, result.output
    assert set(result.changed.values()) == {0}
    assert "CONNECTIVITY" in result.output and "FAILED" not in result.output
    suite = ElementTree.parse(report).getroot()  # noqa: S314 - we created this file
    assert (suite.get("tests"), suite.get("failures")) == (str(12 * 6 + 4), "0")
    wait_until(lambda: list_test_objects(lab) == [])


def test_measured_values(lab: Lab) -> None:
    result = check_connectivity(lab)
    assert result["healthy"], result["table"]
    values = {(each["source"], each["target"], each["check"]): each["value"] for each in result["checks"]}
    assert values[SOURCE, "all clusters", "global"] == 4
    assert values[SOURCE, TARGET, "packet"] == 1450, "VXLAN needs 50 of 1500 bytes"
    assert 0 < values[SOURCE, TARGET, "round_trip"] < 1000
    assert values[SOURCE, TARGET, "throughput"] > 1


def test_broken_connection_is_reported(lab: Lab) -> None:
    address = lab.node(TARGET).address
    with drop_packets(lab, SOURCE, f"in -s {address}", f"out -d {address}"):
        result = check_connectivity(lab)
    assert result["failed"] and not result["healthy"]
    broken = {(each["source"], each["target"]) for each in result["checks"] if not each["ok"]}
    assert broken - {(SOURCE, "all clusters"), (TARGET, "all clusters")} == {(SOURCE, TARGET), (TARGET, SOURCE)}
    assert f"{SOURCE} -> {TARGET}: Pod to Pod: no answer within 2 s" in result["msg"]
    assert f"{SOURCE} -> control" not in result["msg"]
    wait_until(lambda: list_test_objects(lab) == [])


def test_lost_large_packets_are_reported(lab: Lab) -> None:
    """Check that mesh_connectivity reports a cluster at which only small packets arrive.

    A tunnel whose MTU is too large has that effect.
    """
    with drop_packets(lab, TARGET, "in -p udp --dport 8472 -m length --length 1400:"):
        result = check_connectivity(lab)
    lost = [each for each in result["checks"] if not each["ok"] and each["check"] == "packet"]
    assert {each["target"] for each in lost} == {TARGET}
    assert all("a packet of 1450 bytes is lost, one of 13" in each["reason"] for each in lost)
