# Private to this collection.
"""Interpret the report of a member, and check whether the members form one database.

The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from ..._guard.election import peers
from ..._guard.election.election import EMPTY, PRIMARY, PROMOTING, STANDBYS, WARM, Position, Progress, is_winner
from ..._guard.election.health import MAX_LAG
from ..._guard.places import POOL_PORT, PORT, list_siblings, make_standby_names
from ..._guard.report import MemberReport, VersionError, read_report
from ..._kube.networks import is_host
from ..._kubeblocks.rules.members import (
    ListedMember,
    MemberSample,
    MemberState,
    MemberView,
    find_expiry,
    find_missing_members,
)
from ..._report import format_size
from .accounts import parse_roles
from .backups import Archiving, parse_archiving
from .parameters import NEEDED_BY, SAFE_VALUES

BAD_SOURCE = "the primary has found pages with a wrong checksum, and cannot be copied"
_RESTARTING = "restarting"  # the state of Patroni from a request for a restart until the server has stopped
_WITHOUT_QUERIES = {
    PROMOTING: "is elected, and replays its WAL",
    WARM: "can vote, but answers no queries until a long transaction or a lock ends",
}


@dataclass(frozen=True)
class GuardReport:
    """Describe one member as its guard reports it."""

    role: str
    number: int | None  # The number of the member's vote, or None if it has no vote.
    is_alone: bool = False  # The vote says that a person has given up both other members.
    # Each other member that answers this guard → whether that member has data of its own.
    heard: Mapping[str, bool] = field(default_factory=dict)
    progress: Progress = field(default_factory=Progress)  # How a primary gets on with its commits.
    forks: Sequence[Position] = ()  # Where each earlier timeline ends in the history of a primary.


@dataclass(frozen=True)
class Report:
    """Describe one member as its Patroni, its guard and its server report it.

    This is what ``parse_report`` makes of a MemberReport. Its texts are cleaned, so that messages can have them.
    """

    pod: str
    scope: str = ""  # Empty if Patroni does not respond.
    system_id: str = ""
    version: str = ""
    state: str = "running"
    is_primary: bool = False
    is_streaming: bool = False
    is_in_failsafe_mode: bool = False  # Its Patroni believes that the primary works without the coordinator.
    timeline: int = 0
    lag: int = 0  # The bytes of WAL by which a standby is behind the primary.
    leader: str = ""  # The member with the leader key, or empty if this member knows none.
    confirming: Sequence[str] = ()  # The members that confirm the commits of this primary.
    # Patroni's dynamic configuration. It is empty if the member does not reach the coordinator.
    settings: Mapping[str, Any] = field(default_factory=dict, repr=False)
    pending: Sequence[str] = ()  # The parameters that wait for a restart.
    guard: GuardReport | None = None
    # The parameters with which the running server can lose commits. None if it was not asked, or did not answer.
    unsafe: Sequence[str] | None = None
    errors: Sequence[str] = ()  # The errors in the server's configuration files.
    lsn: int = 0  # How far the server has written or replayed the WAL, in bytes.
    definition: str = ""  # The ComponentDefinition from which the Pod was made.
    is_held: bool = False  # A playbook keeps the server from starting.
    is_read_only: bool = False  # The server was started after the reserve on its volume had been used.
    has_used_reserve: bool = False  # The reserve is in use. This is also known while the server does not answer.
    has_lost_slot: bool = False
    cannot_archive: bool = False
    has_bad_pages: bool = False
    copy_error: str = ""  # Why the last attempt to copy the primary's data has failed.
    in_use: Mapping[str, int] = field(default_factory=dict)  # Parameter of NEEDED_BY → how many objects need it.
    # Each replication slot that can be read → its SQL database and its plugin.
    slots: Mapping[str, Sequence[str]] = field(default_factory=dict)
    # The next three are only read for status.
    verifiers: Mapping[str, str] = field(default_factory=dict, repr=False)  # Each of our roles → its verifier.
    closed_ports: Sequence[int] = (PORT, POOL_PORT)  # On which the local proxies did not lead to the primary.
    archiving: Archiving | None = None

    @property
    def is_working(self) -> bool:
        """Return whether the member is a replica that streams, or the primary with the leader key."""
        return self.is_streaming or (self.is_primary and self.leader == self.pod)

    @property
    def is_healthy(self) -> bool:
        """Return whether the member is the primary with the leader key, or could take its place at once.

        For that, a replica must stream, have a guard that responds, and lag by at most MAX_LAG bytes, which is 16 MiB.
        It must not be in a restart, in which it goes on streaming until its checkpoint has ended.
        """
        is_spare = self.guard is not None and self.lag <= MAX_LAG and self.state != _RESTARTING
        return self.is_working and (self.is_primary or is_spare)

    @property
    def has_server_answered(self) -> bool:
        """Return whether PostgreSQL itself has answered, and not only Patroni or the guard.

        If it has not, an empty ``slots`` or ``in_use`` proves nothing.
        """
        return self.unsafe is not None


def list_closed_ports(answer: MemberReport) -> list[int]:
    """Return the ports of the local proxies on which a member has not reached the primary: 5432, 6432, or both.

    The list is empty if the member has reached it on both. A port that was not tried counts as closed.
    """
    return [port for port in (PORT, POOL_PORT) if port not in answer.open_ports]


def parse_report(pod: str, answer: MemberReport) -> Report | None:
    """Return the ``Report`` that combines what Patroni, the guard and the server of ``pod`` have said in ``answer``.

    Returns None if neither Patroni nor the guard has responded, or if an answer is invalid.
    """
    try:
        own = json.loads(answer.patroni or "{}")
        guard = json.loads(answer.guard or "{}")
        server = json.loads(answer.answers.get("server") or "{}")
        if own or not guard:
            report = _parse_patroni(pod, own, json.loads(answer.cluster or "{}"), json.loads(answer.config or "{}"))
        else:
            report = Report(pod, state="Patroni does not respond")
        if guard:
            report = _add_guard(report, guard)
        if server:
            report = _add_server(report, server)
    except ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError:
        return None
    return replace(
        report,
        definition=clean_text(answer.definition),
        is_held=answer.is_held,
        has_used_reserve=answer.has_used_reserve,
        copy_error=clean_text(answer.copy_error),
        verifiers=parse_roles(answer),
        closed_ports=tuple(list_closed_ports(answer)),
        archiving=parse_archiving(answer),
    )


def parse_state(pod: str, answer: MemberReport) -> MemberState | None:
    """Return the state of the member ``pod`` with its sizes and the expiry of its certificates.

    The key ``linearizable`` says whether the member is healthy, ``role`` is a phrase for people, and ``report`` is its
    ``Report``. Besides the other keys of ``make_state``, there are, as far as they are known, ``free`` and ``capacity``
    of the volume and ``size`` of all SQL databases in bytes, and ``expires`` and ``overdue`` in seconds since the
    epoch. Returns None if neither Patroni nor the guard has responded, or if an answer is invalid.
    """
    report = parse_report(pod, answer)
    if report is None:
        return None
    state = make_state(report)
    if all(0 <= answer.space.get(name, -1) < 2**64 for name in ("free", "capacity")):
        state["free"] = answer.space["free"]
        state["capacity"] = answer.space["capacity"]
    if re.fullmatch(r"[0-9]{1,20}", answer.answers.get("size", "")):
        state["size"] = int(answer.answers["size"])
    return {**state, **find_expiry("".join(answer.certificates))}


def _parse_patroni(pod: str, own: Mapping[str, Any], cluster: Mapping[str, Any], settings: Mapping[str, Any]) -> Report:
    """Return a report from the answers of Patroni's paths ``/patroni``, ``/cluster`` and ``/config``.

    ``own``, ``cluster`` and ``settings`` are these answers in this order, as parsed JSON. A malformed answer raises an
    error, such as KeyError.
    """
    listed = {each["name"]: each for each in cluster.get("members", []) if each["name"] in list_siblings(pod)}
    is_primary = own["state"] == "running" and own["role"] == "primary"
    leader = next((name for name, each in listed.items() if each["role"] == "leader"), "")
    version = int(own.get("server_version", 0))
    streams = [each for each in own.get("replication", []) if each["state"] == "streaming"]
    confirming = {each["application_name"] for each in streams if each["sync_state"] in ("quorum", "sync")}
    is_in_failsafe_mode = bool(own.get("failsafe_mode_is_active"))
    settings.keys()  # raises AttributeError if the settings are no JSON object
    return Report(
        pod,
        scope=clean_text(own["patroni"]["scope"]),
        system_id=str(int(own.get("database_system_identifier", 0)) or ""),
        version=f"{version // 10000}.{version % 10000}" if version else "",
        state=clean_text(own["state"]),
        is_primary=is_primary,
        is_streaming=own.get("replication_state") == "streaming",
        is_in_failsafe_mode=is_in_failsafe_mode,
        timeline=int(own.get("timeline") or 0),
        leader=leader or (pod if is_primary and is_in_failsafe_mode else ""),
        confirming=[name for name in list_siblings(pod) if name in confirming],
        settings=settings,
        pending=[clean_text(name) for name in own.get("pending_restart_reason", ())],
    )


def _add_guard(report: Report, answer: Mapping[str, Any]) -> Report:
    """Return the report with the answer of the guard, and with the lag that follows from it.

    The lag is taken from the guard, because the guard hears the primary's position even if the WAL is stuck on its way.
    """
    own = peers.parse_state(answer)
    others = [peers.parse_state(each) for each in answer["others"]]
    heard = {clean_text(each.name): each.role != EMPTY and each.vote is not None for each in others}
    number, is_alone = (int(own.vote.number), bool(own.vote.is_alone)) if own.vote else (None, False)
    lags = [int(each.position.lsn) - int(own.position.lsn) for each in others if is_winner(each)]
    lag = min(max([0, *lags]), 2**64) if own.role in STANDBYS else 0
    forks = [Position(int(fork.timeline), int(fork.lsn)) for fork in own.forks]
    guard = GuardReport(clean_text(own.role), number, is_alone, heard, own.progress, forks)
    return replace(report, guard=guard, lag=lag)


def _add_server(report: Report, answer: Mapping[str, Any]) -> Report:
    """Return the report with the answer of PostgreSQL itself, such as its unsafe parameters and its slots."""
    safe = {**SAFE_VALUES, "synchronous_standby_names": (make_standby_names(report.pod),)}
    unsafe = [name for name, values in safe.items() if answer["settings"][name] not in values]
    report = replace(report, unsafe=unsafe, errors=[clean_text(each) for each in answer["errors"] or []])
    return replace(
        report,
        lsn=int(answer.get("lsn") or 0),
        is_read_only=bool(answer.get("is_read_only")),
        has_lost_slot=bool(answer.get("has_lost_slot")),
        cannot_archive=bool(answer.get("cannot_archive")),
        has_bad_pages=bool(answer.get("has_bad_pages")),
        in_use={name: int(count) for name, count in answer.get("in_use", {}).items() if name in NEEDED_BY},
        slots={clean_text(name): [str(one), str(other)] for name, (one, other) in (answer.get("slots") or {}).items()},
    )


def clean_text(text: str) -> str:
    """Return at most 63 characters of a member's text, with a question mark for each unusual character.

    Letters, digits, underscores, spaces, dots and dashes stay. The text goes into messages, in which a member must not
    be able to put commands or lines of its own.
    """
    return re.sub(r"[^\w .-]", "?", text)[:63]


def get_id(pod: str) -> str:
    """Return the ID of a member as a string: its ordinal plus one, or ``"0"`` for a name that is no member's."""
    return str(list_siblings(pod).index(pod) + 1) if pod in list_siblings(pod) else "0"


