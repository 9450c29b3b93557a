# Private to this collection.
"""Decide which member a person may let go on alone, when the other two members are lost.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ..._findings.finding import Finding
from ..._guard.election.election import EMPTY, PRIMARY, STANDBYS, STARTING, STOPPED
from ..._kubeblocks.rules.agreement import make_id
from .members import Report
from .setup import ANNOTATION

ALONE = "postgresql.alone"  # the beginning of the id of a risk
USED_NUMBER = f"{ANNOTATION}-alone"  # an annotation of the Cluster


def get_used_number(cluster: Mapping[str, Any]) -> int:
    """Return the highest vote number with which a member may have gone on alone, or 0 if none has.

    The number is in an annotation of the Cluster.
    """
    return int(cluster["metadata"]["annotations"].get(USED_NUMBER, 0))


def list_stopped(reports: Mapping[str, Report]) -> list[str]:
    """Return the members whose servers are stopped or starting, and which a person may therefore give up.

    Only a person knows whether these servers will ever run. A member that a playbook keeps stopped is left out. So is a
    member that does not hear all running members: it would miss their next vote, and two such members could later elect
    each other.
    """
    guards = {pod: report.guard for pod, report in reports.items() if report.guard and not report.is_held}
    running = {pod for pod, guard in guards.items() if guard.role in (PRIMARY, *STANDBYS)}
    return sorted(pod for pod, each in guards.items() if each.role in (STOPPED, STARTING) and running <= {*each.heard})


def list_remaining(reports: Mapping[str, Report], given_up: Collection[str]) -> list[str]:
    """Return the members that have data of their own, or may have it because their guard does not respond.

    A member also counts if only the guard of another member reaches it. The members in ``given_up`` are left out if
    they are stopped. Two remaining members can elect a primary by themselves.
    """
    guards = {pod: report.guard for pod, report in reports.items() if report.guard}
    own = {pod for pod, guard in guards.items() if guard.role != EMPTY and guard.number is not None}
    # Without a guard, a member cannot vote now. But it is not lost.
    unguarded = reports.keys() - guards.keys()
    heard = {pod for guard in guards.values() for pod, has_data in guard.heard.items() if has_data}
    return sorted((own | unguarded | heard) - ({*given_up} & {*list_stopped(reports)}))


def find_lone_member(reports: Mapping[str, Report], given_up: Collection[str]) -> Report | None:
    """Return the report of the member that goes on alone already or has begun to, or None.

    The vote of that member only shows this until another member has the same vote. So a primary also counts if a member
    in ``given_up`` has its vote number.
    """
    guards = {pod: report.guard for pod, report in reports.items() if report.guard}
    shared = {guards[pod].number for pod in given_up if pod in guards} - {None}
    pods = [pod for pod, each in guards.items() if each.is_alone or (each.role == PRIMARY and each.number in shared)]
    return reports[pods[0]] if pods else None


def list_unaware(reports: Mapping[str, Report], given_up: Collection[str]) -> list[str]:
    """Return the members in ``given_up`` whose vote has a lower number than that of another member.

    A member is left out if it has no vote, or if its guard does not respond.
    """
    votes = {pod: each.guard.number for pod, each in reports.items() if each.guard and each.guard.number is not None}
    return [pod for pod in given_up if pod in votes and votes[pod] < max(votes.values())]


def list_offers(reports: Mapping[str, Report], scope: str, used: int, given_up: Collection[str]) -> dict[str, Finding]:
    """Return, by Pod, the risk that a person must accept to let that member go on alone.

    A member is offered if its server runs with this Patroni ``scope``, and no other member remains. A member with a
    copy of a volume is only offered if no member has data of its own.

    The id of a risk changes with the vote of its member, so an acceptance counts once. For a member without a vote, the
    id changes with ``used``, the result of ``get_used_number``.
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
                "If both are lost for good, add this to kubeblocks_accept_once",
            )
    return offers
