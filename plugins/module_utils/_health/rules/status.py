# Private to this collection.
"""Decide what ``status`` reports as wrong, and which command it suggests for each problem.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Any

from ..._kube.lines import REPAIR
from ..._kubeblocks.rules.cluster_object import ABSENT
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.engine import EngineRules
from ..._kubeblocks.rules.members import EVICTED, Expiry, MemberSample, list_voters
from ..._kubeblocks.rules.quorum import LOST, QuorumState, add_coordinator, calculate_quorum, quorum
from ..._kubeblocks.rules.tls import WARNING_DAYS
from ..._report import DAY, shorten

_FULL = 2**26  # bytes; with less, no database can begin the next file of its log
_FILLING = 0.8  # the used share of a volume from which status warns
States = Mapping[str, Mapping[str, Any]]  # by context, as in the result of status_info


@dataclass(frozen=True)
class DatabaseStatus:
    """Hold all that ``status`` has observed of one database."""

    database: Database
    engine: EngineRules
    samples: Sequence[MemberSample]  # including those of members in marked contexts
    phase: str  # the phase of its Cluster, or "" if the control plane does not respond
    marked: Collection[str] = ()  # the marked contexts
    coordinator: str = ""  # the key of its coordinator, if it has one
    failures: Sequence[str] = ()  # what is badly wrong although the database can write
    advice: Sequence[str] = ()  # what else a person should do
    notes: Sequence[str] = ()  # risks that somebody may have accepted
    expiry: Expiry = field(default_factory=Expiry)  # of its certificates in the control plane, if they were read
    backups: str = ""  # a line about its backups, if the database takes them itself
    unreachable: Collection[str] = ()  # the data planes that do not respond

    @property
    def name(self) -> str:
        """Return the ``namespace/name`` of the database."""
        return f"{self.database.namespace}/{self.database.name}"

    @property
    def counted(self) -> list[MemberSample]:
        """Return the samples of the members that are not in marked contexts.

        A marked cluster may be switched off at any moment, or have members of an earlier database.
        """
        return [sample for sample in self.samples if sample["context"] not in self.marked]

    @property
    def can_write(self) -> bool:
        """Return whether an unmarked member is known to work with a quorum, and the engine reports no alarm."""
        return any(sample["linearizable"] for sample in self.counted) and not self.engine.find_alarms(self.counted)

    @property
    def is_unknown(self) -> bool:
        """Return whether no member is known to work, but the members that have not answered could be a quorum.

        The result is False if there is an alarm, or if all members that could be reached say that they have no quorum.
        """
        if any(each["linearizable"] for each in self.counted) or self.engine.find_alarms(self.counted):
            return False
        away = {*self.unreachable} - {*self.marked}
        unreached = len(self.database.unavailable_members(away)) if self.database.replicas else len(away)
        unanswered = sum(each.get("is_unknown", False) for each in self.counted)
        voters = self.database.replicas or len(self.counted) + unreached
        return unanswered + unreached >= quorum(voters) and (unanswered > 0 or not self.counted)

    @property
    def leader(self) -> str:
        """Return the context of the database's leader, or "" if no unmarked member leads."""
        return next((each["context"] for each in self.counted if is_leader(each)), "")

    @property
    def first_expiry(self) -> float:
        """Return when the first certificate of the database expires, in seconds since the epoch, or 0 if unknown."""
        times = [self.expiry.get("expires", 0), *(each.get("expires", 0) for each in self.counted)]
        return min(filter(None, times), default=0)

    def is_overdue(self, now: float) -> bool:
        """Return whether a certificate that this collection has issued has less than a quarter of its life left.

        ``now`` is in seconds since the epoch.
        """
        times = [self.expiry.get("overdue", 0), *(each.get("overdue", 0) for each in self.counted)]
        return any(0 < each <= now for each in times)

    def find_problems(self, replicas: int) -> list[str]:
        """Return the alarms and the reasons why the unmarked members do not form one healthy database.

        ``replicas`` is the number of members to expect if the Cluster is unknown.
        """
        if not self.counted:
            return ["no members were found"]
        unavailable = len(self.database.unavailable_members(self.marked))
        problems = self.engine.find_problems(self.counted, self.database.replicas or replicas, unavailable)
        return self.engine.find_alarms(self.counted) + problems

    def predict(self, domains: Mapping[str, str]) -> QuorumState:
        """Calculate the quorum of the database without its marked members, now and after one more failure.

        ``domains`` maps contexts to their declared failure domains. The coordinator is not considered.
        """
        return calculate_quorum(list_voters(self.database, self.counted), self.marked, domains)


