# Private to this collection.
"""Decide whether the marks of contexts that have returned may be removed.

If the operator does not start without a mark, ``_failover/rollback.py`` restores the mark. That is not decided here.
The functions are pure.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from ..._context_names import RECORD_CONFIG_MAP
from ..._findings.finding import Finding
from ..._health.rules.verdict import Health
from ..._kubeblocks.rules.context_record import ContextIdentity
from ..._kubeblocks.rules.quorum import quorum
from .mark import WEAK_EVIDENCE
from .other_contexts import check_other_contexts

# The ids of refusals that nobody may accept.
NOT_ALIVE = "failback.not_alive"
IDENTITY = "failback.identity"
CREDENTIAL_PROBLEM = "failback.credential"
ORPHANS = "failback.orphans"
MEMBER_PROBLEM = "failback.member"
EMPTY_DISK = "failback.empty_disk"

REPORT, ADOPT, DELETE = ORPHAN_ACTIONS = ("report", "adopt", "delete")


class ReturnState(StrEnum):
    """Name the state of a member in a cluster that has returned."""

    ANSWERS = "answers"  # it votes and has a quorum
    REMOVED = "removed"  # the member list of the quorum shows that it was removed
    EMPTY = "empty"  # its disk is empty or gone
    UNKNOWN = "unknown"  # it does not respond, and nothing shows why
    LISTED = "listed"  # it has a volume but no Pod, and the other members may still list it
    UNLISTED = "unlisted"  # it has a volume but no Pod, and the other members are known not to list it
    NEVER_MADE = "never made"  # it was never created, because its context was marked
    FORMER = "former"  # objects of a deleted Cluster of the same name are in its place
    BEHIND = "behind"  # it does not follow its leader, but cannot harm the others


_WITHOUT_POD = {
    ReturnState.LISTED,
    ReturnState.UNLISTED,
    ReturnState.NEVER_MADE,
}  # the operator creates its Pod after the mark is removed
# State → id, message, impact, remediation.
_MEMBER_FINDINGS = {
    ReturnState.REMOVED: (
        MEMBER_PROBLEM,
        "the others do not know member {name}. It was removed, or has lost its data",
        "it would start with an identity that the other members reject",
        "Run repair with repair_marked: [{context}], then run again",
    ),
    ReturnState.UNLISTED: (
        WEAK_EVIDENCE,
        "the others do not know member {name}, which has a volume but no Pod",
        "the operator creates its Pod after the mark is removed, and it cannot join with its old data",
        "Accept this. Afterwards run this again, and then repair",
    ),
    ReturnState.LISTED: (
        WEAK_EVIDENCE,
        "member {name} has a volume but no Pod, so its data cannot be checked",
        "the operator creates its Pod after the mark is removed, and the volume may be empty",
        "Check that the volume is the original one, then accept this",
    ),
    ReturnState.NEVER_MADE: (
        WEAK_EVIDENCE,
        "member {name} has neither a Pod nor a volume",
        "the operator creates it after the mark is removed, and it may be unable to join",
        "Check that it should exist here, then accept this",
    ),
    ReturnState.BEHIND: (
        WEAK_EVIDENCE,
        "member {name} does not follow a primary",
        "the database has one copy less",
        "Run again later. If that lasts, accept this, and run repair",
    ),
    ReturnState.FORMER: (
        MEMBER_PROBLEM,
        "a Pod or volume of a deleted Cluster has the name of member {name}",
        "the member would start with the data of another etcd and never join its own",
        "Save its data if needed, delete its Pod and PersistentVolumeClaims there, then run again",
    ),
    ReturnState.UNKNOWN: (
        MEMBER_PROBLEM,
        "it is unknown whether member {name} can start safely",
        "it may have been removed from its database, or have lost its data",
        "It may still be catching up. Run again later, then check why it does not respond",
    ),
}


@dataclass(frozen=True)
class MemberTraces:
    """Describe what exists of a member in its context: its Pod, its volumes, and why it last ended."""

    pod: str  # "there", "ended" if the Pod has ended for good, or "" if there is no Pod
    claims: Sequence[str]  # the phase of each PersistentVolumeClaim, or "" for one that is missing
    was_recorded: bool  # whether the member existed when the context was marked
    is_former: bool  # whether its Cluster was deleted and created again since then
    last_message: str = ""  # "removed" or "bootstrapped" if its etcd ended for that reason


def get_member_state(
    pod: str,
    member_list: Sequence[Mapping[str, Any]],
    read_traces: Callable[[], MemberTraces],
    *,
    was_given_up: bool = False,
) -> ReturnState:
    """Return the state of a member in a context that has returned, such as ``ANSWERS`` or ``EMPTY``.

    ``member_list`` is the member list of its database, with the health of each member. ``read_traces`` is only called
    if the member is not a healthy voter. ``was_given_up`` says that a restore went on without this member, which may
    still have its old data. A healthy voter is ``ANSWERS``. Any other member gets its state from its Pod, its volumes
    and whether the list still has it.
    """
    listed_member = next((member for member in member_list if member["name"] == pod), None)
    if listed_member and listed_member["voter"] and listed_member["healthy"]:
        return ReturnState.ANSWERS
    # Only the quorum's list shows who was removed. The list of a single member may be outdated.
    by_quorum = any(member["by_quorum"] for member in member_list)
    is_listed = listed_member is not None and not was_given_up
    return _get_state_from_traces(read_traces(), by_quorum=by_quorum or was_given_up, is_listed=is_listed)


def _get_state_from_traces(traces: MemberTraces, *, by_quorum: bool, is_listed: bool) -> ReturnState:
    """Return the state of a member that is not a healthy voter, from its Pod, its volumes and the member list.

    ``by_quorum`` says whether the member list is reliable, and ``is_listed`` whether the member is in that list. The
    first of these states that fits is returned. ``NEVER_MADE``: nothing exists or is expected to. ``FORMER``: its
    Cluster was created again. ``UNLISTED``: the quorum does not list it, and it has bound volumes but no live Pod.
    ``REMOVED``: the quorum has dropped it. ``LISTED``: it has bound volumes but no live Pod. ``EMPTY``: it has neither,
    or its etcd has lost its data. Otherwise the state is ``UNKNOWN``.
    """
    was_never_listed = traces.is_former or not traces.was_recorded or (by_quorum and not is_listed)
    if was_never_listed and not traces.pod and not any(traces.claims):
        return ReturnState.NEVER_MADE
    if traces.is_former:
        return ReturnState.FORMER
    has_volume = bool(traces.claims) and all(phase == "Bound" for phase in traces.claims)
    if by_quorum and not is_listed and traces.pod != "there" and has_volume:
        return ReturnState.UNLISTED
    if by_quorum and (not is_listed or traces.last_message == "removed"):
        return ReturnState.REMOVED
    if traces.pod != "there":
        return ReturnState.LISTED if has_volume else ReturnState.EMPTY
    return ReturnState.EMPTY if traces.last_message == "bootstrapped" else ReturnState.UNKNOWN


@dataclass(frozen=True)
class ReturningMember:
    """Describe the state of one member in a context that has returned."""

    name: str  # its database and its Pod, such as "etcd/one one-etcd-1"
    database: str
    state: ReturnState
    voters: int = 0  # the number of voters of the etcd that its data belongs to


@dataclass(frozen=True)
class ReturningContext:
    """Hold all facts about a marked context that decide whether its mark may be removed."""

    identity: ContextIdentity
    verdict: Health
    is_stable: bool  # whether the verdict has lasted for a whole window
    has_control_plane_view: bool  # whether a Pod of the control plane reached this context
    credential_problem: str = ""  # why the operator's credential does not work there, or "" if it works
    orphans: Sequence[str] = ()  # each as "Kind namespace/name"
    claims: Sequence[str] = ()  # the PersistentVolumeClaims among the orphans
    members: Sequence[ReturningMember] = ()
    voters: Mapping[str, int] = field(default_factory=dict)  # database → the number of its voters
    all_contexts_answered: bool = False  # whether all other contexts responded when the orphans were listed
    is_reachable: bool = False  # whether its API server responded to this host and to the control plane each time


def check_unmark(
    returning: Mapping[str, ReturningContext],
    *,
    orphan_action: str,
    delete_claims: Collection[str],
    other_verdicts: Mapping[str, Health] | None = None,
    not_responding: Collection[str] = (),
) -> list[Finding]:
    """Return all refusals to remove the marks of returned contexts, or an empty list if there are none.

    Each context must be ALIVE for long enough, be the recorded cluster, accept the operator's credential, and have
    healthy members. No other unmarked context may be unreachable: ``other_verdicts`` has their verdicts, and
    ``not_responding`` names those that do not respond now. The refusals include risks, and are sorted by check.

    ``orphan_action`` is ``report``, which refuses any orphan, ``adopt`` or ``delete``. ``delete_claims`` names the
    PersistentVolumeClaims that may be deleted, as ``namespace/name``.
    """
    findings: list[Finding] = check_other_contexts(other_verdicts or {}, not_responding) if returning else []
    for check in (_check_verdict, _check_identity, _check_credential):
        findings += [refusal for context, state in returning.items() for refusal in check(context, state)]
    for context, state in returning.items():
        findings += _check_deletion(context, state, delete_claims) if orphan_action == DELETE else []
        findings += _check_reported_orphans(context, state) if orphan_action not in (DELETE, ADOPT) else []
    for context, state in returning.items():
        findings += _check_members(context, state)
    return findings + _check_old_volumes(returning) + _check_empty_disks(returning)


def _lacks_only_pods(returning: ReturningContext) -> bool:
    """Return whether the members of a reachable context do not respond only because they have no Pods.

    The operator creates these Pods, but not while the context is marked. If a database has no quorum without them, the
    state of its other members is unknown too, so the verdict can be UNKNOWN.
    """
    states = {member.state for member in returning.members} - {ReturnState.BEHIND}
    members_unreachable = returning.verdict == Health.DATA_DOWN or (
        returning.verdict == Health.UNKNOWN and returning.is_reachable
    )
    return members_unreachable and bool(states & _WITHOUT_POD) and states <= {ReturnState.ANSWERS, *_WITHOUT_POD}


def _check_verdict(context: str, returning: ReturningContext) -> list[Finding]:
    """Return refusals unless the context has responded for a whole window, also to a Pod of the control plane.

    The verdict must be ALIVE, unless the members of the context only lack their Pods.
    """
    findings: list[Finding] = []
    answers = returning.verdict == Health.ALIVE or _lacks_only_pods(returning)
    if not answers or not returning.is_stable:
        impact = "if the mark is removed too early, the operator restarts and cannot reach the cluster"
        message = "it responds, but not for long enough" if answers else f"its verdict is {returning.verdict}"
        findings.append(
            Finding(NOT_ALIVE, context, message, impact, "Wait until it has been ALIVE for a while, then run again")
        )
    if not returning.has_control_plane_view:
        findings.append(
            Finding(
                NOT_ALIVE,
                context,
                "no Pod of the control plane has reached it",
                "the operator runs in the control plane and may not reach it, even if this host does",
                "Set failover_in_cluster to always, and repair the connection from the control plane",
            )
        )
    return findings


def _check_identity(context: str, returning: ReturningContext) -> list[Finding]:
    """Return a refusal unless the context is known to lead to the cluster that was recorded for it."""
    recorded_uid, observed_uid = (
        entry["uid"] if entry else "" for entry in (returning.identity.recorded, returning.identity.observed)
    )
    if recorded_uid and observed_uid == recorded_uid:
        return []
    if recorded_uid and observed_uid:
        return [
            Finding(
                IDENTITY,
                context,
                (
                    f"this context was cluster {recorded_uid} and is now {observed_uid}: it was rebuilt, or the "
                    "context leads to another cluster"
                ),
                "the operator's objects are missing there",
                "Correct the context in the kubeconfig. If the old cluster is gone for good, remove its entry from "
                f"ConfigMap {RECORD_CONFIG_MAP} in the operator's namespace, then run site and this again",
            )
        ]
    return [
        Finding(
            IDENTITY,
            context,
            "this context was never recorded" if not recorded_uid else "the UID of the cluster cannot be read",
            "it may be another cluster than the marked one",
            "Run again while the cluster is reachable, and check the record of contexts",
        )
    ]


def _check_credential(context: str, returning: ReturningContext) -> list[Finding]:
    """Return refusals if the operator's credential does not work in the context, or the context has another CA."""
    findings: list[Finding] = []
    if returning.credential_problem:
        findings.append(
            Finding(
                CREDENTIAL_PROBLEM,
                context,
                f"the operator's credential does not work there ({returning.credential_problem.rstrip('.')})",
                "all requests of the operator would be refused",
                "Renew the credential with site, then run again",
            )
        )
    recorded = returning.identity.recorded
    observed = returning.identity.observed
    if recorded and observed and observed["ca_hash"] != recorded["ca_hash"]:
        findings.append(
            Finding(
                CREDENTIAL_PROBLEM,
                context,
                "its CA has changed since it was recorded",
                "the operator trusts only the recorded CA, and would reject this API server",
                "Check that the new CA is correct, then run site to update the operator",
            )
        )
    return findings


