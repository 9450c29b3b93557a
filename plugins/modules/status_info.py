#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Report what is wrong and what to do about it, and show all clusters and members."""

from __future__ import annotations

DOCUMENTATION = r"""
module: status_info
short_description: Show the status of all clusters
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Queries all contexts at once. A context that does not respond gets a row that says so, and does not delay the
    others.
  - The state of the members comes from themselves, the operator's view from KubeBlocks.
  - Also shows the etcd of a PostgreSQL.
extends_documentation_fragment:
  - kubeblocks.multicluster._contexts
  - kubeblocks.multicluster._members
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
options:
  others:
    description: More databases, as namespace/name.
    type: list
    elements: str
    default: []
  everything:
    description: Whether to show all other databases of the control plane too, and to say that they are not in the inventory.
    type: bool
    default: false
  operator_namespace:
    description: Namespace of the operator.
    type: str
    default: kb-system
  operator_release:
    description: Name of the operator's Helm release.
    type: str
    default: kubeblocks
  secret:
    description: Name of the Secret with the operator's tokens.
    type: str
    default: kubeblocks-contexts
  request_timeout:
    description: Seconds that one request may take.
    type: float
    default: 5.0
"""

EXAMPLES = r"""
- name: Show the status of all clusters
  kubeblocks.multicluster.status_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
  register: status
"""

RETURN = r"""
status_report:
  description:
    - The report as data. C(contexts) by name, and C(summary) and C(problems) in words.
    - C(failures) is empty unless a database does not exist, cannot write or has not said whether it can, or no context responds.
    - C(notes) has risks that somebody may have accepted, such as open ports.
  returned: success
  type: dict
overview:
  description: All that is shown, as data for the page and the JSON.
  returned: success
  type: dict
login: {description: 'The user and the name of this host, as for ssh.', returned: success, type: str}
table:
  description: All that is shown, line by line.
  returned: success
  type: list
  elements: str
"""

