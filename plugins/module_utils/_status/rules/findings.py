# Private to this collection.
"""Decide what ``status`` reports as wrong, and which command it suggests for each problem.

The functions are pure.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import product
from typing import Any, TypedDict

from ..._findings import commands
from ..._findings.finding import Finding, Severity, advise
from ..._kube.release_series import REPAIR
from ..._kubeblocks.rules.cluster_object import ABSENT
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.engine import EngineRules
from ..._kubeblocks.rules.members import EVICTED, Expiry, MemberSample, find_missing_members, list_voters
from ..._kubeblocks.rules.quorum import QuorumState, Safety, add_coordinator, calculate_quorum, quorum
from ..._kubeblocks.rules.tls import WARNING_DAYS
from ..._report import DAY, shorten

_FULL = 2**26  # bytes; with less, no database can begin the next file of its log
_FILLING = 0.8  # the used share of a volume from which status warns


class ContextState(TypedDict, total=False):
    """Describe what ``status`` has read of one context. All have the first two keys."""

    plane: str  # "control" or "data"
    error: str  # why the context has not responded, or ""
    is_denied: bool  # the error is about the credential of this host
    # The other keys are those of a control plane that has responded.
    operator_ready: bool
    operator_contexts: Sequence[str]  # those that the operator manages
    marked_contexts: Sequence[str]
    marks: Mapping[str, Mapping[str, Any]]  # the entry of each active mark in the record of marks
    marks_error: str  # why the record of marks cannot be read, or ""
    disabled_contexts: Mapping[str, Sequence[str]]  # each Deployment of the operator → the contexts that it skips
    databases: Sequence[str]  # all of the control plane, as namespace/name, if they were asked for
    backups: Mapping[str, str]  # the last backup of each etcd, in words
    unfinished_restores: Sequence[Finding]
    tokens: Mapping[str, Mapping[str, float]]  # missing if the credential may not read them
    seconds_since_renewal: float | None


States = Mapping[str, ContextState]  # by context


@dataclass(frozen=True)
class DatabaseStatus:
    """Hold all that ``status`` has observed of one database."""

    database: Database
    engine: EngineRules
    samples: Sequence[MemberSample]  # including those of members in marked contexts
    phase: str  # the phase of its Cluster, or "" if the control plane does not respond
    marked: Collection[str] = ()  # the marked contexts
    coordinator: str = ""  # the key of its coordinator, if it has one
    findings: Sequence[Finding] = ()  # those that do not follow from the other fields
    expiry: Expiry = field(default_factory=Expiry)  # of its certificates in the control plane, if they were read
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
    def alarms(self) -> list[Finding]:
        """Return a list with a Finding for each reason why the unmarked members refuse writes although they run.

        The engine decides that. Examples are the alarm NOSPACE of an etcd, and a primary of a PostgreSQL that completes
        no commit.
        """
        return self.engine.find_alarms(self.name, self.counted)

    @property
    def can_write(self) -> bool:
        """Return whether an unmarked member is known to work with a quorum, and the engine reports no alarm.

        The result is also False if nothing is known of the members. ``is_unknown`` tells these cases apart.
        """
        return any(sample["linearizable"] for sample in self.counted) and not self.alarms

    @property
    def is_unknown(self) -> bool:
        """Return whether no member is known to work, but the members that have not answered could be a quorum.

        The result is False if there is an alarm, or if all members that could be reached say that they have no quorum.
        """
        if any(each["linearizable"] for each in self.counted) or self.alarms:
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

        ``now`` is in seconds since the epoch. The certificates of marked members do not count, and the result is False
        if no certificate is known.
        """
        times = [self.expiry.get("overdue", 0), *(each.get("overdue", 0) for each in self.counted)]
        return any(0 < each <= now for each in times)

    def find_problems(self, replicas: int) -> list[Finding]:
        """Return a warning for each reason why the unmarked members do not form one healthy database.

        The warnings are findings with the id ``status.members``. Without a sample of an unmarked member, the only one
        says that no members were found. ``replicas`` is the number of members to expect if the Cluster is unknown.
        """
        unavailable = len(self.database.unavailable_members(self.marked))
        lines = ["no members were found"]
        if self.counted:
            lines = self.engine.find_problems(self.counted, self.database.replicas or replicas, unavailable)
        return [Finding("status.members", self.name, line, severity=Severity.WARN) for line in lines]

    def select_findings(self, severity: Severity) -> list[Finding]:
        """Return those ``findings`` that have this severity."""
        return [finding for finding in self.findings if finding.severity == severity]

    def predict(self, domains: Mapping[str, str]) -> QuorumState:
        """Calculate the quorum of the database without its marked members, now and after one more failure.

        ``domains`` maps contexts to their declared failure domains. The coordinator is not considered.
        """
        return calculate_quorum(list_voters(self.database, self.counted), self.marked, domains)


