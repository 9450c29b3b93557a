# Private to this collection.
"""Decide whether contexts may be marked as unavailable.

A context that is already marked stays marked. Its name, its identity and duplicates of its cluster are checked again,
but its verdict is ignored. If no new context is marked, the operator does not restart, so what a restart needs is not
checked. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._findings.finding import Finding
from ..._health.rules.verdict import Health
from ..._kubeblocks.rules.context_record import (
    ContextIdentity,
    check_duplicate_clusters,
    find_address_doubt,
    find_identity_doubt,
)
from ..._kubeblocks.rules.quorum import Safety
from ..._report import shorten_list
from .other_contexts import OTHER_UNREACHABLE, UNREACHABLE, check_other_contexts

# The ids of refusals that nobody may accept.
UNKNOWN_CONTEXT = "failover.unknown_context"
IDENTITY = "failover.identity"
CONTEXT_DUPLICATE = "failover.context_duplicate"
NO_DATA_PLANE_LEFT = "failover.no_data_plane_left"
NOT_DEAD = "failover.not_dead"
OPERATION_IN_PROGRESS = "failover.operation_in_progress"
RELEASE_DIFFERS = "failover.release_differs"
# The ids of risks, which users can accept for one run.
OTHER_ADDRESS = "failover.other_address"  # only reported while the cluster is unreachable
MAJORITY_MARKED = "failover.majority_marked"
WEAK_EVIDENCE = "failover.weak_evidence"  # failback uses this id too
QUORUM_LOST = "failover.quorum_lost"
NO_SPARE_RISK = "failover.no_spare"
STUCK_OPERATION = "failover.stuck_operation"
MULTIPLE = "failover.multiple"
RISKS = (
    OTHER_ADDRESS,
    MAJORITY_MARKED,
    WEAK_EVIDENCE,
    NO_SPARE_RISK,
    QUORUM_LOST,
    MULTIPLE,
    OTHER_UNREACHABLE,
    STUCK_OPERATION,
)
FAILURE = "failure"
MAINTENANCE = "maintenance"
_ENDLESS_OPERATION = ". Those that wait for unreachable members never end; check their results after failback"

# Verdict that nobody may accept → message, impact, remediation.
_NOT_DEAD_MESSAGES = {
    Health.ALIVE: (
        "its verdict is ALIVE: it responds",
        "the operator would stop managing running members",
        "Do not mark it, or set failover_purpose to maintenance",
    ),
    Health.DATA_DOWN: (
        "its verdict is DATA_DOWN: its API server responds, but its members do not",
        "only the operator can repair the members, and a mark would stop it",
        "Repair its Pods or its network. If that takes long, set failover_purpose to maintenance",
    ),
}


@dataclass(frozen=True)
class AffectedDatabase:
    """Describe what a mark would mean for one database: where its members are, and which quorum is left."""

    name: str
    contexts: Sequence[str]  # all contexts that have members of this database
    # Its QuorumState as a dictionary, without all contexts that will be marked. None if that cannot be calculated.
    quorum: Mapping[str, Any] | None = None
    operations: Sequence[str] = ()  # its running OpsRequests
    has_pending_change: bool = False  # whether the operator has not yet observed the latest change of its Cluster
    is_unknown: bool = False  # whether its quorum is unknown, because no member returned the member list


@dataclass(frozen=True)
class MarkFacts:
    """Hold all facts about the operator, the clusters and the databases that decide whether a mark is allowed."""

    control: str  # the context of the control plane
    operator_contexts: Sequence[str]  # the contexts in the operator's arguments
    credentials: Collection[str]  # the contexts in the operator's kubeconfig
    marked: Sequence[str]  # the contexts that are marked now
    identities: Mapping[str, ContextIdentity]  # by context, including that of the control plane
    verdicts: Mapping[str, Health]
    has_control_plane_view: bool  # whether a Pod of the control plane was queried
    databases: Sequence[AffectedDatabase] = ()
    release_problem: str = ""  # why an update of the operator would change more than the marked contexts, or ""
    may_be_control_plane: Collection[str] = ()  # contexts that are allowed to be the control plane's own cluster
    public_cas: Collection[str] = ()  # the hashes of CAs that sign for anybody
    not_responding: Collection[str] = ()  # the contexts whose API server responds to no vantage now
    restored_by_mark: Collection[str] = ()  # the databases that only lack Pods: see missing_pods.py

    def get_identity(self, context: str) -> ContextIdentity:
        """Return the recorded and the observed identity of a context, or an empty identity if it is unknown."""
        return self.identities.get(context, ContextIdentity())


@dataclass(frozen=True)
class _Change:
    """Describe what a request for marks would change, as lists of contexts in the operator's order."""

    known: Sequence[str]  # the requested contexts that the operator has
    to_mark: Sequence[str]  # the known contexts that are not marked yet
    remaining: Sequence[str]  # the data planes that stay unmarked


