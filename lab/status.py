"""Read and print the state of a lab's clusters, processes and faults, as ``lab status`` does."""

import json
import re
import sys
from typing import Any

from lab import faults, lifecycle
from lab.cluster import cgroups, machine
from lab.cluster.api import Api
from lab.cluster.supervisor import Supervisor
from lab.settings import ROUTES, Lab, Node
from lab.system import run


def read_status(lab: Lab) -> dict[str, Any]:
    """Return the status of the lab as the dictionary that ``lab status --json`` prints.

    Its keys are ``name``, ``range``, ``profile``, ``contexts``, ``mesh`` (the state of each process of the stand-in for
    global Services) and ``observer`` (the faults of the Ansible host). Each entry of ``contexts`` has the URL
    ``server``, the booleans ``api`` and ``node`` for readiness, the state of each of its ``processes``, and its
    ``faults``.
    """
    contexts = {node.name: _node_status(lab, node) for node in lab.nodes}
    mesh = lifecycle.mesh_supervisor(lab)
    return {
        "name": lab.name,
        "range": lab.range,
        "profile": lab.profile,
        "contexts": contexts,
        "mesh": _process_states(mesh) if lab.profile == "pods" and lab.network == ROUTES else {},
        "observer": [str(fault) for fault in faults.of_context(lab, faults.OBSERVER)],
    }


def _node_status(lab: Lab, node: Node) -> dict[str, Any]:
    frozen = cgroups.is_frozen(node.cgroup)
    api = Api(node, timeout=5.0)
    api_ready = not faults.blocks_api(lab, node) and api.ready()
    return {
        "server": node.server,
        "api": api_ready,
        "node": api_ready and machine.node_is_ready(node, api),
        "processes": {} if frozen else _process_states(machine.supervisor(node)),
        "faults": [str(fault) for fault in faults.of_context(lab, node.name)],
    }


def _process_states(supervisor: Supervisor) -> dict[str, str]:
    records = supervisor.states() or {}
    return {name: record["statename"].lower() for name, record in records.items() if not _is_unused_delay(name, record)}


def _is_unused_delay(name: str, record: dict[str, Any]) -> bool:
    return name == "delay" and record["statename"] == "STOPPED"


def print_status(lab: Lab, *, as_json: bool) -> int:
    """Print the status of the lab as a table or as JSON, and return the exit code of ``lab status``.

    The exit code is 0 if all contexts without faults are healthy, and 1 otherwise.
    """
    status = read_status(lab)
    if as_json:
        sys.stdout.write(json.dumps(status, indent=1) + "\n")
    else:
        _print_table(status)
    return 0 if all(_is_as_expected(context) for context in status["contexts"].values()) else 1


def _is_as_expected(context: dict[str, Any]) -> bool:
    return bool(context["faults"]) or (context["node"] and set(context["processes"].values()) == {"running"})


def _print_table(status: dict[str, Any]) -> None:
    rows = [("CONTEXT", "SERVER", "API", "NODE", "PROCESSES", "FAULTS")]
    for name, context in status["contexts"].items():
        states = context["processes"]
        not_running = [f"{process} {state}" for process, state in states.items() if state != "running"]
        running = f"{len(states) - len(not_running)} running" + "".join(f", {text}" for text in not_running)
        rows.append(
            (
                name,
                context["server"],
                "ready" if context["api"] else "no answer",
                "ready" if context["node"] else "-",
                running,
                "; ".join(context["faults"]) or "-",
            )
        )
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        sys.stdout.write("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip() + "\n")
    mesh = ", ".join(f"{process} {state}" for process, state in status["mesh"].items())
    if mesh:
        sys.stdout.write(f"stand-in for global Services: {mesh}\n")
    for fault in status["observer"]:
        sys.stdout.write(f"the Ansible host is disconnected from all clusters: {fault}\n")


def ping_times(node: Node, count: int = 10) -> tuple[float, float, float] | None:
    """Ping the node from the host, and return the minimum, mean and maximum round trip in milliseconds.

    Returns None if the node does not answer.
    """
    result = run(["ping", "-n", "-q", "-i", "0.2", "-W", "2", "-c", str(count), node.address], what="ping", check=False)
    match = re.search(r"= ([\d.]+)/([\d.]+)/([\d.]+)/", result.stdout)
    if match is None:
        return None
    minimum, mean, maximum = map(float, match.groups())
    return minimum, mean, maximum
