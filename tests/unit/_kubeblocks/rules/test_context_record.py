"""Test the checks of the identities of clusters, and how their failure domains are found."""

import itertools
from collections.abc import Callable
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    ContextIdentity,
    check_control_plane,
    check_duplicate_clusters,
    check_marked_control_plane,
    check_recorded_clusters,
    find_address_doubt,
    find_identity_doubt,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.failure_domains import (
    Tie,
    assign_domains,
    check_subnets,
    check_ties,
    find_ties,
)
from helpers.findings import Summary, make_finding_test, make_message_test

A, B, C = "k8s-1", "k8s-2", "k8s-3"
PLANES = {"control": "control", A: "data", B: "data", C: "data"}


def make_facts(**uids: str) -> dict[str, dict[str, str]]:
    """Return the facts of contexts whose clusters have these UIDs, where ``k8s_1`` stands for ``k8s-1``."""
    return {name.replace("_", "-"): {"context": name.replace("_", "-"), "uid": uid} for name, uid in uids.items()}


RECORD = {A: {"uid": "1"}, B: {"uid": "2"}}
WITH_CONTROL = {"control": {"uid": "0"}, B: {"uid": "2"}}

# Name → a check with its facts, expected findings.
CASES: dict[str, tuple[Callable[[], list[Finding]], Summary]] = {
    "different clusters": (lambda: check_duplicate_clusters({"control": "1", A: "2", B: "3"}, PLANES), []),
    "no cluster responded": (lambda: check_duplicate_clusters({}, PLANES), []),
    "two data planes": (
        lambda: check_duplicate_clusters({"control": "1", A: "2", B: "2"}, PLANES),
        [("identity.duplicate", B, Severity.FAIL)],
    ),
    "control plane and data plane": (
        lambda: check_duplicate_clusters({"control": "1", A: "1", B: "2"}, PLANES),
        [("identity.duplicate", A, Severity.FAIL)],
    ),
    "control plane and data plane, allowed": (
        lambda: check_duplicate_clusters({"control": "1", A: "1", B: "2"}, PLANES, [A]),
        [],
    ),
    "control plane and data plane, allowed for another": (
        lambda: check_duplicate_clusters({"control": "1", A: "1", B: "2"}, PLANES, [B]),
        [("identity.duplicate", A, Severity.FAIL)],
    ),
    "two data planes, never allowed": (
        lambda: check_duplicate_clusters({"control": "1", A: "2", B: "2"}, PLANES, [A, B]),
        [("identity.duplicate", B, Severity.FAIL)],
    ),
    "control plane and two data planes, never allowed": (
        lambda: check_duplicate_clusters({"control": "1", A: "1", B: "1"}, PLANES, [A, B]),
        [("identity.duplicate", B, Severity.FAIL)],
    ),
    "new, allowed as the control plane": (
        lambda: check_recorded_clusters(make_facts(k8s_1="0"), WITH_CONTROL, "control", [A]),
        [],
    ),
    "new, not allowed as the control plane": (
        lambda: check_recorded_clusters(make_facts(k8s_1="0"), WITH_CONTROL, "control", [B]),
        [("identity.changed", A, Severity.FAIL)],
    ),
    "new, allowed as the control plane, is another": (
        lambda: check_recorded_clusters(make_facts(k8s_1="2"), WITH_CONTROL, "control", [A]),
        [("identity.changed", A, Severity.FAIL)],
    ),
    "recorded as another, now the control plane": (
        lambda: check_recorded_clusters(make_facts(k8s_2="0"), WITH_CONTROL, "control", [B]),
        [("identity.changed", B, Severity.FAIL)],
    ),
    "the control plane's cluster is marked": (
        lambda: check_marked_control_plane(A, "ka", ["kb", "ka"]),
        [("identity.control_plane_marked", A, Severity.FAIL)],
    ),
    "another cluster is marked": (lambda: check_marked_control_plane(A, "ka", ["kb"]), []),
    "the control plane is not a data plane": (lambda: check_marked_control_plane("", "", [""]), []),
    "one cluster is reported by another check": (lambda: check_ties([Tie("uids", "x", (A, B), True)], {}), []),
    "as recorded": (lambda: check_recorded_clusters(make_facts(k8s_1="1", k8s_2="2"), RECORD, "control"), []),
    "never recorded": (lambda: check_recorded_clusters(make_facts(k8s_3="3"), RECORD, "control"), []),
    "rebuilt": (
        lambda: check_recorded_clusters(make_facts(k8s_1="1", k8s_2="9"), RECORD, "control"),
        [("identity.changed", B, Severity.FAIL)],
    ),
    "recorded under another name": (
        lambda: check_recorded_clusters(make_facts(k8s_3="1"), RECORD, "control"),
        [("identity.changed", C, Severity.FAIL)],
    ),
    "unreachable": (lambda: check_recorded_clusters(make_facts(k8s_2=""), RECORD, "control"), []),
    "swapped": (
        lambda: check_recorded_clusters(make_facts(k8s_1="2", k8s_2="1"), RECORD, "control"),
        [("identity.changed", A, Severity.FAIL), ("identity.changed", B, Severity.FAIL)],
    ),
    "host of another name": (
        lambda: check_recorded_clusters({"north": {"context": A, "uid": "9"}}, RECORD, "control"),
        [("identity.changed", "north", Severity.FAIL)],
    ),
    "the same control plane": (lambda: check_control_plane("1", {A: "1", B: ""}, recorded=True), []),
    "another control plane": (
        lambda: check_control_plane("1", {A: "1", B: "7"}, recorded=True),
        [("identity.other_control_plane", B, Severity.FAIL)],
    ),
    "a new control plane": (
        lambda: check_control_plane("9", {A: "1"}, recorded=False),
        [("identity.other_control_plane", A, Severity.FAIL)],
    ),
    "an unreachable control plane": (lambda: check_control_plane("", {A: "1"}, recorded=False), []),
    "no tie": (lambda: check_ties([], {}), []),
    "one machine": (
        lambda: check_ties([Tie("boot_ids", "x", (A, B), True)], {}),
        [("failure_domain.boot_id", B, Severity.WARN)],
    ),
    "one machine, declared apart": (
        lambda: check_ties([Tie("boot_ids", "x", (A, B), True)], {A: "n", B: "s"}),
        [("failure_domain.boot_id", B, Severity.WARN)],
    ),
    "one zone": (
        lambda: check_ties([Tie("zones", "x", (A, B), False)], {}),
        [("failure_domain.zone", B, Severity.WARN)],
    ),
    "one zone, declared apart": (lambda: check_ties([Tie("zones", "x", (A, B), False)], {A: "n", B: "s"}), []),
    "one zone, declared for one": (
        lambda: check_ties([Tie("zones", "x", (A, B), False)], {A: "n"}),
        [("failure_domain.zone", B, Severity.WARN)],
    ),
    "one zone for three, two declared": (
        lambda: check_ties([Tie("zones", "x", (A, B, C), False)], {A: "n", B: "s"}),
        [("failure_domain.zone", C, Severity.WARN)],
    ),
    "one zone for three, two declared together": (
        lambda: check_ties([Tie("zones", "x", (A, B, C), False)], {A: "n", B: "s", C: "s"}),
        [],
    ),
    "one subnet": (
        lambda: check_subnets({A: "https://10.0.0.1:6443", B: "https://10.0.0.9:6443", C: "https://10.0.1.1:6443"}),
        [("failure_domain.subnet", B, Severity.INFO)],
    ),
    "no subnet": (lambda: check_subnets({A: "https://10.0.0.1", B: "https://10.0.1.1", C: "https://k8s.example"}), []),
    "one IPv6 subnet": (
        lambda: check_subnets({A: "https://[fd00::1]:6443", B: "https://[fd00::2]:6443"}),
        [("failure_domain.subnet", B, Severity.INFO)],
    ),
}

