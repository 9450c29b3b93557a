# Private to this collection.
"""Parse the answers of members, and check whether the members form one working etcd.

The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..._findings import commands
from ..._findings.finding import Finding, Severity
from ..._kube.networks import is_host, is_url
from ..._kubeblocks.rules.members import ListedMember, MemberSample, MemberState, MemberView, find_missing_members

_MEMBER_LIST = re.compile(r"X-Etcd-Cluster-Id: ([0-9a-f]+) (\[.*\])$", re.MULTILINE)
_RAFT_STATUS = re.compile(r'^"raft\.status": (\{.*\}),?$', re.MULTILINE)
_VERSION = re.compile(r'^\{.*"etcdserver": ?"([^"]+)"', re.MULTILINE)
_CLUSTER_VERSION = re.compile(r'^\{.*"etcdcluster": ?"([^"]+)"', re.MULTILINE)
_ALARM = re.compile(r'"reason": ?"ALARM ([A-Z_]+)"')
_READ = "read yes"
_ACTIVE = re.compile(r'^etcd_network_active_peers\{.*Remote="([0-9a-f]+)".*\} ([0-9]+)$')


class MemberList(NamedTuple):
    """Hold the cluster ID of an etcd, as a decimal number, and its members. Both are empty if unknown."""

    cluster_id: str = ""
    members: Sequence[ListedMember] = ()


def parse_member_list(text: str) -> MemberList:
    """Parse the cluster ID and the members from output that contains that of the Bash function ``member_list``.

    That is a line ``X-Etcd-Cluster-Id: HEX [JSON of the members]``. The IDs in the result are decimal. The result is
    empty if the output has no valid member list.
    """
    match = _MEMBER_LIST.search(text)
    if match is None:
        return MemberList()
    try:
        return MemberList(str(int(match[1], 16)), [parse_member(entry) for entry in json.loads(match[2])])
    except ValueError, LookupError, TypeError, AttributeError:
        return MemberList()


def parse_member(entry: Mapping[str, Any]) -> ListedMember:
    """Convert one JSON entry of etcd's member list to a ListedMember.

    It has the decimal ``id``, the ``name``, ``learner``, ``peer_urls`` and ``client_urls``. Clients can change the
    URLs, and a member can change its name. So a name that is not a host name becomes "", and invalid URLs are left out,
    which ``has_other_urls`` then shows.
    """
    peer_urls = entry.get("peerURLs") or []
    client_urls = entry.get("clientURLs") or []
    member: ListedMember = {
        "id": str(int(entry["id"])),
        "name": name if is_host(name := str(entry.get("name", ""))) else "",
        "learner": bool(entry.get("isLearner")),
        "peer_urls": [url for url in peer_urls if is_url(url)],
        "client_urls": [url for url in client_urls if is_url(url)],
    }
    if not all(map(is_url, [*peer_urls, *client_urls])):
        member["has_other_urls"] = True
    return member


def parse_member_state(text: str) -> MemberState | None:
    """Parse a member's IDs, versions, alarm and quorum from the output of the script that asks for its state.

    Returns None if etcd does not respond yet. ``members`` is only filled for a leader whose linearizable read has
    succeeded. The IDs are decimal numbers, and ``leader_id`` is "0" without a leader. ``alarm`` and ``cluster_version``
    are "" if the output does not show them.
    """
    status = _RAFT_STATUS.search(text)
    version = _VERSION.search(text)
    (cluster_id, members) = parse_member_list(text)
    if not (status and version and members):
        return None
    raft = json.loads(status[1])
    is_linearizable = _READ in text.splitlines()
    return {
        "cluster_id": cluster_id,
        "member_id": str(int(raft["id"], 16)),
        "leader_id": str(int(raft["lead"], 16)),
        "version": version[1],
        "cluster_version": cluster_version[1] if (cluster_version := _CLUSTER_VERSION.search(text)) else "",
        "alarm": alarm[1] if (alarm := _ALARM.search(text)) else "",
        "linearizable": is_linearizable,
        "members": members if is_linearizable and raft["lead"] == raft["id"] else [],
    }


def find_member_problems(samples: Sequence[MemberSample], replicas: int, unavailable: int = 0) -> list[str]:
    """Return a line for each reason why these members are not one healthy etcd with ``replicas`` voters.

    The reasons are missing members, failed linearizable reads, disagreement about IDs or the leader, and a wrong member
    list. ``unavailable`` is the number of members in marked clusters, which are not expected to answer. An empty list
    means that the etcd is healthy. Alarms are not checked.
    """
    problems = find_missing_members(samples, replicas - unavailable)
    answering = [sample for sample in samples if not sample["error"]]
    problems += [
        f"{sample['context']} {sample['pod']}: no linearizable read"
        for sample in answering
        if not sample["linearizable"]
    ]
    problems += _find_disagreements(answering)
    member_lists = [sample["members"] for sample in answering if sample["members"]]
    if answering and not member_lists:
        problems.append("no member returned the member list")
    for members in member_lists[:1]:
        problems += _compare_with_member_list(members, answering, replicas)
    return problems


def find_alarms(key: str, samples: Iterable[MemberSample]) -> list[Finding]:
    """Return a finding ``status.alarm`` for each kind of alarm, such as NOSPACE, that any sample shows.

    ``key`` is ``namespace/name`` of the etcd, and is the subject of each Finding. The cure is the playbook ``repair``.
    """
    repair = commands.repair(key)
    findings = []
    for alarm in sorted({sample.get("alarm", "") for sample in samples} - {""}):
        message = f"alarm {alarm} is active, so etcd refuses all writes"
        findings.append(Finding("status.alarm", key, message, "", f"Run {repair}, which ends it", command=repair))
    return findings


def find_changed_urls(key: str, samples: Iterable[MemberSample]) -> list[Finding]:
    """Return a warning for each member whose entry in the member list has an invalid peer or client URL.

    Each warning is a Finding about the etcd ``key``. Valid URLs are not compared with anything. The list is also empty
    if no sample has the member list.
    """
    listed = [member for sample in samples for member in sample["members"]]
    findings = []
    for name in sorted({member["name"] or member["id"] for member in listed if member.get("has_other_urls")}):
        message = f"{name}: the member list has something else than URLs for it, which is ignored"
        cure = "Correct it with etcdctl member update, and find out who changed it"
        findings.append(Finding("status.member_list", key, message, remediation=cure, severity=Severity.WARN))
    return findings


def _find_disagreements(answering: Sequence[MemberSample]) -> list[str]:
    """Return a line each if the members differ in cluster ID, share a member ID, or have no common leader."""
    problems = []
    clusters = sorted({str(sample["cluster_id"]) for sample in answering})
    if len(clusters) > 1:
        problems.append(
            f"{len(clusters)} different cluster IDs: {', '.join(f'{int(each or 0):x}' for each in clusters)}"
        )
    if len({str(sample["member_id"]) for sample in answering}) < len(answering):
        problems.append("several Pods have the same member ID: was a disk copied?")
    leaders = sorted({str(sample["leader_id"]) for sample in answering})
    if leaders == ["0"]:
        problems.append("no leader")
    elif "0" in leaders:
        pods = [sample["pod"] for sample in answering if str(sample["leader_id"]) == "0"]
        problems.append(f"no leader is known to {', '.join(pods)}")
    elif len(leaders) > 1:
        problems.append(f"{len(leaders)} different leaders: {', '.join(leaders)}")
    return problems


def _compare_with_member_list(
    members: Sequence[ListedMember], answering: Sequence[MemberSample], replicas: int
) -> list[str]:
    """Return a line each if the member list has the wrong number of voters, or lacks members that answered."""
    problems = []
    voters = [member for member in members if not member["learner"]]
    if len(voters) != replicas:
        problems.append(f"the member list has {len(voters)} voters instead of {replicas}")
    member_ids = {str(member["id"]) for member in members}
    unlisted = [sample["pod"] for sample in answering if str(sample["member_id"]) not in member_ids]
    if unlisted:
        problems.append(f"not in the member list: {', '.join(unlisted)}")
    return problems


def choose_new_role_label(sample: MemberSample) -> str:
    """Return "leader" or "follower" if a member's Pod needs that role label, or "" if its label is right.

    The result is also "" if the role is not certain: the member knows no leader, or no read through it has reached the
    quorum, as with a learner.
    """
    if not sample["linearizable"] or sample["leader_id"] == "0":
        return ""
    role = "leader" if sample["member_id"] == sample["leader_id"] else "follower"
    return "" if role == sample.get("role_label") else role


def parse_member_view(text: str) -> MemberView:
    """Parse from the output of a member's probe which API servers and members it reaches, and its member list.

    ``api`` and ``peers`` say by name what responds, and ``reads`` whether a linearizable read has succeeded.
    ``voters``, ``learners`` and ``listed`` come from the member list. That is the list of the quorum if ``by_quorum``
    is set, and otherwise the member's own. Member IDs are hexadecimal here. The output may be incomplete.
    """
    api: dict[str, bool] = {}
    peers: dict[str, bool] = {}
    reads = False
    lists = {"own": MemberList(), "quorum": MemberList()}
    active: dict[str, bool] = {}
    for line in text.splitlines():
        fields = line.split()
        gauge = _ACTIVE.match(line)
        if gauge:
            active[gauge[1]] = int(gauge[2]) > 0
        elif fields[:1] == ["api"] and len(fields) == 3:
            api[fields[1]] = fields[2] == "yes"
        elif fields[:1] == ["peer"] and len(fields) == 3:
            peers[fields[1]] = fields[2] == "yes"
        elif fields[:1] == ["read"]:
            reads = fields[1:] == ["yes"]
        elif fields[:1] and fields[0] in lists:
            lists[fields[0]] = parse_member_list(line)
    by_quorum = bool(lists["quorum"].members)
    cluster_id, listed = lists["quorum" if by_quorum else "own"]
    members = [_describe_member(member) for member in listed]
    names = {member["id"]: member["name"] for member in members}
    return {
        "api": api,
        "peers": peers,
        "reads": reads,
        "active": {names[member]: is_active for member, is_active in active.items() if member in names},
        "voters": [member["name"] for member in members if not member["learner"]],
        "learners": [member["name"] for member in members if member["learner"]],
        "listed": {member["name"]: {key: member[key] for key in ("id", "peer_url")} for member in members},
        "by_quorum": by_quorum,
        "cluster_id": cluster_id,
    }


def _describe_member(member: ListedMember) -> dict[str, Any]:
    """Return the hexadecimal ``id``, the ``name``, ``learner`` and the first ``peer_url`` of a listed member.

    A member that was added but never started has no name, and still counts for the quorum. It is called
    ``unstarted-ID``.
    """
    number = f"{int(member['id']):x}"
    return {
        "id": number,
        "name": member["name"] or f"unstarted-{number}",
        "learner": member["learner"],
        "peer_url": next(iter(member["peer_urls"]), ""),
    }
