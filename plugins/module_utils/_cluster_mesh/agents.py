# Private to this collection.
"""Read the state of a Cilium Cluster Mesh from Cilium's agents and from kvstoremesh."""

from __future__ import annotations

import datetime
import json
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._contexts import Contexts
from .._kube.certificates import find_overdue_time, get_days_left, get_fingerprint
from .._kube.client import Client
from .._kube.cluster_info import get_ipv4_addresses, is_lost, is_ready
from .._kube.errors import ApiError, get_reason
from .._kube.objects import decode_secret, read_secret
from .._kube.ownership import is_own_object
from .._kube.parallel import query_all
from .._kubeblocks.marks import read_unavailable_contexts
from .collect import CA_SECRET, make_mesh_config
from .rules.config import select_members
from .rules.status import MeshMember, MeshState, PodState, get_known_nodes, get_peer_states, get_probe_ages, get_tunnels

_CERTIFICATE_SECRETS = [f"clustermesh-apiserver-{name}-cert" for name in ("admin", "local", "remote", "server")]
_AGENT = ("cilium", "cilium-agent")
_KVSTOREMESH = ("clustermesh-apiserver", "kvstoremesh")
PEER_APPS = (_AGENT[0], _KVSTOREMESH[0])  # label k8s-app of the programs that have a list of peers
PEER_SECRETS = ("cilium-clustermesh", "cilium-kvstoremesh")  # Secrets with the lists of peers
_PROGRAM = "/usr/bin/clustermesh-apiserver"
_COMMANDS = {
    "status": ("cilium-dbg", "status", "-o", "json"),
    "nodes": ("cilium-dbg", "node", "list", "-o", "json"),
    "ipcache": ("cilium-dbg", "bpf", "ipcache", "list", "-o", "json"),
    "health": ("cilium-health", "status", "-o", "json"),
}
_SEPARATOR = "\f"  # separates their outputs; JSON never contains it


def get_mesh_members(contexts: Contexts, control_plane: Client, namespace: str) -> tuple[list[MeshMember], list[str]]:
    """Return a MeshMember for each unmarked cluster of the mesh, and the host names of the marked ones.

    ``contexts`` is keyed by the name of the host. The marks are read from the operator's ``namespace`` in the control
    plane. Raises ApiError.
    """
    configs = select_members(make_mesh_config(entry) for entry in contexts.values())
    marked_contexts = read_unavailable_contexts(control_plane, namespace)
    marked = [config.context for config in configs if contexts[config.context].context in marked_contexts]
    available = [config for config in configs if config.context not in marked]
    return [MeshMember(config.context, config.cluster, config.id) for config in available], marked


def read_mesh_state(client: Client, namespace: str, timeout: float, pod_timeout: float) -> MeshState:
    """Read what one cluster knows about the mesh, by running commands in the Pods of Cilium and kvstoremesh.

    The result also describes the nodes and the certificates. ``namespace`` is that of Cilium. ``timeout`` is the
    seconds for one command, and ``pod_timeout`` for all Pods of one program, which are queried at once. A Pod that
    cannot be queried gets a ``problem``. Raises ApiError if objects cannot be read.
    """
    pods = f"/api/v1/namespaces/{namespace}/pods"
    daemons = client.get(f"/apis/apps/v1/namespaces/{namespace}/daemonsets/cilium") or {}
    config = (client.get(f"/api/v1/namespaces/{namespace}/configmaps/cilium-config") or {}).get("data") or {}
    now = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=client.clock_offset or 0)
    nodes = client.list("/api/v1/nodes")
    addresses = {node["metadata"]["name"]: next(iter(get_ipv4_addresses([node])), "") for node in nodes}
    lost_nodes = [node["metadata"]["name"] for node in nodes if is_lost(node)]
    all_agents = client.list(pods, labels=f"k8s-app={_AGENT[0]}")
    agents = _select_pods(all_agents, lost_nodes)
    kvstoremesh_pods = _select_pods(client.list(pods, labels=f"k8s-app={_KVSTOREMESH[0]}"), lost_nodes)
    desired_agents = (daemons.get("status") or {}).get("desiredNumberScheduled", 0)
    return {
        "problem": "",
        "name": config.get("cluster-name", ""),
        "id": int(config.get("cluster-id", 0)),
        "nodes": {name: address for name, address in addresses.items() if name not in lost_nodes},
        "lost_nodes": lost_nodes,
        "desired_agents": desired_agents - (len(all_agents) - len(agents)),
        "agents": _query_pods(agents, lambda pod: _query_agent(client, pod, now, timeout), pod_timeout),
        "kvstoremesh": _query_pods(kvstoremesh_pods, lambda pod: _query_kvstoremesh(client, pod, timeout), pod_timeout),
        "expected": _read_configured_peers(client, namespace),
        "authority": get_fingerprint(read_secret(client, namespace, CA_SECRET).get("ca.crt", b"")),
        "certificates": _read_certificate_days(client, namespace),
        "overdue": read_overdue_time(client, namespace),
    }


