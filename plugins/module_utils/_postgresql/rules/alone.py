# Private to this collection.
"""Which member a person may let go on without the other two. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping

from ..._kubeblocks.rules.agreement import make_id
from ..._report import Finding
from ..pod.election import EMPTY, PRIMARY, STANDBY
from .members import Report

ALONE = "postgresql.alone"  # a risk


def list_remaining(reports: Mapping[str, Report]) -> list[str]:
    """The members that have their own data, also if only another guard reaches them. Two can elect by themselves."""
    guards = {pod: report.guard for pod, report in reports.items() if report.guard}
    own = {pod for pod, guard in guards.items() if guard.role != EMPTY and guard.number is not None}
    # Without a guard, a member cannot vote now. But it is not lost.
    unguarded = reports.keys() - guards.keys()
    heard = {pod for guard in guards.values() for pod, has_data in guard.heard.items() if has_data}
    return sorted(own | unguarded | heard)


def list_offers(reports: Mapping[str, Report], scope: str) -> dict[str, Finding]:
    """By Pod. The ID of each changes with the vote of its member, so an acceptance counts once.

    A copy of a volume is only offered if no member has data of its own.
    """
    remaining = list_remaining(reports)
    offers = {}
    for pod, report in reports.items():
        if (
            report.guard
            and report.guard.role in (PRIMARY, STANDBY)
            and report.scope == scope
            and remaining in ([], [pod])
        ):
            offers[pod] = Finding(
                f"{ALONE}={pod}.{make_id(f'{scope} {report.guard.number}')[:8]}",
                pod,
                "no other member with its data responds",
                "if it goes on alone, commits that only the others have are lost, also if they return",
                "If both are lost for good, add this to restore_accept",
            )
    return offers