def find_failures(statuses: Sequence[DatabaseStatus], states: States) -> list[str]:
    """Return a short line for each problem that is so bad that somebody must act at once, even at night.

    Those are a database that does not exist, runs twice, is not known to be able to write, or has a finding that is
    a failure. If no cluster responds, that is the only line.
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
    others = [f"{each.name}: {found.message}" for each in statuses for found in each.select_findings(Severity.FAIL)]
    return [f"{name} does not exist" for name in absent] + duplicate + stopped + others


def _list_former(status: DatabaseStatus) -> list[str]:
    """Return the marked contexts in which another database of this name works, such as one that was given up.

    Such a context has a working member with a cluster ID that no working unmarked member has. The list is sorted, and
    is empty if no unmarked member works.
    """
    working = [each for each in status.samples if each["linearizable"] and each["cluster_id"]]
    own_ids = {each["cluster_id"] for each in working if each["context"] not in status.marked}
    return sorted({each["context"] for each in working if own_ids and each["cluster_id"] not in own_ids})


def choose_verdict(statuses: Sequence[DatabaseStatus], failures: Sequence[str], *, is_well: bool) -> str:
    """Return the overall verdict of ``status``: ``well``, ``warning``, ``failure`` or ``unknown``.

    ``failures`` has a line for each failure. Without any, ``is_well`` decides between the first two. The verdict is
    ``unknown`` if each line only says that it is unknown whether a database can write.
    """
    if not failures:
        return "well" if is_well else "warning"
    unknown = [each for each in statuses if each.is_unknown and each.phase != ABSENT]
    return "unknown" if len(unknown) >= len(failures) else "failure"


def list_actions(statuses: Sequence[DatabaseStatus], states: States, late: Sequence[Finding] = ()) -> list[Finding]:
    """Return a finding for each problem of the clusters and databases that needs an action, the most important first.

    ``late`` has a finding for each certificate and token that ``site`` must renew. These come first, unless a cluster
    does not respond and is not marked, because ``site`` refuses to run then. If no cluster responds, the only finding
    says so, and ``late`` is left out.
    """
    if all(state["error"] for state in states.values()):
        cure = "Check the network of this host and your login: kubectl get nodes"
        return [Finding("status.no_cluster", "this host", "no cluster responds", remediation=cure)]
    control = get_control_plane(states)
    marked = control.get("marked_contexts", [])
    unreachable = [name for name, state in states.items() if state["error"] and name not in marked]
    denied = [name for name in unreachable if states[name].get("is_denied")]
    stopped = [status for status in statuses if not status.can_write]
    writable = [status for status in statuses if status.can_write]

    actions = [_report_no_access(name) for name in denied]
    actions += control.get("unfinished_restores", [])
    for status in statuses:
        actions += _check_former(status)
    for status in stopped:
        actions += _diagnose(status, unreachable)
    actions += [_report_no_response(name, states[name]) for name in unreachable if name not in denied]
    for status in stopped + writable:
        actions += status.select_findings(Severity.FAIL)
    for status in writable:
        actions += _diagnose(status, unreachable)
    for status in stopped + writable:
        actions += status.select_findings(Severity.ACT)
    actions += check_control_plane(states)
    return [*actions, *late] if unreachable else [*late, *actions]


def check_control_plane(states: States) -> list[Finding]:
    """Return a finding if the control plane's record of marks cannot be read, and one if its operator is not ready."""
    findings = []
    for name, state in states.items():
        if reason := state.get("marks_error"):
            findings.append(Finding("status.invalid_marks", name, reason, severity=Severity.ACT))
        if state.get("operator_ready") is False:
            cure = "Run failover if a cluster is dead, or else site"
            message = "the operator is not ready"
            findings.append(Finding("status.operator", name, message, "", cure, Severity.ACT, commands.FAILOVER))
    return findings


