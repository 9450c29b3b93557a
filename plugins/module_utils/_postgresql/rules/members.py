# Private to this collection.
"""Parses what Patroni says, and checks whether the members form one PostgreSQL. Pure functions."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._kube.networks import is_host
from ..._kubeblocks.rules.members import ListedMember, MemberSample, MemberState, MemberView, find_missing_members
from ..._report import format_size
from .settings import MEMBERS, find_unsafe_settings

RESTORED = "kubeblocks_restored"  # in the dynamic configuration, from a restore of etcd until there is a primary again
_WAITING = "writes wait for a replica, because none confirms them. Run failover if a cluster is dead"


@dataclass(frozen=True)
class Report:
    """What one member says. ``position`` and ``replayed``: how many bytes of WAL it has, and has applied. ``lag``:
    bytes. ``leader``: empty if it knows none. ``is_confirmed``: whether a replica confirms the commits of this primary.
    ``is_in_quorum``: whether this replica may confirm them. ``settings``: empty if it does not reach etcd. ``pending``:
    parameters that wait for a restart."""

    pod: str
    scope: str = ""
    system_id: str = ""
    version: str = ""
    state: str = "running"
    is_primary: bool = False
    is_streaming: bool = False
    timeline: int = 0
    position: int = 0
    replayed: int = 0
    lag: int = 0
    leader: str = ""
    is_confirmed: bool = False
    is_in_quorum: bool = False
    settings: Mapping[str, Any] = field(default_factory=dict)
    pending: Sequence[str] = ()

    @property
    def is_healthy(self) -> bool:
        return self.is_streaming or (self.is_primary and self.leader == self.pod)


def split_output(text: str) -> dict[str, str]:
    """The first word of each line → the rest."""
    return {name: rest for name, _blank, rest in (line.partition(" ") for line in text.splitlines())}


def parse_report(pod: str, text: str) -> Report | None:
    """``text``: a line for each path of Patroni's API. None if it does not respond, or with something else."""
    lines = split_output(text)
    try:
        paths = ("patroni", "cluster", "config")
        return _make_report(pod, *(json.loads(lines.get(path) or "{}") for path in paths))
    except (ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError):
        return None


def _make_report(pod: str, own: Mapping[str, Any], cluster: Mapping[str, Any], settings: Mapping[str, Any]) -> Report:
    listed = {each["name"]: each for each in cluster.get("members", []) if each["name"] in list_siblings(pod)}
    is_primary = own["state"] == "running" and own["role"] == "primary"
    leader = next((name for name, each in listed.items() if each["role"] == "leader"), "")
    log, lag, version = own.get("xlog", {}), listed.get(pod, {}).get("lag"), int(own.get("server_version", 0))
    find_unsafe_settings(settings)  # raises if they have another form
    return Report(
        pod,
        scope=_clean(own["patroni"]["scope"]),
        system_id=str(int(own.get("database_system_identifier", 0)) or ""),
        version=f"{version // 10000}.{version % 10000}" if version else "",
        state=_clean(own["state"]),
        is_primary=is_primary,
        is_streaming=own.get("replication_state") == "streaming",
        timeline=int(own.get("timeline") or 0),
        position=max(int(log.get(name) or 0) for name in ("location", "received_location", "replayed_location")),
        replayed=int(log.get("replayed_location") or 0),
        lag=lag if isinstance(lag, int) else 0,
        leader=leader or (pod if is_primary and own.get("failsafe_mode_is_active") else ""),
        is_confirmed=any(each["sync_state"] in ("quorum", "sync") for each in own.get("replication", [])),
        is_in_quorum=bool(own.get("quorum_standby")),
        settings=settings,
        pending=[_clean(name) for name in own.get("pending_restart_reason", ())],
    )


def _clean(text: str) -> str:
    """For messages, in which a member must not be able to put commands or lines of its own."""
    return re.sub(r"[^\w .-]", "?", text)[:63]