import socket
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache, partial
from typing import Any, TypeVar

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.record import describe_last_backups
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.rules.manifest import make_database_key
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    ENGINES,
    choose_database,
    get_engine,
    guess_databases,
    list_databases,
    read_links,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules import overview
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.status import (
    DatabaseStatus,
    States,
    choose_verdict,
    find_expiring,
    find_failures,
    find_filling_volumes,
    find_shared_leaders,
    get_control_plane,
    list_actions,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_version
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import (
    ApiError,
    get_reason,
    is_access_problem,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import is_host
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all, run_limited
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import (
    cluster_path,
    get_cluster_phase,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.engine import Engine
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.former_members import (
    check_former_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keepers import check_keeper
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.links import check_links
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_mark_state
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.members import (
    MEMBERS_OPTIONS,
    query_member,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.operator import (
    list_operator_deployments,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.refused import list_refused
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.restores import describe_unfinished
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import ABSENT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.home import describe_absence
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.links import Link
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.marks import check_marks
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import (
    MemberSample,
    discount_strays,
    select_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tokens import (
    check_operator_tokens,
    check_token_renewal,
    find_overdue_tokens,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.tls import read_expiry
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.tokens import (
    get_token_lifetimes,
    read_seconds_since_renewal,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import SECRETS, hide_secrets
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_user

ARGUMENT_SPEC: dict[str, Any] = {
    **MEMBERS_OPTIONS,
    "others": {"type": "list", "elements": "str", "default": []},
    "everything": {"type": "bool", "default": False},
    "operator_namespace": {"type": "str", "default": "kb-system"},
    "operator_release": {"type": "str", "default": "kubeblocks"},
    "secret": {"type": "str", "default": "kubeblocks-contexts", "no_log": False},
    "request_timeout": {"type": "float", "default": 5.0},
}
_ELECTION_SECONDS = 3.0
_EXEC_SECONDS = 4.0
_AT_ONCE = 4  # so many databases are queried in parallel
_NOT_IN_INVENTORY = (
    "{key} is not in the inventory, so site neither changes nor deletes it. Add it, or run uninstall "
    "-e uninstall_level=databases -e uninstall_databases={key}"
)
Item = TypeVar("Item")
Result = TypeVar("Result")


class _Connections(Contexts):
    """Give access to the contexts with cached clients, so that all databases share the connections to a cluster."""

    def __init__(self, params: Mapping[str, Any]) -> None:
        super().__init__(params)
        self._connect = cache(super().client)

    def client(self, key: str, timeout: float | None = None) -> Client:
        """Return the client for this context and timeout, which is created at the first call and then reused."""
        return self._connect(key, timeout)


def run(module: Module) -> dict[str, Any]:
    """Query all clusters in parallel, and display the status of the databases with what to do about problems.

    A cluster that does not respond is shown as such. Everything is observed a second time if a database cannot write,
    or if further databases turn up, such as the coordinator of a PostgreSQL. Returns ``status_report``, ``overview``,
    ``table`` and ``login``. An unhealthy database is no error here: the report lists it in ``failures``.
    """
    params, contexts = module.params, _Connections(module.params)
    keys = list(dict.fromkeys([f"{params['namespace']}/{params['name']}", *params["others"]]))
    states, statuses, refused = _observe(contexts, params, keys)
    unknown = sorted({*states.get(contexts.control, {}).get("databases", ())} - {*keys})
    further = sorted({*unknown, *(each.coordinator for each in statuses)} - {"", *keys})
    if further or any(each.samples and not each.can_write for each in statuses):
        time.sleep(0 if further else _ELECTION_SECONDS)  # a short election must not cause an alarm
        patience = 0.8 * params["request_timeout"] if any(each.is_unknown for each in statuses) else 0
        states, statuses, refused = _observe(contexts, params, [*keys, *further], max(_EXEC_SECONDS, patience))
    statuses = _map_parallel(partial(_add_failures, contexts, states), statuses)
    statuses = _add_wrong_links(contexts, states, statuses, params["operator_namespace"])
    result = _describe(contexts, params, states, statuses, refused, unknown)
    module.display(*result["table"])
    return result | {"login": f"{get_user()}@{socket.gethostname()}"}


def _describe(
    contexts: Contexts,
    params: Mapping[str, Any],
    states: States,
    statuses: Sequence[DatabaseStatus],
    refused: list[str],
    unknown: Sequence[str],
) -> dict[str, Any]:
    """Turn the observations into the ``status_report``, the ``overview`` and the ``table`` of the result.

    ``refused`` has the lines about problems that ``_observe`` has found, and ``unknown`` the databases that are not in
    the inventory.
    """
    now, backups = time.time(), _describe_backups(states, statuses)
    findings = _check_marks(contexts, states) + _check_former_members(contexts, states) + _check_tokens(states)
    late, expiring = find_expiring(statuses, now)
    late += find_overdue_tokens(get_control_plane(states).get("tokens", {}), statuses[0].marked)
    actions = list_actions(statuses, states, late)
    clusters = overview.list_clusters(states, statuses)
    databases = overview.list_databases(statuses, contexts.failure_domains, backups, now)
    summary = actions + overview.summarize_databases(databases)
    problems = _find_problems(states, statuses, params) + refused + late + expiring
    details = [line for line in problems if not any(line.partition(" ")[2] in each for each in summary)]
    warnings = overview.join_lines([*map(str, findings), *details, *find_filling_volumes(statuses)], statuses)
    notes = [f"{status.name}: {line}" for status in statuses for line in status.notes]
    hints = overview.join_lines(notes, statuses) + find_shared_leaders(statuses)
    hints += [_NOT_IN_INVENTORY.format(key=key) for key in unknown]
    failures = find_failures(statuses, states) + [line.partition(". ")[0] for line in late]
    is_well = not (actions or warnings) and all(each["has_spare"] for each in databases)
    shown = {
        "time": f"{datetime.fromtimestamp(now, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "verdict": choose_verdict(statuses, failures, is_well=is_well),
        "actions": [*map(overview.make_advice, actions)],
        "warnings": [*map(overview.make_advice, warnings)],
        "notes": hints,
        "clusters": clusters,
        "links": overview.list_links(states, statuses),
        "databases": databases,
    }
    of_backups = overview.join_lines([f"{name}: {line}" for name, line in backups.items()], statuses)
    problems = [str(finding) for finding in findings if finding.severity != Severity.INFO] + problems
    report = {"contexts": states, "summary": summary, "problems": problems, "notes": notes, "failures": failures}
    table = [*summary, *overview.format_status(clusters, databases), *of_backups, *warnings, *hints]
    return {"status_report": report, "overview": hide_secrets(shown, SECRETS), "table": table}


def _map_parallel(function: Callable[[Item], Result], items: Sequence[Item]) -> list[Result]:
    """Call a function for each item, in at most four threads, and return the results in the order of the items."""
    if len(items) == 1:
        return [function(items[0])]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        return list(pool.map(function, items))


def _observe(
    contexts: Contexts, params: Mapping[str, Any], keys: Sequence[str], seconds: float = _EXEC_SECONDS
) -> tuple[States, list[DatabaseStatus], list[str]]:
    """Query all clusters once, and return the state of each context, the status of each database, and problems.

    The databases are the ``keys``, as ``namespace/name``. The problems are lines about objects that only look like a
    part of a database, about unfinished changes, and about keepers. A member must answer within ``seconds``.
    """

    def query(context: str) -> dict[str, Any]:
        client = contexts.client(context)
        state = {"error": "", "version": read_version(client), "server": client.server}
        if contexts[context]["plane"] == "control":
            return state | _read_operator(client, params, keys)
        found = _map_parallel(lambda key: _read_members(client, _select(params, key), seconds), keys)
        return state | {"found": dict(zip(keys, found, strict=True))}

    answers, problems = query_all(contexts, query, params["request_timeout"] * (3 + 3 * len(keys)))
    answers |= {
        context: {"error": get_reason(problem), "is_denied": is_access_problem(problem)}
        for context, problem in problems.items()
    }
    states = {
        context: {"plane": entry["plane"], "members": [], **answers[context]} for context, entry in contexts.items()
    }
    control = states.get(contexts.control, {})
    clusters, marked = control.pop("clusters", {}), control.get("marked_contexts", [])
    found = {context: state.pop("found") for context, state in states.items() if "found" in state}
    unreachable = [context for context in contexts.data if states[context]["error"]]
    statuses, refused = [], []
    for key in keys:
        cluster, own = clusters.get(key), [each[key] for each in found.values()]
        status = _make_status(_select(params, key), cluster, own, get_cluster_phase(cluster) if clusters else "")
        samples, others = select_members(status.database, discount_strays(status.samples))
        status = replace(status, samples=samples, marked=marked, unreachable=unreachable)
        absence = (
            describe_absence(cluster, get_engine(status.database.definition).get_home(cluster), status.leader)
            if cluster
            else []
        )
        statuses.append(replace(status, notes=absence))
        refused += others + (_check_cluster(contexts, found.keys() - {*marked}, cluster, status) if cluster else [])
        for sample in samples:
            states[sample["context"]]["members"].append(sample)
    return states, statuses, refused


def _add_failures(contexts: Contexts, states: States, status: DatabaseStatus) -> DatabaseStatus:
    """Return the status of a database with the failures, advice, notes and backups that its engine finds.

    Only a database that can write is inspected. One that cannot gets the expiry times of its certificates from the
    control plane instead, if they can be read.
    """
    if status.samples and status.phase not in ("", ABSENT) and not status.can_write:
        with suppress(ApiError):  # the credential may not read the Secret
            # Members whose certificates have expired may not start, and so cannot say that.
            return replace(status, expiry=read_expiry(contexts.client(contexts.control), status.database))
    inspect = get_engine(status.database.definition).parts.inspect
    if not (status.can_write and inspect):
        return status
    found = inspect(_connect_available(contexts, states, status), status.database, status.counted)
    return replace(status, **found._replace(notes=[*status.notes, *found.notes])._asdict())


def _connect_available(contexts: Contexts, states: States, status: DatabaseStatus) -> dict[str, Client]:
    """Return a client for each data plane that has responded and is not marked, by context."""
    available = [name for name in contexts.data if not states[name]["error"] and name not in status.marked]
    return {name: contexts.client(name) for name in available}


def _add_wrong_links(
    contexts: Contexts, states: States, statuses: Sequence[DatabaseStatus], namespace: str
) -> list[DatabaseStatus]:
    """Return the statuses with a failure added for each link of a database that is wrong in a data plane.

    Links are only checked if some database has a coordinator. ``namespace`` is that of the operator.
    """
    links: Mapping[str, Sequence[Link]] = {}
    if any(each.coordinator for each in statuses):
        with suppress(ApiError):  # the credential may not read them
            links = read_links(contexts.client(contexts.control), namespace)
    found = [check_links(_connect_available(contexts, states, each), links.get(each.name, [])) for each in statuses]
    return [replace(each, failures=[*lines, *each.failures]) for each, lines in zip(statuses, found, strict=True)]


def _select(params: Mapping[str, Any], key: str) -> dict[str, Any]:
    """Return the options ``namespace``, ``name`` and ``component`` for the database ``key``.

    The task's ``component`` only applies to the database that the task itself names.
    """
    namespace, _slash, name = key.partition("/")
    is_first = (namespace, name) == (params["namespace"], params["name"])
    return {"namespace": namespace, "name": name, "component": params["component"] if is_first else ""}


def _make_status(
    names: Mapping[str, Any],
    cluster: Mapping[str, Any] | None,
    found: Sequence[Mapping[Engine, list[MemberSample]]],
    phase: str,
) -> DatabaseStatus:
    """Return the status of one database from its Cluster and from the samples of its Pods.

    ``found`` has the samples by engine for each data plane. The engine is that of the Cluster, or without a Cluster the
    engine with the most Pods.
    """
    most = max(ENGINES, key=lambda engine: sum(len(each[engine]) for each in found))
    database = choose_database(cluster, names) if cluster else guess_databases(names)[most]
    engine = get_engine(database.definition)
    samples = [sample for each in found for sample in each[engine]]
    return DatabaseStatus(
        database, engine, samples, phase, coordinator=engine.get_coordinator(cluster) if cluster else ""
    )


def _read_members(client: Client, names: Mapping[str, Any], seconds: float) -> dict[Engine, list[MemberSample]]:
    """Query the Pods of one database in a data plane, and return their samples by the engine that their labels fit.

    A member must answer within ``seconds``. The sample of a member with an error also gets the space on its volume, if
    the engine can read that.
    """
    namespace = names["namespace"]
    pods = client.list(f"/api/v1/namespaces/{namespace}/pods", labels=f"app.kubernetes.io/instance={names['name']}")
    pods = [pod for pod in pods if is_host(pod["metadata"]["name"])]  # names become parts of commands

    def read(engine: Engine, pod: Mapping[str, Any]) -> MemberSample:
        sample = query_member(client, pod, engine.name, engine.parts.inspect_member or engine.read_member, seconds)
        with suppress(ApiError, TimeoutError):
            if sample["error"] and engine.parts.read_space:
                return {
                    **sample,
                    **run_limited(partial(engine.parts.read_space, client, namespace, sample["pod"]), _EXEC_SECONDS),
                }
        return sample

    return {
        engine: [read(engine, pod) for pod in pods if guess.labels.items() <= pod["metadata"]["labels"].items()]
        for engine, guess in guess_databases(names).items()
    }


def _check_cluster(
    contexts: Contexts, available: Collection[str], cluster: Mapping[str, Any], status: DatabaseStatus
) -> list[str]:
    """Return lines about the unfinished change of a database, its keepers, and objects that only look like its own.

    The objects are searched in the ``available`` data planes. What the credential may not read is skipped.
    """
    clients = {context: contexts.client(context) for context in contexts.data if context in available}
    lines = [f"{status.name}: {line}" for line in status.engine.find_unfinished_change(cluster, status.samples)]
    for context in (each for each in contexts.data if each not in status.unreachable):
        with suppress(ApiError):  # the credential may not read it
            found = check_keeper(contexts.client(context), status.database, is_marked=context in status.marked)
            lines += [f"{status.name}: {line}" for line in found]
    with suppress(ApiError):  # the credential may not read them
        lines += list_refused(contexts.client(contexts.control), clients, cluster, status.database)
    return lines


def _describe_backups(states: States, statuses: Sequence[DatabaseStatus]) -> dict[str, str]:
    """Return a line about the last backup of each database for which that is known, by ``namespace/name``.

    The line comes from the database if it takes its own backups, and otherwise from the record of backups in the
    control plane.
    """
    notes = next((state["backups"] for state in states.values() if "backups" in state), None)
    lines = {each.name: each.backups for each in statuses}
    for each in statuses:
        database = each.database
        if notes is not None and get_engine(database.definition).parts.backup and each.phase != ABSENT:
            key = make_database_key(database.namespace, database.name, database.component)
            is_coordinator = any(other.coordinator == database.key for other in statuses)
            cure = "PostgreSQL needs none of it" if is_coordinator else "Run backup"
            lines[each.name] = notes.get(key, f"no backup is known. {cure}")
    return {name: line for name, line in lines.items() if line}


def _check_marks(contexts: Contexts, states: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return the findings about the record of marks and the contexts that are disabled in the operator.

    The list is empty if the control plane has not responded.
    """
    names = {context: entry["name"] for context, entry in contexts.items()}
    control = [(context, state) for context, state in states.items() if "disabled_contexts" in state]
    return [
        finding
        for context, state in control
        for finding in check_marks(context, state["marks"], state["disabled_contexts"], names)
    ]


def _check_tokens(states: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return findings for the operator's tokens that have expired, or that will because they are not renewed."""
    control = [(context, state) for context, state in states.items() if "tokens" in state]
    return [
        finding
        for context, state in control
        for finding in check_operator_tokens(state["tokens"], state["marked_contexts"])
        + check_token_renewal(context, state["seconds_since_renewal"])
    ]


def _check_former_members(contexts: Contexts, states: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return the findings about former members in marked contexts, or none if they cannot be read."""
    marks: Mapping[str, Any] = next((state["marks"] for state in states.values() if "marks" in state), {})
    try:
        return check_former_members(contexts, marks)
    except ApiError:
        return []


def _find_problems(states: States, statuses: Sequence[DatabaseStatus], params: Mapping[str, Any]) -> list[str]:
    """Return lines for unmarked contexts with an error, an operator that is not ready, and problems of members."""
    available = {context: state for context, state in states.items() if context not in statuses[0].marked}
    problems = [f"{context}: {state['error']}" for context, state in available.items() if state["error"]]
    problems += [
        f"{name}: the operator is not ready" for name, state in states.items() if state.get("operator_ready") is False
    ]
    for status in statuses:
        lines = status.engine.find_warnings(status.samples) + status.find_problems(params["replicas"])
        problems += [f"{status.name}: {line}" for line in lines] if len(statuses) > 1 else lines
    return problems


def _read_operator(client: Client, params: Mapping[str, Any], keys: Sequence[str]) -> dict[str, Any]:
    """Return what the control plane knows about the operator, the marks, the tokens, backups and restores.

    The key ``clusters`` has the Cluster of each database in ``keys``, or None if it does not exist.
    """
    namespace = params["operator_namespace"]
    deployments = list_operator_deployments(client, namespace, params["operator_release"])
    marks = read_mark_state(client, namespace, deployments)
    clusters = {key: client.get(cluster_path(*key.split("/"))) for key in keys}
    return {
        "marked_contexts": marks.pop("marked"),
        **marks,
        **_read_tokens(client, params),
        "operator_ready": bool(deployments) and all(body["status"].get("readyReplicas") for body in deployments),
        "clusters": clusters,
        "databases": _list_keys(client) if params["everything"] else [],
        "backups": describe_last_backups(client, namespace),
        "unfinished_restores": describe_unfinished(client, namespace),
    }


def _list_keys(client: Client) -> list[str]:
    """Return ``namespace/name`` of each supported database whose component has the name of its engine."""
    return [each.key for each in list_databases(client).supported if each.component == get_engine(each.definition).name]


def _read_tokens(client: Client, params: Mapping[str, Any]) -> dict[str, Any]:
    """Return the lifetimes of the operator's ``tokens`` by context, and the ``seconds_since_renewal``.

    The result is empty if the credential may not read them.
    """
    try:
        secret = client.get(f"/api/v1/namespaces/{params['operator_namespace']}/secrets/{params['secret']}")
        return {
            "tokens": get_token_lifetimes(decode_secret(secret)),
            "seconds_since_renewal": read_seconds_since_renewal(client, params["operator_namespace"]),
        }
    except ApiError as problem:
        if problem.status != 403:
            raise
        return {}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