def _report_no_access(context: str) -> Finding:
    """Return the finding for a cluster that refuses the credential of this host."""
    cure = "Log in again, or check the kubeconfig"
    return Finding("status.no_access", context, "this host has no access to it", "", cure, Severity.ACT)


def _report_no_response(context: str, state: ContextState) -> Finding:
    """Return the finding for a cluster that does not respond and is not marked.

    It advises ``failover`` for a data plane, and a repair or ``replace_control_plane`` for the control plane.
    """
    message = "it does not respond"
    if state["plane"] == "data":
        return advise("status.no_response", context, message, commands.FAILOVER, Severity.ACT)
    cure = "Repair it. If it is gone for good, run replace_control_plane"
    return Finding("status.no_response", context, message, remediation=cure, severity=Severity.ACT)


def _check_former(status: DatabaseStatus) -> list[Finding]:
    """Return a list with one failure if another database of the same name works in marked clusters.

    That shows in a working member there whose cluster ID differs from those of the working unmarked members.
    """
    contexts = _list_former(status)
    if not contexts:
        return []
    message = f"another database of this name works in {', '.join(contexts)}, and may accept writes"
    return [advise("status.duplicate", status.name, message, commands.FAILBACK, Severity.FAIL)]


def _diagnose(status: DatabaseStatus, unreachable: Collection[str]) -> list[Finding]:
    """Return a finding for each problem of one database and its members, with what to do about it.

    The problems are a lost quorum, alarms, members that are broken or have no Pod, and the phase Failed although all
    members work. There is only one finding if the Cluster does not exist, if the credential may not ask a member, or if
    it is unknown whether the database can write. Members in marked contexts are skipped, and those in the contexts
    ``unreachable`` are not reported as missing.
    """
    key = status.name
    database = status.database
    if status.phase == ABSENT:
        return [_report_absence(status)]
    if denied := [each["context"] for each in status.counted if each.get("is_forbidden")]:
        message = f"you may not ask its members in {', '.join(denied)}"
        cure = "Run preflight, which lists the rights"
        return [Finding("status.forbidden", key, message, "", cure, Severity.ACT, commands.PREFLIGHT)]
    if status.is_unknown:
        message = "it is unknown whether it can write, because its members have not answered in time"
        cure = (
            "Try a write with a client, check the load of their nodes, and ask again with a longer "
            "kubeblocks_request_timeout"
        )
        return [Finding("status.unknown", key, message, remediation=cure)]

    findings = []
    working = {each["pod"] for each in status.counted if each["linearizable"]}
    if not working:
        restore = commands.check_restore(key)
        cure = f"Repair its clusters. If most members are lost for good, run {restore}"
        findings.append(Finding("status.cannot_write", key, "it cannot write", remediation=cure, command=restore))
    findings += status.alarms
    findings += [finding for each in status.counted if (finding := _diagnose_member(status, each))]
    known = {*database.unavailable_members([*status.marked, *unreachable]), *(each["pod"] for each in status.counted)}
    for pod in database.pods:
        if pod not in known:
            cure = f"Run failover if a cluster is dead, or else {commands.repair(key)}"
            message = f"{pod} has no Pod"
            findings.append(Finding("status.member_missing", key, message, "", cure, Severity.ACT, commands.FAILOVER))
    if status.phase == "Failed" and working and working == {*database.pods}:
        message = "KubeBlocks shows it as Failed, although all its members work"
        findings.append(advise("status.phase", key, message, commands.SITE, Severity.ACT))
    return findings


def _report_absence(status: DatabaseStatus) -> Finding:
    """Return the failure for a database that the control plane does not have.

    It advises ``replace_control_plane`` if more than one unmarked data plane has members, and otherwise ``site``.
    """
    message = "it does not exist in the control plane"
    if len({each["context"] for each in status.counted}) > 1:
        cure = "It has members, so run replace_control_plane"
        return Finding("status.absent", status.name, message, remediation=cure, command=commands.REPLACE_CONTROL_PLANE)
    cure = "Run site, or check kubeblocks_database"
    return Finding("status.absent", status.name, message, remediation=cure, command=commands.SITE)


