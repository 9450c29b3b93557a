# Private to this collection.
"""Decide why a member of a PostgreSQL needs a new Pod, and whether it may lose its data.

The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._guard.election.election import EMPTY, MEMBERS, STOPPED, WARM
from ..._guard.election.health import MAX_LAG
from ..._guard.places import DEFINITION_VARIABLE
from ..._guard.report import MemberReport
from ..._kube.ownership import is_being_deleted
from ..._kubeblocks.rules.members import MemberSample, get_pod_phase
from ..._kubeblocks.rules.roll import RollMember, RollView
from .members import BAD_SOURCE, Report, find_member_problems
from .parameters import LOADED, Differences, Setting, compare, get_memory, select_too_large
from .settings import POSTGRESQL, get_parameters
from .setup import Setup
from .status import find_dangers

READ_SETTINGS = f"""
SELECT (jsonb_object_agg(lower(name), jsonb_build_array(
    reset_val, context, source, coalesce(sourcefile, ''), pending_restart))
  || jsonb_build_object('{LOADED}', jsonb_build_array(current_setting('{LOADED}', true), '', '', '', false)))::text
FROM pg_settings
"""  # noqa: S608 - constants
_ROOM = 0.25  # of a volume must be free before a member that has used its reserve may write again


def parse_settings(answer: MemberReport) -> dict[str, Setting]:
    """Return the parameters that a server runs with, by name, from its answer to READ_SETTINGS.

    The result is empty if the server has not answered that query, or if its answer is invalid.
    """
    try:
        rows = json.loads(answer.answers["settings"]).items()
        return {
            name: Setting(str(value), str(context), str(source), str(file), bool(is_pending))
            for name, (value, context, source, file, is_pending) in rows
            if re.fullmatch(r"[\w.]{1,99}", name)
        }
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return {}


@dataclass(frozen=True)
class ObservedMember:
    """Describe one member of a PostgreSQL with its Pod, its volume claim and all that it has answered."""

    pod: str
    body: Mapping[str, Any] | None = None  # The Pod, or None if it does not exist.
    claim: Mapping[str, Any] | None = None  # The PersistentVolumeClaim, or None if it does not exist.
    sample: MemberSample | None = None  # None without a Pod.
    report: Report | None = None  # None if the member does not respond.
    settings: Mapping[str, Setting] = field(default_factory=dict)  # From pg_settings. Empty unless the server runs.
    # Role → verifier, from pg_authid. Empty unless the server runs.
    roles: Mapping[str, str] = field(default_factory=dict, repr=False)
    # Neither Patroni nor PostgreSQL runs or may start. The guard need not answer for this.
    is_kept_stopped: bool = False
    is_refused: bool = False  # Patroni has just exited.
    segment: str = ""  # The WAL file that the server replays or waits for.

    @property
    def uid(self) -> str:
        """Return the UID of the member's Pod, or an empty string if the Pod is missing or is being deleted."""
        return "" if not self.body or is_being_deleted(self.body) else self.body["metadata"]["uid"]

    @property
    def has_container(self) -> bool:
        """Return whether the container of PostgreSQL runs, which it can also do in a Pod that is being evicted."""
        return self.is_evicted or (self.body is not None and get_pod_phase(self.body, POSTGRESQL) == "Running")

    @property
    def container_status(self) -> Mapping[str, Any]:
        """Return the Pod's ContainerStatus for the container of PostgreSQL, which is empty if there is none."""
        statuses = self.body["status"].get("containerStatuses", []) if self.body else []
        return next((each for each in statuses if each["name"] == POSTGRESQL), {})

    @property
    def is_started(self) -> bool:
        """Return whether the status of the Pod says that the container of PostgreSQL runs, also during a deletion."""
        return "running" in self.container_status.get("state", {})

    @property
    def has_exited(self) -> bool:
        """Return whether the container of PostgreSQL has run in the present Pod, and does not run now.

        It does not matter why the container has not started again, or whether the Pod is being deleted.
        """
        has_run = any("terminated" in self.container_status.get(key, {}) for key in ("state", "lastState"))
        return has_run and not self.is_started

    @property
    def is_evicted(self) -> bool:
        """Return whether the member's Pod is being deleted while the member still answers."""
        return self.sample is not None and self.sample.get("is_evicted", False)

    @property
    def role(self) -> str:
        """Return the role that the member's guard reports, or an empty string if the guard does not respond."""
        return self.report.guard.role if self.report and self.report.guard else ""

    @property
    def is_down(self) -> bool:
        """Return whether the member has a Pod, but its server is known not to run.

        That is so if the container does not run, or if the guard reports no data or a stopped server. A member that
        merely does not answer is not down, because it may well run.
        """
        is_waiting = self.role == EMPTY or (self.role == STOPPED and not self.settings)
        return self.body is not None and not self.is_healthy and (not self.has_container or is_waiting)

    @property
    def is_healthy(self) -> bool:
        """Return whether the member is the primary or a replica that has caught up, and its guard responds."""
        return self.report is not None and self.report.is_healthy and self.report.guard is not None

    @property
    def is_primary(self) -> bool:
        """Return whether the member's Patroni reports it as a running primary.

        The result is False if the member does not respond. The member need not have the leader key.
        """
        return self.report is not None and self.report.is_primary

    @property
    def has_room(self) -> bool:
        """Return whether more than a quarter of the member's volume is known to be free."""
        return self.sample is not None and self.sample.get("free", 0) > _ROOM * self.sample.get("capacity", 0)

    @property
    def image(self) -> str:
        """Return the image of PostgreSQL in the member's Pod, or an empty string without a Pod."""
        return str(_get_container(self.body["spec"]).get("image", "")) if self.body else ""

    def is_too_small(self, setup: Setup) -> bool:
        """Return whether the member's present Pod lacks the memory for the parameters of this setup.

        That is so if one parameter, such as ``shared_buffers``, needs more than three quarters of the memory. The
        result is False without a Pod, and if the Pod has neither a limit nor a request for memory.
        """
        resources = _get_container(self.body["spec"]).get("resources", {}) if self.body else {}
        return bool(select_too_large(setup.all_parameters, get_memory(resources)))

    def has_loaded(self, setup: Setup) -> bool:
        """Return whether the member's server has read the parameters of this setup.

        Some of the parameters may still wait for a restart. The result is False if the server has not answered.
        """
        return LOADED in self.settings and self.settings[LOADED].value == setup.all_parameters[LOADED]

    def compare(self, setup: Setup) -> Differences:
        """Return how the parameters that the server runs with differ from those of this setup.

        The result names the parameters that wait for a ``restart``, those of them that are ``lowered`` limits, and
        those that are ``overridden``, as by ALTER SYSTEM. There are no differences if the server has not answered.
        """
        return compare(setup.values, self.settings) if self.settings else Differences()


