# Private to this collection.
"""Decides whether marks may be removed. Pure functions.

D4.7, that the mark is restored if the operator does not start without it, is not decided here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._context_names import RECORD_CONFIG_MAP
from ..._health.rules.verdict import ALIVE, DATA_DOWN, UNKNOWN
from ..._kubeblocks.rules.context_record import ContextIdentity
from ..._kubeblocks.rules.quorum import quorum
from ..._report import FatalFinding, Finding
from .mark import WEAK_EVIDENCE
from .other_contexts import check_other_contexts

# Nobody may accept these. Tests and comments refer to the rules by their numbers.
NOT_ALIVE = "failback.not_alive"  # D4.1
IDENTITY = "failback.identity"  # D4.2
CREDENTIAL_PROBLEM = "failback.credential"  # D4.3
ORPHANS = "failback.orphans"  # D4.4
MEMBER_PROBLEM = "failback.member"  # D4.5
EMPTY_DISK = "failback.empty_disk"  # D4.6

REPORT, ADOPT, DELETE = ORPHAN_ACTIONS = ("report", "adopt", "delete")
# States of a member: it votes and has a quorum; it was removed, according to the quorum's member list; its disk is
# empty or gone; it has a volume but no Pod, and is in the member list or not; unknown.
ANSWERS, REMOVED, EMPTY, STATE_UNKNOWN = "answers", "removed", "empty", "unknown"
LISTED, UNLISTED = "listed", "unlisted"
# It was never created because its context was marked; objects of a deleted Cluster of the same name are in its place.
NEVER_MADE, FORMER = "never made", "former"
BEHIND = "behind"  # it does not follow its leader, but cannot harm the others
_WITHOUT_POD = {LISTED, UNLISTED, NEVER_MADE}  # the operator creates its Pod after the mark is removed
# State → id, message, impact, remediation.
_MEMBER_FINDINGS = {
    REMOVED: (
        MEMBER_PROBLEM,
        "the others do not know member {name}. It was removed, or has lost its data",
        "it would start with an identity that the other members reject",
        "Run repair with repair_marked: [{context}], then run again",
    ),
    UNLISTED: (
        WEAK_EVIDENCE,
        "the others do not know member {name}, which has a volume but no Pod",
        "the operator creates its Pod after the mark is removed, and it cannot join with its old data",
        "Accept this. Afterwards run this again, and then repair",
    ),
    LISTED: (
        WEAK_EVIDENCE,
        "member {name} has a volume but no Pod, so its data cannot be checked",
        "the operator creates its Pod after the mark is removed, and the volume may be empty",
        "Check that the volume is the original one, then accept this",
    ),
    NEVER_MADE: (
        WEAK_EVIDENCE,
        "member {name} has neither a Pod nor a volume",
        "the operator creates it after the mark is removed, and it may be unable to join",
        "Check that it should exist here, then accept this",
    ),
    BEHIND: (
        WEAK_EVIDENCE,
        "member {name} does not follow a primary",
        "the database has one copy less",
        "Run again later. If that lasts, accept this, and run repair",
    ),
    FORMER: (
        MEMBER_PROBLEM,
        "a Pod or volume of a deleted Cluster has the name of member {name}",
        "the member would start with the data of another etcd and never join its own",
        "Save its data if needed, delete its Pod and PersistentVolumeClaims there, then run again",
    ),
    STATE_UNKNOWN: (
        MEMBER_PROBLEM,
        "it is unknown whether member {name} can start safely",
        "it may have been removed from its database, or have lost its data",
        "It may still be catching up. Run again later, then check why it does not respond",
    ),
}


@dataclass(frozen=True)
class MemberTraces:
    """What exists of a member in its context. ``pod``: ``there``, ``ended`` permanently, or empty. ``claims``: the
    phase of each PersistentVolumeClaim, empty if it is missing. ``was_recorded``: whether it existed when the context
    was marked. ``is_former``: whether its Cluster was deleted and created again since then. ``last_message``:
    ``removed`` or ``bootstrapped`` if its etcd ended for that reason."""

    pod: str
    claims: Sequence[str]
    was_recorded: bool
    is_former: bool
    last_message: str = ""


def get_member_state(
    pod: str,
    member_list: Sequence[Mapping[str, Any]],
    read_traces: Callable[[], MemberTraces],
    *,
    was_given_up: bool = False,
) -> str:
    """The state of a member. ``member_list``: the member list with the health of each. ``read_traces``: called only for
    a member that does not respond. ``was_given_up``: in a restore, and it may still have its old data."""
    listed_member = next((member for member in member_list if member["name"] == pod), None)
    if listed_member and listed_member["voter"] and listed_member["healthy"]:
        return ANSWERS
    # Only the quorum's list shows who was removed. The list of a single member may be outdated.
    by_quorum = any(member["by_quorum"] for member in member_list)
    is_listed = listed_member is not None and not was_given_up
    return _get_state_from_traces(read_traces(), by_quorum=by_quorum or was_given_up, is_listed=is_listed)


def _get_state_from_traces(traces: MemberTraces, *, by_quorum: bool, is_listed: bool) -> str:
    was_never_listed = traces.is_former or not traces.was_recorded or (by_quorum and not is_listed)
    if was_never_listed and not traces.pod and not any(traces.claims):
        return NEVER_MADE
    if traces.is_former:
        return FORMER
    has_volume = bool(traces.claims) and all(phase == "Bound" for phase in traces.claims)
    if by_quorum and not is_listed and traces.pod != "there" and has_volume:
        return UNLISTED
    if by_quorum and (not is_listed or traces.last_message == "removed"):
        return REMOVED
    if traces.pod != "there":
        return LISTED if has_volume else EMPTY
    return EMPTY if traces.last_message == "bootstrapped" else STATE_UNKNOWN


@dataclass(frozen=True)
class MemberState:
    """``name``: database and Pod. ``state``: one of the states above. ``voters``: number of voters in
    the etcd that its data belongs to."""

    name: str
    database: str
    state: str
    voters: int = 0


@dataclass(frozen=True)
class ReturningContext:
    """A marked context that has returned. ``is_stable``: whether the verdict has lasted for a whole window.
    ``is_reachable``: whether its API server responded to everybody each time. ``has_control_plane_view``: whether a Pod
    of the control plane reached it. ``credential_problem``: why the operator's credential does not work there, empty if
    it does. ``orphans``: as "Kind namespace/name". ``claims``: the PersistentVolumeClaims among them. ``voters``:
    database → number. ``all_contexts_answered``: whether all other contexts responded when the orphans were listed."""

    identity: ContextIdentity
    verdict: str
    is_stable: bool
    has_control_plane_view: bool
    credential_problem: str = ""
    orphans: Sequence[str] = ()
    claims: Sequence[str] = ()
    members: Sequence[MemberState] = ()
    voters: Mapping[str, int] = field(default_factory=dict)
    all_contexts_answered: bool = False
    is_reachable: bool = False


def check_unmark(
    returning: Mapping[str, ReturningContext],
    *,
    orphan_action: str,
    delete_claims: Collection[str],
    other_verdicts: Mapping[str, str] | None = None,
    not_responding: Collection[str] = (),
) -> list[Finding]:
    """All refusals, by rule and then in the order of ``returning``.

    ``orphan_action``: one of ORPHAN_ACTIONS. ``delete_claims``: PersistentVolumeClaims (namespace/name) that may be
    deleted. ``other_verdicts``: verdicts of the other unmarked contexts. ``not_responding``: those that do not
    respond now, whatever their verdict.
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
    """Whether members do not respond only because they have no Pods. The operator creates them, but not while the
    context is marked. If a database has no quorum without them, the state of its other members is unknown too."""
    states = {member.state for member in returning.members} - {BEHIND}
    members_unreachable = returning.verdict == DATA_DOWN or (returning.verdict == UNKNOWN and returning.is_reachable)
    return members_unreachable and bool(states & _WITHOUT_POD) and states <= {ANSWERS, *_WITHOUT_POD}


