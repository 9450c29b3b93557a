# Private to this collection.
"""Which member a person may let go on without the other two. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ..._kubeblocks.rules.agreement import make_id
from ..._report import Finding
from ..pod.election import EMPTY, PRIMARY, STANDBYS, STARTING, STOPPED
from .members import Report
from .setup import ANNOTATION

ALONE = "postgresql.alone"  # a risk
USED_NUMBER = f"{ANNOTATION}-alone"  # an annotation of the Cluster


def get_used_number(cluster: Mapping[str, Any]) -> int:
    """The highest number with which a member may have gone on alone. 0 if none has."""
    return int(cluster["metadata"]["annotations"].get(USED_NUMBER, 0))


def list_stopped(reports: Mapping[str, Report]) -> list[str]:
    """The members whose servers may start, and do not run. Only a person knows whether they ever will.

    They must hear those that run, and so take their next vote. Otherwise two of them could later elect each other.
    """
    guards = {pod: report.guard for pod, report in reports.items() if report.guard and not report.is_held}
    running = {pod for pod, guard in guards.items() if guard.role in (PRIMARY, *STANDBYS)}
    return sorted(pod for pod, each in guards.items() if each.role in (STOPPED, STARTING) and running <= {*each.heard})


def list_remaining(reports: Mapping[str, Report], given_up: Collection[str]) -> list[str]:
    """The members that have their own data, also if only another guard reaches them. Two can elect by themselves.

    ``given_up``: they are left out if they are stopped.
    """
    guards = {pod: report.guard for pod, report in reports.items() if report.guard}
    own = {pod for pod, guard in guards.items() if guard.role != EMPTY and guard.number is not None}
    # Without a guard, a member cannot vote now. But it is not lost.
    unguarded = reports.keys() - guards.keys()
    heard = {pod for guard in guards.values() for pod, has_data in guard.heard.items() if has_data}
    return sorted((own | unguarded | heard) - ({*given_up} & {*list_stopped(reports)}))


def find_lone_member(reports: Mapping[str, Report], given_up: Collection[str]) -> Report | None:
    """The one that goes on alone already, or has begun to. Its vote only says so until another member has it too."""
    guards = {pod: report.guard for pod, report in reports.items() if report.guard}
    shared = {guards[pod].number for pod in given_up if pod in guards} - {None}
    pods = [pod for pod, each in guards.items() if each.is_alone or (each.role == PRIMARY and each.number in shared)]
    return reports[pods[0]] if pods else None


def list_unaware(reports: Mapping[str, Report], given_up: Collection[str]) -> list[str]:
    """Those of these members that respond, and have an older vote than another member."""
    votes = {pod: each.guard.number for pod, each in reports.items() if each.guard and each.guard.number is not None}
    return [pod for pod in given_up if pod in votes and votes[pod] < max(votes.values())]


def list_offers(reports: Mapping[str, Report], scope: str, used: int, given_up: Collection[str]) -> dict[str, Finding]:
    """By Pod. The ID of each changes with the vote of its member, so an acceptance counts once. For a member without
    a vote it changes with ``used``, from ``get_used_number``.

    A copy of a volume is only offered if no member has data of its own.
    """
    remaining = list_remaining(reports, given_up)
    offers = {}
    for pod, report in reports.items():
        if (
            report.guard
            and report.guard.role in (PRIMARY, *STANDBYS)
            and report.scope == scope
            and remaining in ([], [pod])
        ):
            moment = f"after {used}" if report.guard.number is None else report.guard.number
            offers[pod] = Finding(
                f"{ALONE}={pod}.{make_id(f'{scope} {moment}')[:8]}",
                pod,
                "no other member runs with its data",
                "if it goes on alone, commits that only the others have are lost, also if they return",
                "If both are lost for good, add this to restore_accept",
            )
    return offers
