# Private to this collection.
"""Decides whether contexts may be marked as unavailable. Pure functions.

Contexts that are already marked do not change (D3.12): D3.1 to D3.3 are checked again, and their verdicts are ignored.
If no new context is marked, the operator does not restart, so what a restart needs is not checked.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._health.rules.verdict import ALIVE, DATA_DOWN, UNKNOWN
from ..._kubeblocks.rules.context_record import (
    ContextIdentity,
    check_duplicate_clusters,
    find_address_doubt,
    find_identity_doubt,
)
from ..._kubeblocks.rules.quorum import LOST, NO_SPARE
from ..._report import FatalFinding, Finding, shorten_list
from .other_contexts import OTHER_UNREACHABLE, UNREACHABLE, check_other_contexts

# Nobody may accept these. Tests and comments refer to the rules by their numbers.
UNKNOWN_CONTEXT = "failover.unknown_context"  # D3.1
IDENTITY = "failover.identity"  # D3.2
CONTEXT_DUPLICATE = "failover.context_duplicate"  # D3.3
NO_DATA_PLANE_LEFT = "failover.no_data_plane_left"  # D3.4
NOT_DEAD = "failover.not_dead"  # D3.5
OPERATION_IN_PROGRESS = "failover.operation_in_progress"  # D3.7
RELEASE_DIFFERS = "failover.release_differs"  # D3.9
# D8: users can accept these by id, for one run.
OTHER_ADDRESS = "failover.other_address"  # D3.2, only while the cluster is unreachable
MAJORITY_MARKED = "failover.majority_marked"  # D3.4
WEAK_EVIDENCE = "failover.weak_evidence"  # D3.5, D4.5
QUORUM_LOST, NO_SPARE_RISK = "failover.quorum_lost", "failover.no_spare"  # D3.6
STUCK_OPERATION = "failover.stuck_operation"  # D3.7
MULTIPLE = "failover.multiple"  # D3.10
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
FAILURE, MAINTENANCE = "failure", "maintenance"
_ENDLESS_OPERATION = ". Those that wait for unreachable members never end; check their results after failback"

# Verdict that nobody may accept → message, impact, remediation.
_NOT_DEAD_MESSAGES = {
    ALIVE: (
        "its verdict is ALIVE: it responds",
        "the operator would stop managing running members",
        "Do not mark it, or set failover_purpose to maintenance",
    ),
    DATA_DOWN: (
        "its verdict is DATA_DOWN: its API server responds, but its members do not",
        "only the operator can repair the members, and a mark would stop it",
        "Repair its Pods or its network. If that takes long, set failover_purpose to maintenance",
    ),
}


@dataclass(frozen=True)
class AffectedDatabase:
    """A database with members in a context. ``contexts``: all contexts with its members. ``quorum``: QuorumState as a
    dictionary if all planned contexts are lost, None if it cannot be calculated. ``operations``: running OpsRequests.
    ``has_pending_change``: whether the operator has not observed the latest change of its Cluster. ``is_unknown``:
    whether no member of an etcd returned the member list."""

    name: str
    contexts: Sequence[str]
    quorum: Mapping[str, Any] | None = None
    operations: Sequence[str] = ()
    has_pending_change: bool = False
    is_unknown: bool = False


@dataclass(frozen=True)
class MarkFacts:
    """``control``: the control plane's context. ``operator_contexts``: contexts in the operator's arguments.
    ``credentials``: contexts in its kubeconfig. ``marked``: contexts that are marked now. ``identities``: of every
    context and the control plane. ``has_control_plane_view``: whether a Pod of the control plane was queried.
    ``release_problem``: why more would change than the list of marked contexts, empty if not. ``may_be_control_plane``:
    contexts that may be the control plane's own cluster. ``public_cas``: hashes of CAs that sign for anybody.
    ``not_responding``: contexts whose API server responds to nobody now."""

    control: str
    operator_contexts: Sequence[str]
    credentials: Collection[str]
    marked: Sequence[str]
    identities: Mapping[str, ContextIdentity]
    verdicts: Mapping[str, str]
    has_control_plane_view: bool
    databases: Sequence[AffectedDatabase] = ()
    release_problem: str = ""
    may_be_control_plane: Collection[str] = ()
    public_cas: Collection[str] = ()
    not_responding: Collection[str] = ()
    restored_by_mark: Collection[str] = ()  # the databases that only lack Pods: see missing_pods.py

    def get_identity(self, context: str) -> ContextIdentity:
        return self.identities.get(context, ContextIdentity())


@dataclass(frozen=True)
class _Change:
    """In the operator's order. ``known``: requested contexts that the operator has. ``to_mark``: those that are not
    marked yet. ``remaining``: data planes that stay unmarked."""

    known: Sequence[str]
    to_mark: Sequence[str]
    remaining: Sequence[str]


def check_mark(marked_after: Sequence[str], facts: MarkFacts, purpose: str = FAILURE) -> list[Finding]:
    """All refusals, by rule and then in the order of the operator's contexts."""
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
    """D8: ids that are not risks, so that accepting them would have no effect."""
    return [risk for risk in accepted if risk not in RISKS]


