# Private to this collection.
"""Turn what ``status`` has observed into its findings, and into the table and the data of its result."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from .._backup.rules.manifest import make_database_key
from .._contexts import Contexts
from .._engines import ETCD, POSTGRESQL
from .._findings import commands
from .._findings.finding import Finding, Severity, join_findings
from .._kube.errors import ApiError
from .._kubeblocks.former_members import check_former_members
from .._kubeblocks.rules.cluster_object import ABSENT
from .._kubeblocks.rules.marks import check_marks
from .._kubeblocks.rules.tokens import check_operator_tokens, check_token_renewal, find_overdue_tokens
from .._postgresql.engine import list_archiving
from .._postgresql.rules.backups import describe_backups
from .._report import SECRETS, hide_secrets
from .observe import StatusObservation
from .rules import overview
from .rules.findings import (
    ContextState,
    DatabaseStatus,
    States,
    check_control_plane,
    choose_verdict,
    find_expiring,
    find_failures,
    find_filling_volumes,
    find_shared_leaders,
    get_control_plane,
    list_actions,
    list_member_warnings,
    report_undeclared,
)


def describe(contexts: Contexts, observation: StatusObservation, replicas: int) -> dict[str, Any]:
    """Return the keys ``status_report``, ``overview`` and ``table`` of the result of the module ``status_info``.

    ``status_report`` has the ``contexts``, and the lines of ``summary``, ``problems``, ``notes`` and ``failures``.
    ``overview`` has the overall verdict and all data for the page and the JSON, without secrets. ``table`` is a list of
    lines to print.

    ``replicas`` is the number of members to expect of a database whose Cluster is unknown. If there are marks, this
    also queries the clusters for former members.
    """
    states = observation.states
    statuses = observation.statuses
    now = time.time()
    control = get_control_plane(states)
    marked = control.get("marked_contexts", [])
    expiring = find_expiring(statuses, now)
    late = [each for each in expiring if each.severity == Severity.FAIL]
    late += find_overdue_tokens(control.get("tokens", {}), marked)
    actions = list_actions(statuses, states, late)

    of_operator = _check_operator(contexts, control)
    warnings = [*of_operator, *_list_errors(states, marked)]
    notes = []
    for status in statuses:
        warnings += list_member_warnings(status, replicas) + status.select_findings(Severity.WARN)
        notes += status.select_findings(Severity.INFO)
    warnings += [each for each in expiring if each.severity == Severity.WARN]
    problems = _list_problems(observation, replicas, [*warnings, *late])
    warnings = join_findings(warnings + find_filling_volumes(statuses))
    hints = join_findings(notes) + find_shared_leaders(statuses) + [*map(report_undeclared, observation.undeclared)]

    backups = _describe_backups(control, statuses)
    clusters = overview.list_clusters(states, statuses)
    databases = overview.list_databases(statuses, contexts.failure_domains, backups, now)
    failures = find_failures(statuses, states) + [f"{each.subject}: {each.message}" for each in late]
    is_well = not (actions or warnings) and all(each["has_spare"] for each in databases)
    shown = {
        "time": f"{datetime.fromtimestamp(now, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "verdict": choose_verdict(statuses, failures, is_well=is_well),
        "actions": [each.as_dict() for each in actions],
        "warnings": [each.as_dict() for each in warnings],
        "notes": [each.as_dict() for each in hints],
        "clusters": clusters,
        "links": overview.list_links(states, statuses),
        "databases": databases,
    }
    summary = [*map(str, actions), *overview.summarize_databases(databases)]
    report = {
        "contexts": {name: {"plane": state["plane"], "error": state["error"]} for name, state in states.items()},
        "summary": summary,
        "problems": [*map(str, problems)],
        "notes": [*map(str, notes)],
        "failures": failures,
    }
    table = [*summary, *overview.format_status(clusters, databases), *overview.format_backups(backups)]
    table += map(str, warnings + hints)
    return {"status_report": report, "overview": hide_secrets(shown, SECRETS), "table": table}


def _list_errors(states: States, marked: Sequence[str]) -> list[Finding]:
    """Return a warning with the error of each context that does not respond and is not marked."""
    return [
        Finding("status.no_response", name, state["error"], severity=Severity.WARN)
        for name, state in states.items()
        if state["error"] and name not in marked
    ]


def _list_problems(observation: StatusObservation, replicas: int, others: Sequence[Finding]) -> list[Finding]:
    """Return the findings in ``others``, and further ones for all else that differs from a healthy installation.

    The further findings are for an operator that is not ready, for an invalid record of marks, and for the alarms and
    the problems of each database's members. Duplicates are dropped. A mark is no problem by itself, so the findings in
    ``others`` that only inform are left out.
    """
    problems = [each for each in others if each.severity != Severity.INFO]
    problems += check_control_plane(observation.states)
    for status in observation.statuses:
        problems += status.alarms + status.find_problems(replicas)
    return list(dict.fromkeys(problems))


def _check_operator(contexts: Contexts, control: ContextState) -> list[Finding]:
    """Return the findings about the marks, the former members in marked contexts, and the operator's tokens.

    ``control`` is the state of the control plane. If there are marks, this queries the clusters for former members. The
    list is empty if the control plane has not responded. What the credential may not read is skipped.
    """
    if not control:
        return []
    hosts = {context: entry.name for context, entry in contexts.items()}
    findings = check_marks(contexts.control, control["marks"], control["disabled_contexts"], hosts)
    with suppress(ApiError):
        findings += check_former_members(contexts, control["marks"])
    if "tokens" in control:
        findings += check_operator_tokens(control["tokens"], control["marked_contexts"])
        findings += check_token_renewal(contexts.control, control["seconds_since_renewal"], control["tokens"])
    return findings


def _describe_backups(control: ContextState, statuses: Sequence[DatabaseStatus]) -> dict[str, str]:
    """Return a line about the last backup of each database for which that is known, by ``namespace/name``.

    The members of a PostgreSQL know that themselves, and a PostgreSQL that cannot write is left out. For an etcd, the
    line is from the record of backups in the control plane, or says that no backup is known. An etcd is left out if the
    control plane does not respond or lacks its Cluster.
    """
    lines = {}
    for status in statuses:
        database = status.database
        if status.engine is POSTGRESQL and status.can_write:
            lines[status.name] = describe_backups(list_archiving(status.counted))
        elif status.engine is ETCD and control and status.phase != ABSENT:
            is_coordinator = any(other.coordinator == database.key for other in statuses)
            cure = "PostgreSQL needs none of it" if is_coordinator else f"Run {commands.back_up(status.name)}"
            key = make_database_key(database.namespace, database.name, database.component)
            lines[status.name] = control["backups"].get(key, f"no backup is known. {cure}")
    return lines
