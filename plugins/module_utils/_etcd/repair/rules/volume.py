# Private to this collection.
"""Whether the volume of a member may be deleted. Pure functions."""

from __future__ import annotations

from dataclasses import replace

from ...._kubeblocks.rules.quorum import quorum
from .state import FINE, EtcdFacts, describe_member


def find_volume_obstacle(facts: EtcdFacts, pod: str) -> str:
    """Why not. Empty if the others certainly have all data, and keep their quorum."""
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
