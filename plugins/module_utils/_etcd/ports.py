# Private to this collection.
"""Close the ports of etcd's members that nobody needs, and check from another Pod that they are closed."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import product
from typing import Any

from .._findings.finding import Finding, Severity, join_findings, select_blocking
from .._kube.client import JSON_PATCH, Client
from .._kube.errors import ApiError, ModuleError, get_reason
from .._kube.network_policies import API_VERSION, KIND
from .._kube.networks import is_host
from .._kube.objects import Change, collection_path, object_path, summarize_steps
from .._kube.ownership import require_own_objects
from .._kube.parallel import query_all
from .._kube.probe_pod import (
    CONNECT_SCRIPT,
    PROBE_CONTAINER,
    ProbeError,
    ProbePod,
    make_connect_environment,
    parse_connect_times,
    running_pod,
)
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.members import list_member_pods
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.pod_settings import adapt_pod_settings, copy_pod_settings
from .._module import Module
from .._report import make_line
from .._spec.etcd import EtcdSpec
from .etcdctl import ETCD_CONTAINER
from .rules import ports as rules
from .rules.cluster_object import ETCD
from .rules.services import PEER_PORT

_SECONDS = 60.0
_EFFECT_SECONDS = 20.0  # the time in which a network plugin learns of a new policy, or of a new Pod


@dataclass(frozen=True)
class _Ports:
    """Read and test which ports the members of an etcd have open in one cluster.

    All methods raise ApiError.
    """

    client: Client
    database: Database

    def list_policies(self) -> list[dict[str, Any]]:
        """List all NetworkPolicies in the namespace of the database."""
        return self.client.list(collection_path(API_VERSION, KIND, self.database.namespace))

    def list_pods(self) -> list[dict[str, Any]]:
        """List the Pods of the members that are placed in this cluster."""
        pods = list_member_pods(self.client, self.database.namespace, self.database.name, self.database.component)
        return [pod for pod in pods if pod["metadata"]["name"] in self.database.members_in(self.client.context)]

    def list_labels(self) -> list[dict[str, str]]:
        """Return the labels of each member's Pod, or the database's labels alone if there is no Pod yet."""
        return [pod["metadata"]["labels"] for pod in self.list_pods()] or [self.database.labels]

    def check_policies(self) -> list[Finding]:
        """Return a list with one finding if this cluster's policies leave KubeBlocks' agent open, or else none."""
        return rules.check_policies(self.client.context, self.list_policies(), self.list_labels(), self.database.series)

    def read_result(self) -> str:
        """Read the result of the last check of the ports from its ConfigMap: OPEN, CLOSED, UNKNOWN, or "" if none."""
        return rules.parse_record(self.client.get(object_path(rules.make_record(self.database, ""))))

    def write_result(self, result: str) -> None:
        """Save the result of a check of the ports in its ConfigMap in this cluster."""
        record = rules.make_record(self.database, result)
        self.client.apply(object_path(record), record)

    def count_reached(self, pod: str, container: str, hosts: Sequence[str], numbers: Collection[int]) -> int:
        """Connect from a container to each of these ports on each host, and count the connections that succeed.

        Raises ApiError, and ProbeError if the script fails.
        """
        targets = {f"{host}:{number}": (host, number) for host, number in product(hosts, numbers)}
        variables = [f"{name}={value}" for name, value in make_connect_environment(targets, tries=1).items()]
        command = ["env", *variables, "bash", "-c", CONNECT_SCRIPT]
        code, output = self.client.execute(self.database.namespace, pod, container, command, _SECONDS)
        if code:
            raise ProbeError("no_answer", output)
        return sum(map(bool, parse_connect_times(output, [*targets]).values()))


def _select(clients: Mapping[str, Client], database: Database) -> dict[str, _Ports]:
    """Return a ``_Ports`` for each of these clusters that has members of the database, by context."""
    return {context: _Ports(client, database) for context, client in clients.items() if database.members_in(context)}


def _run_everywhere[Answer](
    module: Module[EtcdSpec], database: Database, step: Callable[[Module[EtcdSpec], _Ports], Answer]
) -> list[Answer]:
    """Run a step at once in all clusters that have members and are not marked, and return a list of its results.

    ``step`` gets the module and the ``_Ports`` of one cluster. Raises ModuleError if the step fails or takes too long
    in any cluster.
    """
    places = _select(connect_unmarked(module), database)
    answers, errors = query_all(places, lambda context: step(module, places[context]), _get_deadline(module))
    if errors:
        lines = [f"{context}: {str(error).removeprefix(f'{context}: ')}" for context, error in errors.items()]
        raise ModuleError(
            "\n  ".join([f"{database.key}: cannot close its ports. Correct this, and run again:", *lines])
        )
    return [*answers.values()]


def _get_deadline(module: Module) -> float:
    """Return the seconds that closing or checking the ports may take in one cluster: ``wait_timeout`` plus 240."""
    return float(module.spec.wait_timeout) + 4 * _SECONDS


def close_ports(module: Module[EtcdSpec], database: Database) -> dict[str, Any]:
    """Write the NetworkPolicy that leaves only the client port and the peer port of an etcd's members open.

    It is written to each cluster with members that is not marked, unless other policies already say who may reach the
    members. This also works before the members exist. Returns ``changed``, ``objects`` and, after a change, ``diff``.
    Raises ModuleError.
    """
    return summarize_steps([change for change in _run_everywhere(module, database, _close) if change])


def _close(module: Module, ports: _Ports) -> Change | None:
    """Write the NetworkPolicy in one cluster and return the change, or None if there is nothing to write.

    Nothing is written if the policy is up to date, or if it does not exist and other policies replace it. A write also
    clears the saved result of the last check. Check mode only returns the change. Raises ApiError, and ModuleError if a
    policy of that name is not ours.
    """
    desired = rules.make_policy(ports.database)
    observed = ports.client.get(object_path(desired))
    require_own_objects(ports.client.context, [observed])
    if observed is None and rules.is_replaced(ports.list_policies(), ports.list_labels()):
        return None
    if observed and observed["spec"] == desired["spec"]:
        return None
    if not module.check_mode:
        ports.write_result("")  # the saved result was found with another policy
        if observed:  # server-side apply would keep the fields that others have added
            change = {"op": "replace", "path": "/spec", "value": desired["spec"]}
            ports.client.patch(object_path(desired), [change], JSON_PATCH)
        else:
            ports.client.apply(object_path(desired), desired)
    return Change(observed, desired)


def require_closed_ports(module: Module[EtcdSpec]) -> dict[str, Any]:
    """Raise ModuleError if other Pods may reach KubeBlocks' agent in the members, unless that risk is accepted.

    The members must be running. In each cluster without a good or accepted result, a temporary Pod tries the agent's
    ports, and the result is saved in a ConfigMap. Returns ``changed``, which says whether a saved result has changed.
    Check mode creates no Pod, and only warns. Marked clusters are skipped.
    """
    cluster = module.client().get(cluster_path(module.spec.namespace, module.spec.name))
    if cluster is None:  # check mode has not created it
        return {"changed": False}
    database = parse_database(cluster, ETCD)
    answers = _run_everywhere(module, database, _check)
    findings = join_findings([finding for found, _is_new in answers for finding in found])
    lines = [str(finding) for finding in select_blocking(findings, module.spec.accept)]
    if lines and not module.check_mode:
        start = f"{database.key} runs, but may be open to other Pods. Change that, or add the id to kubeblocks_accept:"
        raise ModuleError("\n  ".join([start, *lines]))
    for line in lines:
        module.warn(f"{database.key}: {line}")
    return {"changed": any(is_new for _found, is_new in answers)}


def _check(module: Module[EtcdSpec], ports: _Ports) -> tuple[list[Finding], bool]:
    """Check the ports in one cluster, and return the findings and whether a new result was saved.

    If the NetworkPolicies leave KubeBlocks' agent open, that is the finding. Otherwise a temporary Pod tests the ports,
    and a result that differs is saved in a ConfigMap. There is no test in check mode, or if the saved result is CLOSED,
    or is OPEN and that risk is accepted.
    """
    if findings := ports.check_policies():
        return findings, False
    result = recorded = ports.read_result()
    if not (module.check_mode or _is_settled(module, recorded)):
        result = _probe(module, ports)
    if result != recorded:
        ports.write_result(result)
    return rules.check_result(ports.client.context, result), result != recorded


def _is_settled(module: Module, result: str) -> bool:
    """Check whether a result needs no new test: the agent is closed, or is open and that risk is accepted."""
    is_known = result in (rules.OPEN, rules.CLOSED)
    return is_known and not select_blocking(rules.check_result("", result), module.spec.accept)


def _probe(module: Module[EtcdSpec], ports: _Ports) -> str:
    """Try to reach the members' agents from a temporary Pod, and return OPEN, CLOSED or UNKNOWN.

    The Pod runs in the namespace of the members, from which policies usually allow most. The test is repeated for up to
    20 seconds, until the result is CLOSED, or is OPEN and that risk is accepted. If the Pod or a test fails, this warns
    and returns the last result, or UNKNOWN if there is none.
    """
    spec = module.spec
    client = ports.client
    seconds = _get_deadline(module)
    of_member = copy_pod_settings(next((pod["spec"] for pod in ports.list_pods()), {}))
    settings = adapt_pod_settings(of_member, spec, in_control_plane=False)
    probe = ProbePod(ports.database.namespace, spec.probe_image, ["sleep", f"{seconds:.0f}"], {}, settings)
    results = []

    def find_missing(pod: str) -> list[str]:
        results.append(_try_agents(ports, pod))
        is_final = _is_settled(module, results[-1])
        return [] if is_final else [f"in {client.context}, the agent is not seen to be closed"]

    try:
        with running_pod(client, probe, seconds, spec.wait_timeout) as name:
            wait_until(partial(find_missing, name), _EFFECT_SECONDS, module.display, subject=ports.database.key)
    except (ProbeError, ApiError) as problem:
        module.warn(f"{client.context}: cannot check ports with {probe.image}: {make_line(str(problem))}")
    return results[-1] if results else rules.UNKNOWN


def _try_agents(ports: _Ports, probe: str) -> str:
    """Connect once from the Pod ``probe`` to the agent of each member, and return OPEN, CLOSED or UNKNOWN.

    The result is OPEN if any agent answers. An agent that does not answer only counts as closed if its etcd does
    answer, if the agent answers within its own Pod, and if nothing has restarted meanwhile. Kubernetes shows a restart
    late, so neither of the last two conditions is enough alone.
    """
    pods = ports.list_pods()
    agent = rules.AGENT_PORT
    hosts = [pod["status"]["podIP"] for pod in pods if is_host(pod["status"].get("podIP", ""))]
    count_from_outside = partial(ports.count_reached, probe, PROBE_CONTAINER, hosts)
    are_reached = count_from_outside([PEER_PORT]) == len(pods) > 0
    if count_from_outside(ports.database.series.agent_ports.values()):
        return rules.OPEN
    names = [pod["metadata"]["name"] for pod in pods]
    do_listen = are_reached and all(ports.count_reached(name, ETCD_CONTAINER, ["127.0.0.1"], [agent]) for name in names)
    return rules.CLOSED if do_listen and rules.have_kept_running(pods, ports.list_pods()) else rules.UNKNOWN


def inspect_ports(clients: Mapping[str, Client], database: Database) -> list[Finding]:
    """Return findings for ``status`` about the clusters in which the agent of KubeBlocks is not known to be closed.

    The findings have the severity INFO, because somebody may have accepted them. They come from the NetworkPolicies and
    the saved result of the last test, so no Pod is created. A cluster that cannot be read gets a finding too, and
    clusters without members are skipped.
    """
    places = _select(clients, database)

    def query(context: str) -> list[Finding]:
        return places[context].check_policies() or rules.check_result(context, places[context].read_result())

    answers, errors = query_all(places, query, _SECONDS)
    findings = join_findings(finding for found in answers.values() for finding in found)
    for context, error in errors.items():
        findings.append(
            Finding("status.ports", context, f"cannot tell whether its ports are closed: {get_reason(error)}")
        )
    return [
        replace(each, subject=database.key, message=f"{each.subject}: {each.message}", severity=Severity.INFO)
        for each in findings
    ]
