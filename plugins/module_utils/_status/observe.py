# Private to this collection.
"""Read all that ``status`` shows from the clusters: the operator, the members, and what lies around them."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

from .._backup.record import describe_last_backups
from .._contexts import Contexts
from .._engines import ENGINES, ETCD, choose_database, get_engine, guess_databases, list_databases
from .._etcd.members import read_space
from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.cluster_info import read_version
from .._kube.errors import ApiError, get_reason, is_access_problem
from .._kube.networks import is_host
from .._kube.objects import collection_path, decode_secret
from .._kube.ownership import make_selector
from .._kube.parallel import map_parallel, query_all, run_limited
from .._kubeblocks.cluster_copies import check_copies
from .._kubeblocks.clusters import cluster_path, get_cluster_phase
from .._kubeblocks.engine import Engine
from .._kubeblocks.keepers import check_keeper
from .._kubeblocks.links import check_links
from .._kubeblocks.marks import InvalidMarksError, get_mark_state, read_marks
from .._kubeblocks.members import query_member
from .._kubeblocks.missing_objects import read_owners
from .._kubeblocks.operator import list_operator_deployments
from .._kubeblocks.operator_secret import get_token_lifetimes, read_seconds_since_renewal
from .._kubeblocks.restores import describe_unfinished
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.leader import describe_absence
from .._kubeblocks.rules.links import Link
from .._kubeblocks.rules.members import MemberSample, discount_strays, select_members
from .._kubeblocks.rules.missing_objects import find_foreign_services
from .._kubeblocks.tls import read_expiry
from .._postgresql.links import read_links
from .._spec.checks import StatusSpec
from .._spec.shared import DatabaseName, DatabaseSpec, SharedSpec
from .rules.findings import ContextState, DatabaseStatus, States, get_control_plane

_ELECTION_SECONDS = 3.0
_EXEC_SECONDS = 4.0
Samples = Mapping[Engine, Sequence[MemberSample]]  # those of one database in one data plane, by the engine of the Pods
_SECONDS = 30.0


@dataclass(frozen=True)
class StatusObservation:
    """Hold the state of each context and the status of each database, as they were read at one time."""

    states: States
    statuses: Sequence[DatabaseStatus]
    clusters: Mapping[str, Mapping[str, Any]]  # the Clusters of these databases that exist, by namespace/name
    declared: Sequence[str] = ()  # the databases that are known to be in the inventory
    undeclared: Sequence[str] = ()  # the databases of the control plane that are not in the inventory


class Connections(Contexts):
    """Give access to the contexts with cached clients, so that all databases share the connections to a cluster."""

    def __init__(self, spec: SharedSpec) -> None:
        super().__init__(spec)
        self._connect = cache(super().client)

    def client(self, key: str, timeout: float | None = None) -> Client:
        """Return the client for this context and timeout, which is created at the first call and then reused."""
        return self._connect(key, timeout)


def observe(contexts: Connections, spec: StatusSpec) -> StatusObservation:
    """Read from all clusters in parallel what ``status`` shows: the state of each context and of each database.

    The databases are those that the options name, their coordinators, and with the option ``everything`` all others of
    the control plane. Each status has the findings about its links, its keepers and all that its engine checks. A
    cluster that does not respond raises no error, and has an ``error`` in its state.

    Everything is read a second time if further databases turn up, or else after 3 seconds if a database cannot write,
    because it may only be electing a leader.
    """
    keys = list(dict.fromkeys([spec.key, *spec.others]))
    found = _observe_once(contexts, spec, keys, _EXEC_SECONDS)
    undeclared = sorted({*get_control_plane(found.states).get("databases", ())} - {*keys})
    further = sorted({*undeclared, *(each.coordinator for each in found.statuses)} - {"", *keys})
    if further or any(each.samples and not each.can_write for each in found.statuses):
        if not further:
            time.sleep(_ELECTION_SECONDS)  # a short election must not cause an alarm
        patience = 0.8 * spec.request_timeout if any(each.is_unknown for each in found.statuses) else 0
        found = _observe_once(contexts, spec, [*keys, *further], max(_EXEC_SECONDS, patience))
    links: Mapping[str, Sequence[Link]] = {}
    if any(each.coordinator for each in found.statuses):
        with suppress(ApiError):  # the credential may not read them
            links = read_links(contexts.client(contexts.control), spec.operator_namespace)
    # Without ``everything``, a person may have named a database that is not in the inventory.
    found = replace(found, declared=keys if spec.everything else (), undeclared=undeclared)
    return replace(found, statuses=map_parallel(partial(_inspect, contexts, found, links), found.statuses))


def _observe_once(contexts: Contexts, spec: StatusSpec, keys: Sequence[str], seconds: float) -> StatusObservation:
    """Query all clusters once, and return the state of each context and the status of each database in ``keys``.

    ``keys`` are given as ``namespace/name``, and a member must answer within ``seconds``. A cluster that fails raises
    no error, and has an ``error`` in its state. The statuses lack the findings that ``_inspect`` adds.
    """

    def query(context: str) -> tuple[ContextState, Mapping[str, Any]]:
        """Return the state of one context, and for each database its Cluster or the samples of its members."""
        client = contexts.client(context)
        read_version(client)  # so that a dead cluster costs one timeout, and not one for each database
        state: ContextState = {"error": ""}
        if contexts[context].plane == "control":
            found = map_parallel(lambda key: client.get(cluster_path(*key.split("/"))), keys)
            return state | _read_operator(client, spec), dict(zip(keys, found, strict=True))
        members = map_parallel(lambda key: _read_members(client, _select(spec, key), seconds), keys)
        return state, dict(zip(keys, members, strict=True))

    answers, problems = query_all(contexts, query, spec.request_timeout * (3 + 3 * len(keys)))
    states: dict[str, ContextState] = {}
    for context, entry in contexts.items():
        if context in answers:
            states[context] = answers[context][0]
        else:
            states[context] = {
                "error": get_reason(problems[context]),
                "is_denied": is_access_problem(problems[context]),
            }
        states[context]["plane"] = entry.plane
    control = get_control_plane(states)
    clusters = {key: body for key, body in answers[contexts.control][1].items() if body} if control else {}
    unreachable = [context for context in contexts.data if states[context]["error"]]
    statuses = []
    for key in keys:
        found = [answers[context][1][key] for context in contexts.data if context in answers]
        status = _make_status(_select(spec, key), clusters.get(key), found)
        phase = get_cluster_phase(clusters.get(key)) if control else ""
        statuses.append(
            replace(status, phase=phase, marked=control.get("marked_contexts", []), unreachable=unreachable)
        )
    return StatusObservation(states, statuses, clusters)


def _select(spec: DatabaseSpec, key: str) -> DatabaseName:
    """Return ``spec`` itself if ``key`` is the task's own database, or else the DatabaseName parsed from ``key``.

    So the task's ``component`` only applies to the database that it names.
    """
    return spec if key == spec.key else DatabaseName.parse(key)


def _make_status(names: DatabaseName, cluster: Mapping[str, Any] | None, found: Sequence[Samples]) -> DatabaseStatus:
    """Return the status of one database from its Cluster and from the samples of its Pods in each data plane.

    The engine is that of the Cluster, or without a Cluster the engine with the most Pods. Pods that are not members are
    left out, and get a warning in ``findings``. The caller must set ``phase``, ``marked`` and ``unreachable``.
    """
    most = max(ENGINES, key=lambda engine: sum(len(each[engine]) for each in found))
    database = choose_database(cluster, names) if cluster else guess_databases(names)[most]
    engine = get_engine(database.definition)
    samples = discount_strays([sample for each in found for sample in each[engine]])
    members, others = select_members(database, samples)
    coordinator = engine.get_coordinator(cluster) if cluster else ""
    return DatabaseStatus(database, engine, members, "", coordinator=coordinator, findings=others)


def _read_members(client: Client, names: DatabaseName, seconds: float) -> Samples:
    """Query the Pods of one database in a data plane, and return their samples by the engine that their labels fit.

    A member must answer within ``seconds``. The sample of a member of etcd with an error also gets the space on its
    volume. Each engine is a key, also if it has no Pods. Pods whose names are not valid host names are skipped. Raises
    ApiError if the Pods cannot be listed.
    """
    namespace = names.namespace
    pods = client.list(f"/api/v1/namespaces/{namespace}/pods", labels=f"app.kubernetes.io/instance={names.name}")
    pods = [pod for pod in pods if is_host(pod["metadata"]["name"])]  # names become parts of commands

    def read(engine: Engine, pod: Mapping[str, Any]) -> MemberSample:
        sample = query_member(client, pod, engine.name, engine.inspect_member, seconds)
        if sample["error"] and engine is ETCD:
            with suppress(ApiError, TimeoutError):
                return {**sample, **run_limited(partial(read_space, client, namespace, sample["pod"]), _EXEC_SECONDS)}
        return sample

    return {
        engine: [read(engine, pod) for pod in pods if guess.labels.items() <= pod["metadata"]["labels"].items()]
        for engine, guess in guess_databases(names).items()
    }


def _inspect(
    contexts: Contexts, found: StatusObservation, links: Mapping[str, Sequence[Link]], status: DatabaseStatus
) -> DatabaseStatus:
    """Return a copy of a database's status with the findings of all further checks, which query the clusters.

    These cover its links, its home, unfinished changes, its keepers, foreign Services and the copies of its Cluster.
    Without a Cluster, only the links are checked of these. The engine makes its own checks only for a database that can
    write. One that cannot gets the expiry times of its certificates from the control plane instead. What the credential
    may not read is skipped.
    """
    engine = get_engine(status.database.definition)
    responding = {name: contexts.client(name) for name in contexts.data if name not in status.unreachable}
    available = {name: client for name, client in responding.items() if name not in status.marked}
    findings = [*status.findings, *check_links(available, status.name, links.get(status.name, []))]
    if cluster := found.clusters.get(status.name):
        findings += describe_absence(cluster, engine.get_home(cluster), status.leader)
        findings += engine.find_unfinished_change(status.name, cluster, status.samples)
        for name, client in responding.items():
            with suppress(ApiError):
                findings += check_keeper(client, status.database, is_marked=name in status.marked)
        with suppress(ApiError):
            control = contexts.client(contexts.control)
            is_declared = status.name in found.declared
            findings += list_refused(control, available, cluster, status.database, is_declared=is_declared)
    if status.can_write:
        findings += engine.inspect(available, status.database, status.counted)
    elif status.samples and cluster:
        with suppress(ApiError):
            # Members whose certificates have expired may not start, and so cannot say that.
            status = replace(status, expiry=read_expiry(contexts.client(contexts.control), status.database))
    return replace(status, findings=findings)


def _read_operator(client: Client, spec: StatusSpec) -> ContextState:
    """Return what the control plane knows about the operator, the marks, the tokens, backups and restores.

    The keys are ``operator_ready``, ``operator_contexts``, ``disabled_contexts``, ``marked_contexts``, ``marks``,
    ``marks_error``, ``backups``, ``unfinished_restores``, ``databases`` (empty without the option ``everything``), and
    ``tokens`` and ``seconds_since_renewal`` if the credential may read them. If the record of marks is invalid, only
    the contexts that the operator skips count as marked. Raises ApiError.
    """
    namespace = spec.operator_namespace
    deployments = list_operator_deployments(client, namespace, spec.operator_release)
    try:
        recorded = read_marks(client, namespace)
        marks_error = ""
    except InvalidMarksError as problem:  # the control plane works, and must not look dead
        recorded = {}
        marks_error = problem.reason
    marks = get_mark_state(recorded, deployments)
    return {
        "marks_error": marks_error,
        "marked_contexts": marks["marked"],
        "marks": marks["marks"],
        "disabled_contexts": marks["disabled_contexts"],
        "operator_contexts": marks["operator_contexts"],
        **_read_tokens(client, spec),
        "operator_ready": bool(deployments) and all(body["status"].get("readyReplicas") for body in deployments),
        "databases": _list_keys(client) if spec.everything else [],
        "backups": describe_last_backups(client, namespace),
        "unfinished_restores": describe_unfinished(client, namespace),
    }


def _list_keys(client: Client) -> list[str]:
    """Return ``namespace/name`` of each supported database whose component has the name of its engine."""
    return [each.key for each in list_databases(client).supported if each.component == get_engine(each.definition).name]


def _read_tokens(client: Client, spec: SharedSpec) -> ContextState:
    """Return the lifetimes of the operator's ``tokens`` by context, and the ``seconds_since_renewal``.

    The result is empty if the credential may not read them.
    """
    try:
        secret = client.get(f"/api/v1/namespaces/{spec.operator_namespace}/secrets/{spec.secret}")
        return {
            "tokens": get_token_lifetimes(decode_secret(secret)),
            "seconds_since_renewal": read_seconds_since_renewal(client, spec.operator_namespace),
        }
    except ApiError as problem:
        if problem.status != 403:
            raise
        return {}


def list_refused(
    control: Client, clients: Mapping[str, Client], cluster: Mapping[str, Any], database: Database, *, is_declared: bool
) -> list[Finding]:
    """Return a warning for each foreign Service with a database's labels, and for each wrong copy of its Cluster.

    ``clients`` are those of the data planes that respond, and a data plane that fails is skipped. ``cluster`` is the
    Cluster in the control plane. A missing copy is only reported with ``is_declared``, for a database of the inventory.
    Raises ApiError for the control plane.
    """
    owners = read_owners(control, database)

    def query(context: str) -> list[Finding]:
        path = collection_path("v1", "Service", database.namespace)
        services = clients[context].list(path, labels=make_selector(database.labels))
        of_copies = check_copies(clients[context], cluster, is_declared=is_declared)
        return find_foreign_services(context, services, owners) + of_copies

    return [finding for found in query_all(clients, query, _SECONDS)[0].values() for finding in found]