def make_state(report: Report) -> MemberState:
    """Convert the report of a member into the state that both engines share.

    The key ``linearizable`` says whether the member is healthy, ``role`` is a phrase for people, and ``report`` is the
    report itself. ``members`` always lists all three members, whether they run or not. ``is_unknown`` is set if the
    server runs and only Patroni has not answered.
    """
    listed = [
        ListedMember(id=get_id(pod), name=pod, learner=False, peer_urls=[], client_urls=[])
        for pod in list_siblings(report.pod)
    ]
    state: MemberState = {
        "cluster_id": report.system_id,
        "member_id": get_id(report.pod),
        "leader_id": get_id(report.leader),
        "version": report.version,
        "linearizable": report.is_healthy,
        "members": listed,
        "role": _describe_role(report),
        # Only Patroni has not answered. Its server runs, and clients do not need Patroni.
        "is_unknown": not report.scope and report.guard is not None and report.guard.role in (PRIMARY, *STANDBYS),
        "report": report,
    }
    if report.guard:
        state["heard"] = [*report.guard.heard]
    if report.is_held:
        state["is_held"] = True
    return state


def get_reports(samples: Iterable[MemberSample]) -> dict[str, Report]:
    """Return the reports in the samples of the members that have answered, by Pod."""
    return {each["pod"]: report for each in samples if isinstance(report := each.get("report"), Report)}


