# Private to this collection.
"""Parse what Patroni, the guard and PostgreSQL report, and check whether the members form one database.

The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import permutations
from typing import Any

from ..._guard.election.election import EMPTY, PRIMARY, PROMOTING, STANDBYS, WARM, Position, Progress, is_winner
from ..._guard.election.health import MAX_LAG, STALL_SECONDS
from ..._guard.election.peers import parse_state
from ..._guard.places import GUARD_PORT, POOL_PORT, PORT, list_siblings, make_standby_names
from ..._kube.networks import is_host
from ..._kubeblocks.rules.members import ListedMember, MemberSample, MemberState, MemberView, find_missing_members
from ..._report import format_size, shorten_list
from .parameters import NEEDED_BY, SAFE_VALUES
from .settings import get_slots, list_declared_slots, list_foreign_settings, make_settings_id

_READ_ONLY = "it is read-only, because its volumes were full. Raise postgresql_storage and run site, or run repair"
BAD_SOURCE = "the primary has found pages with a wrong checksum, and cannot be copied"
_WAITING = "writes wait for a replica, because none confirms them. Run failover if a cluster is dead"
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
    """Describe one member as its Patroni, its guard and its server report it."""

    pod: str
    scope: str = ""  # Empty if Patroni does not respond.
    system_id: str = ""
    version: str = ""
    state: str = "running"
    is_primary: bool = False
    is_streaming: bool = False
    timeline: int = 0
    lag: int = 0  # The bytes of WAL by which a standby is behind the primary.
    leader: str = ""  # The member with the leader key, or empty if this member knows none.
    confirming: Sequence[str] = ()  # The members that confirm the commits of this primary.
    # Patroni's dynamic configuration. It is empty if the member does not reach the coordinator.
    settings: Mapping[str, Any] = field(default_factory=dict)
    pending: Sequence[str] = ()  # The parameters that wait for a restart.
    guard: GuardReport | None = None
    # The parameters with which the running server can lose commits. None if it was not asked, or did not answer.
    unsafe: Sequence[str] | None = None
    errors: Sequence[str] = ()  # The errors in the server's configuration files.
    lsn: int = 0  # How far the server has written or replayed the WAL, in bytes.
    definition: str = ""  # The ComponentDefinition from which the Pod was made.
    is_held: bool = False  # A playbook keeps the server from starting.
    is_read_only: bool = False  # The server was started after the reserve on its volume had been used.
    has_lost_slot: bool = False
    cannot_archive: bool = False
    has_bad_pages: bool = False
    copy_error: str = ""  # Why the last attempt to copy the primary's data has failed.
    in_use: Mapping[str, int] = field(default_factory=dict)  # Parameter of NEEDED_BY → how many objects need it.
    # Each replication slot that can be read → its SQL database and its plugin.
    slots: Mapping[str, Sequence[str]] = field(default_factory=dict)

    @property
    def is_working(self) -> bool:
        """Return whether the member is a replica that streams, or the primary with the leader key."""
        return self.is_streaming or (self.is_primary and self.leader == self.pod)

    @property
    def is_healthy(self) -> bool:
        """Return whether the member is the primary with the leader key, or could take its place at once.

        For that, a replica must stream, have a guard that responds, and lag by at most MAX_LAG bytes.
        """
        return self.is_working and (self.is_primary or (self.guard is not None and self.lag <= MAX_LAG))

    @property
    def has_server_answered(self) -> bool:
        """Return whether PostgreSQL itself has answered, and not only Patroni or the guard.

        If it has not, an empty ``slots`` or ``in_use`` proves nothing.
        """
        return self.unsafe is not None


def split_output(text: str) -> dict[str, str]:
    """Return the rest of each line by its first word.

    ``splitlines`` would also split at characters such as U+2028, which a team can put into the name of a database.
    """
    return {name: rest for name, _blank, rest in (line.partition(" ") for line in text.split("\n") if line)}


def parse_closed_ports(text: str) -> list[int]:
    """Return the ports of the local proxy on which a member has not reached the primary.

    ``text`` is the output of the command ``try_ports`` or ``inspect`` in that member. The ports 5432 and 6432 count as
    closed unless the output lists them as open.
    """
    return [port for port in (PORT, POOL_PORT) if str(port) not in split_output(text).get("open", "").split()]


def parse_report(pod: str, text: str) -> Report | None:
    """Return the report of a member from the output of the command ``report`` in its container.

    ``text`` has a line for each path of Patroni's API, for the guard and for the server. Returns None if neither
    Patroni nor the guard has responded, or if an answer is invalid.
    """
    lines = split_output(text)
    try:
        names = ("patroni", "cluster", "config", "guard", "server")
        own, cluster, settings, guard, server = (json.loads(lines.get(name) or "{}") for name in names)
        if own or not guard:
            report = _parse_patroni(pod, own, cluster, settings)
        else:
            report = Report(pod, state="Patroni does not respond")
        report = replace(report, definition=_clean(lines.get("definition", "")), is_held="held" in lines)
        report = replace(report, copy_error=_clean(lines.get("copy_error", "")))
        report = _add_guard(report, guard) if guard else report
        return _add_server(report, server) if server else report
    except (ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError):
        return None


def _parse_patroni(pod: str, own: Mapping[str, Any], cluster: Mapping[str, Any], settings: Mapping[str, Any]) -> Report:
    """Return a report from the answers of Patroni's paths ``/patroni``, ``/cluster`` and ``/config``."""
    listed = {each["name"]: each for each in cluster.get("members", []) if each["name"] in list_siblings(pod)}
    is_primary = own["state"] == "running" and own["role"] == "primary"
    leader = next((name for name, each in listed.items() if each["role"] == "leader"), "")
    version = int(own.get("server_version", 0))
    streams = [each for each in own.get("replication", []) if each["state"] == "streaming"]
    confirming = {each["application_name"] for each in streams if each["sync_state"] in ("quorum", "sync")}
    settings.keys()  # raises AttributeError if the settings are no JSON object
    return Report(
        pod,
        scope=_clean(own["patroni"]["scope"]),
        system_id=str(int(own.get("database_system_identifier", 0)) or ""),
        version=f"{version // 10000}.{version % 10000}" if version else "",
        state=_clean(own["state"]),
        is_primary=is_primary,
        is_streaming=own.get("replication_state") == "streaming",
        timeline=int(own.get("timeline") or 0),
        leader=leader or (pod if is_primary and own.get("failsafe_mode_is_active") else ""),
        confirming=[name for name in list_siblings(pod) if name in confirming],
        settings=settings,
        pending=[_clean(name) for name in own.get("pending_restart_reason", ())],
    )