# Name → a part of the only finding.
MESSAGES = {
    "two data planes": "k8s-1 and k8s-2 are the same cluster (kube-system has UID 2). Two data planes",
    "control plane and data plane": "control and k8s-1 are the same cluster (kube-system has UID 1)",
    "recorded under another name": "If it is still k8s-1, set kubeblocks_name to k8s-1 for this host. Correct the",
    "rebuilt": "k8s-2: context k8s-2 was 2, is 9: renamed or rebuilt? The run would write to the wrong cluster",
    "another control plane": "control plane 7, and this one is 1. Two operators would manage the same members",
    "a new control plane": "This control plane has no record of contexts",
    "one zone": "k8s-1, k8s-2 share the zone 'x', and count as one failure domain",
    "one subnet": "the API servers of k8s-1, k8s-2 are in one subnet (10.0.0.0/24)",
}

test_findings = make_finding_test(CASES)
test_message = make_message_test(CASES, MESSAGES)


def test_swapped_contexts() -> None:
    first, second = check_recorded_clusters(make_facts(k8s_1="2", k8s_2="1"), RECORD, "control")
    assert first.message == "context k8s-1 was 1, is 2, which was k8s-2"
    assert second.message == "context k8s-2 was 2, is 1, which was k8s-1"


def test_all_duplicates_of_four_contexts() -> None:
    for uids in itertools.product("123", repeat=4):
        uid_by_name = dict(zip(PLANES, uids, strict=True))
        groups = [[name for name in PLANES if uid_by_name[name] == uid] for uid in dict.fromkeys(uids)]
        duplicates = [group for group in groups if len(group) > 1]
        findings = check_duplicate_clusters(uid_by_name, PLANES)
        assert [finding.subject for finding in findings] == [group[-1] for group in duplicates]
        for finding, group in zip(findings, duplicates, strict=True):
            assert finding.message.startswith(" and ".join(group) + " are the same")
            assert ("a control plane and a data plane" in finding.impact) is ("control" in group and len(group) == 2)


