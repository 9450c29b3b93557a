# Private to this collection.
"""Decide whether the volume of an etcd member may be deleted.

The functions are pure.
"""

from __future__ import annotations

from dataclasses import replace

from ...._kubeblocks.rules.quorum import quorum
from .state import FINE, EtcdFacts, describe_member


def find_volume_obstacle(facts: EtcdFacts, pod: str) -> str:
    """Return why a member's volume must not be deleted, or "" if the others have all data and keep their quorum.

    A healthy member also keeps its volume while another member is broken, and all do while the alarm CORRUPT is set.
    """
    (member,) = (each for each in facts.members if each.pod == pod)
    others = [each for each in facts.members if each.pod != pod]
    if facts.is_corrupt:
        return "the members have different data, and it may have the right one"
    healthy = replace(facts, members=others).count_healthy()
    if healthy < quorum(len(facts.voters)):
        return (
            f"only {healthy} of {len(facts.voters)} voters are healthy without it, so it may have data that they lack"
        )
    broken = [each.pod for each in others if describe_member(facts, each) != FINE]
    return f"it works, and {', '.join(broken)} must be repaired first" if member.is_healthy and broken else ""