def _add_guard(report: Report, answer: Mapping[str, Any]) -> Report:
    """Return the report with the answer of the guard, and with the lag that follows from it.

    The lag is taken from the guard, because the guard hears the primary's position even if the WAL is stuck on its way.
    """
    own, others = parse_state(answer), [parse_state(each) for each in answer["others"]]
    heard = {_clean(each.name): each.role != EMPTY and each.vote is not None for each in others}
    number, is_alone = (int(own.vote.number), bool(own.vote.is_alone)) if own.vote else (None, False)
    lags = [int(each.position.lsn) - int(own.position.lsn) for each in others if is_winner(each)]
    lag = min(max([0, *lags]), 2**64) if own.role in STANDBYS else 0
    forks = [Position(int(fork.timeline), int(fork.lsn)) for fork in own.forks]
    guard = GuardReport(_clean(own.role), number, is_alone, heard, own.progress, forks)
    return replace(report, guard=guard, lag=lag)


def _add_server(report: Report, answer: Mapping[str, Any]) -> Report:
    """Return the report with the answer of PostgreSQL itself, such as its unsafe parameters and its slots."""
    safe = {**SAFE_VALUES, "synchronous_standby_names": (make_standby_names(report.pod),)}
    unsafe = [name for name, values in safe.items() if answer["settings"][name] not in values]
    report = replace(report, unsafe=unsafe, errors=[_clean(each) for each in answer["errors"] or []])
    return replace(
        report,
        lsn=int(answer.get("lsn") or 0),
        is_read_only=bool(answer.get("is_read_only")),
        has_lost_slot=bool(answer.get("has_lost_slot")),
        cannot_archive=bool(answer.get("cannot_archive")),
        has_bad_pages=bool(answer.get("has_bad_pages")),
        in_use={name: int(count) for name, count in answer.get("in_use", {}).items() if name in NEEDED_BY},
        slots={_clean(name): [str(one), str(other)] for name, (one, other) in (answer.get("slots") or {}).items()},
    )