def _query_pods(
    pods: Sequence[Mapping[str, Any]], read: Callable[[Mapping[str, Any]], PodState], timeout: float
) -> list[PodState]:
    """Call ``read`` for all Pods at once, and return their states in order, with a ``problem`` for each failure.

    ``timeout`` is the seconds for all Pods together. A Pod whose ``read`` fails or is too slow gets an empty state with
    the reason.
    """
    answers, problems = query_all(range(len(pods)), lambda number: read(pods[number]), timeout)
    failed = {number: _make_empty_state(pods[number], get_reason(problem)) for number, problem in problems.items()}
    return [{**answers, **failed}[number] for number in range(len(pods))]


def _select_pods(pods: Sequence[dict[str, Any]], lost_nodes: Sequence[str]) -> list[dict[str, Any]]:
    """Return the Pods that are not on one of the lost nodes."""
    return [pod for pod in pods if pod["spec"].get("nodeName") not in lost_nodes]


def _read_configured_peers(client: Client, namespace: str) -> list[str]:
    """Read the Secrets with the peers of the agents and of kvstoremesh, and return the keys that both have, sorted."""
    configured = [set(read_secret(client, namespace, name)) for name in PEER_SECRETS]
    return sorted(set.intersection(*configured))


def _read_certificate_days(client: Client, namespace: str) -> dict[str, float | None]:
    """Map each Secret of the mesh API to the days until its certificate expires, or to None if it has none.

    The value is also None if the certificate cannot be parsed, and negative if the certificate has expired.
    """
    secrets = {name: read_secret(client, namespace, name) for name in _CERTIFICATE_SECRETS}
    return {name: get_days_left(files.get("tls.crt", b"")) for name, files in secrets.items()}


def read_overdue_time(client: Client, namespace: str) -> float:
    """Return when the first certificate that we have issued for the mesh has a quarter of its life left.

    The time is in seconds since the epoch, and 0 if this cluster has none of ours. Raises ApiError.
    """
    secrets = [
        client.get(f"/api/v1/namespaces/{namespace}/secrets/{name}") for name in (CA_SECRET, *_CERTIFICATE_SECRETS)
    ]
    own = [decode_secret(body) for body in secrets if body and is_own_object(body)]
    return find_overdue_time("".join(files.get(key, "") for files in own for key in ("tls.crt", "ca.crt")))


def _query_agent(client: Client, pod: Mapping[str, Any], now: datetime.datetime, timeout: float) -> PodState:
    """Ask one agent of Cilium for its peers, nodes, tunnels and probes, and return them as a PodState.

    If the Pod is not Ready or a command fails, the state has only the name of the Pod and the ``problem``. The ages of
    the probes are counted up to ``now``.
    """
    state = _make_empty_state(pod)
    if state["problem"]:
        return state
    try:
        outputs = dict(zip(_COMMANDS, _run_agent_commands(client, pod, timeout), strict=True))
    except ApiError as problem:
        return _make_empty_state(pod, problem.reason)
    return {
        "pod": state["pod"],
        "problem": "",
        "clusters": get_peer_states(outputs["status"]),
        "known": get_known_nodes(outputs["nodes"]),
        "tunnels": get_tunnels(outputs["status"], outputs["nodes"], outputs["ipcache"]),
        "probes": get_probe_ages(outputs["health"], now),
    }