def list_siblings(pod: str) -> list[str]:
    """All members. Patroni's own list lacks those that are away."""
    return [f"{pod.rpartition('-')[0]}-{ordinal}" for ordinal in range(MEMBERS)]


def get_id(pod: str) -> str:
    return str(list_siblings(pod).index(pod) + 1) if pod in list_siblings(pod) else "0"


def make_state(report: Report) -> MemberState:
    """Without the settings, in which a parameter may have a password."""
    unsafe = find_unsafe_settings(report.settings) if report.settings else []
    listed = [
        ListedMember(id=get_id(pod), name=pod, learner=False, peer_urls=[], client_urls=[])
        for pod in list_siblings(report.pod)
    ]
    return {
        "cluster_id": report.system_id,
        "member_id": get_id(report.pod),
        "leader_id": get_id(report.leader),
        "version": report.version,
        "linearizable": report.is_healthy,
        "members": listed,
        "role": _describe_role(report),
        "alarm": _WAITING if report.is_primary and not (report.is_confirmed or unsafe) else "",
        "details": {
            **{
                name: getattr(report, name)
                for name in ("scope", "timeline", "lag", "is_primary", "is_in_quorum", "pending")
            },
            "unsafe": unsafe,
            "is_paused": bool(report.settings.get("pause")),
            "is_restored": RESTORED in report.settings,
        },
    }


def _describe_role(report: Report) -> str:
    if report.is_primary:
        return f"primary, timeline {report.timeline}"
    if report.is_streaming:
        return f"streams, lag {format_size(report.lag)}"
    return "does not stream" if report.state == "running" else report.state


def parse_view(text: str) -> MemberView:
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
        "reads": bool(report and report.is_healthy),
        "voters": voters,
        "learners": [],
        "listed": {name: {"id": get_id(name), "peer_url": ""} for name in voters},
        "by_quorum": bool(report and report.is_healthy and report.leader),
        "cluster_id": report.system_id if report else "",
    }


def find_member_problems(samples: Sequence[MemberSample], replicas: int, unavailable: int) -> list[str]:
    """Empty if there is one primary, and each other member could take its place."""
    problems = find_missing_members(samples, replicas - unavailable)
    answering = {f"{each['context']} {each['pod']}": each for each in samples if not each["error"]}
    details = [each["details"] for each in answering.values()]
    if any(each["is_restored"] for each in details):
        return [*problems, "it has no primary since its etcd was restored. Run restore when two of its members respond"]
    primaries = [name for name, each in answering.items() if each["details"]["is_primary"]]
    if answering and len(primaries) != 1:
        problems.append(f"{len(primaries)} primaries: {', '.join(primaries)}" if primaries else "no primary")
    for name, each in answering.items():
        if not each["linearizable"]:
            problems.append(f"{name}: {'a primary without the leader key' if name in primaries else each['role']}")
        elif not (name in primaries or each["details"]["is_in_quorum"] or each["details"]["unsafe"]):
            problems.append(f"{name}: it does not confirm commits yet")
    values = {
        "scopes": {each["scope"] for each in details},
        "system identifiers": {each["cluster_id"] for each in answering.values()} - {""},
        "timelines": {str(each["details"]["timeline"]) for each in answering.values() if each["linearizable"]},
    }
    return problems + [
        f"different {what}: {', '.join(sorted(found))}" for what, found in values.items() if len(found) > 1
    ]


def find_member_warnings(samples: Sequence[MemberSample]) -> list[str]:
    details = {each["pod"]: each["details"] for each in samples if not each["error"]}
    lines = [
        f"{pod} needs a restart for {', '.join(each['pending'])}. See Change parameters in docs/postgresql.md"
        for pod, each in details.items()
        if each["pending"]
    ]
    if unsafe := sorted({name for each in details.values() for name in each["unsafe"]}):
        lines.append(f"commits can be lost, because somebody has changed {', '.join(unsafe)}. Run site")
    if any(each["is_paused"] and not each["is_restored"] for each in details.values()):
        lines.append("Patroni is paused, so nobody replaces a lost primary. Run patronictl resume in a member")
    return lines
