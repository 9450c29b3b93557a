# Private to this collection.
"""Decide which cure a member of a PostgreSQL needs: a new Pod, a new copy of the data or a new volume.

Whether the member may lose its data is decided in changes.py. An argument ``states`` has several readings of one
member, with the latest last. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._guard.election.election import EMPTY, STANDBY, STARTING, STOPPED, WARM
from ..._kube.ownership import is_being_deleted
from .changes import Members, ObservedMember

NEW_POD = "a new Pod"
NEW_COPY = "a new copy of the data"
NEW_VOLUME = "a new volume"
DROP_LOST_SLOTS = (
    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots "
    "WHERE wal_status = 'lost' AND slot_type = 'physical' AND NOT active"
)
_FULL = 2**25  # bytes; with less, there is no room for the next two files of the WAL


def is_full(member: ObservedMember) -> bool:
    """Return whether a member's volume is known to have less than 32 MiB free, the room for the next two WAL files."""
    return member.sample is not None and member.sample.get("free", _FULL) < _FULL


def needs_reserve(members: Members) -> bool:
    """Return whether the members must use the reserves on their full volumes, and become read-only.

    That is so if a volume is full, and either fewer than two members work with room left, or only some members are
    read-only so far. A single member whose volume is full gets a new copy of the data or a new volume instead, while
    the others go on. The result is False unless some member is known to have its reserve left: to stop the members
    again frees no space, and without space they cannot elect a primary.
    """
    full = [each for each in members.by_pod.values() if is_full(each)]
    working = [each for each in members.by_pod.values() if each.report and each.report.is_working and each not in full]
    done = [each for each in members.reports.values() if each.is_read_only or each.has_used_reserve]
    return bool(full) and (len(working) < 2 or bool(done)) and len(done) < len(members.reports)


def may_go_on(members: Members) -> bool:
    """Return whether at least two members are not known to have full volumes.

    Such members may go on without their reserves, because they may only be restarting, or electing a primary.
    """
    return sum(not is_full(each) for each in members.by_pod.values()) >= 2


def choose_cure(pod: str, history: Sequence[Members], *, is_named: bool) -> tuple[str, str]:
    """Return the cure that the member ``pod`` needs and the reason, or two empty strings if it needs none.

    The cure is NEW_POD for a member that does not run or has stopped replaying, and NEW_COPY for one that cannot start
    or follow with its data. It is NEW_VOLUME only with ``is_named``, which says that a person has asked for that, and
    only if the member does not work or has a problem with its volume. Apart from such a problem, a member that works or
    makes progress gets no cure. ``history`` has several readings of all members, with the latest last.
    """
    states = [each.by_pod[pod] for each in history]
    now = states[-1]
    if is_named and (reason := _find_volume_problem(now, history[-1])):
        return NEW_VOLUME, reason
    if now.is_healthy and (len(states) == 1 or states[-2].is_healthy or not history[-1].find_problems()):
        return "", ""
    if is_named and not (now.claim and not is_full(now) and (_is_waiting(states) or _is_catching_up(states))):
        return NEW_VOLUME, "it does not work"
    if not any(each.role for each in states):
        return (NEW_POD, "it does not run") if now.uid and _is_dead(pod, history) else ("", "")
    return _choose_for_standby(states, history[-1])


def _find_volume_problem(member: ObservedMember, members: Members) -> str:
    """Return a reason for which even a member that works may get a new volume, or an empty string.

    The reasons are a claim that is being deleted, pages with a wrong checksum, and a volume that alone keeps all
    members read-only.
    """
    if member.claim and is_being_deleted(member.claim):
        return "the old one is being deleted"
    if member.report and member.report.has_bad_pages:
        return "it has pages with a wrong checksum"
    return "only its volume has no room" if _is_short_alone(member, members) else ""


def _choose_for_standby(states: Sequence[ObservedMember], members: Members) -> tuple[str, str]:
    """Return the cure and its reason for an unhealthy member whose guard answers, or two empty strings.

    The cure is NEW_POD if the member streams without replaying, and NEW_COPY if it cannot start or follow the primary
    with its data. ``states`` are the readings of this member, and ``members`` is the latest reading of all.
    """
    if _has_stopped_replaying(states, members):
        return NEW_POD, "it does not replay the WAL that it has"
    reason = _find_data_problem(states, members)
    return (NEW_COPY, reason) if reason else ("", "")


def _is_dead(pod: str, history: Sequence[Members]) -> bool:
    """Return whether a member whose guard does not answer really does not run.

    The way into its container may be the cause, so no other member may hear it or stream to it. If no other guard
    answers, the state of its container decides.
    """
    if any(each.by_pod[pod].settings for each in history):
        return False
    signs = [pod in (*each.guard.heard, *each.confirming) for each in history[-1].reports.values() if each.guard]
    return not any(signs) and (bool(signs) or not history[-1].by_pod[pod].has_container)


