"""Read the state of a real Cilium Cluster Mesh, and drop packets between its clusters."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from helpers.playbooks import call_module, kubectl, make_contexts
from helpers.waiting import TIMEOUT, wait_for
from lab.build.images import PYTHON
from lab.cluster.network import UPLINK
from lab.settings import Lab
from lab.system import run as run_command

KUBE_SYSTEM = "kube-system"
PYTHON_IMAGE = PYTHON.reference
MESH_API = "clustermesh-apiserver"
# An agent probes four nodes in rounds of 132 seconds, and nothing starts a probe earlier. A node that has just returned
# waits for the next round, and may be the last one in it.
_PROBES_TIMEOUT = TIMEOUT + 2 * 132


def list_contexts(lab: Lab) -> list[str]:
    """Return the contexts of all clusters of a lab, with the control plane first."""
    return [node.name for node in lab.nodes]


def list_objects(lab: Lab, context: str, *words: str) -> list[dict[str, Any]]:
    """Return the objects that ``kubectl get`` lists with these arguments in one cluster."""
    objects: list[dict[str, Any]] = json.loads(kubectl(lab, context, "get", *words, "-o", "json"))["items"]
    return objects


def get_node_readiness(lab: Lab, context: str) -> str:
    """Return the status of the condition ``Ready`` of a cluster's only node: True, False or Unknown, as text."""
    path = "jsonpath={.items[0].status.conditions[?(@.type=='Ready')].status}"
    return kubectl(lab, context, "get", "nodes", "-o", path)


def make_mesh_contexts(lab: Lab, **ids: int) -> list[dict[str, Any]]:
    """Return the lab's contexts for the option ``contexts``, with IDs in the mesh that are counted from 1.

    ``ids`` gives some contexts other IDs. Its keys have underscores, as in ``k8s_1=7``.
    """
    entries = make_contexts(lab)
    for node, entry in zip(lab.nodes, entries, strict=True):
        entry["mesh"] = {"id": ids.get(node.name.replace("-", "_"), node.index + 1)}
    return entries


def get_mesh_info(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Return the result of the module mesh_info, with these options changed.

    The module is run again if a cluster did not respond in time.
    """
    options = {"contexts": make_mesh_contexts(lab), "deadline": 60, **changed}
    return wait_for(lambda: call_module("mesh_info", options), lambda result: "links" in result)


def await_mesh_info(lab: Lab, condition: Callable[[dict[str, Any]], bool], **changed: Any) -> dict[str, Any]:
    """Run mesh_info until its result meets the condition, and return that result.

    An agent may respond late, and may take minutes to probe a node again, so the timeout is longer than usual.
    """
    return wait_for(lambda: get_mesh_info(lab, **changed), condition, timeout=_PROBES_TIMEOUT)


def await_healthy_mesh(lab: Lab) -> dict[str, Any]:
    """Wait until all connections between the clusters are healthy, and return that result of mesh_info."""
    return await_mesh_info(lab, lambda result: bool(result["healthy"]))


def check_connectivity(lab: Lab) -> dict[str, Any]:
    """Run the module mesh_connectivity on all clusters of the lab, and return its result, also if it fails."""
    control = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    options = {**control, "contexts": make_mesh_contexts(lab), "image": PYTHON_IMAGE, "start_timeout": 180}
    return call_module("mesh_connectivity", options)


def get_link(result: dict[str, Any], source: str, target: str) -> dict[str, Any]:
    """Return the entry for the connection from one cluster to another in a result of mesh_info."""
    (link,) = [each for each in result["links"] if (each["source"], each["target"]) == (source, target)]
    return dict(link)


def await_reason(lab: Lab, source: str, target: str, text: str, **changed: Any) -> dict[str, Any]:
    """Wait until mesh_info names this text as a problem of the connection from one cluster to another.

    The text may also be in the entry's list ``unprobed``. Returns the entry of the connection, and prints whether its
    agents report that it is ready.
    """

    def has_problem(result: dict[str, Any]) -> bool:
        link = get_link(result, source, target)
        return any(text in problem for problem in (*link["problems"], *link["unprobed"]))

    link = get_link(await_mesh_info(lab, has_problem, **changed), source, target)
    print(f"{source} -> {target}: {text!r}; agents_ready: {link['agents_ready']}")
    return link


def find_broken_links(result: dict[str, Any]) -> set[tuple[str, str]]:
    """Return the source and the target of each connection that is not healthy in a result of mesh_info."""
    return {(each["source"], each["target"]) for each in result["links"] if not each["healthy"]}


@contextmanager
def drop_packets(lab: Lab, context: str, *rules: str) -> Iterator[None]:
    """Drop the packets of a cluster's node that match these rules, until the block ends.

    A rule is ``in MATCH``, ``out MATCH`` or ``any MATCH``, where MATCH has options of iptables. ``any`` also applies to
    the packets of the node's Pods. The rules go into the table ``mangle`` in the node's network.
    """
    node = lab.node(context)
    hooks = {"in": ["PREROUTING", "-i", UPLINK], "out": ["POSTROUTING", "-o", UPLINK], "any": ["PREROUTING"]}
    applied: list[list[str]] = []
    try:
        for rule in rules:
            direction, *match = rule.split()
            words = [*hooks[direction], *match, "-j", "DROP"]
            _iptables(node.namespace, "-I", *words)
            applied.append(words)
        yield
    finally:
        for words in applied:
            _iptables(node.namespace, "-D", *words)


def _iptables(namespace: str, *words: str) -> None:
    command = ["ip", "netns", "exec", namespace, "iptables", "-w", "-t", "mangle", *words]
    run_command(command, what=f"change packet rules of {namespace}")


def run_in_agent(lab: Lab, context: str, *words: str) -> Any:
    """Run a command with ``-o json`` in the Cilium agent of a cluster with one node, and parse its output."""
    (pod,) = list_objects(lab, context, "pods", "-n", KUBE_SYSTEM, "-l", "k8s-app=cilium")
    command = ("exec", "-n", KUBE_SYSTEM, pod["metadata"]["name"], "-c", "cilium-agent", "--")
    return json.loads(kubectl(lab, context, *command, *words, "-o", "json"))