def _get_change(marked_after: Sequence[str], facts: MarkFacts) -> _Change:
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
    # A restarted operator looks up all its contexts, and needs every marked one in its arguments.
    looked_up = [*facts.operator_contexts, *facts.marked] if change.to_mark else []
    names = dict.fromkeys([*looked_up, *change.known, *marked_after])
    unknown = [
        FatalFinding(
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
        FatalFinding(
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
        FatalFinding(
            IDENTITY,
            facts.control,
            message,
            "the mark would be written to the wrong cluster, or a data plane could be the control plane itself",
            "Correct the control plane's context in the kubeconfig",
        )
    ]


def _check_identities(change: _Change, facts: MarkFacts) -> list[Finding]:
    control = facts.get_identity(facts.control).uid
    findings: list[Finding] = []
    # Contexts that are already marked must not prevent others from being marked. failback checks them.
    for context in change.to_mark or change.known:
        identity = facts.get_identity(context)
        if doubt := find_identity_doubt(identity.recorded, identity.observed, control):
            findings.append(FatalFinding(IDENTITY, context, *doubt))
        elif doubt := find_address_doubt(identity, facts.identities, facts.public_cas):
            findings.append(Finding(OTHER_ADDRESS, context, *doubt))
    return findings


def _check_duplicates(facts: MarkFacts) -> list[Finding]:
    """Two contexts that lead to the same cluster, whether or not they are to be marked."""
    names = dict.fromkeys([facts.control, *facts.operator_contexts, *facts.identities])
    uids = {name: facts.get_identity(name).uid for name in names}
    planes = {name: "control" if name == facts.control else "data" for name in names}
    findings = check_duplicate_clusters(
        {name: uid for name, uid in uids.items() if uid}, planes, facts.may_be_control_plane
    )
    order = list(names)
    return [
        FatalFinding(CONTEXT_DUPLICATE, finding.context, finding.message, finding.impact, finding.remediation)
        for finding in sorted(findings, key=lambda finding: order.index(finding.context))
    ]


def _check_majority(change: _Change, facts: MarkFacts) -> list[Finding]:
    total, remaining = len(facts.operator_contexts), len(change.remaining)
    if not change.to_mark:
        return []
    if not remaining:
        return [
            FatalFinding(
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
    accepted_verdicts = (*UNREACHABLE, ALIVE, DATA_DOWN) if purpose == MAINTENANCE else UNREACHABLE
    verdicts = {context: facts.verdicts.get(context, UNKNOWN) for context in change.to_mark}
    return [
        FatalFinding(NOT_DEAD, context, *_NOT_DEAD_MESSAGES[verdict])
        if verdict in _NOT_DEAD_MESSAGES
        else _refuse_weak_evidence(context, verdict, has_control_plane_view=facts.has_control_plane_view)
        for context, verdict in verdicts.items()
        if verdict not in accepted_verdicts
    ]


def _refuse_weak_evidence(context: str, verdict: str, *, has_control_plane_view: bool) -> Finding:
    return (Finding if has_control_plane_view else FatalFinding)(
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
    """Databases with members in newly marked contexts, and these contexts."""
    affected = [
        (database, [context for context in change.to_mark if context in database.contexts])
        for database in facts.databases
    ]
    return sorted(
        ((database, contexts) for database, contexts in affected if contexts),
        key=lambda pair: change.to_mark.index(pair[1][0]),
    )


def _check_quorums(change: _Change, facts: MarkFacts) -> list[Finding]:
    findings: list[Finding] = []
    for database, contexts in _list_affected(change, facts):
        if database.name in facts.restored_by_mark:
            continue
        quorum = database.quorum or {}
        quorum_message = "no member gave the member list" if database.is_unknown else quorum.get("message", "")
        message = f"database {database.name}, with members in {' and '.join(contexts)}: {quorum_message}"
        if database.is_unknown or quorum.get("verdict") == LOST:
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
        elif quorum.get("verdict") == NO_SPARE and database.has_pending_change:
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
    """An operation that waits only for unreachable contexts never ends, so users may accept it. Others must not be
    accepted."""

    def refusal(database: AffectedDatabase, contexts: Sequence[str]) -> Finding:
        is_endless = all(facts.verdicts.get(context) in UNREACHABLE for context in contexts)
        return (Finding if is_endless else FatalFinding)(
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
    if not change.to_mark:
        return []
    verdicts = {name: facts.verdicts.get(name, UNKNOWN) for name in change.remaining}
    return check_other_contexts(verdicts, facts.not_responding)


def _check_release(facts: MarkFacts) -> list[Finding]:
    if not facts.release_problem:
        return []
    return [
        FatalFinding(
            RELEASE_DIFFERS,
            facts.control,
            f"more would change than the list of marked contexts ({facts.release_problem.rstrip('.')})",
            "a failover must never become an upgrade",
            "Make the operator's Deployments match its Helm release first",
        )
    ]


def _check_count(change: _Change, facts: MarkFacts) -> list[Finding]:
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