def _has_stopped_replaying(states: Sequence[ObservedMember], members: Members) -> bool:
    """Return whether a replica streams without replaying anything, and can be spared for a restart.

    That happens when its startup process hangs. Such a replica still confirms commits, so the third member must confirm
    them too.
    """
    primary = members.primary
    reports = [each.report for each in states]
    is_spare = bool(primary and primary.report and len(primary.report.confirming) == 2)
    positions = {each.lsn if each and each.is_streaming else 0 for each in reports}
    return is_spare and len(states) > 1 and len(positions) == 1 and 0 not in positions


def _is_short_alone(member: ObservedMember, members: Members) -> bool:
    """Return whether this member is read-only and alone lacks room, so that it keeps all members read-only."""
    short = [each.pod for each in members.by_pod.values() if not each.has_room]
    return member.report is not None and member.report.is_read_only and short == [member.pod]


def rank_cure(member: ObservedMember, cure: str) -> tuple[bool, int]:
    """Return the key by which cures are sorted: new Pods first, and then the members with the oldest votes.

    The key is a pair of whether ``cure`` is another one than NEW_POD, and the number of the member's vote, which is 0
    if that is unknown. The order matters, because whether a member's data may be deleted depends on the other members:
    on whether they run, and on their votes.
    """
    guard = member.report.guard if member.report else None
    return cure != NEW_POD, (guard.number or 0) if guard else 0


def _is_waiting(states: Sequence[ObservedMember]) -> bool:
    """Return whether a member has got a new volume already, and waits for the others or copies their data.

    In the last of the readings ``states``, it must have no data and no failed copy. It copies if its free space has
    changed during the readings, and it waits if it has no vote and does not hear both other members.
    """
    sizes = {each.sample.get("free") for each in states if each.sample}
    report = states[-1].report
    if not (report and report.guard and report.guard.role == EMPTY) or report.copy_error:
        return False
    return len(sizes) > 1 or (report.guard.number is None and len(report.guard.heard) < 2)


def _is_catching_up(states: Sequence[ObservedMember]) -> bool:
    """Return whether a member has advanced in the later half of the readings, as it does after copying the data.

    A member that stops again and again does not count, because it replays the same WAL each time.
    """
    late = states[len(states) // 2 :]
    roles = {each.role for each in late}
    positions = {(each.report.lsn, each.segment) for each in late if each.report} - {(0, "")}
    return roles <= {EMPTY, STARTING, WARM, STANDBY} and (len(positions) > 1 or (EMPTY in roles and len(roles) > 1))


def _find_data_problem(states: Sequence[ObservedMember], members: Members) -> str:
    """Return why a member needs a new copy of the data, or an empty string.

    The reasons are data without a vote, a volume that stays full, and no progress during ``states``, which are the
    readings of this member. The result is empty if the member has no data, confirms commits, or does not hear a
    primary.
    """
    report = states[-1].report
    primary = members.primary
    if not (report and report.guard and primary and primary.pod in report.guard.heard):
        return ""
    roles = {each.role for each in states}
    # The member's own report is not enough: a receiver that the primary turns away is also streaming for a moment.
    if EMPTY in roles or (report.is_streaming and primary.report and report.pod in primary.report.confirming):
        return ""
    if report.guard.number is None:
        return "its data has an unknown age"
    if all(map(is_full, states)):  # its server exits during each recovery, and may never be seen stopped
        return "its volume has no room for the WAL that it lacks"
    return _find_standstill(states, roles)


def _find_standstill(states: Sequence[ObservedMember], roles: set[str]) -> str:
    """Return why a member has made no progress during these readings, or an empty string if that is not certain.

    The reasons are that PostgreSQL does not start, that it keeps waiting for the same WAL file, and that a standby
    replays nothing. ``roles`` are all roles that the member's guard has reported in ``states``.
    """
    # On a busy node, Patroni may not have tried yet. And after one stop, it may be in a long recovery.
    has_tried = bool(states[0].report and states[0].report.scope) or any(each.is_refused for each in states)
    if has_tried and STOPPED in {each.role for each in states[len(states) // 2 :]} and STANDBY not in roles:
        return "PostgreSQL does not start"
    segments = {each.segment for each in states if each.role}
    if roles - {""} == {STARTING} and len(segments) == 1 and "" not in segments:
        return "it waits in vain for the WAL that it needs to start"
    return "it cannot follow the primary" if _keeps_its_position(states) else ""


def _keeps_its_position(states: Sequence[ObservedMember]) -> bool:
    """Return whether a standby has reported one and the same WAL position throughout these readings.

    Only the readings in which the member is a standby count. The result is False if none of them has a WAL position, or
    if there is a single answer among timeouts.
    """
    readings = [each.report.lsn for each in states if each.report and each.role == STANDBY]
    answers = [lsn for lsn in readings if lsn]
    return len(set(answers)) == 1 and (len(answers) > 1 or answers == readings)