def _describe_role(report: Report) -> str:
    """Return a phrase for people that says what a member does, such as ``primary, timeline 3``."""
    guard = report.guard
    if report.is_primary:
        return f"primary, timeline {report.timeline}"
    if guard is None or report.is_held:
        return "stopped by a playbook" if guard else "its guard does not respond"
    if guard.number is None:
        return "new volume, waits for both other members" if guard.role == EMPTY else "has data, but no vote of its own"
    if report.is_streaming and report.state != _RESTARTING:
        return f"{'lags by' if report.lag > MAX_LAG else 'streams, lag'} {format_size(report.lag)}"
    if guard.role == EMPTY and (report.copy_error or not report.scope):
        return f"its last copy has failed ({report.copy_error})" if report.copy_error else "waits for a primary to copy"
    return _WITHOUT_QUERIES.get(guard.role) or ("does not stream" if report.state == "running" else report.state)


def parse_view(output: str) -> MemberView:
    """Return what a member sees of the other members and the API servers, from the output of its probe.

    The key ``api`` says by context whether the API server responds, and ``peers`` says that by member. ``reads`` says
    whether the member itself works, and ``by_quorum`` whether it also knows a leader. If the output has no report that
    can be read, the view still has all its keys, with empty or false values.
    """
    answer = MemberReport()
    with suppress(VersionError):
        answer = read_report(output) or answer
    report = parse_report(answer.name, answer) if is_host(answer.name) else None
    voters = list_siblings(answer.name) if report else []
    return {
        "api": answer.reaches_apis,
        "peers": answer.reaches_peers,
        "active": {},
        "reads": bool(report and report.is_working),
        "voters": voters,
        "learners": [],
        "listed": {name: {"id": get_id(name), "peer_url": ""} for name in voters},
        "by_quorum": bool(report and report.is_working and report.leader),
        "cluster_id": report.system_id if report else "",
    }