@dataclass(frozen=True)
class Members:
    """Describe the members of one PostgreSQL as they were read at one time."""

    by_pod: Mapping[str, ObservedMember]
    unreachable: Sequence[str] = ()  # A line for each cluster that does not respond.
    marked: Sequence[str] = ()  # The marked contexts. Their members were not asked, and are not in by_pod.

    @property
    def samples(self) -> list[MemberSample]:
        """Return the samples of the members that have a Pod."""
        return [each.sample for each in self.by_pod.values() if each.sample]

    @property
    def reports(self) -> dict[str, Report]:
        """Return the reports of the members that respond, by Pod."""
        return {pod: each.report for pod, each in self.by_pod.items() if each.report}

    @property
    def unanswered(self) -> list[str]:
        """Return the names of the members whose servers may run, but have not answered the queries."""
        running = [each for each in self.by_pod.values() if each.has_container and not each.is_down]
        return [each.pod for each in running if not (each.report and each.report.has_server_answered)]

    @property
    def primary(self) -> ObservedMember | None:
        """Return the member that is a healthy primary, or None if there is none."""
        return next((each for each in self.by_pod.values() if each.is_primary and each.is_healthy), None)

    @property
    def is_paused(self) -> bool:
        """Return whether any member reports that Patroni is paused, which is False if no member responds."""
        return any(each.settings.get("pause") for each in self.reports.values())

    @property
    def is_waiting_for_transaction(self) -> bool:
        """Return whether the only unhealthy members are replicas that a transaction of a team may hold up.

        A transaction on the primary can keep a replica from answering queries, and a transaction on a replica can make
        that replica lag. The result is False without a primary, and if all members are healthy.
        """
        unhealthy = [each for each in self.by_pod.values() if not each.is_healthy]
        lagging = {pod for pod, each in self.reports.items() if each.is_streaming and each.lag > MAX_LAG}
        return bool(self.primary and unhealthy) and all(each.role == WARM or each.pod in lagging for each in unhealthy)

    def is_confirming(self, pod: str) -> bool:
        """Return whether any member reports that the member ``pod`` confirms its commits."""
        return any(pod in each.confirming for each in self.reports.values())

    def list_writable(self) -> list[str]:
        """Return the names of the read-only members that may write again, with the primary last.

        The list is empty unless more than a quarter of the volume is known to be free in each member outside marked
        clusters.
        """
        if not all(each.has_room for each in self.by_pod.values()):
            return []
        reports = sorted(self.reports.values(), key=lambda each: each.is_primary)
        return [each.pod for each in reports if each.is_read_only]

    def find_problems(self) -> list[str]:
        """Return a line for each reason why the members outside marked clusters are not one healthy database.

        The list is empty if there is one primary, and each other member could take its place. No member is asked again.
        """
        return find_member_problems(self.samples, MEMBERS, len(self.marked))


