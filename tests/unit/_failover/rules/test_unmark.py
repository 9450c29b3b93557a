"""Test each refusal to unmark contexts, and its message."""

import re
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules import unmark
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import (
    RISKS,
    WEAK_EVIDENCE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.other_contexts import (
    OTHER_UNREACHABLE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.unmark import (
    ADOPT,
    CREDENTIAL_PROBLEM,
    DELETE,
    EMPTY_DISK,
    IDENTITY,
    MEMBER_PROBLEM,
    NOT_ALIVE,
    ORPHAN_ACTIONS,
    ORPHANS,
    REPORT,
    ReturningContext,
    ReturningMember,
    ReturnState,
    check_unmark,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, select_blocking
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import Health
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    ContextIdentity,
)

B, C = "k8s-2", "k8s-3"
RECORDED = {"uid": "uid of k8s-2", "server": "https://k8s-2:6443", "ca_hash": "CA of k8s-2"}


def make_members(*states: str, database: str = "etcd/one", first: int = 1) -> list[ReturningMember]:
    """Return one member of a database with three voters for each state, numbered from ``first``."""
    return [
        ReturningMember(
            f"{database} {database.rpartition('/')[2]}-etcd-{number}", database, ReturnState(state), voters=3
        )
        for number, state in enumerate(states, first)
    ]


HEALTHY = ReturningContext(
    ContextIdentity(RECORDED, RECORDED),
    Health.ALIVE,
    is_stable=True,
    has_control_plane_view=True,
    members=make_members(ReturnState.ANSWERS),
    voters={"etcd/one": 3},
    all_contexts_answered=True,
)
CLAIM, OTHER = "PersistentVolumeClaim etcd/data-old-etcd-1", "PersistentVolumeClaim etcd/data-old-etcd-2"
WITH_ORPHANS: dict[str, Any] = {"orphans": ["Pod etcd/old-etcd-1", CLAIM], "claims": [CLAIM]}
Case = tuple[dict[str, Any], dict[str, Any], list[str]]

# Name → difference from a healthy context, options, expected refusals.
CASES: dict[str, Case] = {
    "healthy": ({}, {}, []),
    # The context must have been alive for a whole window, also as seen from the control plane.
    **{
        f"its verdict is {verdict}": ({"verdict": verdict}, {}, [NOT_ALIVE])
        for verdict in (Health.API_DOWN, Health.DATA_DOWN, Health.DEAD, Health.OBSERVER_ISOLATED, Health.UNKNOWN)
    },
    "not stable": ({"is_stable": False}, {}, [NOT_ALIVE]),
    "dead, not stable": ({"verdict": Health.DEAD, "is_stable": False}, {}, [NOT_ALIVE]),
    "volumes without Pods": (
        {"verdict": Health.DATA_DOWN, "members": make_members(ReturnState.LISTED, ReturnState.LISTED)},
        {},
        [WEAK_EVIDENCE, WEAK_EVIDENCE],
    ),
    "volumes without Pods, not stable": (
        {"verdict": Health.DATA_DOWN, "members": make_members(ReturnState.LISTED), "is_stable": False},
        {},
        [NOT_ALIVE, WEAK_EVIDENCE],
    ),
    "a volume without a Pod, and an unknown member": (
        {"verdict": Health.DATA_DOWN, "members": make_members(ReturnState.LISTED, ReturnState.UNKNOWN)},
        {},
        [NOT_ALIVE, WEAK_EVIDENCE, MEMBER_PROBLEM],
    ),
    "a volume without a Pod, and an empty disk": (
        {"verdict": Health.DATA_DOWN, "members": make_members(ReturnState.LISTED, ReturnState.EMPTY)},
        {},
        [NOT_ALIVE, WEAK_EVIDENCE, EMPTY_DISK],
    ),
    "volumes without Pods, and no quorum elsewhere": (
        {
            "verdict": Health.UNKNOWN,
            "is_reachable": True,
            "members": make_members(ReturnState.LISTED, ReturnState.LISTED),
        },
        {},
        [WEAK_EVIDENCE, WEAK_EVIDENCE],
    ),
    "a volume without a Pod, not reachable by all": (
        {"verdict": Health.UNKNOWN, "members": make_members(ReturnState.LISTED)},
        {},
        [NOT_ALIVE, WEAK_EVIDENCE],
    ),
    "a member was never created": (
        {"verdict": Health.DATA_DOWN, "members": make_members(ReturnState.NEVER_MADE, ReturnState.ANSWERS)},
        {},
        [WEAK_EVIDENCE],
    ),
    "objects of a deleted Cluster": ({"members": make_members(ReturnState.FORMER)}, {}, [MEMBER_PROBLEM]),
    "dead, a volume without a Pod": (
        {"verdict": Health.DEAD, "members": make_members(ReturnState.LISTED)},
        {},
        [NOT_ALIVE, WEAK_EVIDENCE],
    ),
    "no control plane view": ({"has_control_plane_view": False}, {}, [NOT_ALIVE]),
    "dead, no control plane view": (
        {"verdict": Health.DEAD, "has_control_plane_view": False},
        {},
        [NOT_ALIVE, NOT_ALIVE],
    ),
    # The context must lead to the recorded cluster.
    "rebuilt": ({"identity": ContextIdentity(RECORDED, {**RECORDED, "uid": "new uid"})}, {}, [IDENTITY]),
    "never recorded": ({"identity": ContextIdentity(None, RECORDED)}, {}, [IDENTITY]),
    "recorded without a UID": ({"identity": ContextIdentity({**RECORDED, "uid": ""}, RECORDED)}, {}, [IDENTITY]),
    "unreachable": ({"identity": ContextIdentity(RECORDED, {**RECORDED, "uid": ""})}, {}, [IDENTITY]),
    "unreachable, recorded without a UID": (
        {"identity": ContextIdentity({**RECORDED, "uid": ""}, {**RECORDED, "uid": ""})},
        {},
        [IDENTITY],
    ),
    "not in the kubeconfig": ({"identity": ContextIdentity(RECORDED, None)}, {}, [IDENTITY]),
    "another address": ({"identity": ContextIdentity(RECORDED, {**RECORDED, "server": "https://new"})}, {}, []),
    # The operator's credential and the recorded CA must work there.
    "no valid credential": ({"credential_problem": "Unauthorized (HTTP 401)."}, {}, [CREDENTIAL_PROBLEM]),
    "another CA": ({"identity": ContextIdentity(RECORDED, {**RECORDED, "ca_hash": "new"})}, {}, [CREDENTIAL_PROBLEM]),
    "no valid credential, another CA": (
        {"credential_problem": "Unauthorized", "identity": ContextIdentity(RECORDED, {**RECORDED, "ca_hash": "new"})},
        {},
        [CREDENTIAL_PROBLEM, CREDENTIAL_PROBLEM],
    ),
    # Orphans must be adopted or deleted, and volumes are only deleted if they are named.
    "orphans": (WITH_ORPHANS, {"orphan_action": REPORT}, [ORPHANS]),
    "orphans, unknown action": (WITH_ORPHANS, {"orphan_action": "ignore"}, [ORPHANS]),
    "adopt orphans": (WITH_ORPHANS, {"orphan_action": ADOPT}, []),
    "adopt orphans, another context is unreachable": (
        WITH_ORPHANS | {"all_contexts_answered": False},
        {"orphan_action": ADOPT},
        [],
    ),
    "delete orphans": (WITH_ORPHANS, {"orphan_action": DELETE, "delete_claims": ["etcd/data-old-etcd-1"]}, []),
    "delete orphans, claim listed with its kind": (
        WITH_ORPHANS,
        {"orphan_action": DELETE, "delete_claims": [CLAIM]},
        [],
    ),
    "delete orphans, another context is unreachable": (
        WITH_ORPHANS | {"all_contexts_answered": False},
        {"orphan_action": DELETE, "delete_claims": [CLAIM]},
        [ORPHANS],
    ),
    "delete orphans, claim not listed": (
        WITH_ORPHANS,
        {"orphan_action": DELETE, "delete_claims": ["etcd/data-old-etcd-2"]},
        [ORPHANS],
    ),
    "delete orphans, one of two claims listed": (
        {"orphans": [CLAIM, OTHER], "claims": [CLAIM, OTHER]},
        {"orphan_action": DELETE, "delete_claims": [CLAIM]},
        [ORPHANS],
    ),
    "delete orphans, none is a claim": ({"orphans": ["Pod etcd/old-etcd-1"]}, {"orphan_action": DELETE}, []),
    "delete orphans, claim not listed and another context is unreachable": (
        WITH_ORPHANS | {"all_contexts_answered": False},
        {"orphan_action": DELETE},
        [ORPHANS, ORPHANS],
    ),
    "no orphans, another context is unreachable": ({"all_contexts_answered": False}, {"orphan_action": DELETE}, []),
    # Each member must be able to start safely.
    "a member was removed": ({"members": make_members(ReturnState.ANSWERS, ReturnState.REMOVED)}, {}, [MEMBER_PROBLEM]),
    "a member in an unknown state": (
        {"members": make_members(ReturnState.UNKNOWN, ReturnState.ANSWERS)},
        {},
        [MEMBER_PROBLEM],
    ),
    "a member with a volume and no Pod": (
        {"members": make_members(ReturnState.LISTED, ReturnState.ANSWERS)},
        {},
        [WEAK_EVIDENCE],
    ),
    "an unknown member with a volume and no Pod": (
        {"members": make_members(ReturnState.UNLISTED, ReturnState.ANSWERS)},
        {},
        [WEAK_EVIDENCE],
    ),
    "no members": ({"members": []}, {}, []),
    # No member may have an empty disk.
    "an empty disk": ({"members": make_members(ReturnState.EMPTY)}, {}, [EMPTY_DISK]),
    "two empty disks": (
        {"members": make_members(ReturnState.EMPTY, ReturnState.ANSWERS, ReturnState.EMPTY)},
        {},
        [EMPTY_DISK, EMPTY_DISK],
    ),
}


def get_refusals(name: str) -> list[Finding]:
    """Return the refusals to unmark k8s-2 in the named case of ``CASES``."""
    changed, chosen, _expected = CASES[name]
    options: dict[str, Any] = {"orphan_action": REPORT, "delete_claims": ()} | chosen
    return check_unmark({B: replace(HEALTHY, **changed)}, **options)


@pytest.mark.parametrize("name", CASES)
def test_refusals(name: str) -> None:
    findings = get_refusals(name)
    assert [refusal.id for refusal in findings] == CASES[name][2]
    assert {refusal.subject for refusal in findings} <= {B}
    accepted = [refusal for refusal in findings if refusal not in select_blocking(findings, RISKS)]
    states = [member.state for member in CASES[name][0].get("members", [])]
    assert len(accepted) == sum(
        states.count(state) for state in (ReturnState.LISTED, ReturnState.UNLISTED, ReturnState.NEVER_MADE)
    )


# Case → message of its only refusal.
MESSAGES = {
    "its verdict is DATA_DOWN": (
        "k8s-2: its verdict is DATA_DOWN. If the mark is removed too early, the operator restarts and cannot reach the "
        "cluster. Wait until it has been ALIVE for a while, then run again. [failback.not_alive]"
    ),
    "not stable": (
        "k8s-2: it responds, but not for long enough. If the mark is removed too early, the operator restarts and "
        "cannot reach the cluster. Wait until it has been ALIVE for a while, then run again. [failback.not_alive]"
    ),
    "rebuilt": (
        "k8s-2: this context was cluster uid of k8s-2 and is now new uid: it was rebuilt, or the context "
        "leads to another cluster. The operator's objects are missing there. Correct the context in the kubeconfig. If "
        "the old cluster is gone for good, remove its entry from ConfigMap kubeblocks-multicluster-contexts in the "
        "operator's namespace, then run site and this again. [failback.identity]"
    ),
    "unreachable": (
        "k8s-2: the UID of the cluster cannot be read. It may be another cluster than the marked one. Run again while "
        "the cluster is reachable, and check the record of contexts. [failback.identity]"
    ),
    "never recorded": (
        "k8s-2: this context was never recorded. It may be another cluster than the marked one. Run again while the "
        "cluster is reachable, and check the record of contexts. [failback.identity]"
    ),
    "no valid credential": (
        "k8s-2: the operator's credential does not work there (Unauthorized (HTTP 401)). All requests of the operator "
        "would be refused. Renew the credential with site, then run again. [failback.credential]"
    ),
    "orphans": (
        "k8s-2: it has orphans, which no longer exist in the control plane: Pod etcd/old-etcd-1, PersistentVolumeClaim "
        "etcd/data-old-etcd-1. They were deleted or changed while the context was marked, and this cluster was not "
        "updated. Check each, then set failover_orphans to adopt or delete. [failback.orphans]"
    ),
    "delete orphans, one of two claims listed": (
        "k8s-2: these PersistentVolumeClaims would be deleted, but are not listed in failover_delete_claims: "
        "etcd/data-old-etcd-2. Their data would be lost permanently. Add those that are not needed to "
        "failover_delete_claims, or set failover_orphans to adopt. [failback.orphans]"
    ),
    "a member was removed": (
        "k8s-2: the others do not know member etcd/one one-etcd-2. It was removed, or has lost its data. It would "
        "start with an identity that the other members reject. Run repair with repair_marked: [k8s-2], then run again. "
        "[failback.member]"
    ),
    "a member in an unknown state": (
        "k8s-2: it is unknown whether member etcd/one one-etcd-1 can start safely. It may have been removed from its "
        "database, or have lost its data. It may still be catching up. Run again later, then check why it does not "
        "respond. [failback.member]"
    ),
    "a member with a volume and no Pod": (
        "k8s-2: member etcd/one one-etcd-1 has a volume but no Pod, so its data cannot be checked. The operator "
        "creates its Pod after the mark is removed, and the volume may be empty. Check that the volume is the original "
        "one, then accept this. [failover.weak_evidence]"
    ),
    "an empty disk": (
        "k8s-2: the disk of member etcd/one one-etcd-1 is empty or gone. Without a connection to the others it would "
        "start as a new, empty database. Run repair with repair_marked: [k8s-2], then run again. [failback.empty_disk]"
    ),
}


@pytest.mark.parametrize("name", MESSAGES)
def test_messages(name: str) -> None:
    (refusal,) = get_refusals(name)
    assert str(refusal) == MESSAGES[name]


# Name → returning members in k8s-2 and in k8s-3, number of voters of etcd/one (None: unknown), and for each refusal how
# many disks the message reports as empty; empty if they are too few to be dangerous together.
EMPTY_DISKS: dict[str, tuple[list[ReturningMember], list[ReturningMember], int | None, list[str]]] = {
    "one of three": (make_members(ReturnState.EMPTY), make_members(ReturnState.ANSWERS), 3, [""]),
    "two of three": (make_members(ReturnState.EMPTY, ReturnState.EMPTY), [], 3, ["2 of 3", "2 of 3"]),
    "two of three, in two contexts": (
        make_members(ReturnState.EMPTY),
        make_members(ReturnState.EMPTY),
        3,
        ["2 of 3", "2 of 3"],
    ),
    "two of nine": (make_members(ReturnState.EMPTY, ReturnState.EMPTY), [], 9, ["2 of 9", "2 of 9"]),
    "one of one": (make_members(ReturnState.EMPTY), [], 1, ["1 of 1"]),
    "one of two": (make_members(ReturnState.EMPTY), [], 2, [""]),
    "one of an unknown number": (make_members(ReturnState.EMPTY), [], None, ["1 of an unknown number of"]),
    "one of each of two databases": (
        make_members(ReturnState.EMPTY),
        make_members(ReturnState.EMPTY, database="etcd/two"),
        3,
        ["", ""],
    ),
}


@pytest.mark.parametrize("name", EMPTY_DISKS)
def test_empty_disks_of_a_database(name: str) -> None:
    in_b, in_c, voters, expected = EMPTY_DISKS[name]
    voters_by_database = {"etcd/two": 3} | ({} if voters is None else {"etcd/one": voters})
    healthy = replace(HEALTHY, voters=voters_by_database)
    returning = {B: replace(healthy, members=in_b), C: replace(healthy, members=in_c)}
    findings = check_unmark(returning, orphan_action=REPORT, delete_claims=())
    assert {refusal.id for refusal in findings} == {EMPTY_DISK}
    matches = [re.search(r" \((.*) disks of etcd/one in total\)$", refusal.message) for refusal in findings]
    assert [match[1] if match else "" for match in matches] == expected
    are_dangerous = ["could form a new, empty database with the same name" in refusal.impact for refusal in findings]
    assert are_dangerous == [bool(count) for count in expected]


# Name → members that would start with old data in k8s-2 and in k8s-3, size of the database, whether that is refused.
OLD_MEMBERS: dict[str, tuple[int, int, int, bool]] = {
    "one of three": (1, 0, 3, False),
    "two of three, in two contexts": (1, 1, 3, True),
    "two of three, in one context": (2, 0, 3, True),
    "two of five": (1, 1, 5, False),
    "three of five": (2, 1, 5, True),
}


@pytest.mark.parametrize("name", OLD_MEMBERS)
def test_members_that_would_start_with_old_data(name: str) -> None:
    """Check that members with old data are refused if together they would be a quorum of their old etcd."""
    in_b, in_c, replicas, is_refused = OLD_MEMBERS[name]
    member = ReturningMember("etcd/one one-etcd-1", "etcd/one", ReturnState.UNLISTED, replicas)
    other = replace(member, database="etcd/two")
    returning = {B: replace(HEALTHY, members=[other, *in_b * [member]]), C: replace(HEALTHY, members=in_c * [member])}
    findings = check_unmark(returning, orphan_action=REPORT, delete_claims=())
    refused = [finding for finding in findings if finding.id == MEMBER_PROBLEM]
    assert len(refused) == (in_b + in_c) * is_refused


def test_order_of_refusals() -> None:
    unhealthy = ReturningContext(
        ContextIdentity(RECORDED, {**RECORDED, "uid": "", "ca_hash": "new"}),
        Health.UNKNOWN,
        is_stable=False,
        has_control_plane_view=False,
        credential_problem="Unauthorized",
        members=make_members(ReturnState.EMPTY, ReturnState.REMOVED, ReturnState.UNKNOWN),
        voters={"etcd/one": 3},
        **WITH_ORPHANS,
    )
    returning = {C: unhealthy, B: replace(unhealthy, credential_problem="")}
    findings = check_unmark(returning, orphan_action=DELETE, delete_claims=())
    assert [(refusal.id, refusal.subject) for refusal in findings] == [
        *[(NOT_ALIVE, C), (NOT_ALIVE, C), (NOT_ALIVE, B), (NOT_ALIVE, B)],
        *[(IDENTITY, C), (IDENTITY, B)],
        *[(CREDENTIAL_PROBLEM, C), (CREDENTIAL_PROBLEM, C), (CREDENTIAL_PROBLEM, B)],
        *[(ORPHANS, C), (ORPHANS, C), (ORPHANS, B), (ORPHANS, B)],
        *[(MEMBER_PROBLEM, C), (MEMBER_PROBLEM, C), (MEMBER_PROBLEM, B), (MEMBER_PROBLEM, B)],
        *[(EMPTY_DISK, C), (EMPTY_DISK, B)],
    ]


def test_unmarked_context_that_does_not_respond() -> None:
    options: dict[str, Any] = {"other_verdicts": {C: Health.UNKNOWN}, "orphan_action": REPORT, "delete_claims": ()}
    assert check_unmark({B: HEALTHY}, **options) == []
    findings = check_unmark({B: HEALTHY}, not_responding=[C], **options)
    assert [(refusal.id, refusal.subject) for refusal in findings] == [(OTHER_UNREACHABLE, C)]
    assert check_unmark({}, not_responding=[C], **options) == []


def test_orphan_actions() -> None:
    assert ORPHAN_ACTIONS == (REPORT, ADOPT, DELETE) == ("report", "adopt", "delete")


@pytest.mark.parametrize("state", sorted({*ReturnState} - {ReturnState.ANSWERS, ReturnState.EMPTY}))
def test_each_state_of_a_member_has_a_finding(state: ReturnState) -> None:
    assert state in unmark._MEMBER_FINDINGS