def _clean(text: str) -> str:
    """Return at most 63 characters of a member's text, with a question mark for each unusual character.

    The text goes into messages, in which a member must not be able to put commands or lines of its own.
    """
    return re.sub(r"[^\w .-]", "?", text)[:63]


def get_id(pod: str) -> str:
    """Return the ID of a member, which is its ordinal plus one, or ``"0"`` for a name that is no member's."""
    return str(list_siblings(pod).index(pod) + 1) if pod in list_siblings(pod) else "0"


def make_state(report: Report) -> MemberState:
    """Convert the report of a member into the state that all engines share.

    The key ``linearizable`` says whether the member is healthy, and ``details`` has what only PostgreSQL reports.
    Patroni's settings are replaced by a hash, because a parameter may contain a password.
    """
    listed = [
        ListedMember(id=get_id(pod), name=pod, learner=False, peer_urls=[], client_urls=[])
        for pod in list_siblings(report.pod)
    ]
    shown = (
        "scope",
        "timeline",
        "lag",
        "is_primary",
        "confirming",
        "pending",
        "unsafe",
        "errors",
        "definition",
        "is_read_only",
        "cannot_archive",
        "has_bad_pages",
    )
    return {
        "cluster_id": report.system_id,
        "member_id": get_id(report.pod),
        "leader_id": get_id(report.leader),
        "version": report.version,
        "linearizable": report.is_healthy,
        "members": listed,
        "role": _describe_role(report),
        "alarm": _find_alarm(report),
        # Only Patroni has not answered. Its server runs, and clients do not need Patroni.
        "is_unknown": not report.scope and report.guard is not None and report.guard.role in (PRIMARY, *STANDBYS),
        "details": {
            **{name: getattr(report, name) for name in shown},
            "has_guard": report.guard is not None,
            "heard": [*report.guard.heard] if report.guard else [],
            "is_paused": bool(report.settings.get("pause")),
            "foreign_settings": [_clean(name) for name in list_foreign_settings(report.settings)],
            "foreign_slots": _list_foreign_slots(report),
            "missing_slots": _list_missing_slots(report),
            "settings_id": make_settings_id(report.settings) if report.settings else "",
        },
    }


def _find_alarm(report: Report) -> str:
    """Return why this member completes no commit although it is the primary, or an empty string."""
    progress = report.guard.progress if report.guard else Progress()
    if progress.stalled >= STALL_SECONDS:
        return f"{report.pod} hangs, or its WAL has not reached its disk for {progress.stalled:.0f} s. Check its volume"
    if {"synchronous_commit", "synchronous_standby_names"} & {*(report.unsafe or ())}:
        return ""  # with these parameters, commits may not wait for a replica
    if report.is_primary and not report.confirming:
        return _WAITING
    if progress.waiting >= STALL_SECONDS:
        return f"writes have waited {progress.waiting:.0f} s for a replica. Check the links and the disks of both"
    return ""


def _list_foreign_slots(report: Report) -> list[str]:
    """Return the slots that are not in the inventory, but that Patroni keeps or that are logical slots."""
    kept = {*get_slots(report.settings), *(name for name, (database, _plugin) in report.slots.items() if database)}
    return sorted(map(_clean, kept - {*list_declared_slots(report.settings)})) if report.settings else []


def _list_missing_slots(report: Report) -> list[str]:
    """Return the slots of the inventory that the server lacks, or none if the server has not answered."""
    declared = list_declared_slots(report.settings) if report.has_server_answered else []
    return [_clean(name) for name in declared if name not in report.slots]