def _check_reported_orphans(context: str, returning: ReturningContext) -> list[Finding]:
    """Return a refusal that lists the orphans of the context, if it has any."""
    if not returning.orphans:
        return []
    return [
        Finding(
            ORPHANS,
            context,
            f"it has orphans, which no longer exist in the control plane: {', '.join(returning.orphans)}",
            "they were deleted or changed while the context was marked, and this cluster was not updated",
            f"Check each, then set failover_orphans to {ADOPT} or {DELETE}",
        )
    ]


def _check_deletion(context: str, returning: ReturningContext, allowed: Collection[str]) -> list[Finding]:
    """Return refusals to delete orphans while another context does not respond, or a volume is not named.

    ``allowed`` names the PersistentVolumeClaims that may be deleted, as ``namespace/name`` with or without the kind in
    front.
    """
    findings: list[Finding] = []
    if returning.orphans and not returning.all_contexts_answered:
        findings.append(
            Finding(
                ORPHANS,
                context,
                "orphans are to be deleted, but not all other contexts responded when they were listed",
                "an orphan may be the last copy of data that another cluster has lost",
                f"Wait until all contexts respond, or set failover_orphans to {ADOPT}",
            )
        )
    names = {remove_kind(claim) for claim in allowed}
    unnamed = [claim for claim in map(remove_kind, returning.claims) if claim not in names]
    if unnamed:
        findings.append(
            Finding(
                ORPHANS,
                context,
                (
                    "these PersistentVolumeClaims would be deleted, but are not listed in failover_delete_claims: "
                    f"{', '.join(unnamed)}"
                ),
                "their data would be lost permanently",
                f"Add those that are not needed to failover_delete_claims, or set failover_orphans to {ADOPT}",
            )
        )
    return findings


