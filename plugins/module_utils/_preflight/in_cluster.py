# Private to this collection.
"""Test the network from inside the clusters, for preflight.

A Pod in the control plane checks that it reaches the API servers of the data planes, and each data plane measures the
round trips to the others. A data plane uses a running member of an etcd if it has one. Otherwise a probe, which is a
short-lived Pod, is created.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.credentials import find_missing_permissions
from .._kube.networks import split_server
from .._kube.parallel import query_all
from .._kube.probe_pod import (
    CONNECT_COMMAND,
    CONNECT_SCRIPT,
    REACH_SCRIPT,
    ProbeError,
    ProbePod,
    get_probe_permissions,
    make_connect_environment,
    make_reach_environment,
    parse_connect_times,
    parse_reach_results,
    run_probe,
)
from .._kubeblocks.members import list_member_pods
from .._kubeblocks.rules.context_record import get_operator_endpoints
from .._kubeblocks.rules.members import get_pod_phase
from .._kubeblocks.rules.operator import render_kubeconfig
from .._kubeblocks.rules.pod_settings import PodSettings, adapt_pod_settings, make_settings_from_values
from .._spec.checks import PlannedDatabase, PreflightSpec
from .rules import in_cluster as rules
from .rules.context_facts import ContextFacts

_SECONDS = 20.0  # for the probe to start, which may include pulling an image, and to answer
_CONTAINER = "etcd"
_MISSING_PERMISSIONS = "permissions are missing"


@dataclass(frozen=True)
class ProbeSettings:
    """Hold the settings for the probes that preflight runs in one context."""

    namespace: str
    image: str  # an image with kubectl, for the probe in the control plane
    round_trip_image: str  # an image with Bash, for the probes in the data planes
    pod_settings: Mapping[str, Any]
    may_make_pods: bool  # false in check mode
    databases: Sequence[PlannedDatabase]  # namespace and name of each database whose members can replace a probe


def query_from_inside(
    spec: PreflightSpec,
    facts: Mapping[str, ContextFacts],
    findings: Sequence[Finding],
    *,
    may_make_pods: bool,
) -> dict[str, dict[str, Any]]:
    """Test the network from a Pod in every context that has responded, and return the results by host.

    The control plane tries to reach the API servers of the data planes, and each data plane times connections to those
    of the others. Temporary Jobs are created for that if ``may_make_pods`` is true. The result is empty if the option
    ``in_cluster`` does not ask for the test.

    Each result has a ``method``. ``probe`` and ``member`` come with ``reached`` or ``round_trips``, ``no_answer`` with
    ``reason`` and ``problem``, and ``not_checked`` with ``reason`` and perhaps ``denied``. All are ``not_checked`` if
    the record of contexts could not be read, or if the ``findings`` so far doubt the identity of a cluster.
    """
    contexts = Contexts(spec, by="name")
    available = {name: entry for name, entry in contexts.items() if facts[name].get("api_endpoint")}
    recorded = any("record" in context_facts for context_facts in facts.values())
    current_kubeconfig = next(
        (context_facts["kubeconfig"] for context_facts in facts.values() if "kubeconfig" in context_facts), ""
    )
    running = next(
        (context_facts["operator_pod"] for context_facts in facts.values() if "operator_pod" in context_facts), {}
    )
    operator = running | make_settings_from_values(spec.operator_values)  # as it will be after this run
    endpoints = get_operator_endpoints(contexts, facts)
    if not rules.is_needed(spec.in_cluster, render_kubeconfig(endpoints), current_kubeconfig):
        return {}
    if not recorded or any(finding.id.startswith("identity.") for finding in findings):
        return {
            name: {"method": "not_checked", "reason": "the context may lead to another cluster than recorded"}
            for name in available
        }

    def query(name: str) -> dict[str, Any]:
        if reason := _find_obstacle(facts[name]):
            return {"method": "not_checked", "reason": reason}
        client = contexts.client(name)
        pod_settings = adapt_pod_settings(operator, spec, in_control_plane=name == contexts.control)
        settings = _make_settings(spec, facts[name], pod_settings, may_make_pods=may_make_pods)
        if name == contexts.control:
            return _query_control_plane(client, settings, endpoints)
        others = {
            other.context: facts[key]["api_endpoint"]["server"]
            for key, other in available.items()
            if other.plane == "data" and key != name
        }
        return _query_data_plane(client, settings, others)

    answers, problems = query_all(available, query, _SECONDS + 2 * spec.request_timeout)
    return {name: answers.get(name) or _make_failure("", str(problems[name])) for name in available}


def _find_obstacle(facts: ContextFacts) -> str:
    """Return why no Pod in a cluster can be queried, or "" if one can.

    The obstacles are any permission that the credential lacks, no nodes, and no Ready node. In a cluster that has no
    network plugin yet, no node is Ready.
    """
    if facts["denied"]:
        return _MISSING_PERMISSIONS
    if not facts.get("boot_ids"):
        return "it has no node"
    return "" if facts.get("ready_nodes") else "none of its nodes is Ready"


def _make_settings(
    spec: PreflightSpec, facts: ContextFacts, pod_settings: PodSettings, *, may_make_pods: bool
) -> ProbeSettings:
    """Return the namespace, the images and the other settings for the probes in one context.

    The namespace is the operator's if ``facts`` shows it as ``Active``, and otherwise ``default``.
    """
    operator_namespace = spec.operator_namespace
    exists = facts.get("namespaces", {}).get(operator_namespace) == "Active"  # it is missing before the first run
    return ProbeSettings(
        namespace=operator_namespace if exists else "default",
        image=spec.probe_image,
        round_trip_image=spec.round_trip_image,
        pod_settings=pod_settings,
        may_make_pods=may_make_pods,
        databases=spec.databases,
    )


def _make_failure(image: str, message: str, kind: str = "no_answer") -> dict[str, Any]:
    """Return the result for a context from which no answer has come, with the ``problem`` to report.

    The result has ``method`` (always ``no_answer``), ``reason``, and ``problem`` with ``kind``, ``image`` and
    ``message``.
    """
    return {"method": "no_answer", "reason": message, "problem": {"kind": kind, "image": image, "message": message}}


def _query_control_plane(
    client: Client, settings: ProbeSettings, endpoints: Mapping[str, Mapping[str, str]]
) -> dict[str, Any]:
    """Run a probe in the control plane that tries to reach the API server of each data plane.

    ``endpoints`` maps each context to its ``server`` and ``ca``. If the probe answers, ``reached`` in the result maps
    each context to its error, or to "" if it was reached. Otherwise the result has a ``reason``, as that of
    ``_run_probe``. Without ``endpoints`` no probe is run, and the ``method`` is ``not_checked``.
    """
    if not endpoints:
        return {"method": "not_checked", "reason": "no data plane responded"}
    command = ["sh", "-c", f"{{ {REACH_SCRIPT} }} > /dev/termination-log"]
    probe = ProbePod(
        settings.namespace, settings.image, command, make_reach_environment(endpoints), settings.pod_settings
    )
    answer = _run_probe(client, settings, probe)
    return (
        answer
        if "text" not in answer
        else {"method": "probe", "reached": parse_reach_results(answer["text"], list(endpoints))}
    )


def _query_data_plane(client: Client, settings: ProbeSettings, servers: Mapping[str, str]) -> dict[str, Any]:
    """Time TCP connections from a Pod of one data plane to the API servers of the other data planes.

    ``servers`` maps their contexts to URLs. The test runs in a member of an etcd if one is running, and otherwise in a
    temporary probe. If the Pod answers, the result has ``method`` (``member`` or ``probe``) and ``round_trips``, which
    maps each context to the milliseconds of each attempt, or to an empty list if it was not reached. Otherwise the
    result has a ``reason``, as that of ``_run_probe``.
    """
    environment = make_connect_environment({context: split_server(server) for context, server in servers.items()})
    member = _find_member(client, settings.databases)
    if member:
        namespace, pod = member
        arguments = ["env", *(f"{key}={value}" for key, value in environment.items()), "bash", "-c", CONNECT_SCRIPT]
        code, text = client.execute(namespace, pod, _CONTAINER, arguments, _SECONDS)
        answer = {"method": "member", "text": text if code == 0 else ""}
    else:
        command = ["bash", "-c", CONNECT_COMMAND]
        probe = ProbePod(settings.namespace, settings.round_trip_image, command, environment, settings.pod_settings)
        answer = _run_probe(client, settings, probe)
    if "text" not in answer:
        return answer
    return {"method": answer["method"], "round_trips": parse_connect_times(answer["text"], list(servers))}


def _run_probe(client: Client, settings: ProbeSettings, probe: ProbePod) -> dict[str, Any]:
    """Run a probe if that is permitted, and return its answer as ``text``, or else a result with a ``reason``.

    The result is a dictionary whose ``method`` is ``probe`` with an answer, and ``no_answer`` (with ``problem``) if the
    Pod gave none. The ``method`` is ``not_checked`` in check mode, or if the permissions in ``denied`` are missing.
    Raises ApiError.
    """
    if not settings.may_make_pods:
        return {"method": "not_checked", "reason": "check mode creates no Pods"}
    missing = find_missing_permissions(client, lambda: get_probe_permissions(settings.namespace))
    if missing:
        return {"method": "not_checked", "reason": _MISSING_PERMISSIONS, "denied": [str(right) for right in missing]}
    try:
        return {"method": "probe", "text": run_probe(client, probe, _SECONDS)}
    except ProbeError as problem:
        return _make_failure(probe.image, str(problem), problem.kind)


def _find_member(client: Client, databases: Sequence[PlannedDatabase]) -> tuple[str, str] | None:
    """Return the namespace and the name of a running Pod of an etcd among these databases, or None."""
    for database in databases:
        for pod in list_member_pods(client, database.namespace, database.name, _CONTAINER):
            if get_pod_phase(pod, _CONTAINER) == "Running":
                return database.namespace, pod["metadata"]["name"]
    return None
