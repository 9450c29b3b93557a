"""Test how a repair finds what is wrong with single members of an etcd, and the messages about them."""

from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules import state
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.report import (
    find_open_problems,
    format_members,
    format_steps,
    list_marked,
    list_states,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.state import (
    EtcdFacts,
    MemberFacts,
    describe_member,
    find_damaged,
    has_quorum,
    is_promotion_safe,
    is_removal_safe,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.steps import (
    DISARM,
    REMOVE,
    Step,
    find_next_step,
    plan_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.leader import MARKED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import ListedMember


def make_entry(number: int, **changes: Any) -> ListedMember:
    """Return the entry of a voter in etcd's member list, with these changes."""
    entry: ListedMember = {
        "id": str(number),
        "name": f"etcd-{number}",
        "learner": False,
        "peer_urls": [f"http://{number}:2380"],
        "client_urls": [],
    }
    entry.update(changes)  # type: ignore[typeddict-item]
    return entry


def make_member(number: int, **changes: Any) -> MemberFacts:
    """Return the facts of a healthy member, with these changes."""
    healthy = MemberFacts(
        f"etcd-{number}", f"k8s-{number}", peer_url=f"http://{number}:2380", data_id=str(number), is_healthy=True
    )
    return replace(healthy, **changes)


def make_facts(*, entry: dict[str, Any] | None = None, **member: Any) -> EtcdFacts:
    """Return the facts of an etcd with two healthy members, and a third member with the changes in ``member``.

    ``entry`` has the changes of the third member's entry in the member list. With None, that member is not listed.
    """
    listed = [make_entry(1), make_entry(2), *([make_entry(3, **entry)] if entry is not None else [])]
    return EtcdFacts([make_member(1), make_member(2), make_member(3, **member)], listed)


LOST: dict[str, Any] = {"data_id": "", "is_healthy": False}
UNSTARTED: dict[str, Any] = {"name": "", "learner": True}
# State → an etcd whose third member has it.
STATES = {
    state.FINE: make_facts(entry={}),
    state.UNRESPONSIVE: make_facts(entry={}, is_healthy=False),
    state.CATCHING_UP: make_facts(entry={"learner": True}, is_healthy=False),
    state.DAMAGED: make_facts(entry={}, is_damaged=True),
    state.DISK_LOST: make_facts(entry={}, **LOST),
    state.NEVER_STARTED: make_facts(entry=UNSTARTED, **LOST),
    state.NOT_ADDED: make_facts(**LOST),
    state.REMOVED: make_facts(data_id="9", is_healthy=False),
    state.OTHER_DATA: make_facts(entry={}, data_id="9", is_healthy=False),
    state.COPIED: make_facts(entry={}, data_id="1"),
    state.UNAVAILABLE: make_facts(entry={}, obstacle="it has no Pod"),
}


@pytest.mark.parametrize("name", STATES)
def test_state(name: str) -> None:
    assert describe_member(STATES[name], STATES[name].members[2]) == name


def test_copies_are_left_alone() -> None:
    """Check that no repair is planned if two members have the same data.

    Nobody knows which of the two disks is the original one.
    """
    assert find_next_step(STATES[state.COPIED]) is None


def test_copy_that_runs_in_place_of_the_original() -> None:
    """Check that no repair is planned if a member has lost its disk, and another runs with a copy of that disk.

    The entry of the first member in the member list is then still alive.
    """
    members = [make_member(1, **LOST), make_member(2, data_id="1"), make_member(3)]
    assert find_next_step(EtcdFacts(members, [make_entry(1), make_entry(2), make_entry(3)])) is None


def test_learner_in_a_marked_context_is_only_removed_for_others() -> None:
    facts = make_facts(entry=UNSTARTED, obstacle=MARKED, **LOST)
    assert find_next_step(facts) is None
    waiting = replace(facts, members=[*facts.members, make_member(4, **LOST)])
    assert find_next_step(waiting) == Step(REMOVE, "etcd-3", "3")


def make_voters(count: int, healthy: int, **first: Any) -> EtcdFacts:
    """Return the facts of an etcd with ``count`` voters, of which the first ``healthy`` are healthy.

    ``first`` has changes of the first member.
    """
    members = [make_member(number, is_healthy=number <= healthy) for number in range(1, count + 1)]
    return EtcdFacts([replace(members[0], **first), *members[1:]], [make_entry(each) for each in range(1, count + 1)])


def test_safe_changes() -> None:
    """Check when a removal and a promotion are safe, given that a quorum is more than half of the voters."""
    for count in range(1, 8):
        for healthy in range(1, count + 1):
            facts = make_voters(count, healthy)
            assert has_quorum(facts) is (2 * healthy > count)
            assert is_removal_safe(facts, facts.listed[0]) is (2 * (healthy - 1) > count)
            assert is_removal_safe(facts, make_entry(9, learner=True))
            assert is_promotion_safe(facts) is (2 * healthy > count + 1 or count == 1)
            damaged = make_voters(count, healthy, is_damaged=True)
            assert has_quorum(damaged) is (2 * (healthy - 1) > count)


def test_address_of_a_member_with_another_name() -> None:
    """Check that a member is matched with the member list by its name rather than by its address.

    Load balancers can exchange their addresses.
    """
    facts = make_facts(entry={}, peer_url="http://2:2380")
    assert facts.list_entries(facts.members[2]) == [make_entry(3)]
    assert facts.find_own_entry(replace(facts.members[2], data_id="9")) is None


def test_addresses_of_others_do_not_match() -> None:
    """Check that an entry without a name and with another address is not taken for a member's own entry.

    A member that never started is only known by its address.
    """
    facts = make_facts(entry={**UNSTARTED, "peer_urls": ["http://9:2380"]}, **LOST)
    assert describe_member(facts, facts.members[2]) == state.NOT_ADDED
    assert find_next_step(facts) is None  # etcd allows one learner, and this one belongs to somebody else
    assert "etcd has another learner, and allows only one" in find_open_problems(facts)[0]


def test_new_address() -> None:
    """Check that a member whose new load balancer has another address is added again with that address.

    Its old entry in the member list is known by its name.
    """
    facts = make_facts(entry={}, peer_url="http://new:2380", **LOST)
    steps, after = plan_steps(facts)
    assert steps[0] == Step(REMOVE, "etcd-3", "3")
    assert after.listed[2]["peer_urls"] == ["http://new:2380"]


PROBLEMS = {
    state.FINE: [],
    state.UNRESPONSIVE: [
        "etcd-3 (k8s-3): does not respond, or is far behind. It may need more time. If it does not recover, check the "
        "log of its Pod, and the network."
    ],
    state.UNAVAILABLE: [
        "etcd-3 (k8s-3): it has no Pod. Repair its Pod or its cluster, or mark the cluster with failover. Then run "
        "again."
    ],
}


@pytest.mark.parametrize("name", PROBLEMS)
def test_open_problems(name: str) -> None:
    volume = " If its volume is full, broken or on a lost node, run repair -e repair_new_volumes=etcd-3"
    ending = volume if name.startswith(("unavailable", "does not respond")) else ""
    assert find_open_problems(STATES[name]) == [line + ending for line in PROBLEMS[name]]
    assert len(list_states(STATES[name])) == len(PROBLEMS[name])


def test_members_that_would_cost_the_quorum() -> None:
    """Check that no repair is planned if two of four members are lost.

    The other two are no majority, so etcd lists nothing, and nothing can be done.
    """
    members = [make_member(1), make_member(2), make_member(3, **LOST), make_member(4, **LOST)]
    facts = EtcdFacts(members, [make_entry(number) for number in range(1, 5)])
    assert find_next_step(facts) is None
    assert "only 2 of 4 voters are healthy, and the others need a quorum of their own" in find_open_problems(facts)[0]


def test_marked_members_are_no_problem() -> None:
    facts = make_facts(entry={}, obstacle=MARKED)
    assert (find_open_problems(facts), list_marked(facts)) == ([], ["etcd-3"])


def test_marked_members_that_may_help() -> None:
    members = [make_member(1), make_member(2, **LOST), make_member(3, is_healthy=False, obstacle=MARKED)]
    (problem,) = find_open_problems(EtcdFacts(members, [make_entry(number) for number in range(1, 4)]))
    assert "only 1 of 3 voters are healthy (without etcd-3: if its cluster responds, name the cluster in" in problem


def test_tables() -> None:
    facts = STATES[state.DISK_LOST]
    assert format_members(facts) == [
        "MEMBER  CONTEXT  STATE",
        "etcd-1  k8s-1    votes",
        "etcd-2  k8s-2    votes",
        "etcd-3  k8s-3    its disk is empty",
    ]
    assert format_steps(plan_steps(facts)[0]) == [
        "STEP  MEMBER  ACTION",
        "1     etcd-3  remove it from the member list",
        "2     etcd-3  add it as a learner",
        "3     etcd-3  start it, so that it joins the others",
        "4     etcd-3  make it a voter when it has caught up",
        "5     etcd-3  do not let it start with an empty disk again",
    ]
    assert format_steps([]) == []


# Wrong data

# Name → hash and compacted revision of each member, number of voters, damaged members, whether that is certain.
HASHES = {
    "all equal": ({"a": (1, 5), "b": (1, 5), "c": (1, 5)}, 3, set(), True),
    "one differs": ({"a": (1, 5), "b": (2, 5), "c": (1, 5)}, 3, {"b"}, True),
    "no majority": ({"a": (1, 5), "b": (2, 5), "c": (3, 5)}, 3, set(), False),
    "one does not answer": ({"a": (1, 5), "b": (1, 5)}, 3, set(), True),
    "one of two does not answer": ({"a": (1, 5)}, 2, set(), False),
    "compacted elsewhere": ({"a": (1, 5), "b": (2, 4), "c": (1, 5)}, 3, set(), False),
    "nobody answers": ({}, 3, set(), False),
}


@pytest.mark.parametrize("name", HASHES)
def test_members_with_wrong_data(name: str) -> None:
    hashes, voters, damaged, is_certain = HASHES[name]
    assert find_damaged(hashes, voters) == (damaged, is_certain)


def test_alarm_is_cleared_last() -> None:
    damaged = replace(STATES[state.DAMAGED], is_corrupt=True)
    steps, after = plan_steps(damaged)
    assert [step.action for step in steps][-1] == DISARM
    assert [step.action for step in steps].count(DISARM) == 1
    assert not after.is_corrupt
    assert find_next_step(replace(STATES[state.UNRESPONSIVE], is_corrupt=True)) is None
    assert find_next_step(replace(STATES[state.UNAVAILABLE], is_corrupt=True)) is None, "its data may be wrong"
    marked = make_facts(entry={}, obstacle=MARKED, is_healthy=False)
    assert find_next_step(replace(marked, is_corrupt=True)) == Step(DISARM)
    undecided = replace(STATES[state.FINE], is_corrupt=True, is_undecided=True)
    assert find_next_step(undecided) is None
    assert "no majority agrees" in find_open_problems(undecided)[0]