def check_mark(marked_after: Sequence[str], facts: MarkFacts, purpose: str = FAILURE) -> list[Finding]:
    """Return all refusals to mark contexts as unavailable, or an empty list if nothing speaks against it.

    ``marked_after`` names the contexts that are to be marked in the end. With the ``purpose`` maintenance, a cluster
    that responds may be marked too. The refusals are sorted by check, and then in the order of the operator's contexts.
    They include risks, whether or not the user has accepted them.
    """
    change = _get_change(marked_after, facts)
    return [
        *_check_names(marked_after, change, facts),
        *_check_control_plane(facts),
        *_check_identities(change, facts),
        *_check_duplicates(facts),
        *_check_majority(change, facts),
        *_check_verdicts(change, facts, purpose),
        *_check_quorums(change, facts),
        *_check_operations(change, facts),
        *_check_unreachable(change, facts),
        *_check_release(facts),
        *_check_count(change, facts),
    ]


def find_unknown_risks(accepted: Iterable[str]) -> list[str]:
    """Return the ids in ``accepted`` that begin with ``failover.`` or ``failback.``, but are not in ``RISKS``.

    Accepting them would have no effect. Ids with other beginnings are ignored.
    """
    return [risk for risk in accepted if risk.startswith(("failover.", "failback.")) and risk not in RISKS]


def _get_change(marked_after: Sequence[str], facts: MarkFacts) -> _Change:
    """Determine which of the operator's contexts are requested, which get a new mark, and which stay unmarked.

    They are ``known`` (those in ``marked_after``), ``to_mark`` and ``remaining`` of the result, in the operator's
    order.
    """
    known = [context for context in facts.operator_contexts if context in marked_after]
    to_mark = [context for context in known if context not in facts.marked]
    return _Change(
        known=known,
        to_mark=to_mark,
        remaining=[
            context for context in facts.operator_contexts if context not in to_mark and context not in facts.marked
        ],
    )