def find_member_problems(samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
    """Return a line for each reason why the members are not one healthy database.

    The list is empty if there is one primary, and each other member could take its place. ``replicas`` is the number of
    all members, and ``unavailable`` is the number of those in marked clusters, which are not expected.
    """
    problems = find_missing_members(samples, replicas - unavailable)
    reports = get_reports(samples)
    names = {each["pod"]: f"{each['context']} {each['pod']}" for each in samples}
    primaries = [names[pod] for pod, report in reports.items() if report.is_primary]
    confirming = {pod for report in reports.values() for pod in report.confirming}
    is_safe = not any("synchronous_standby_names" in (report.unsafe or ()) for report in reports.values())
    if reports and not primaries:
        problems.append("no primary")
    if len(primaries) > 1:
        problems.append(f"{len(primaries)} primaries: {', '.join(primaries)}")
    for pod, report in reports.items():
        if report.is_primary and not report.is_healthy:
            problems.append(f"{names[pod]}: a primary without the leader key")
        elif not report.is_healthy:
            problems.append(f"{names[pod]}: {_describe_role(report)}")
        elif report.guard is None:
            problems.append(f"{names[pod]}: its guard does not respond")
        elif primaries and is_safe and not report.is_primary and pod not in confirming:
            problems.append(f"{names[pod]}: it does not confirm commits yet")
    if problems and any(report.is_primary and report.has_bad_pages for report in reports.values()):
        problems.append(f"{BAD_SOURCE}. Move the primary to another member first")
    values = {
        "scopes": {report.scope for report in reports.values()} - {""},
        "system identifiers": {report.system_id for report in reports.values()} - {""},
        "timelines": {str(report.timeline) for report in reports.values() if report.is_healthy},
    }
    for what, found in values.items():
        if len(found) > 1:
            problems.append(f"different {what}: {', '.join(sorted(found))}")
    return problems
