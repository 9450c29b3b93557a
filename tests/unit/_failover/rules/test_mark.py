"""Test each refusal to mark contexts, and its message."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import (
    CONTEXT_DUPLICATE,
    FAILURE,
    IDENTITY,
    MAINTENANCE,
    MAJORITY_MARKED,
    MULTIPLE,
    NO_DATA_PLANE_LEFT,
    NO_SPARE_RISK,
    NOT_DEAD,
    OPERATION_IN_PROGRESS,
    OTHER_ADDRESS,
    QUORUM_LOST,
    RELEASE_DIFFERS,
    STUCK_OPERATION,
    UNKNOWN_CONTEXT,
    WEAK_EVIDENCE,
    AffectedDatabase,
    MarkFacts,
    check_mark,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.other_contexts import (
    OTHER_UNREACHABLE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import Health
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    ContextIdentity,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumMember,
    Safety,
    calculate_quorum,
)

CONTROL, UNLISTED = "control", "k8s-9"
A, B, C, D = PLANES = ("k8s-1", "k8s-2", "k8s-3", "k8s-4")
THREE, TWO = PLANES[:3], PLANES[:2]


def make_entry(name: str, **changed: str) -> dict[str, str]:
    """Return the UID, address and CA that are recorded for a context, with the given fields changed."""
    return {"uid": f"uid of {name}", "server": f"https://{name}:6443", "ca_hash": f"CA of {name}", **changed}


def make_unreachable(name: str, **changed: str) -> ContextIdentity:
    """Return the identity of a recorded context whose UID cannot be read, with observed fields changed as given."""
    return ContextIdentity(make_entry(name), make_entry(name, uid="", **changed))


def make_reachable(name: str, uid: str) -> ContextIdentity:
    """Return the identity of a recorded context whose cluster responds with this UID."""
    return ContextIdentity(make_entry(name), make_entry(name, uid=uid))


def make_databases(verdict: str = Safety.SAFE, *contexts: str, **changed: Any) -> list[AffectedDatabase]:
    """Return a list with one etcd that has members in these contexts, and whose quorum has this verdict.

    The default contexts are the first three data planes. With the verdict "", the quorum is unknown.
    """
    quorum = {"verdict": verdict, "message": f"it is {verdict}"} if verdict else None
    return [AffectedDatabase("etcd/one", contexts or (A, B, C), quorum, **changed)]


BASE: dict[str, Any] = {
    "control": CONTROL,
    "operator_contexts": THREE,
    "credentials": set(PLANES),
    "marked": (),
    "identities": {name: make_reachable(name, f"uid of {name}") for name in (CONTROL, *PLANES)}
    | {B: make_unreachable(B)},
    "verdicts": {A: Health.ALIVE, B: Health.DEAD, C: Health.ALIVE, D: Health.ALIVE},
    "has_control_plane_view": True,
    "databases": make_databases(),
}
Summary = list[tuple[str, str]]  # id, context


def get_refusals(contexts: tuple[str, ...] = (B,), purpose: str = FAILURE, **changed: Any) -> list[Finding]:
    """Return the refusals to mark these contexts, with the facts of ``BASE`` and the given changes.

    Identities and verdicts are merged with those of ``BASE``, and None removes an entry.
    """
    for key in {"identities", "verdicts"} & changed.keys():
        merged = {**changed[key], **BASE[key], **changed[key]}  # in the order of the changed ones
        changed[key] = {name: value for name, value in merged.items() if value is not None}
    return check_mark(contexts, MarkFacts(**BASE | changed), purpose)


A_IS_C = make_reachable(A, "uid of k8s-3")
B_IS_CONTROL = make_reachable(B, "uid of control")
B_WAS_CONTROL = ContextIdentity(make_entry(B, uid="uid of control"), make_entry(B, uid=""))
B_MOVED, A_HAS_CA_OF_B = make_unreachable(B, server="new"), ContextIdentity(make_entry(A, ca_hash="CA of k8s-2"))
A_IS_CONTROL = {"operator_contexts": TWO, "identities": {A: make_reachable(A, "uid of control")}}
OTHERS_ARE_DEAD = {"operator_contexts": PLANES, "verdicts": {A: Health.DEAD, D: Health.API_DOWN}}
PENDING: dict[str, Any] = {"has_pending_change": True}
RUNNING: dict[str, Any] = {"operations": ["OpsRequest etcd/restart-one"]}
MAJORITY, TOO_MANY = (MAJORITY_MARKED, CONTROL), (MULTIPLE, CONTROL)

# Name → difference from a request to mark k8s-2, which is dead; expected refusals.
CASES: dict[str, tuple[dict[str, Any], Summary]] = {
    "a dead context": ({}, []),
    "no context": ({"contexts": ()}, []),
    # The operator must have each context, in its arguments and in its kubeconfig.
    "an unknown context": ({"contexts": (UNLISTED,)}, [(UNKNOWN_CONTEXT, UNLISTED)]),
    "an unknown and a dead context": ({"contexts": (UNLISTED, B, UNLISTED)}, [(UNKNOWN_CONTEXT, UNLISTED)]),
    "the control plane": ({"contexts": (CONTROL,)}, [(UNKNOWN_CONTEXT, CONTROL)]),
    "no kubeconfig entry": ({"credentials": {A, C}}, [(UNKNOWN_CONTEXT, B)]),
    "no kubeconfig entry for another": ({"credentials": {A, B}}, [(UNKNOWN_CONTEXT, C)]),
    "no kubeconfig entry for another, no restart": ({"credentials": {A, B}, "marked": (B,)}, []),
    "no kubeconfig entry for a marked context": ({"credentials": {A, C}, "marked": (B,)}, [(UNKNOWN_CONTEXT, B)]),
    "no kubeconfig entry for two marked contexts": (
        {"contexts": (C, B), "credentials": {A}, "marked": (C, B)},
        [(UNKNOWN_CONTEXT, B), (UNKNOWN_CONTEXT, C)],
    ),
    "an operator without contexts": ({"operator_contexts": ()}, [(UNKNOWN_CONTEXT, B)]),
    "an unknown context is marked": ({"marked": (UNLISTED,)}, [(UNKNOWN_CONTEXT, UNLISTED)]),
    # A context must lead to the recorded cluster, and must not be the control plane.
    "the control plane's own cluster": ({"identities": {B: B_IS_CONTROL}}, [(IDENTITY, B), (CONTEXT_DUPLICATE, B)]),
    "the control plane's own cluster, unreachable": (
        {"identities": {B: B_WAS_CONTROL}},
        [(IDENTITY, B), (CONTEXT_DUPLICATE, B)],
    ),
    "the control plane's own cluster, allowed": (
        {"identities": {B: B_WAS_CONTROL}, "may_be_control_plane": {B}},
        [(IDENTITY, B)],
    ),
    "recorded as the control plane's own cluster": (
        {"identities": {B: ContextIdentity(make_entry(B, uid="uid of control"), make_entry(B, uid="uid of k8s-2"))}},
        [(IDENTITY, B)],
    ),
    "rebuilt": ({"identities": {B: make_reachable(B, "new uid")}}, [(IDENTITY, B)]),
    "rebuilt, already marked": ({"identities": {B: make_reachable(B, "new uid")}, "marked": (B,)}, [(IDENTITY, B)]),
    "another was marked and rebuilt": (
        {"contexts": (B, C), "marked": (C,), "identities": {C: make_reachable(C, "new uid")}},
        [MAJORITY],
    ),
    "another was rebuilt": ({"identities": {C: make_reachable(C, "new uid")}}, []),
    "reachable": ({"identities": {B: make_reachable(B, "uid of k8s-2")}}, []),
    "reachable, new address": ({"identities": {B: ContextIdentity(make_entry(B), make_entry(B, server="new"))}}, []),
    "never recorded": ({"identities": {B: ContextIdentity(None, make_entry(B))}}, [(IDENTITY, B)]),
    "never recorded, unreachable": ({"identities": {B: ContextIdentity(None, make_entry(B, uid=""))}}, [(IDENTITY, B)]),
    "recorded without a UID": (
        {"identities": {B: ContextIdentity(make_entry(B, uid=""), make_entry(B, uid=""))}},
        [(IDENTITY, B)],
    ),
    "no identity": ({"identities": {B: None}}, [(IDENTITY, B)]),
    "unreachable, new address": ({"identities": {B: B_MOVED}}, []),
    "unreachable, new address, public CA": (
        {"identities": {B: B_MOVED}, "public_cas": {"CA of k8s-2"}},
        [(OTHER_ADDRESS, B)],
    ),
    "unreachable, new address, shared CA": ({"identities": {B: B_MOVED, A: A_HAS_CA_OF_B}}, [(OTHER_ADDRESS, B)]),
    "unreachable, new CA": ({"identities": {B: make_unreachable(B, ca_hash="new")}}, [(OTHER_ADDRESS, B)]),
    "not in the kubeconfig": ({"identities": {B: ContextIdentity(make_entry(B), None)}}, [(IDENTITY, B)]),
    "another control plane": ({"identities": {CONTROL: make_reachable(CONTROL, "new uid")}}, [(IDENTITY, CONTROL)]),
    "an unknown control plane": (
        {"identities": {CONTROL: ContextIdentity(None, make_entry(CONTROL, uid=""))}},
        [(IDENTITY, CONTROL)],
    ),
    "no identity of the control plane": ({"identities": {CONTROL: None}}, [(IDENTITY, CONTROL)]),
    "a new control plane": ({"identities": {CONTROL: ContextIdentity(None, make_entry(CONTROL))}}, []),
    # No two contexts may lead to the same cluster.
    "two others are the same cluster": ({"identities": {A: A_IS_C}}, [(CONTEXT_DUPLICATE, C)]),
    "two others are the same cluster, already marked": (
        {"identities": {A: A_IS_C}, "marked": (B,)},
        [(CONTEXT_DUPLICATE, C)],
    ),
    "one outside the operator is the same cluster as another": (
        {"identities": {D: make_reachable(D, "uid of k8s-3")}},
        [(CONTEXT_DUPLICATE, D)],
    ),
    "another context leads to it": ({"identities": {A: make_reachable(A, "uid of k8s-2")}}, [(CONTEXT_DUPLICATE, B)]),
    "another is the control plane": (
        {"identities": {A: make_reachable(A, "uid of control")}},
        [(CONTEXT_DUPLICATE, A)],
    ),
    "another is the control plane, allowed": (A_IS_CONTROL | {"may_be_control_plane": {A}}, []),
    "another is the control plane, allowed for a third": (
        A_IS_CONTROL | {"may_be_control_plane": {B}},
        [(CONTEXT_DUPLICATE, A)],
    ),
    "two data planes are the same cluster, never allowed": (
        {"identities": {A: A_IS_C}, "may_be_control_plane": {A, C}},
        [(CONTEXT_DUPLICATE, C)],
    ),
    "two without any identity": ({"identities": {A: ContextIdentity(None, None), C: ContextIdentity(None, None)}}, []),
    "two pairs of duplicates": (
        {
            "operator_contexts": PLANES,
            "identities": {A: make_reachable(A, "uid of k8s-4"), C: make_reachable(C, "uid of k8s-2")},
        },
        [(CONTEXT_DUPLICATE, C), (CONTEXT_DUPLICATE, D)],
    ),
    "two pairs of duplicates in another order": (
        {
            "operator_contexts": PLANES,
            "identities": {C: make_reachable(C, "uid of k8s-2"), A: make_reachable(A, "uid of k8s-4")},
        },
        [(CONTEXT_DUPLICATE, C), (CONTEXT_DUPLICATE, D)],
    ),
    # A data plane must stay unmarked, and a majority of all clusters should.
    "one of two": ({"operator_contexts": TWO}, []),
    "the only one": ({"operator_contexts": (B,)}, [(NO_DATA_PLANE_LEFT, CONTROL)]),
    "the last one": ({"marked": (A, C)}, [(NO_DATA_PLANE_LEFT, CONTROL)]),
    "half of all": ({"marked": (A,)}, [MAJORITY]),
    "two of four": ({"operator_contexts": PLANES, "marked": (A,)}, []),
    "half of all, already marked": ({"contexts": (A, B), "marked": (A, B)}, []),
    "all, already marked": ({"contexts": THREE, "marked": THREE}, []),
    "two of three, one already marked": ({"contexts": (A, B), "marked": (A,)}, [MAJORITY]),
    # The verdict must show that the context is unreachable, except for maintenance.
    "only the API server is down": ({"verdicts": {B: Health.API_DOWN}}, []),
    "alive": ({"verdicts": {B: Health.ALIVE}}, [(NOT_DEAD, B)]),
    "alive, for maintenance": ({"verdicts": {B: Health.ALIVE}, "purpose": MAINTENANCE}, []),
    "alive, for another purpose": ({"verdicts": {B: Health.ALIVE}, "purpose": "fun"}, [(NOT_DEAD, B)]),
    "dead, for maintenance": ({"purpose": MAINTENANCE}, []),
    "only members are down": ({"verdicts": {B: Health.DATA_DOWN}}, [(NOT_DEAD, B)]),
    "only members are down, for maintenance": ({"verdicts": {B: Health.DATA_DOWN}, "purpose": MAINTENANCE}, []),
    "unknown": ({"verdicts": {B: Health.UNKNOWN}}, [(WEAK_EVIDENCE, B)]),
    "unknown, for maintenance": ({"verdicts": {B: Health.UNKNOWN}, "purpose": MAINTENANCE}, [(WEAK_EVIDENCE, B)]),
    "unknown, no control plane view": (
        {"verdicts": {B: Health.UNKNOWN}, "has_control_plane_view": False},
        [(NOT_DEAD, B)],
    ),
    "this host is isolated": ({"verdicts": {B: Health.OBSERVER_ISOLATED}}, [(WEAK_EVIDENCE, B)]),
    "this host is isolated, no control plane view": (
        {"verdicts": {B: Health.OBSERVER_ISOLATED}, "has_control_plane_view": False},
        [(NOT_DEAD, B)],
    ),
    "no verdict": ({"verdicts": {B: None}}, [(WEAK_EVIDENCE, B)]),
    "alive, already marked": ({"verdicts": {B: Health.ALIVE}, "marked": (B,)}, []),
    # Each database should keep its quorum, and a spare while a change is pending.
    "no quorum": ({"databases": make_databases(Safety.LOST)}, [(QUORUM_LOST, B)]),
    "no quorum, and a pending change": ({"databases": make_databases(Safety.LOST, **PENDING)}, [(QUORUM_LOST, B)]),
    "no quorum elsewhere": ({"databases": make_databases(Safety.LOST, A, C)}, []),
    "no quorum, already marked": ({"databases": make_databases(Safety.LOST), "marked": (B,)}, []),
    "no spare": ({"databases": make_databases(Safety.NO_SPARE)}, []),
    "no spare, and a pending change": ({"databases": make_databases(Safety.NO_SPARE, **PENDING)}, [(NO_SPARE_RISK, B)]),
    "no spare, and a pending change elsewhere": ({"databases": make_databases(Safety.NO_SPARE, A, C, **PENDING)}, []),
    "a spare, and a pending change": ({"databases": make_databases(Safety.SAFE, **PENDING)}, []),
    "unknown quorum": ({"databases": make_databases("", **PENDING)}, []),
    "no member list": ({"databases": make_databases("", is_unknown=True)}, [(QUORUM_LOST, B)]),
    "no member list elsewhere": ({"databases": make_databases("", A, C, is_unknown=True)}, []),
    # No OpsRequest may be running for a database with members there.
    "an operation": ({"databases": make_databases(Safety.SAFE, **RUNNING)}, [(STUCK_OPERATION, B)]),
    "an operation, only the API server is down": (
        {"databases": make_databases(Safety.SAFE, **RUNNING), "verdicts": {B: Health.API_DOWN}},
        [(STUCK_OPERATION, B)],
    ),
    "an operation, for maintenance": (
        {"databases": make_databases(Safety.SAFE, **RUNNING), "verdicts": {B: Health.ALIVE}, "purpose": MAINTENANCE},
        [(OPERATION_IN_PROGRESS, B)],
    ),
    "an operation in a dead and an alive context": (
        {
            "operator_contexts": PLANES,
            "contexts": (B, C),
            "databases": make_databases(Safety.SAFE, B, C, **RUNNING),
            "purpose": MAINTENANCE,
        },
        [(OPERATION_IN_PROGRESS, B), TOO_MANY],
    ),
    "an operation elsewhere": ({"databases": make_databases(Safety.SAFE, A, C, **RUNNING)}, []),
    "an operation, unknown quorum": ({"databases": make_databases("", **RUNNING)}, [(STUCK_OPERATION, B)]),
    # The contexts that stay unmarked should respond.
    "another is dead": ({"verdicts": {C: Health.DEAD}}, [(OTHER_UNREACHABLE, C)]),
    "another's API server is down": ({"verdicts": {C: Health.API_DOWN}}, [(OTHER_UNREACHABLE, C)]),
    "another is unknown": ({"verdicts": {C: Health.UNKNOWN}}, []),
    "another does not respond": (
        {"verdicts": {C: Health.UNKNOWN}, "not_responding": (C,)},
        [(OTHER_UNREACHABLE, C)],
    ),
    "another is dead, already marked": (OTHERS_ARE_DEAD | {"marked": (A, D)}, [MAJORITY]),
    "another is dead, marked too": (
        OTHERS_ARE_DEAD | {"contexts": (D, B), "verdicts": {D: Health.API_DOWN}},
        [TOO_MANY],
    ),
    "two others are dead": (OTHERS_ARE_DEAD, [(OTHER_UNREACHABLE, A), (OTHER_UNREACHABLE, D)]),
    "one outside the operator is dead": ({"verdicts": {D: Health.DEAD}}, []),
    "another is dead, nothing to mark": ({"verdicts": {C: Health.DEAD}, "marked": (B,)}, []),
    # Nothing but the list of marked contexts may change in the operator.
    "the release differs": ({"release_problem": "another image"}, [(RELEASE_DIFFERS, CONTROL)]),
    # Several contexts should not be marked in one run.
    "two at once": ({"operator_contexts": PLANES, "contexts": (C, B), "verdicts": {C: Health.DEAD}}, [TOO_MANY]),
    "two, one already marked": ({"operator_contexts": PLANES, "contexts": (C, B), "marked": (C,)}, []),
    # All rules: sorted by rule, then by context
    "everything": (
        {
            "operator_contexts": PLANES,
            "contexts": (UNLISTED, C, B),
            "credentials": {A, C, D},
            "identities": {
                A: ContextIdentity(None, make_reachable(D, "").observed),
                B: B_IS_CONTROL,
                C: make_unreachable(C, ca_hash="new"),
            },
            "verdicts": {A: Health.DEAD, B: Health.ALIVE, C: Health.UNKNOWN, D: Health.API_DOWN},
            "marked": (D,),
            "databases": [
                *make_databases(Safety.NO_SPARE, C, **PENDING),
                *make_databases(Safety.LOST, B, C, **RUNNING),
            ],
            "release_problem": "another image",
        },
        [
            (UNKNOWN_CONTEXT, B),
            (UNKNOWN_CONTEXT, UNLISTED),
            (IDENTITY, B),
            (OTHER_ADDRESS, C),
            (CONTEXT_DUPLICATE, B),
            MAJORITY,
            (NOT_DEAD, B),
            (WEAK_EVIDENCE, C),
            (QUORUM_LOST, B),
            (NO_SPARE_RISK, C),
            (OPERATION_IN_PROGRESS, B),
            (OTHER_UNREACHABLE, A),
            (RELEASE_DIFFERS, CONTROL),
            TOO_MANY,
        ],
    ),
}


def summarize(findings: list[Finding]) -> Summary:
    """Return the id and the context of each refusal."""
    return [(refusal.id, refusal.subject) for refusal in findings]


@pytest.mark.parametrize("name", CASES)
def test_refusals(name: str) -> None:
    changed, expected = CASES[name]
    assert summarize(get_refusals(**changed)) == expected


# Case → message of the first refusal.
MESSAGES = {
    "an unknown context": (
        "k8s-9: the operator does not have this context (it has k8s-1, k8s-2, k8s-3). The operator does not start if a "
        "marked context is missing in its arguments. Correct the name, or run site to add the context. "
        "[failover.unknown_context]"
    ),
    "an operator without contexts": (
        "k8s-2: the operator does not have this context (it has none). The operator does not start if a marked context "
        "is missing in its arguments. Correct the name, or run site to add the context. [failover.unknown_context]"
    ),
    "another control plane": (
        "control: this control plane was cluster uid of control and is now new uid. The mark would be written "
        "to the wrong cluster, or a data plane could be the control plane itself. Correct the control plane's context "
        "in the kubeconfig. [failover.identity]"
    ),
    "an unknown control plane": (
        "control: it is unknown which cluster this is. The mark would be written to the wrong cluster, or a data plane "
        "could be the control plane itself. Correct the control plane's context in the kubeconfig. [failover.identity]"
    ),
    "half of all": (
        "control: only 1 of 3 data planes would be left, or 2 of 4 clusters with the control plane. Without a majority "
        "the fault may be on this side. Mark fewer contexts, or find out why so many do not respond. "
        "[failover.majority_marked]"
    ),
    "unknown": (
        "k8s-2: its verdict is UNKNOWN, so it may not be dead. It may be healthy, and the operator would "
        "stop managing it. Check again with a longer failover_window and from more vantages. [failover.weak_evidence]"
    ),
    "unknown, no control plane view": (
        "k8s-2: its verdict is UNKNOWN, so it may not be dead, and no Pod of the control plane was "
        "queried. The fault may be on the side of this host. Set failover_in_cluster to always, so that a Pod of the "
        "control plane is queried. [failover.not_dead]"
    ),
    "an operation": (
        "k8s-2: database etcd/one, with members in k8s-2, has running operations: OpsRequest etcd/restart-one. The "
        "operator does not change marked contexts, so the operation would be only half done. Wait until they have "
        "ended, or cancel them. Those that wait for unreachable members never end; check their results after failback. "
        "[failover.stuck_operation]"
    ),
    "two at once": (
        "control: 2 contexts would be marked in one run (k8s-2, k8s-3); 2 of 4 data planes would be left. One mistake "
        "would affect several clusters. Mark one at a time, unless all of them are unreachable. [failover.multiple]"
    ),
}


@pytest.mark.parametrize("name", MESSAGES)
def test_messages(name: str) -> None:
    assert str(get_refusals(**CASES[name][0])[0]) == MESSAGES[name]


def test_message_of_a_lost_quorum() -> None:
    members: list[QuorumMember] = [{"name": c, "domain": c, "voter": True, "healthy": c != A} for c in THREE]
    database = AffectedDatabase("etcd/one", THREE, calculate_quorum(members, {B}).as_dict())
    assert str(*get_refusals(databases=[database])) == (
        "k8s-2: database etcd/one, with members in k8s-2: 1 of 3 members vote: no writes "
        "are possible. Marking does not restore the database. Repair members first, or run failback for marked "
        "clusters that respond. If members are lost for good, run restore. [failover.quorum_lost]"
    )


@pytest.mark.parametrize(("verdict", "risk"), [(Safety.LOST, QUORUM_LOST), (Safety.NO_SPARE, NO_SPARE_RISK)])
def test_one_refusal_per_database(verdict: str, risk: str) -> None:
    databases = make_databases(verdict, C, A, B, **PENDING)
    findings = get_refusals((C, B), operator_contexts=PLANES, verdicts={C: Health.DEAD}, databases=databases)
    assert summarize(findings) == [(risk, B), TOO_MANY]
    assert findings[0].message == f"database etcd/one, with members in k8s-2 and k8s-3: it is {verdict}"
