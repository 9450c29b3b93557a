# Private to this collection.
"""Observe an etcd that may need a repair: the member list of its quorum, and the data on each disk."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ..._kube.client import Client
from ..._kube.errors import ApiError, ModuleError
from ..._kube.parallel import query_all
from ..._kubeblocks.credentials import Credentials
from ..._kubeblocks.rules.database import Database
from ..etcdctl import AGENT_CONTAINER, MemberPod, choose_container
from ..member_pods import (
    STATUS_SECONDS,
    MemberPods,
    build_status,
    find_member_pods,
    make_status_command,
    raise_if_user_missing,
)
from ..members import read_last_log
from ..rules.etcdctl import is_user_missing
from ..rules.member_status import MemberStatus
from .disks import READ_SCRIPT, read_disks
from .rules.disk import Disk, parse_disk
from .rules.state import EtcdFacts, Hash, MemberFacts, find_damaged

_COMMANDS_SECONDS = 20.0
_UNCONFIGURED_ID = str(0xCDF818194E3A8C32)  # the cluster ID that etcd derives from its defaults
_DEADLINE = 45.0
_UNREACHABLE_SECONDS = 1.0  # for the status of a member that did not respond last time either
_HASH_SECONDS = 60.0
_NO_SPACE, _CORRUPT = 1, 2  # types of alarms
# etcd ends with this message if its disk is empty, and the other members know it.
_LOSS = "has already been bootstrapped"
# etcd ends with these messages if its data cannot be read, or does not fit to that of the others.
_DAMAGE = ("crc mismatch", "is out of range [lastIndex")


@dataclass(frozen=True)
class Observation:
    """Hold what the members of an etcd and their disks have shown at one moment."""

    facts: EtcdFacts  # what the rules need to choose a step
    pods: MemberPods  # the members' Pods, and in which of them programs can run
    statuses: Mapping[str, MemberStatus]  # by Pod, for the members that respond
    disks: Mapping[str, Disk]  # by Pod, for the members whose disk can be read
    is_full: bool = False  # whether the database has reached its quota
    began: float = 0.0  # when the observation began, on the monotonic clock

    @property
    def survivor(self) -> str:
        """Return the Pod name of a healthy voter through which others can be changed, or "" without a quorum."""
        return self.choose_survivor() if self.facts.listed else ""

    @property
    def survivor_pod(self) -> MemberPod:
        """Return the MemberPod of a healthy voter through which others can be changed. There must be a quorum."""
        return self.pods.reachable[self.survivor]

    def choose_survivor(self, changed: str = "") -> str:
        """Return the Pod name of a healthy, undamaged member other than ``changed``, or "" if there is none.

        The leader is preferred, because it is up to date at once.
        """
        names = [
            member.pod
            for member in self.facts.members
            if member.is_healthy and not member.is_damaged and member.pod != changed
        ]
        return next((name for name in names if self.statuses[name].is_leader), (names or [""])[0])


@dataclass(frozen=True)
class Observer:
    """Ask the members of an etcd for their status and read their disks, for a repair."""

    clients: Mapping[str, Client]
    database: Database
    marked: Sequence[str]  # the marked contexts whose members are left out
    credentials: Credentials | None = None
    cluster_id: str = ""  # which etcd to keep if the members belong to several, or empty
    unmanaged: Sequence[str] = ()  # all marked contexts, in which the operator creates no Pods
    keeps_data: bool = False  # whether old data must be kept, because it may have writes that a restore has given up
    unreachable: set[str] = field(default_factory=set)  # the Pods that did not respond last time

    @property
    def available_clients(self) -> dict[str, Client]:
        """Return the clients of the clusters that have members and are not left out as marked, by context."""
        contexts = [context for context in self.clients if context in self.database.placement]
        return {context: self.clients[context] for context in contexts if context not in self.marked}

    def observe(self) -> Observation:
        """Ask all members for their status and read their disks, all at once, and return what they show.

        If the alarm CORRUPT is set, the members' data is compared too. Without a quorum, the member list in the result
        is empty. Members in marked clusters are not asked. They, and the members of which too little is known, are in
        the result with an ``obstacle``. Raises ApiError if etcd requires a user, and ModuleError if the members belong
        to several etcds and it is unknown which to keep.
        """
        began = time.monotonic()
        pods = find_member_pods(self.clients, self.database, self.marked, self.credentials)
        statuses, disks, disk_errors = self._read_members(get_agent_pods(pods))
        cluster = self._choose_etcd(statuses, disks)
        peer_urls = {name: url for disk in disks.values() for name, url in disk.peers.items()}
        members = [
            _describe_member(
                MemberFacts(name, self.database.get_context(name), peer_url=peer_urls.get(name, "")),
                statuses.get(name),
                disks.get(name),
                cluster,
                pods.problems.get(name) or f"its disk cannot be read: {disk_errors.get(name, '')}",
            )
            for name in self.database.pods
        ]
        observation = Observation(EtcdFacts(members, ()), pods, statuses, disks, began=began)
        survivor = observation.choose_survivor()
        if not survivor:
            return observation
        facts = EtcdFacts(_find_crashed(members, pods, statuses), statuses[survivor].listed)
        alarms = statuses[survivor].alarms
        observation = replace(observation, facts=facts, is_full=_NO_SPACE in alarms)
        return replace(observation, facts=_compare_data(observation)) if _CORRUPT in alarms else observation

    def _read_members(
        self, pods: Mapping[str, MemberPod]
    ) -> tuple[dict[str, MemberStatus], dict[str, Disk], dict[str, str]]:
        """Return the statuses of the members that respond, their disks, and why the other disks cannot be read.

        All three are by Pod. The members without a status are noted in ``unreachable``. Raises ApiError if etcd
        requires a user.
        """

        def read(name: str) -> tuple[MemberStatus | None, Disk | None]:
            limit = _UNREACHABLE_SECONDS if name in self.unreachable else STATUS_SECONDS
            commands = (make_status_command(limit, alarms=True), READ_SCRIPT)
            status, (_code, disk) = pods[name].run_commands("etcdctl", *commands, timeout=_COMMANDS_SECONDS)
            try:
                return build_status(pods[name], *status), parse_disk(disk, name)
            except ApiError as problem:
                if is_user_missing(problem.reason):
                    raise
                return None, parse_disk(disk, name)

        answers, problems = query_all(pods, read, _DEADLINE)
        raise_if_user_missing(problems)
        statuses = {name: status for name, (status, disk) in answers.items() if status and not _is_stray(status, disk)}
        disks = {name: disk for name, (_status, disk) in answers.items() if disk}
        self.unreachable.clear()
        self.unreachable.update(pods.keys() - statuses.keys())
        others, errors = read_disks({name: pod for name, pod in pods.items() if name not in disks})
        return statuses, disks | others, errors

    def _choose_etcd(self, statuses: Mapping[str, MemberStatus], disks: Mapping[str, Disk]) -> str:
        """Return the cluster ID of the etcd to keep: the chosen ID, or that of the quorum, or "" without a quorum.

        Raises ModuleError if none was chosen and the members have data of several etcds. An etcd that does not respond
        now can have newer data.
        """
        if self.cluster_id:
            return self.cluster_id
        members: dict[str, list[str]] = {}
        for name, status in statuses.items():
            if status.listed:
                members.setdefault(status.cluster_id, []).append(name)
        if not members:
            return ""
        for name, disk in disks.items():
            if disk.cluster_id and name not in statuses:
                members.setdefault(disk.cluster_id, []).append(f"{name} (does not respond)")
        if len(members) == 1:
            return next(iter(members))
        lines = "\n".join(f"  {int(cluster):x}: {', '.join(names)}" for cluster, names in members.items())
        raise ModuleError(
            f"{self.database.key}: its members have data of {len(members)} different etcds. Nothing was changed. Find "
            "out which one has the right data, and set repair_cluster_id to its ID. The data of the others is kept in "
            f"their volumes:\n{lines}"
        )


def _is_stray(status: MemberStatus, disk: Disk | None) -> bool:
    """Check whether a member's etcd runs with an empty configuration file, as it does on a full volume.

    That is so if ``status`` has the cluster ID that etcd derives from its defaults, and ``disk`` has no data with that
    ID. Such an etcd listens only on localhost, and does not use its volume.
    """
    return status.cluster_id == _UNCONFIGURED_ID and not (disk and disk.cluster_id == _UNCONFIGURED_ID)


def _describe_member(
    member: MemberFacts, status: MemberStatus | None, disk: Disk | None, cluster: str, obstacle: str
) -> MemberFacts:
    """Return a copy of ``member`` with the peer URL, the ID of its data and its health, from its status and its disk.

    The status counts more than the disk. ``cluster`` is the cluster ID of the etcd to keep: a member is healthy if it
    has caught up with that etcd, and damaged if it has data of another. With neither a disk nor a status that has
    caught up, the copy only gets ``obstacle``, the text that says why it cannot be repaired.
    """
    if status and (disk or status.has_caught_up):
        # What a running etcd says counts more than its disk, which somebody may have emptied.
        return replace(
            member,
            peer_url=disk.peer_url if disk else member.peer_url,
            data_id=status.member_id,
            is_healthy=status.cluster_id == cluster and status.has_caught_up,
            is_damaged=status.cluster_id != cluster,
            may_join=bool(disk and disk.may_join),
        )
    if disk:
        is_other = bool(disk.member_id) and disk.cluster_id != cluster
        return replace(member, peer_url=disk.peer_url, data_id=disk.member_id, is_damaged=is_other)
    return replace(member, obstacle=obstacle)


def _find_crashed(
    members: Sequence[MemberFacts], pods: MemberPods, statuses: Mapping[str, MemberStatus]
) -> list[MemberFacts]:
    """Return the members, with ``is_damaged`` set for those whose log shows that etcd ends because of its data.

    Only the logs of members that have data and no status are read. A log that cannot be read shows no damage, and
    members that were damaged before stay so.
    """

    def is_damaged(member: MemberFacts) -> bool:
        if member.is_damaged or not member.data_id or member.pod in statuses:
            return member.is_damaged
        log = read_last_log(pods.reachable[member.pod].client, pods.bodies[member.pod])
        return any(message in log for message in _DAMAGE)

    return [replace(member, is_damaged=is_damaged(member)) for member in members]


def has_lost_data(observation: Observation, name: str, member_id: str) -> bool:
    """Check whether it is certain that the Pod ``name`` no longer has the data of the member with this ID.

    That is so if its disk has data with another ID, or if the disk is empty and etcd's log says that the member has run
    before. The result is False if the disk could not be read.
    """
    disk = observation.disks.get(name)
    if disk is None or disk.member_id:
        return disk is not None and disk.member_id != member_id
    return _LOSS in read_last_log(observation.pods.reachable[name].client, observation.pods.bodies[name])


def _compare_data(observation: Observation) -> EtcdFacts:
    """Compare the hashes of the healthy members' keys, and return the facts with the differing members as damaged.

    The result always has ``is_corrupt`` set. It has ``is_undecided`` set if a healthy member gives no hash, if some
    hashes cannot be compared, or if no majority agrees.
    """
    facts = observation.facts
    pods = observation.pods.reachable
    healthy = [member.pod for member in facts.members if member.is_healthy]
    revision = min(observation.statuses[name].revision for name in healthy)

    def read_hash(name: str) -> Hash:
        command = ("endpoint", "hashkv", f"--rev={revision}")
        answer = pods[name].etcdctl(*command, timeout=_HASH_SECONDS)[0]["HashKV"]
        return int(answer["hash"]), int(answer.get("compact_revision", 0))

    hashes, errors = query_all(healthy, read_hash, _HASH_SECONDS)
    damaged, is_certain = find_damaged(hashes, len(facts.voters))
    members = [replace(each, is_damaged=each.is_damaged or each.pod in damaged) for each in facts.members]
    return replace(facts, members=members, is_corrupt=True, is_undecided=bool(errors) or not is_certain)


def get_agent_pods(pods: MemberPods) -> dict[str, MemberPod]:
    """Return the reachable Pods by name, each with the container of KubeBlocks' agent if that runs.

    That container goes on when etcd ends.
    """
    return {
        name: replace(pod, container=choose_container(pods.bodies[name], AGENT_CONTAINER))
        for name, pod in pods.reachable.items()
    }