def _query_kvstoremesh(client: Client, pod: Mapping[str, Any], timeout: float) -> PodState:
    """Ask one Pod of kvstoremesh for the state of its peers, and return a PodState with them in ``clusters``.

    For a peer that is not ready, a diagnosis is run, whose errors replace the ``status`` of the peer. If the Pod is not
    Ready or a command fails, the state has a ``problem``, and no error is raised.
    """
    state = _make_empty_state(pod)
    if state["problem"]:
        return state
    command = (_PROGRAM, "kvstoremesh-dbg", "status", "-o", "json")
    try:
        state["clusters"] = get_peer_states(run_json_command(client, pod, _KVSTOREMESH[1], command, timeout))
        for name, peer_state in state["clusters"].items():
            if not peer_state.get("ready", False):
                peer_state["status"] = _diagnose_peer(client, pod, name, timeout) or peer_state.get("status", "")
    except ApiError as problem:
        state["problem"] = problem.reason
    return state


def _diagnose_peer(client: Client, pod: Mapping[str, Any], peer: str, timeout: float) -> str:
    """Run the diagnosis of kvstoremesh for one peer, and return the errors that it reports as one line.

    The result is "" if the diagnosis reports no error. Raises ApiError if the command cannot be run.
    """
    command = (_PROGRAM, "kvstoremesh-dbg", "troubleshoot", peer)
    metadata = pod["metadata"]
    _code, text = client.execute(metadata["namespace"], metadata["name"], _KVSTOREMESH[1], command, timeout)
    return "; ".join(re.sub(r"\s+", " ", line.partition("❌")[2]).strip() for line in text.splitlines() if "❌" in line)


def _make_empty_state(pod: Mapping[str, Any], problem: str = "") -> PodState:
    """Return a PodState that has only the Pod's name and a ``problem``, and no peers, nodes or probes.

    Without a given ``problem``, it says that the Pod is not Ready, or stays "" for a Pod that is Ready.
    """
    if not problem and not is_ready(pod):
        problem = f"it is {pod['status'].get('phase', 'unknown')} and not Ready"
    name = pod["metadata"]["name"]
    return {"pod": name, "problem": problem, "clusters": {}, "known": {}, "tunnels": None, "probes": {}}


def _run_agent_commands(client: Client, pod: Mapping[str, Any], timeout: float) -> list[Any]:
    """Run Cilium's commands in an agent's Pod, and return a list of its status, nodes, ipcache and health, parsed.

    ``timeout`` is the seconds for each command. The commands share one exec, because each exec starts half a dozen
    processes on the node. Raises ApiError if the exec fails, or if an output is not JSON.
    """
    script = f"; printf '{_SEPARATOR}'; ".join(shlex.join(command) for command in _COMMANDS.values())
    metadata = pod["metadata"]
    total_timeout = timeout * len(_COMMANDS)
    code, text = client.execute(metadata["namespace"], metadata["name"], _AGENT[1], ("sh", "-c", script), total_timeout)
    parts = [*text.split(_SEPARATOR), *[""] * len(_COMMANDS)]  # commands that did not run have no output
    ending = _get_last_line(text) or f"exit code {code}"
    return [
        _parse_command_output(client, pod, _AGENT[1], command, part, ending)
        for command, part in zip(_COMMANDS.values(), parts, strict=False)
    ]


def run_json_command(
    client: Client, pod: Mapping[str, Any], container: str, command: Sequence[str], timeout: float
) -> Any:
    """Run a command in a container of a Pod, and return its output parsed as JSON.

    ``timeout`` is in seconds. The exit code is ignored if there is JSON. Raises ApiError if the command cannot be run,
    or with the last line of the output if the output is not JSON.
    """
    metadata = pod["metadata"]
    code, text = client.execute(metadata["namespace"], metadata["name"], container, command, timeout)
    return _parse_command_output(client, pod, container, command, text, _get_last_line(text) or f"exit code {code}")


def _parse_command_output(
    client: Client, pod: Mapping[str, Any], container: str, command: Sequence[str], text: str, ending: str
) -> Any:
    """Parse and return the JSON at the start of ``text``, a command's output, which may be followed by warnings.

    Raises ApiError with ``ending`` as the reason if there is no JSON. Nothing is run: the other arguments only say in
    that error where the output came from.
    """
    try:
        return json.JSONDecoder().raw_decode(text.lstrip())[0]
    except ValueError as problem:
        target = f"Pod {pod['metadata']['namespace']}/{pod['metadata']['name']} container {container}"
        raise ApiError(client.context, "ask", target, f"{' '.join(command[:2])}: {ending}") from problem


def _get_last_line(text: str) -> str:
    """Return the last line of a text that is not blank, or "" if there is none."""
    return (text.strip().splitlines() or [""])[-1]