def _diagnose_member(status: DatabaseStatus, sample: MemberSample) -> Finding | None:
    """Return a Finding that says what is wrong with one member and what to do, or None if it needs no action.

    A member needs an action if its state is unknown, if it is being evicted, if it is broken, or if its volume is full.
    A member that answers without a quorum only counts as broken while the database can write, or if a playbook has
    left it stopped.
    """
    pod = sample["pod"]
    state = shorten(describe_member(sample))
    report = partial(Finding, subject=status.name, severity=Severity.ACT)
    if sample.get("is_unknown") and not _is_full(sample):
        cure = "Check its log, and the load of its node"
        return report("status.member_unknown", message=f"{pod}: its state is unknown ({state})", remediation=cure)
    if sample.get("is_evicted"):
        return report("status.member_evicted", message=f"{pod}: {EVICTED}")
    is_broken = sample["error"] or sample.get("is_held") or (status.can_write and not sample["linearizable"])
    without_repair = status.database.series.lacks.get(REPAIR)
    if without_repair and is_broken:
        return report("status.member_broken", message=f"{pod}: {state}", remediation=without_repair)
    if not without_repair and (is_broken or _is_full(sample)):
        return _advise_repair(status, sample)
    return None


def _is_full(sample: MemberSample) -> bool:
    """Return whether a member does not work, and its volume has no room for the next file of its log.

    That means less than 64 MiB. The result is False if the free space is unknown.
    """
    return sample.get("free", _FULL) < _FULL and not sample["linearizable"]


def _advise_repair(status: DatabaseStatus, sample: MemberSample) -> Finding:
    """Return the finding for a member that is broken or full, with the form of ``repair`` that it needs.

    It advises a new volume if the volume is full while the database can write. For a Pod that is Pending or
    Terminating, it advises to uncordon the node, or a new volume. Otherwise it advises a plain ``repair``.
    """
    key = status.name
    pod = sample["pod"]
    new_volume = commands.replace_volume(key, pod)
    if _is_full(sample) and status.can_write:
        return Finding("status.volume_full", key, f"{pod}: its volume is full", "", f"Run {new_volume}", Severity.ACT)
    if _is_full(sample):
        return advise("status.volume_full", key, f"{pod}: its volume is full", commands.repair(key), Severity.ACT)
    if sample["phase"] in ("Pending", "Terminating"):
        cure = f"After a drain, uncordon its node. If its node or disk is lost, run {new_volume}"
        return Finding("status.member_broken", key, f"{pod}: {sample['phase']}", "", cure, Severity.ACT)
    message = f"{pod}: {shorten(describe_member(sample))}"
    return advise("status.member_broken", key, message, commands.repair(key), Severity.ACT)


def list_member_warnings(status: DatabaseStatus, replicas: int) -> list[Finding]:
    """Return the engine's warnings about a database's members, and a Finding for each reason why they are not healthy.

    A member that does not respond or is being evicted is left out of these reasons, because ``list_actions`` reports
    it. ``replicas`` is the number of members to expect if the Cluster is unknown.
    """
    repeated = find_missing_members([each for each in status.counted if _diagnose_member(status, each)], 0)
    problems = [finding for finding in status.find_problems(replicas) if finding.message not in repeated]
    return status.engine.find_warnings(status.name, status.samples) + problems


def describe_quorum(
    status: DatabaseStatus, coordinator: DatabaseStatus | None, domains: Mapping[str, str]
) -> tuple[str, bool]:
    """Return a sentence on which failures a database would survive, and whether it can lose any one cluster.

    An example is "2 of 3 members vote: if a or b fails too, writes stop". The quorum of its coordinator counts too.
    ``domains`` maps contexts to failure domains, whose clusters are assumed to fail together. The second value is False
    if it is unknown whether the database can write, or if the counted members contradict ``can_write``.
    """
    if status.is_unknown:
        return "it is unknown how many members work", False
    state = status.predict(domains)
    if coordinator:
        state = add_coordinator(state, coordinator.name, coordinator.predict(domains))
    if (state.verdict == Safety.LOST) == status.can_write:  # members may work although nobody can ask them
        ending = "writes work, but no further cluster may fail" if status.can_write else "no writes are possible"
        return f"{state.counts}: {ending}", False
    return state.message, min([state.spare, *state.spare_after_next.values()]) >= 0