def _check_verdict(context: str, returning: ReturningContext) -> list[Finding]:
    findings: list[Finding] = []
    answers = returning.verdict == ALIVE or _lacks_only_pods(returning)
    if not answers or not returning.is_stable:
        impact = "if the mark is removed too early, the operator restarts and cannot reach the cluster"
        message = "it responds, but not for long enough" if answers else f"its verdict is {returning.verdict}"
        findings.append(
            FatalFinding(
                NOT_ALIVE, context, message, impact, "Wait until it has been ALIVE for a while, then run again"
            )
        )
    if not returning.has_control_plane_view:
        findings.append(
            FatalFinding(
                NOT_ALIVE,
                context,
                "no Pod of the control plane has reached it",
                "the operator runs in the control plane and may not reach it, even if this host does",
                "Set failover_in_cluster to always, and repair the connection from the control plane",
            )
        )
    return findings


def _check_identity(context: str, returning: ReturningContext) -> list[Finding]:
    recorded_uid, observed_uid = (
        entry["uid"] if entry else "" for entry in (returning.identity.recorded, returning.identity.observed)
    )
    if recorded_uid and observed_uid == recorded_uid:
        return []
    if recorded_uid and observed_uid:
        return [
            FatalFinding(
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
        FatalFinding(
            IDENTITY,
            context,
            "this context was never recorded" if not recorded_uid else "the UID of the cluster cannot be read",
            "it may be another cluster than the marked one",
            "Run again while the cluster is reachable, and check the record of contexts",
        )
    ]


def _check_credential(context: str, returning: ReturningContext) -> list[Finding]:
    findings: list[Finding] = []
    if returning.credential_problem:
        findings.append(
            FatalFinding(
                CREDENTIAL_PROBLEM,
                context,
                f"the operator's credential does not work there ({returning.credential_problem.rstrip('.')})",
                "all requests of the operator would be refused",
                "Renew the credential with site, then run again",
            )
        )
    recorded, observed = returning.identity.recorded, returning.identity.observed
    if recorded and observed and observed["ca_hash"] != recorded["ca_hash"]:
        findings.append(
            FatalFinding(
                CREDENTIAL_PROBLEM,
                context,
                "its CA has changed since it was recorded",
                "the operator trusts only the recorded CA, and would reject this API server",
                "Check that the new CA is correct, then run site to update the operator",
            )
        )
    return findings


def _check_reported_orphans(context: str, returning: ReturningContext) -> list[Finding]:
    if not returning.orphans:
        return []
    return [
        FatalFinding(
            ORPHANS,
            context,
            f"it has orphans, which no longer exist in the control plane: {', '.join(returning.orphans)}",
            "they were deleted or changed while the context was marked, and this cluster was not updated",
            f"Check each, then set failover_orphans to {ADOPT} or {DELETE}",
        )
    ]


def _check_deletion(context: str, returning: ReturningContext, allowed: Collection[str]) -> list[Finding]:
    findings: list[Finding] = []
    if returning.orphans and not returning.all_contexts_answered:
        findings.append(
            FatalFinding(
                ORPHANS,
                context,
                "orphans are to be deleted, but not all other contexts responded when they were listed",
                "an orphan may be the last copy of data that another cluster has lost",
                f"Wait until all contexts respond, or set failover_orphans to {ADOPT}",
            )
        )
    names = {_remove_kind(claim) for claim in allowed}
    unnamed = [claim for claim in map(_remove_kind, returning.claims) if claim not in names]
    if unnamed:
        findings.append(
            FatalFinding(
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


def _remove_kind(claim: str) -> str:
    return claim.rpartition(" ")[2]


def _check_members(context: str, returning: ReturningContext) -> list[Finding]:
    findings = []
    for member in returning.members:
        if member.state not in (ANSWERS, EMPTY):
            risk, *texts = _MEMBER_FINDINGS.get(member.state, _MEMBER_FINDINGS[STATE_UNKNOWN])
            message, impact, remediation = (text.format(name=member.name, context=context) for text in texts)
            kind = Finding if risk == WEAK_EVIDENCE else FatalFinding
            findings.append(kind(risk, context, message, impact, remediation))
    return findings


def _check_old_volumes(returning: Mapping[str, ReturningContext]) -> list[Finding]:
    """Members that were given up in a restore, and whose Pods the operator creates again with their old data."""
    members = [(context, each) for context, state in returning.items() for each in state.members]
    old = [(context, member) for context, member in members if member.state == UNLISTED]
    counts = Counter(member.database for _context, member in old)
    return [
        FatalFinding(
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
    states = [(context, state, member) for context, state in returning.items() for member in state.members]
    empty_by_database = Counter(member.database for _context, _one, member in states if member.state == EMPTY)
    findings: list[Finding] = []
    for context, state, member in states:
        if member.state != EMPTY:
            continue
        empty, voters = empty_by_database[member.database], state.voters.get(member.database, 0)
        # Dangerous are two members of a database, or a quorum. If the number of voters is unknown, one may be a quorum.
        is_dangerous = empty >= min(2, quorum(voters))
        count_text = f" ({empty} of {voters or 'an unknown number of'} disks of {member.database} in total)"
        findings.append(
            FatalFinding(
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
