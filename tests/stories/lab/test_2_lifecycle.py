"""Test ``lab up`` and ``lab down`` when they are repeated, with several labs, and after kills."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from helpers.lab_resources import find_new_resources, list_all_resources, list_resources
from helpers.waiting import wait_until
from lab.build import unpacked
from lab.build.images import archives
from lab.cluster import machine
from lab.cluster.api import Api
from lab.settings import Lab, Node, cache_root, load

RunLab = Callable[..., subprocess.CompletedProcess[str]]
NAME, RANGE = "tlife", 5
NO_RESOURCES: dict[str, list[str]] = {
    "processes": [],
    "namespaces": [],
    "links": [],
    "mounts": [],
    "cgroups": [],
    "folders": [],
    "rules": [],
}


@pytest.fixture
def clean(run_lab: RunLab) -> Iterator[None]:
    """Delete the lab of this file before and after the test."""
    run_lab("--name", NAME, "down")
    yield
    deleted = run_lab("--name", NAME, "down")
    assert deleted.returncode == 0, deleted.stderr


def start_lab(run_lab: RunLab, *words: str, name: str = NAME, number: int = RANGE) -> str:
    """Run ``lab up`` for a lab with one data plane, and return its messages, or fail if it does not succeed.

    ``words`` are further arguments, and ``number`` is the address range of the lab.
    """
    started = run_lab("--name", name, "up", "--range", str(number), "--data-planes", "1", *words)
    assert started.returncode == 0, started.stderr
    return started.stderr


def load_lab() -> Lab:
    """Return the saved settings of the lab of this file, and fail if that lab does not exist."""
    lab = load(NAME)
    assert lab is not None
    return lab


def get_pids() -> dict[str, dict[str, int]]:
    """Return the PIDs that the supervisors of the lab report, by context and then by the name of the program."""
    pids = {}
    for node in load_lab().nodes:
        states = machine.supervisor(node).states()
        assert states
        pids[node.name] = {name: state["pid"] for name, state in states.items()}
    return pids


def read_nodes() -> list[dict[str, Any]]:
    """Return the Node object of each cluster of the lab."""
    return [Api(node).get(f"/api/v1/nodes/{node.name}") for node in load_lab().nodes]


@pytest.mark.usefixtures("clean")
def test_lab_with_pods_is_created_and_deleted(run_lab: RunLab) -> None:
    before = list_all_resources()
    assert list_resources(NAME, RANGE) == NO_RESOURCES
    start_lab(run_lab)
    resources = list_resources(NAME, RANGE)
    assert all(resources[kind] for kind in ("processes", "namespaces", "links", "cgroups", "folders")), resources
    nodes = read_nodes()
    for field, path in (("machineID", "/etc/machine-id"), ("bootID", "/proc/sys/kernel/random/boot_id")):
        ids = {node["status"]["nodeInfo"][field] for node in nodes}
        assert len(ids) == len(nodes)
        assert Path(path).read_text().strip() not in ids
    assert len({node["metadata"]["labels"]["topology.kubernetes.io/zone"] for node in nodes}) == len(nodes)
    for node in load_lab().nodes:
        _check_unpacked_images(node)
    assert run_lab("--name", NAME, "down").returncode == 0
    assert list_resources(NAME, RANGE) == NO_RESOURCES
    assert find_new_resources(before) == {}


def _check_unpacked_images(node: Node) -> None:
    """Check that a node has all its images unpacked, and shares their files with the other nodes.

    The files are shared as hard links, if they are on the same disk. Each node has its own ``*.db`` files.
    """
    store = node.data / unpacked.STORE
    assert {path.stat().st_nlink for path in store.rglob("*.db")} == {1}
    blobs = [path for path in store.rglob("blobs/sha256/*") if path.stat().st_size]
    if cache_root().stat().st_dev == store.stat().st_dev:
        assert all(path.stat().st_nlink > len(load_lab().nodes) for path in blobs) and blobs
    names = {archive.parent.name for archive in archives(node.network)}
    assert names == {path.name for path in (node.data / unpacked.MARKS).iterdir()}


@pytest.mark.usefixtures("clean")
def test_nodes_with_shared_identity(run_lab: RunLab) -> None:
    start_lab(run_lab, "--shared-identity")
    nodes = read_nodes()
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    assert {node["status"]["nodeInfo"]["bootID"] for node in nodes} == {boot_id}
    assert len({node["metadata"]["labels"]["topology.kubernetes.io/zone"] for node in nodes}) == 1


@pytest.mark.usefixtures("clean")
def test_running_lab(run_lab: RunLab) -> None:
    """Check a repeated ``lab up``, refused settings, a second lab, and the restart of killed processes.

    These checks share one lab, because starting a lab takes long.
    """
    start_lab(run_lab, "--profile", "api")
    before = get_pids()
    assert "everything runs already" in start_lab(run_lab, "--profile", "api")
    assert get_pids() == before

    refused = run_lab("--name", NAME, "up", "--range", str(RANGE), "--data-planes", "1", "--profile", "pods")
    assert refused.returncode == 1
    assert f"run lab --name {NAME} down first" in refused.stderr
    refused = run_lab("--name", "tother", "up", "--range", str(RANGE), "--profile", "api")
    assert refused.returncode == 1
    assert f"lab '{NAME}' uses address range {RANGE}: give this one another with --range" in refused.stderr
    assert get_pids() == before

    _check_second_lab(run_lab)
    _check_restart_of_killed_processes(run_lab)


def _check_second_lab(run_lab: RunLab) -> None:
    try:
        start_lab(run_lab, "--profile", "api", name="tside", number=6)
        second = load("tside")
        assert second is not None
        nodes = [*load_lab().nodes, *second.nodes]
        uids = {Api(node).get("/api/v1/namespaces/kube-system")["metadata"]["uid"] for node in nodes}
        assert len(uids) == len(nodes)
    finally:
        run_lab("--name", "tside", "down")
    assert run_lab("--name", NAME, "status").returncode == 0


def _check_restart_of_killed_processes(run_lab: RunLab) -> None:
    node = load_lab().nodes[1]
    old_pid = get_pids()[node.name]["kube-apiserver"]
    os.kill(old_pid, signal.SIGKILL)
    wait_until(lambda: Api(node).ready() and get_pids()[node.name]["kube-apiserver"] not in (0, old_pid))
    os.kill(int((node.folder / "run" / "supervisord.pid").read_text()), signal.SIGKILL)
    assert "processes started" in start_lab(run_lab, "--profile", "api")
    assert run_lab("--name", NAME, "status").returncode == 0


@pytest.mark.usefixtures("clean")
@pytest.mark.parametrize("seconds", [0.7, 3.0])
def test_lab_up_after_a_killed_one(run_lab: RunLab, seconds: float) -> None:
    command = [str(Path(sys.executable).with_name("lab")), "--name", NAME, "up", "--range", str(RANGE)]
    with subprocess.Popen([*command, "--data-planes", "1", "--profile", "api"], stderr=subprocess.DEVNULL) as process:
        time.sleep(seconds)
        process.kill()
    start_lab(run_lab, "--profile", "api")
    assert run_lab("--name", NAME, "status").returncode == 0
    assert run_lab("--name", NAME, "down").returncode == 0
    assert list_resources(NAME, RANGE) == NO_RESOURCES


def test_messages_for_invalid_arguments(run_lab: RunLab) -> None:
    for words, message in (
        (("--name", "Much-Too-Long", "up"), "use 1 to 8 lower-case letters and digits, a letter first"),
        (("--name", "tnone", "status"), "there is no lab 'tnone': run lab --name tnone up"),
        (("--name", NAME, "up", "--data-planes", "99"), "99 data planes: use 1 to 14"),
    ):
        refused = run_lab(*words)
        assert refused.returncode == 1
        assert message in refused.stderr
        assert "Traceback" not in refused.stderr


def test_names_and_networks_of_a_lab() -> None:
    lab = Lab(NAME, RANGE, 2)
    assert [node.name for node in lab.nodes] == ["control", "k8s-1", "k8s-2"]
    assert len({node.pod_network for node in lab.nodes} | {node.service_network for node in lab.nodes}) == 6