def remove_kind(claim: str) -> str:
    """Return the ``namespace/name`` of a claim that may be written as ``PersistentVolumeClaim namespace/name``."""
    return claim.rpartition(" ")[2]


def _check_members(context: str, returning: ReturningContext) -> list[Finding]:
    """Return a refusal for each member of the context that is not a healthy voter.

    Members with empty disks are left out, because ``_check_empty_disks`` refuses them. The refusal is a risk for a
    member that only lacks its Pod, was never made or is behind. Nobody may accept the others.
    """
    findings = []
    for member in returning.members:
        if member.state not in (ReturnState.ANSWERS, ReturnState.EMPTY):
            risk, *texts = _MEMBER_FINDINGS[member.state]
            message, impact, remediation = (text.format(name=member.name, context=context) for text in texts)
            findings.append(Finding(risk, context, message, impact, remediation))
    return findings


def _check_old_volumes(returning: Mapping[str, ReturningContext]) -> list[Finding]:
    """Return refusals if enough members to form a quorum would start with old data at the same time.

    Such members have the state ``UNLISTED``, as after a restore that gave them up. The operator creates their Pods
    again, with their old volumes. Members are counted across all returning contexts, and each of them gets a refusal.
    """
    members = [(context, each) for context, state in returning.items() for each in state.members]
    old = [(context, member) for context, member in members if member.state == ReturnState.UNLISTED]
    counts = Counter(member.database for _context, member in old)
    return [
        Finding(
            MEMBER_PROBLEM,
            context,
            f"{counts[member.database]} members of {member.database} would start with old data at the same time",
            "they could elect a leader, and answer clients",
            "Name only one cluster in failover_names, and run repair after it. If they are in the same cluster, delete "
            "their PersistentVolumeClaims first, unless somebody needs this data",
        )
        for context, member in old
        if counts[member.database] >= quorum(member.voters)
    ]


def _check_empty_disks(returning: Mapping[str, ReturningContext]) -> list[Finding]:
    """Return a refusal for each member whose disk is empty or gone, because it could start a new database."""
    states = [(context, state, member) for context, state in returning.items() for member in state.members]
    empty_by_database = Counter(
        member.database for _context, _one, member in states if member.state == ReturnState.EMPTY
    )
    findings: list[Finding] = []
    for context, state, member in states:
        if member.state != ReturnState.EMPTY:
            continue
        empty = empty_by_database[member.database]
        voters = state.voters.get(member.database, 0)
        # Two empty members of a database are dangerous, and so is one that is a quorum, or may be because the number of
        # voters is unknown.
        is_dangerous = empty >= min(2, quorum(voters))
        count_text = f" ({empty} of {voters or 'an unknown number of'} disks of {member.database} in total)"
        findings.append(
            Finding(
                EMPTY_DISK,
                context,
                f"the disk of member {member.name} is empty or gone{count_text if is_dangerous else ''}",
                "they could form a new, empty database with the same name"
                if is_dangerous
                else "without a connection to the others it would start as a new, empty database",
                f"Run repair with repair_marked: [{context}], then run again",
            )
        )
    return findings