def make_domain_facts(**changed: list[str]) -> dict[str, Any]:
    """Return a cluster's facts about its machines, zones and storage, which are empty except for ``changed``."""
    return {"boot_ids": [], "machine_ids": [], "zones": [], "backends": [], **changed}


def test_ties() -> None:
    facts = {
        A: make_domain_facts(boot_ids=["b"], zones=["z", "y"]),
        B: make_domain_facts(boot_ids=["b"], zones=["z"]),
        C: make_domain_facts(zones=["", "x"]),
    }
    assert find_ties(facts) == [Tie("boot_ids", "b", (A, B), True), Tie("zones", "z", (A, B), False)]
    assert find_ties({A: make_domain_facts(zones=[""]), B: make_domain_facts(zones=[""])}) == []
    assert find_ties({A: {"error": "timeout"}, B: make_domain_facts(zones=["z"])}) == []


def make_entry(uid: str, **changed: str) -> dict[str, str]:
    """Return the identity of a cluster as the record of contexts has it, with this UID and these changes."""
    return {"uid": uid, "server": "https://a", "ca_hash": "a", **changed}


# Name → recorded and observed entry, beginning of the message. The UID of the control plane is c.
DOUBTS: dict[str, tuple[dict[str, str] | None, dict[str, str] | None, str]] = {
    "as recorded": (make_entry("1"), make_entry("1"), ""),
    "as recorded, another address and CA": (make_entry("1"), make_entry("1", server="b", ca_hash="b"), ""),
    "unreachable": (make_entry("1"), make_entry(""), ""),
    "unreachable, another address and CA": (make_entry("1"), make_entry("", server="b", ca_hash="b"), ""),
    "another cluster": (make_entry("1"), make_entry("2"), "this context was cluster 1, and is 2"),
    "not in the kubeconfig": (make_entry("1"), None, "the kubeconfig does not have this context"),
    "never recorded": (None, make_entry("1"), "this context was never recorded"),
    "recorded without a UID": (make_entry(""), make_entry("1"), "this context was never recorded"),
    "unreachable, recorded without a UID": (make_entry(""), make_entry(""), "this context was never recorded"),
    "the control plane": (None, make_entry("c"), "this is the control plane's own cluster"),
    "unreachable, recorded as the control plane": (
        make_entry("c"),
        make_entry(""),
        "this is the control plane's own cluster",
    ),
}


@pytest.mark.parametrize("name", DOUBTS)
def test_identity_doubts(name: str) -> None:
    recorded, observed, beginning = DOUBTS[name]
    doubt = find_identity_doubt(recorded, observed, "c")
    assert (doubt is None) is (beginning == "")
    assert (doubt or ("", "", ""))[0].startswith(beginning)
    # Without the UID of the control plane no cluster is considered to be the control plane.
    assert "control plane's own cluster" not in str(find_identity_doubt(recorded, observed, ""))


SHARED = {"k8s-9": ContextIdentity(make_entry("9"))}  # another cluster with the same CA
# Name → recorded and observed entry, other contexts, hashes of public CAs, beginning of the reason.
ADDRESS_DOUBTS: dict[str, tuple[Any, Any, dict[str, ContextIdentity], set[str], str]] = {
    "as recorded": (make_entry("1"), make_entry(""), {}, set(), ""),
    "as recorded, shared CA": (make_entry("1"), make_entry(""), SHARED, {"a"}, ""),
    "another address": (make_entry("1"), make_entry("", server="b"), {}, set(), ""),
    "another address, public CA": (make_entry("1"), make_entry("", server="b"), {}, {"a"}, "its CA also signs"),
    "another address, shared CA": (make_entry("1"), make_entry("", server="b"), SHARED, set(), "its CA also signs"),
    "another CA": (make_entry("1"), make_entry("", ca_hash="b"), {}, set(), "its CA in this kubeconfig is not"),
    "reachable": (make_entry("1"), make_entry("1", ca_hash="b"), {}, set(), ""),
    "never recorded": (None, make_entry("", ca_hash="b"), {}, set(), ""),
    "not in the kubeconfig": (make_entry("1"), None, {}, set(), ""),
}