def find_filling_volumes(statuses: Sequence[DatabaseStatus]) -> list[Finding]:
    """Return a warning for each unmarked member whose volume is at least 80 % full.

    A member that has not reported its free space and its capacity is skipped.
    """
    findings = []
    for status in statuses:
        for each in status.counted:
            share = 1 - each["free"] / each["capacity"] if each.get("capacity") and "free" in each else 0
            if share >= _FILLING:
                message = f"the volume of {each['pod']} is {100 * share:.0f} % full"
                cure = f"Raise {status.engine.name}_storage, and run site"
                findings.append(
                    Finding("status.volume_filling", status.name, message, "", cure, Severity.WARN, commands.SITE)
                )
    return findings


def find_expiring(statuses: Sequence[DatabaseStatus], now: float) -> list[Finding]:
    """Return a finding for each database with a certificate that must be renewed.

    It is a failure if a certificate has expired, or has less than a quarter of its life left. It is a warning if a
    certificate expires within ``WARNING_DAYS``. ``now`` is in seconds since the epoch.
    """
    findings = []
    for status in statuses:
        report = partial(Finding, "status.certificate", status.name, command=commands.SITE)
        cure = "Run site, which renews it"
        days = (status.first_expiry - now) / DAY if status.first_expiry else math.inf
        if days <= 0:
            findings.append(report("a certificate has expired", remediation=cure))
        elif status.is_overdue(now):
            message = "a certificate has less than a quarter of its life left"
            findings.append(report(message, remediation=f"{cure}, or says how to change the CA"))
        elif days < WARNING_DAYS:
            findings.append(
                report(f"a certificate expires in {days:.1f} days", remediation=cure, severity=Severity.WARN)
            )
    return findings


def find_shared_leaders(statuses: Sequence[DatabaseStatus]) -> list[Finding]:
    """Return a note for each database whose leader is in the same cluster as the leader of its coordinator.

    The loss of that cluster would stop writes for longer, so the note offers a switchover.
    """
    findings = []
    for own, other in product(statuses, repeat=2):
        if own.coordinator == other.database.key and own.leader and own.leader == other.leader:
            message = (
                f"it has the leaders of {own.name} and {other.name}, so its loss stops writes for some seconds longer"
            )
            move = commands.move_leader(other.name, own.leader)
            findings.append(
                Finding("status.shared_leaders", own.leader, message, "", f"To avoid that: {move}", Severity.INFO, move)
            )
    return findings


def report_undeclared(key: str) -> Finding:
    """Return the note for a database of the control plane that is not in the inventory."""
    message = "it is not in the inventory, so site neither changes nor deletes it"
    cure = f"Add it, or run {commands.delete_database(key)}"
    return Finding("status.not_in_inventory", key, message, remediation=cure, severity=Severity.INFO)


def get_control_plane(states: States) -> ContextState:
    """Return the state of the control plane, or an empty dictionary if the control plane does not respond."""
    for state in states.values():
        if state["plane"] == "control" and not state["error"]:
            return state
    return {}


def is_leader(sample: MemberSample) -> bool:
    """Return whether a member works with a quorum and reports itself as the leader."""
    return sample["linearizable"] and sample["member_id"] == sample["leader_id"]


def describe_member(sample: MemberSample) -> str:
    """Return a member's state in a few words, such as ``leader``, ``follower`` or ``no quorum``.

    A ``role`` in the sample is used instead of these, and ``, being evicted`` may follow. For a sample with an error,
    the result is its ``phase``.
    """
    if sample["error"]:
        return sample["phase"]
    role = sample.get("role") or (
        "leader" if is_leader(sample) else "follower" if sample["linearizable"] else "no quorum"
    )
    return f"{role}, being evicted" if sample.get("is_evicted") else role
