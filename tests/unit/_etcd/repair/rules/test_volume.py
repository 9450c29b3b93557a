"""Test that the volume of a member is only deleted if the other members have all writes."""

from dataclasses import replace
from itertools import product

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.state import (
    EtcdFacts,
    MemberFacts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.volume import (
    find_volume_obstacle,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import ListedMember


def test_all_sets_of_healthy_members() -> None:
    for states in (each for size in range(1, 6) for each in product((False, True), repeat=size)):
        names = [str(number) for number in range(len(states))]
        members = [
            MemberFacts(name, "c", data_id=name, is_healthy=state) for name, state in zip(names, states, strict=True)
        ]
        facts = EtcdFacts(
            members, [ListedMember(id=name, name=name, learner=False, peer_urls=[], client_urls=[]) for name in names]
        )
        is_allowed = 2 * sum(states[1:]) > len(states) and (all(states) or not states[0])
        assert (find_volume_obstacle(facts, "0") == "") is is_allowed, states
        assert find_volume_obstacle(replace(facts, is_corrupt=True), "0")