def _get_container(pod_spec: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the container of PostgreSQL in a Pod spec, or an empty dictionary if there is none.

    It is found by its name, because a service mesh may have put a container of its own before it.
    """
    return next((each for each in pod_spec["containers"] if each["name"] == POSTGRESQL), {})


def get_definition(pod_spec: Mapping[str, Any]) -> str:
    """Return the name of the ComponentDefinition from which a Pod or a template of Pods was made.

    The name is in an environment variable of the container. The result is empty if that variable is missing.
    """
    variables = _get_container(pod_spec).get("env") or []
    return next((str(each.get("value")) for each in variables if each["name"] == DEFINITION_VARIABLE), "")


def must_delay_parameters(members: Members, setup: Setup) -> bool:
    """Return whether the parameters of this setup must wait until the replicas have Pods with more memory.

    Patroni gives parameters to all members at once. So parameters that are too large for the Pod of a member wait until
    both replicas run with enough memory.
    """
    replicas = [each for each in members.by_pod.values() if not each.is_primary]
    has_small = any(each.is_too_small(setup) for each in members.by_pod.values())
    return has_small and any(each.is_too_small(setup) or not each.has_container for each in replicas)


def list_restart_parameters(member: ObservedMember, members: Members, setup: Setup) -> list[str]:
    """Return the names of the parameters that a restart of this member would apply now.

    A standby takes a lower limit, such as ``max_connections``, only after the primary has, so such limits are left out
    until then. The list is empty while the parameters are delayed.
    """
    if must_delay_parameters(members, setup):
        return []
    primary = members.primary
    later = primary.compare(setup).lowered if primary and primary.pod != member.pod else []
    return [name for name in member.compare(setup).restart if name not in later]


def predict_reason(member: ObservedMember, setup: Setup) -> str:
    """Predict for check mode why a member will need a restart once it has read the new parameters.

    Returns a phrase such as ``a restart for max_connections``, or an empty string if no restart will be needed. The
    order in which the members restart is ignored.
    """
    present = get_parameters(member.report.settings) if member.report else {}
    fixed = {name for name, each in member.settings.items() if each.context == "postmaster"}
    removed = fixed & present.keys() - setup.all_parameters.keys()
    return _describe_restart(sorted({*member.compare(setup).restart, *removed}))


def _describe_restart(names: Sequence[str]) -> str:
    """Return the phrase ``a restart for …`` with these parameters, or an empty string if there are none."""
    return f"a restart for {', '.join(names)}" if names else ""


def find_reason(member: ObservedMember, members: Members, setup: Setup, definition: str) -> str:
    """Return why a member needs a new Pod, or an empty string if it needs none.

    The reason is a phrase such as ``another image``. Either the Pod was not made from the ComponentDefinition named
    ``definition``, or parameters wait for a restart.
    """
    if member.body and get_definition(member.body["spec"]) != definition:
        return "other settings or programs" if member.image == setup.image else "another image"
    return _describe_restart(list_restart_parameters(member, members, setup))


def make_view(members: Members, reasons: Mapping[str, str], obstacles: Sequence[str] = ()) -> RollView:
    """Return the state of the members in the form from which a roll chooses its next step.

    ``reasons`` says, by Pod, why a member must be replaced, and ``obstacles`` says why no member can get a new Pod now.
    While any member has a reason, the roll also waits if commits could be lost, if no failover is possible, or if a
    member does not reach the coordinator.
    """
    rolled = [
        RollMember(pod, each.uid, reasons.get(pod, ""), each.is_healthy, each.is_down, each.is_primary)
        for pod, each in members.by_pod.items()
    ]
    problems = members.find_problems()
    if not problems and any(reasons.values()):
        problems = [finding.message for finding in find_dangers("", members.samples)]
        problems += [f"{pod} does not reach etcd" for pod, each in members.reports.items() if not each.settings]
    return RollView(rolled, problems, members.marked, members.unreachable, obstacles)


def find_home_obstacle(members: Members, pod: str, *, is_cordoned: bool, is_moved_away: bool) -> str:
    """Return why the primary should not move to the member ``pod`` now, or an empty string if it should.

    ``is_cordoned`` says that the node of that member is cordoned. ``is_moved_away`` says that a person has moved the
    primary away from its home with a switchover. Both are obstacles, and so are a marked cluster, a paused Patroni, a
    missing primary, and a member that has not caught up. Only the first obstacle is returned.
    """
    member = members.by_pod.get(pod)
    obstacles = {
        "switchover has moved it away": is_moved_away,
        "this cluster is marked as unavailable": member is None,
        f"the node of {pod} is cordoned": is_cordoned,
        "Patroni is paused": members.is_paused,
        "there is no primary": members.primary is None,
        f"{pod} has not caught up": not (member and member.is_healthy),
    }
    return next((text for text, is_true in obstacles.items() if is_true), "")


def is_stopped(members: Members, pod: str) -> bool:
    """Return whether this member is known to be stopped, so that it can confirm no commit.

    A member is stopped if PostgreSQL is kept from starting, or if its container does not run. A Pod that is being
    deleted runs for a while, and the status of a Pod can be old. So the primary must not list the member as confirming
    either.
    """
    member = members.by_pod[pod]
    if members.is_confirming(pod):
        return False
    return member.is_kept_stopped or not member.is_started


def may_have_run(before: ObservedMember, now: ObservedMember) -> bool:
    """Return whether the server of a member may have run between two readings, in the first of which it was stopped.

    Only the Pod of ``now`` is used. A member that is kept stopped stays so for as long as it has the same Pod. Any
    other member may have run if its container has started since.
    """
    if now.body is None or not (now.is_started or now.has_exited):
        return False
    if before.body is None or before.body["metadata"]["uid"] != now.body["metadata"]["uid"]:
        return True
    if before.is_kept_stopped:
        return False
    has_restarted = before.container_status.get("restartCount") != now.container_status.get("restartCount")
    return now.is_started or has_restarted or not before.has_exited


def find_data_obstacle(
    pod: str, earlier: Mapping[str, Report], now: Mapping[str, Report], accepted: Collection[str] = ()
) -> str:
    """Return why the member ``pod`` must keep its data, or an empty string if the others have all its commits.

    The others have them if one is the elected primary, without damaged pages, and the other has replayed what that
    primary had in ``earlier``. The primary alone is enough if it has gone on alone, or if ``accepted`` has the id from
    ``offer_one_copy``. ``earlier`` and ``now`` are reports by Pod, and the earlier ones must have been read after the
    member had stopped.

    This is safe because the primary of the latest vote has all commits, and there is no later vote without one of the
    two other members.
    """
    others = [each for name, each in now.items() if name != pod and each.guard]
    primary = next((each for each in others if each.is_primary and each.is_healthy), None)
    if primary is None or primary.guard is None or primary.guard.number != primary.timeline:
        return "neither of the others is an elected primary"
    votes = [each.guard.number or 0 for each in now.values() if each.guard]
    before = earlier.get(primary.pod)
    if max(votes) > primary.timeline or not (before and before.is_primary and before.timeline == primary.timeline):
        return "the primary has just changed"
    if not primary.has_server_answered:
        return "the primary does not say whether its pages are intact"
    if primary.has_bad_pages:
        return BAD_SOURCE
    if primary.guard.is_alone or offer_one_copy(pod, now) in {*accepted} - {""}:
        return ""  # a person has given up the third member, too
    return _find_replica_obstacle(primary, others, before.lsn)


def choose_earlier_reports(earlier: dict[str, Report], now: dict[str, Report]) -> dict[str, Report]:
    """Return ``earlier`` if it has a WAL position of each primary in ``now`` on the same timeline, or else ``now``.

    Both arguments are reports by Pod, and ``find_data_obstacle`` compares the next reports with the result. The first
    position of the present primary is kept, because under load a replica never has the latest one. If the primary has
    answered too late, or is another member now, a later position takes its place.
    """
    known = {(each.pod, each.timeline) for each in earlier.values() if each.is_primary and each.lsn}
    primaries = {(each.pod, each.timeline) for each in now.values() if each.is_primary}
    return earlier if primaries <= known else now


def offer_one_copy(pod: str, reports: Mapping[str, Report]) -> str:
    """Return the id of the risk of deleting the data of ``pod`` while only the primary has all commits, or "".

    A person may accept this risk if the third member is broken or lost. The result is empty if no other member is the
    primary, if a replica confirms commits, if the third member copies or is kept stopped by a playbook, and if the
    primary may have damaged pages. It is also empty unless the vote of a second member shows that no later primary was
    elected.
    """
    primary = next((each for name, each in reports.items() if name != pod and each.is_primary), None)
    third = next((each for name, each in reports.items() if name != pod and each is not primary), None)
    votes = [each.guard.number for each in reports.values() if each.guard and each is not primary]
    if not primary or primary.timeline not in votes or primary.confirming or primary.has_bad_pages:
        return ""
    if not primary.has_server_answered:
        return ""
    may_return = third is not None and (third.is_held or (third.guard is not None and third.guard.role == EMPTY))
    return "" if may_return else f"postgresql.one_copy={pod}.{primary.timeline}"


def _find_replica_obstacle(primary: Report, others: Sequence[Report], lsn: int) -> str:
    """Return why the third member lacks the primary's WAL up to ``lsn``, or an empty string if it has it.

    ``others`` are the reports without that of the member whose data is to be deleted. The third member must stream from
    the primary, confirm its commits, have its timeline and vote, and have replayed up to ``lsn``, which must not be 0.
    """
    replica = next((each for each in others if each.pod in primary.confirming and each.is_streaming), None)
    if replica is None or replica.guard is None:
        return f"the third member does not stream from {primary.pod}"
    if (replica.system_id, replica.timeline, replica.guard.number) != (primary.system_id, *[primary.timeline] * 2):
        return f"{replica.pod} does not follow {primary.pod} yet"
    if not 0 < lsn <= replica.lsn:
        return f"{replica.pod} does not have all commits yet"
    return ""