@pytest.mark.parametrize("name", ADDRESS_DOUBTS)
def test_address_doubts(name: str) -> None:
    recorded, observed, others, public_cas, reason = ADDRESS_DOUBTS[name]
    identity = ContextIdentity(recorded, observed)
    doubt = find_address_doubt(identity, {"k8s-1": identity, **others}, public_cas)
    assert (doubt is None) is (reason == "") and reason in (doubt or ("",))[0]


def test_unreachable_cluster_is_never_taken_for_another() -> None:
    """Check that an unreachable context is only trusted if its address or its CA identifies the recorded cluster.

    Each of three recorded clusters has a CA of its own or that of the company. The context of the first cluster leads
    to any of them, by the recorded address or by another one.
    """
    for companies, target, is_recorded in itertools.product(
        itertools.product((True, False), repeat=3), range(3), (True, False)
    ):
        cas = ["company" if company else f"CA of {number}" for number, company in enumerate(companies)]
        record = [{"uid": str(number), "server": f"https://{number}", "ca_hash": ca} for number, ca in enumerate(cas)]
        server = record[target]["server"] if is_recorded else "https://other"
        identities = {str(number): ContextIdentity(entry, entry) for number, entry in enumerate(record)}
        identities["0"] = ContextIdentity(record[0], {"uid": "", "server": server, "ca_hash": cas[target]})
        doubt = find_address_doubt(identities["0"], identities, ())
        is_known = target == 0 and (is_recorded or cas.count(cas[0]) == 1)
        assert (doubt is None) is is_known, (cas, target, server)


# Name → ties, declared domains, domain of each of three contexts.
DOMAINS: dict[str, tuple[list[Tie], dict[str, str], list[str]]] = {
    "no ties": ([], {}, [A, B, C]),
    "one cluster, declared apart": ([Tie("uids", "x", (A, B), True)], {A: "n", B: "s"}, ["n+s", "n+s", C]),
    "one machine": ([Tie("boot_ids", "x", (A, B), True)], {}, [f"{A}+{B}", f"{A}+{B}", C]),
    "one machine, declared apart": (
        [Tie("boot_ids", "x", (A, B), True)],
        {A: "n", B: "s"},
        ["n+s", "n+s", C],
    ),
    "one zone": ([Tie("zones", "x", (B, C), False)], {}, [A, f"{B}+{C}", f"{B}+{C}"]),
    "one zone, declared apart": ([Tie("zones", "x", (B, C), False)], {B: "n", C: "s"}, [A, "n", "s"]),
    "one zone, declared for one": ([Tie("zones", "x", (B, C), False)], {B: "n"}, [A, "n", "n"]),
    "declared together": ([], {A: "n", C: "n"}, ["n", B, "n"]),
    "declared together, and one tied to another": (
        [Tie("boot_ids", "x", (B, C), True)],
        {A: "n", B: "s", C: "n"},
        ["n+s"] * 3,
    ),
    "a chain": (
        [Tie("zones", "x", (A, B), False), Tie("machine_ids", "m", (B, C), False)],
        {},
        [f"{A}+{B}+{C}"] * 3,
    ),
    "a chain across what is declared apart": (
        [Tie("zones", "x", (A, B, C), False)],
        {A: "n", C: "s"},
        ["n+s"] * 3,  # B is tied to both and has no declared domain
    ),
    "a tie to another context": ([Tie("zones", "x", (A, "other"), False)], {}, [A, B, C]),
}


@pytest.mark.parametrize("name", DOMAINS)
def test_failure_domains(name: str) -> None:
    ties, declared, expected = DOMAINS[name]
    assert [assign_domains([A, B, C], ties, declared)[context] for context in (A, B, C)] == expected


def test_domains_of_all_ties_between_four_contexts() -> None:
    """Check that two contexts have the same failure domain exactly if a chain of ties connects them.

    The result is compared with an independent implementation.
    """
    names = ["a", "b", "c", "d"]
    pairs = list(itertools.combinations(names, 2))
    for chosen in itertools.product([False, True], repeat=len(pairs)):
        ties = [Tie("zones", str(number), pair, False) for number, pair in enumerate(pairs) if chosen[number]]
        domains = assign_domains(names, ties, {})
        for one, other in pairs:
            connected, before = {one}, set[str]()
            while connected != before:
                before = set(connected)
                connected |= {name for tie in ties if connected & set(tie.contexts) for name in tie.contexts}
            assert (domains[one] == domains[other]) is (other in connected)