def find_failures(statuses: Sequence[DatabaseStatus], states: States) -> list[str]:
    """Return a short line for each problem that is so bad that somebody must act at once, even at night.

    Those are a database that does not exist, runs twice, is not known to be able to write, or has ``failures`` of its
    own. If no cluster responds, that is the only line.
    """
    if all(state["error"] for state in states.values()):
        return ["no cluster responds"]
    absent = [each.name for each in statuses if each.phase == ABSENT]
    stopped = [
        f"it is unknown whether {each.name} can write" if each.is_unknown else f"{each.name} cannot write"
        for each in statuses
        if not each.can_write and each.name not in absent
    ]
    duplicate = [f"two databases run as {each.name}" for each in statuses if _list_former(each)]
    others = [f"{each.name}: {line.partition('. ')[0]}" for each in statuses for line in each.failures]
    return [f"{name} does not exist" for name in absent] + duplicate + stopped + others


def _list_former(status: DatabaseStatus) -> list[str]:
    """Return the marked contexts in which another database of this name works, such as one that was given up."""
    working = [each for each in status.samples if each["linearizable"] and each["cluster_id"]]
    own_ids = {each["cluster_id"] for each in working if each["context"] not in status.marked}
    return sorted({each["context"] for each in working if own_ids and each["cluster_id"] not in own_ids})


def choose_verdict(statuses: Sequence[DatabaseStatus], failures: Sequence[str], *, is_well: bool) -> str:
    """Return the overall verdict of ``status``: ``well``, ``warning``, ``failure`` or ``unknown``.

    Without ``failures``, ``is_well`` decides between the first two. The verdict is ``unknown`` if all failures are
    databases of which nothing is known.
    """
    if not failures:
        return "well" if is_well else "warning"
    unknown = [each for each in statuses if each.is_unknown and each.phase != ABSENT]
    return "unknown" if len(unknown) >= len(failures) else "failure"


def list_actions(statuses: Sequence[DatabaseStatus], states: States, late: Sequence[str] = ()) -> list[str]:
    """Return a line for each problem of the clusters and databases with what to do, the most important first.

    ``late`` has a line for each certificate and token that ``site`` must renew. These lines come first, unless a
    cluster does not respond and is not marked, because ``site`` refuses to run then.
    """
    if all(state["error"] for state in states.values()):
        return ["no cluster responds. Check the network of this host and your login: kubectl get nodes"]
    control = get_control_plane(states)
    marked = control.get("marked_contexts", [])
    unreachable = [name for name, state in states.items() if state["error"] and name not in marked]
    cures = {"data": "Run failover", "control": "Repair it. If it is gone for good, run replace_control_plane"}
    ordered = sorted(statuses, key=lambda each: each.can_write)
    found = [(each.can_write, f"{each.name}: {line}") for each in ordered for line in _diagnose(each, unreachable)]
    denied = [name for name in unreachable if states[name].get("is_denied")]
    lines = [f"this host has no access to {name}. Log in again, or check the kubeconfig" for name in denied]
    lines += control.get("unfinished_restores", [])
    lines += [
        f"{each.name}: another database of this name works in {', '.join(marked)}, and may accept writes. Run failback"
        for each in statuses
        if (marked := _list_former(each))
    ]
    lines += [line for can_write, line in found if not can_write]
    lines += [f"{name} does not respond. {cures[states[name]['plane']]}" for name in unreachable if name not in denied]
    lines += [f"{each.name}: {line}" for each in ordered for line in each.failures]
    lines += [line for can_write, line in found if can_write]
    lines += [f"{each.name}: {line}" for each in ordered for line in each.advice]
    if control.get("operator_ready") is False:
        lines.append("the operator is not ready. Run failover if a cluster is dead, or else site")
    return [*lines, *late] if unreachable else [*late, *lines]


def _diagnose(status: DatabaseStatus, unreachable: Collection[str]) -> list[str]:
    """Return a line for each problem of one database and its members, with what to do about it.

    Members in the contexts ``unreachable`` are not reported as missing.
    """
    engine, database = status.engine, status.database
    if status.phase == ABSENT:
        cure = (
            "It has members, so run replace_control_plane"
            if len({each["context"] for each in status.counted}) > 1
            else "Run site, or check kubeblocks_database"
        )
        return [f"it does not exist in the control plane. {cure}"]
    lines = engine.find_alarms(status.counted)
    if denied := [each["context"] for each in status.counted if "forbidden" in each["error"]]:
        return [f"you may not ask its members in {', '.join(denied)}. Run preflight, which lists the rights"]
    if status.is_unknown:
        return [
            "it is unknown whether it can write, because its members have not answered in time. Try a write with a "
            "client, check the load of their nodes, and ask again with a longer kubeblocks_request_timeout"
        ]
    lines += [f"{each['pod']}: {line}" for each in status.counted if (line := _diagnose_member(status, each))]
    known = {*database.unavailable_members([*status.marked, *unreachable]), *(each["pod"] for each in status.counted)}
    lines += [
        f"{pod} has no Pod. Run failover if a cluster is dead, or else repair"
        for pod in database.pods
        if pod not in known
    ]
    working = {each["pod"] for each in status.counted if each["linearizable"]}
    if status.phase == "Failed" and working and working == {*database.pods}:
        lines.append("KubeBlocks shows it as Failed, although all its members work. Run site")
    if not working:
        restore = f"run restore --check -e kubeblocks_database={status.name}"
        lines.insert(0, f"it cannot write. Repair its clusters. If most members are lost for good, {restore}")
    return lines


