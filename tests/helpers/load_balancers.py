"""Run the playbooks with the load balancers of a real MetalLB, and read the results."""

import json
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

from helpers.playbooks import SITE, PlaybookResult, call_module, copy_inventory, kubectl, make_contexts, run_playbook
from helpers.waiting import wait_for
from lab.build.programs import OLDER_ETCD_VERSION
from lab.settings import Lab

ENDPOINTS = "playbooks/endpoints.yml"
DATA_PLANES = ["k8s-1", "k8s-2", "k8s-3"]
PODS = [f"etcd-etcd-{number}" for number in range(3)]
# This lab runs the older minor version of etcd that the addon supports, the other labs the newer one.
LOAD_BALANCER_VARIABLES = {
    "kubeblocks_network": "load_balancer",
    "endpoints_client_exposure": "load_balancer",
    "etcd_version": OLDER_ETCD_VERSION,
}
ETCD = {"namespace": "etcd", "name": "etcd"}
METALLB = "metallb-system"


def run_with_load_balancers(lab: Lab, inventory: Path, *words: str, **changed: Any) -> PlaybookResult:
    """Run a playbook with the variables for load balancers, and return its result, also if it fails.

    ``words`` are the path of the playbook and its options. Without them, site runs. ``changed`` has further variables.
    """
    variables = json.dumps(LOAD_BALANCER_VARIABLES | changed)
    return run_playbook(lab, *(words or [SITE]), "-e", variables, inventory=inventory)


def inventory_with_pools(lab: Lab, folder: Path) -> Path:
    """Write an inventory in which each data plane has the lab's addresses for its load balancers.

    Returns ``folder``, which then has the inventory.
    """

    def add_pools(hosts: dict[str, Any]) -> None:
        for variables in hosts["data_plane"]["hosts"].values():
            variables["load_balancer_addresses"] = variables["lab_pool"]

    return copy_inventory(lab, folder, add_pools)


def run_site(lab: Lab, inventory: Path) -> PlaybookResult:
    """Run site with load balancers, and return its result, or fail if it does not succeed."""
    result = run_with_load_balancers(lab, inventory)
    assert result.code == 0, result.output
    return result


def get_pool(lab: Lab, context: str) -> str:
    """Return the addresses for the load balancers of a data plane, as the range ``FIRST-LAST``.

    Only labs with Pods have such addresses.
    """
    return str(lab.node(context).pool)


def get_endpoints(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Return the result of the module database_endpoints for the lab's etcd, with these options changed.

    If a cluster does not respond, this takes the whole deadline.
    """
    options = {
        "contexts": make_contexts(lab),
        **ETCD,
        "probe_image": "lab.invalid/apecloud/bash-busybox:1.37.0-musl-curl",
    }
    return call_module("database_endpoints", options | {"request_timeout": 10.0, "deadline": 20.0} | changed)


def await_endpoints(lab: Lab, condition: Callable[[dict[str, Any]], bool], **changed: Any) -> dict[str, Any]:
    """Run database_endpoints until its result meets the condition, and return that result.

    One run is not enough, because a member may respond late, or an election may be in progress.
    """
    return wait_for(lambda: get_endpoints(lab, **changed), condition)


def check_status_report(
    lab: Lab, result: PlaybookResult, condition: Callable[[str], bool], *words: str, inventory: Path | None = None
) -> None:
    """Check that the report at the end of site names every member, and that a report meets the condition.

    ``result`` is that of site. If its report does not meet the condition, status is repeated with the arguments
    ``words`` until its output does. A member may respond late, or an election may be in progress.
    """
    report = result.output[result.output.index("Read the state of every context") :]
    assert all(pod in report for pod in PODS), report
    if not condition(report):
        wait_for(lambda: run_playbook(lab, "playbooks/status.yml", *words, inventory=inventory).output, condition)


def client_targets(result: dict[str, Any], kind: str = "load_balancer") -> dict[str, str]:
    """Return each member's client address of this kind as ``HOST:PORT``, from a result of database_endpoints."""
    return {
        endpoint["member"]: f"{address['host']}:{address['port']}"
        for endpoint in result["endpoints"]
        for address in endpoint["addresses"]
        if address["kind"] == kind
    }


def is_in_pool(lab: Lab, context: str, address: str) -> bool:
    """Return whether an IPv4 address is in the range for the load balancers of this data plane."""
    first, last = (socket.inet_aton(text) for text in get_pool(lab, context).split("-"))
    return first <= socket.inet_aton(address) <= last


def list_zombies(lab: Lab) -> set[str]:
    """Return the zombie processes in the containers of the etcd members, each as ``POD: NAME PID``."""
    script = """awk '/^Name:/ { name = $2 } /^State:/ { state = $2 } /^Pid:/ && state == "Z" { print name, $2 }' \
      /proc/[0-9]*/status 2>/dev/null; true"""
    inside = ("-n", ETCD["namespace"], "-c", "etcd", "--", "bash", "-c", script)
    outputs = {pod: kubectl(lab, context, "exec", pod, *inside) for pod, context in zip(PODS, DATA_PLANES, strict=True)}
    return {f"{pod}: {line}" for pod, text in outputs.items() for line in text.splitlines()}