def _check_names(marked_after: Sequence[str], change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a refusal for each needed context that is missing in the operator's arguments or kubeconfig.

    The contexts in ``marked_after`` are always needed. If one gets a new mark, so are all the others, because the
    operator then restarts.
    """
    # A restarted operator looks up all its contexts, and needs every marked one in its arguments.
    looked_up = [*facts.operator_contexts, *facts.marked] if change.to_mark else []
    names = dict.fromkeys([*looked_up, *change.known, *marked_after])
    unknown = [
        Finding(
            UNKNOWN_CONTEXT,
            context,
            f"the operator does not have this context (it has {', '.join(facts.operator_contexts) or 'none'})",
            "the operator does not start if a marked context is missing in its arguments",
            "Correct the name, or run site to add the context",
        )
        for context in names
        if context not in facts.operator_contexts
    ]
    without_entry = [
        Finding(
            UNKNOWN_CONTEXT,
            context,
            "the operator's kubeconfig has no entry for this context",
            "the operator does not start without an entry for each context, marked or not",
            "Restore the entry in the Secret with the operator's kubeconfig",
        )
        for context in names
        if context in facts.operator_contexts and context not in facts.credentials
    ]
    return [*without_entry, *unknown]


def _check_control_plane(facts: MarkFacts) -> list[Finding]:
    """Return a refusal if the identity of the control plane is unknown, or differs from the recorded one."""
    identity = facts.get_identity(facts.control)
    uid = identity.uid
    recorded_uid = (identity.recorded or {}).get("uid") or uid
    if uid and uid == recorded_uid:
        return []
    message = (
        f"this control plane was cluster {recorded_uid} and is now {uid}"
        if uid
        else "it is unknown which cluster this is"
    )
    return [
        Finding(
            IDENTITY,
            facts.control,
            message,
            "the mark would be written to the wrong cluster, or a data plane could be the control plane itself",
            "Correct the control plane's context in the kubeconfig",
        )
    ]


def _check_identities(change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a refusal for each context to mark that may not be the recorded cluster, or is the control plane.

    Another address of an unreachable cluster is only a risk. If no context gets a new mark, the contexts that are
    already marked are checked instead.
    """
    control = facts.get_identity(facts.control).uid
    findings: list[Finding] = []
    # Contexts that are already marked must not prevent others from being marked. failback checks them.
    for context in change.to_mark or change.known:
        identity = facts.get_identity(context)
        if doubt := find_identity_doubt(identity.recorded, identity.observed, control):
            findings.append(Finding(IDENTITY, context, *doubt))
        elif doubt := find_address_doubt(identity, facts.identities, facts.public_cas):
            findings.append(Finding(OTHER_ADDRESS, context, *doubt))
    return findings


def _check_duplicates(facts: MarkFacts) -> list[Finding]:
    """Return refusals for contexts that lead to the same cluster, whether or not they are to be marked."""
    names = dict.fromkeys([facts.control, *facts.operator_contexts, *facts.identities])
    uids = {name: facts.get_identity(name).uid for name in names}
    planes = {name: "control" if name == facts.control else "data" for name in names}
    findings = check_duplicate_clusters(
        {name: uid for name, uid in uids.items() if uid}, planes, facts.may_be_control_plane
    )
    order = list(names)
    return [
        Finding(CONTEXT_DUPLICATE, finding.subject, finding.message, finding.impact, finding.remediation)
        for finding in sorted(findings, key=lambda finding: order.index(finding.subject))
    ]


def _check_majority(change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a refusal if new marks would leave no data plane unmarked, or no majority of all clusters.

    The control plane counts as one of the clusters. A missing majority is a risk, but nobody can accept that no data
    plane is left.
    """
    total = len(facts.operator_contexts)
    remaining = len(change.remaining)
    if not change.to_mark:
        return []
    if not remaining:
        return [
            Finding(
                NO_DATA_PLANE_LEFT,
                facts.control,
                f"no data plane would be left: {', '.join(facts.operator_contexts)} would all be marked",
                "databases run on data planes",
                "Leave at least one data plane unmarked",
            )
        ]
    # The control plane counts too, so that two data planes and a control plane are three clusters.
    if 2 * (remaining + 1) > total + 1:
        return []
    return [
        Finding(
            MAJORITY_MARKED,
            facts.control,
            (
                f"only {remaining} of {total} data planes would be left, or {remaining + 1} of {total + 1} clusters "
                "with the control plane"
            ),
            "without a majority the fault may be on this side",
            "Mark fewer contexts, or find out why so many do not respond",
        )
    ]


def _check_verdicts(change: _Change, facts: MarkFacts, purpose: str) -> list[Finding]:
    """Return a refusal for each context that would get a new mark although its verdict is neither DEAD nor API_DOWN.

    With the ``purpose`` maintenance, ALIVE and DATA_DOWN are allowed too, and only an uncertain verdict is refused.
    """
    accepted_verdicts = (*UNREACHABLE, Health.ALIVE, Health.DATA_DOWN) if purpose == MAINTENANCE else UNREACHABLE
    verdicts = {context: facts.verdicts.get(context, Health.UNKNOWN) for context in change.to_mark}
    return [
        Finding(NOT_DEAD, context, *_NOT_DEAD_MESSAGES[verdict])
        if verdict in _NOT_DEAD_MESSAGES
        else _refuse_weak_evidence(context, verdict, has_control_plane_view=facts.has_control_plane_view)
        for context, verdict in verdicts.items()
        if verdict not in accepted_verdicts
    ]


def _refuse_weak_evidence(context: str, verdict: Health, *, has_control_plane_view: bool) -> Finding:
    """Return the refusal for a context whose verdict is uncertain.

    With ``has_control_plane_view``, a Pod of the control plane was queried, and the refusal is the risk
    ``failover.weak_evidence``. Otherwise it is ``failover.not_dead``, which nobody may accept.
    """
    return Finding(
        WEAK_EVIDENCE if has_control_plane_view else NOT_DEAD,
        context,
        f"its verdict is {verdict}, so it may not be dead"
        + ("" if has_control_plane_view else ", and no Pod of the control plane was queried"),
        "it may be healthy, and the operator would stop managing it"
        if has_control_plane_view
        else "the fault may be on the side of this host",
        "Check again with a longer failover_window and from more vantages"
        if has_control_plane_view
        else "Set failover_in_cluster to always, so that a Pod of the control plane is queried",
    )


def _list_affected(change: _Change, facts: MarkFacts) -> list[tuple[AffectedDatabase, list[str]]]:
    """Return each database that has members in newly marked contexts, together with those contexts."""
    affected = [
        (database, [context for context in change.to_mark if context in database.contexts])
        for database in facts.databases
    ]
    return sorted(
        ((database, contexts) for database, contexts in affected if contexts),
        key=lambda pair: change.to_mark.index(pair[1][0]),
    )


def _check_quorums(change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a risk for each affected database that would have no quorum, or no spare during a pending change.

    An unknown quorum counts as lost. A database that only lacks Pods is skipped, because the mark restores it. So is a
    database without an engine in this collection.
    """
    findings: list[Finding] = []
    for database, contexts in _list_affected(change, facts):
        if database.name in facts.restored_by_mark:
            continue
        quorum = database.quorum or {}
        quorum_message = "no member gave the member list" if database.is_unknown else quorum.get("message", "")
        message = f"database {database.name}, with members in {' and '.join(contexts)}: {quorum_message}"
        if database.is_unknown or quorum.get("verdict") == Safety.LOST:
            findings.append(
                Finding(
                    QUORUM_LOST,
                    contexts[0],
                    message,
                    "marking does not restore the database",
                    "Repair members first, or run failback for marked clusters that respond. If members are lost for "
                    "good, run restore",
                )
            )
        elif quorum.get("verdict") == Safety.NO_SPARE and database.has_pending_change:
            findings.append(
                Finding(
                    NO_SPARE_RISK,
                    contexts[0],
                    message,
                    "a change of its Cluster is pending, and one restarted Pod would stop all writes",
                    "Wait until the change is complete, or revert it",
                )
            )
    return findings


def _check_operations(change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a refusal for each database that has running OpsRequests and members in a context to mark.

    If all contexts to mark in which the database has members are DEAD or API_DOWN, its operations never end, and the
    refusal is a risk. Otherwise nobody may accept it.
    """

    def refusal(database: AffectedDatabase, contexts: Sequence[str]) -> Finding:
        is_endless = all(facts.verdicts.get(context) in UNREACHABLE for context in contexts)
        return Finding(
            STUCK_OPERATION if is_endless else OPERATION_IN_PROGRESS,
            contexts[0],
            (
                f"database {database.name}, with members in {' and '.join(contexts)}, has running operations: "
                f"{shorten_list(database.operations)}"
            ),
            "the operator does not change marked contexts, so the operation would be only half done",
            f"Wait until they have ended, or cancel them{_ENDLESS_OPERATION if is_endless else ''}",
        )

    return [refusal(database, contexts) for database, contexts in _list_affected(change, facts) if database.operations]


def _check_unreachable(change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a risk for each unreachable context that would stay unmarked, and keep the operator from starting.

    The list is empty if no context gets a new mark, because the operator then does not restart.
    """
    if not change.to_mark:
        return []
    verdicts = {name: facts.verdicts.get(name, Health.UNKNOWN) for name in change.remaining}
    return check_other_contexts(verdicts, facts.not_responding)


def _check_release(facts: MarkFacts) -> list[Finding]:
    """Return a refusal if the update of the operator would change more than the list of marked contexts.

    That is the case if ``facts.release_problem`` is not empty. Nobody may accept this refusal.
    """
    if not facts.release_problem:
        return []
    return [
        Finding(
            RELEASE_DIFFERS,
            facts.control,
            f"more would change than the list of marked contexts ({facts.release_problem.rstrip('.')})",
            "a failover must never become an upgrade",
            "Make the operator's Deployments match its Helm release first",
        )
    ]


def _check_count(change: _Change, facts: MarkFacts) -> list[Finding]:
    """Return a risk if more than one context would get a new mark in this run."""
    if len(change.to_mark) < 2:
        return []
    remaining = f"{len(change.remaining)} of {len(facts.operator_contexts)} data planes would be left"
    return [
        Finding(
            MULTIPLE,
            facts.control,
            f"{len(change.to_mark)} contexts would be marked in one run ({', '.join(change.to_mark)}); {remaining}",
            "one mistake would affect several clusters",
            "Mark one at a time, unless all of them are unreachable",
        )
    ]