def _diagnose_member(status: DatabaseStatus, sample: MemberSample) -> str:
    """Return what is wrong with one member and what to do, or "" if the member itself needs no action."""
    is_broken = sample["error"] or (status.can_write and not sample["linearizable"])
    is_full = sample.get("free", _FULL) < _FULL and not sample["linearizable"]
    if sample.get("is_unknown") and not is_full:
        return f"its state is unknown ({shorten(describe_member(sample))}). Check its log, and the load of its node"
    if sample.get("is_evicted"):
        return EVICTED
    if cure := status.database.line.lacks.get(REPAIR):
        return f"{shorten(describe_member(sample))}. {cure}" if is_broken else ""
    for_others = f"run repair -e kubeblocks_database={status.name}"
    for_volume = f"{for_others} -e repair_new_volumes={sample['pod']}"
    if is_full:
        return f"its volume is full: {for_volume if status.can_write else for_others}"
    if sample["phase"] in ("Pending", "Terminating"):
        return f"{sample['phase']}. After a drain, uncordon its node. If its node or disk is lost, {for_volume}"
    return f"{shorten(describe_member(sample))}: {for_others}" if is_broken else ""


def describe_quorum(
    status: DatabaseStatus, coordinator: DatabaseStatus | None, domains: Mapping[str, str]
) -> tuple[str, bool]:
    """Return a sentence on which failures a database would survive, and whether it can lose any one cluster.

    The quorum of its coordinator counts too. ``domains`` maps contexts to failure domains, whose clusters are assumed
    to fail together.
    """
    if status.is_unknown:
        return "it is unknown how many members work", False
    state = status.predict(domains)
    if coordinator:
        state = add_coordinator(state, coordinator.name, coordinator.predict(domains))
    if (state.verdict == LOST) == status.can_write:  # members may work although nobody can ask them
        ending = "writes work, but no further cluster may fail" if status.can_write else "no writes are possible"
        return f"{state.message.rpartition(': ')[0]}: {ending}", False
    return state.message, min([state.spare, *state.spare_after_next.values()]) >= 0


def find_filling_volumes(statuses: Sequence[DatabaseStatus]) -> list[str]:
    """Return a line with advice for each unmarked member whose volume is at least 80 % full."""
    lines = []
    for status in statuses:
        for each in status.counted:
            share = 1 - each["free"] / each["capacity"] if each.get("capacity") and "free" in each else 0
            if share >= _FILLING:
                cure = f"Raise {status.engine.name}_storage, and run site"
                lines.append(f"{status.name}: the volume of {each['pod']} is {100 * share:.0f} % full. {cure}")
    return lines


def find_expiring(statuses: Sequence[DatabaseStatus], now: float) -> tuple[list[str], list[str]]:
    """Return two lists of lines about certificates: those for which ``status`` fails, and those that only warn.

    ``status`` fails if a certificate has expired, or has less than a quarter of its life left. It warns if a
    certificate expires within ``WARNING_DAYS``. ``now`` is in seconds since the epoch.
    """
    late, soon = [], []
    for status in statuses:
        end = status.first_expiry
        if end and end <= now:
            late.append(f"{status.name}: a certificate has expired. Run site, which renews it")
        elif status.is_overdue(now):
            late.append(
                f"{status.name}: a certificate has less than a quarter of its life left. Run site, which renews it, "
                "or says how to change the CA"
            )
        elif end and (days := (end - now) / DAY) < WARNING_DAYS:
            soon.append(f"{status.name}: a certificate expires in {days:.1f} days. Run site, which renews it")
    return late, soon


def find_shared_leaders(statuses: Sequence[DatabaseStatus]) -> list[str]:
    """Return a line for each database whose leader is in the same cluster as the leader of its coordinator.

    The loss of that cluster would stop writes for longer, so the line suggests a switchover.
    """
    return [
        f"{own.leader} has the leaders of {own.name} and {other.name}, so its loss stops writes for some seconds "
        f"longer. To avoid that: switchover -e kubeblocks_database={other.name} -e switchover_avoid={own.leader}"
        for own, other in product(statuses, repeat=2)
        if own.coordinator == other.database.key and own.leader and own.leader == other.leader
    ]


def get_control_plane(states: States) -> Mapping[str, Any]:
    """Return the state of the control plane, or an empty dictionary if the control plane does not respond."""
    return next((state for state in states.values() if state["plane"] == "control" and not state["error"]), {})


def is_leader(sample: MemberSample) -> bool:
    """Return whether a member works with a quorum and reports itself as the leader."""
    return sample["linearizable"] and sample["member_id"] == sample["leader_id"]


def describe_member(sample: MemberSample) -> str:
    """Return a member's role in a few words, such as ``follower``, or its Pod's phase if its query failed."""
    if sample["error"]:
        return sample["phase"]
    role = sample.get("role") or (
        "leader" if is_leader(sample) else "follower" if sample["linearizable"] else "no quorum"
    )
    return f"{role}, being evicted" if sample.get("is_evicted") else role