def _describe_role(report: Report) -> str:
    """Return a phrase for people that says what a member does, such as ``primary, timeline 3``."""
    guard = report.guard
    if report.is_primary:
        return f"primary, timeline {report.timeline}"
    if guard is None or report.is_held:
        return "stopped by a playbook" if guard else "its guard does not respond"
    if guard.number is None:
        return "new volume, waits for both other members" if guard.role == EMPTY else "has data, but no vote of its own"
    if report.is_streaming:
        return f"{'lags by' if report.lag > MAX_LAG else 'streams, lag'} {format_size(report.lag)}"
    if guard.role == EMPTY and (report.copy_error or not report.scope):
        return f"its last copy has failed ({report.copy_error})" if report.copy_error else "waits for a primary to copy"
    return _WITHOUT_QUERIES.get(guard.role) or ("does not stream" if report.state == "running" else report.state)


def parse_view(text: str) -> MemberView:
    """Return what a member sees of the other members and the API servers, from the output of its probe.

    The view also says whether the member itself works, and whether it knows a leader.
    """
    lines = [line.split() for line in text.splitlines()]
    api, peers = (
        {each[1]: each[2] == "yes" for each in lines if len(each) == 3 and each[0] == kind} for kind in ("api", "peer")
    )
    pod = split_output(text).get("name", "")
    report = parse_report(pod, text) if is_host(pod) else None
    voters = list_siblings(pod) if report else []
    return {
        "api": api,
        "peers": peers,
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
    answering = {f"{each['context']} {each['pod']}": each for each in samples if not each["error"]}
    details = [each["details"] for each in answering.values()]
    primaries = [name for name, each in answering.items() if each["details"]["is_primary"]]
    confirming = {pod for each in details for pod in each["confirming"]}
    is_safe = not any("synchronous_standby_names" in (each["unsafe"] or ()) for each in details)
    if answering and len(primaries) != 1:
        problems.append(f"{len(primaries)} primaries: {', '.join(primaries)}" if primaries else "no primary")
    for name, each in answering.items():
        if not each["linearizable"]:
            problems.append(f"{name}: {'a primary without the leader key' if name in primaries else each['role']}")
        elif not each["details"]["has_guard"]:
            problems.append(f"{name}: its guard does not respond")
        elif primaries and is_safe and name not in primaries and each["pod"] not in confirming:
            problems.append(f"{name}: it does not confirm commits yet")
    if problems and any(each["is_primary"] and each["has_bad_pages"] for each in details):
        problems.append(f"{BAD_SOURCE}. Run switchover")
    values = {
        "scopes": {each["scope"] for each in details} - {""},
        "system identifiers": {each["cluster_id"] for each in answering.values()} - {""},
        "timelines": {str(each["details"]["timeline"]) for each in answering.values() if each["linearizable"]},
    }
    return problems + [
        f"different {what}: {', '.join(sorted(found))}" for what, found in values.items() if len(found) > 1
    ]


def _get_details(samples: Sequence[MemberSample]) -> dict[str, Mapping[str, Any]]:
    """Return the ``details`` of the members that have answered, by Pod."""
    return {each["pod"]: each["details"] for each in samples if not each["error"]}


def find_alarms(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line for each primary that completes no commit."""
    return [alarm for sample in samples if (alarm := sample.get("alarm"))]


def find_unsafe(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line for each member that runs with parameters with which commits can be lost."""
    return [
        f"commits can be lost, because {pod} runs with another {' and '.join(each['unsafe'])}. "
        "Take back any ALTER SYSTEM or ALTER ROLE for it, and run site"
        for pod, each in _get_details(samples).items()
        if each["unsafe"]
    ]


def find_dangers(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line for each reason why the members could lose commits, or could not elect a new primary.

    The reasons are unsafe parameters, and healthy replicas whose guards do not reach each other.
    """
    details = _get_details(samples)
    # The primary is replaced by two members that reach each other.
    replicas = [each["pod"] for each in samples if each["linearizable"] and not each["details"]["is_primary"]]
    return find_unsafe(samples) + [
        f"no failover is possible, because the guard of {pod} does not reach {other}. Check its port {GUARD_PORT}"
        for pod, other in permutations(replicas, 2)
        if other not in details[pod]["heard"]
    ]


def find_foreign_settings(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line if Patroni has settings that ``site`` would never give it.

    Such settings can run programs, let strangers in, or end all failovers.
    """
    names = sorted({name for each in _get_details(samples).values() for name in each["foreign_settings"]})
    line = (
        f"Patroni has settings that site would not give it: {shorten_list(names)}. Find out who set them, and run site"
    )
    return [line] if names else []


def find_foreign_slots(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line if the members have replication slots that are not in the inventory.

    ``site`` leaves such slots alone, because somebody may need them.
    """
    names = sorted({name for each in _get_details(samples).values() for name in each["foreign_slots"]})
    line = (
        f"it has replication slots that are not in the inventory, and hold back WAL: {shorten_list(names)}. Add them "
        "to postgresql_slots, so that they survive a failover, or with state absent if nobody needs them"
    )
    return [line] if names else []


def find_missing_slots(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line for each member that lacks a replication slot of the inventory, or the WAL of that slot."""
    return [
        f"{pod} lacks the slot {shorten_list(each['missing_slots'])}, or its WAL, so a reader would miss changes there"
        for pod, each in _get_details(samples).items()
        if each["missing_slots"]
    ]


def find_other_parameters(samples: Sequence[MemberSample], desired: Mapping[str, Any]) -> list[str]:
    """Return a line if Patroni has other parameters, or another failover time, than the Cluster.

    ``desired`` is Patroni's dynamic configuration according to the setup in the Cluster.
    """
    others = {each["settings_id"] for each in _get_details(samples).values()} - {"", make_settings_id(desired)}
    return ["Patroni has other parameters than the Cluster. Run site --diff, which resets them"] if others else []


def find_read_only(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line if the primary is read-only, because it was started with the reserve of its volume used."""
    details = _get_details(samples).values()
    return [_READ_ONLY] if any(each["is_read_only"] and each["is_primary"] for each in details) else []


def find_member_warnings(samples: Sequence[MemberSample]) -> list[str]:
    """Return a line for each problem of the members that does not stop writes yet.

    These are a pending restart, errors in the configuration, parameters that could not be checked, a read-only replica,
    a failing ``archive_command``, damaged pages and a paused Patroni.
    """
    details = _get_details(samples)
    lines = [
        f"{pod} needs a restart for {', '.join(each['pending'])}. Run site"
        for pod, each in details.items()
        if each["pending"]
    ]
    lines += [
        f"{pod} cannot read its configuration ({', '.join(each['errors'])}), so it may ignore changes and not start "
        "again. Correct postgresql_parameters, and run site"
        for pod, each in details.items()
        if each["errors"]
    ]
    lines += [
        f"{each['pod']} did not say in time with which parameters it runs, so they were not checked"
        for each in samples
        if each["linearizable"] and each["details"]["unsafe"] is None
    ]
    lines += [
        f"{pod} would be a read-only primary, because its volume was full. Run repair"
        for pod, each in details.items()
        if each["is_read_only"] and not find_read_only(samples)
    ]
    lines += [
        f"archive_command fails or lags in {pod}, so the WAL fills its volume. Check its log, and postgresql_parameters"
        for pod, each in details.items()
        if each["cannot_archive"]
    ]
    lines += [
        f"{pod} has found pages with a wrong checksum. Check its log, and run repair with it in repair_new_volumes"
        for pod, each in details.items()
        if each["has_bad_pages"]
    ]
    if any(each["is_paused"] for each in details.values()):
        lines.append("Patroni is paused, so nobody replaces a lost primary. Run patronictl resume in a member")
    return lines


def find_outdated(samples: Sequence[MemberSample], definition: str) -> list[str]:
    """Return a line if members still have Pods of another ComponentDefinition than the Cluster's ``definition``."""
    pods = [each["pod"] for each in samples if not each["error"] and each["details"]["definition"] != definition]
    return [f"a change is not finished, and {', '.join(pods)} still need new Pods. Run site"] if pods else []
