# Private to this collection.
"""Replace the members of a PostgreSQL one after the other, until all run as its setup says."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import restrict_to
from .._kube.ownership import is_being_deleted
from .._kube.reading import end_reading
from .._kube.wait import wait_until
from .._kubeblocks.roll import Roll, get_pod_path
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.members import has_finalizer
from .._kubeblocks.rules.roll import Action, RollMember, RollView, Step
from .._kubeblocks.volumes import Volumes, get_owner_path, is_smaller, remove_finalizer
from .._module import Module
from .._spec.postgresql import PostgresqlSpec
from .leader import Switchover
from .members import read_members
from .patroni import change_volume, dismiss, make_checkpoint, release, send
from .rules.changes import (
    Members,
    ObservedMember,
    find_reason,
    get_definition,
    make_view,
    must_delay_parameters,
    predict_reason,
)
from .rules.settings import POSTGRESQL, list_replacements, make_patch
from .rules.setup import get_setup

_REQUEST_PODS = "let the operator create the Pods and claims that are missing"
_SUCCESSOR_SECONDS = 10.0
_PRIMARY_SECONDS = 60.0
_RELOAD_SECONDS = 8.0  # in which Patroni passes new parameters on by itself


class Start(NamedTuple):
    """Describe a step that starts a member which an earlier run has left stopped."""

    pod: str
    text: str
    carry_out: Callable[[], object]


class MemberRoll(Roll):
    """Roll the members of a PostgreSQL, and replace those for which a subclass gives a reason.

    This class itself gives no reasons, so it only waits until all members work. ``members`` has the members as they
    were last read. ``steps`` has a line for each thing that the roll has done besides replacing members.
    """

    def __init__(
        self, module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any], lock: Callable[[], object]
    ) -> None:
        super().__init__(module, parse_database(cluster, POSTGRESQL), clients, lock)
        self.control = module.client()
        self.setup = get_setup(cluster)
        self.members = Members({})
        self.cluster = cluster
        self.steps: list[str] = []

    @property
    def volumes(self) -> Volumes:
        """Return the object that enlarges and replaces the members' volumes, with the size from the setup."""
        return Volumes(self.module, self.control, self.clients, self.database, self.setup.storage)

    def find_reason(self, member: ObservedMember) -> str:
        """Return an empty string, which means that this member need not be replaced.

        This is only the default. A subclass overrides this method to return why a member must be replaced.
        """
        return ""

    def find_obstacles(self) -> list[str]:
        """Return an empty list, which means that nothing keeps a member from getting a new Pod now.

        This is only the default. A subclass overrides this method to return a line for each obstacle. The method is
        only called while a member has a reason to be replaced.
        """
        return []

    def read(self) -> Members:
        """Read all members again, keep them in ``members``, and return them."""
        self.members = read_members(self.clients, self.database)
        return self.members

    def await_primary(self, purpose: str) -> ObservedMember:
        """Return the healthy primary once its server has named its roles and slots, and wait up to a minute for that.

        The last reading in ``members`` is used if it has such a primary. Otherwise the members are read again and
        again. ``purpose`` completes the words "cannot ..." in the ModuleError that is raised after the minute.
        """
        end = time.monotonic() + _PRIMARY_SECONDS
        while not ((primary := self.members.primary) and primary.roles and primary.pod not in self.members.unanswered):
            if time.monotonic() > end:
                raise ModuleError(f"{self.database.key}: cannot {purpose}: no primary answers. Check its log.")
            end_reading()
            time.sleep(1)
            self.read()
        return primary

    def list_outdated(self) -> list[RollMember]:
        """Return the members that had a reason to be replaced when they were last read, with the primary last."""
        return sorted((each for each in self._make_view().members if each.reason), key=lambda each: each.is_leader)

    def observe(self) -> RollView:
        """Read the members, make the corrections that need no new Pod, and return the view for the next step.

        The corrections are those of ``adjust``, and an ApiError in them is ignored. Raises ModuleError if a member must
        be replaced while Patroni is paused.
        """
        self.read()
        with suppress(ApiError):  # the view says what is wrong, and the next round tries again
            self.adjust()
        view = self._make_view()
        if not any(each.reason for each in view.members):
            return view
        self.require_unpaused()
        return replace(view, obstacles=self.find_obstacles())

    def _make_view(self) -> RollView:
        """Return the view of the members as they were last read, each with its reason to be replaced."""
        return make_view(self.members, {pod: self.find_reason(each) for pod, each in self.members.by_pod.items()})

    def adjust(self) -> None:
        """Start the members that a killed run has left stopped, and ask the operator for missing claims and Pods.

        These corrections replace no Pod. They take the Lease, and are added to ``steps``.
        """
        for start in self.list_starts():
            self.lock()  # without the Lease, the run that has stopped the member could still be at work
            start.carry_out()
            self.steps.append(start.text)
        members = self.members.by_pod.values()
        has_smaller = any(is_smaller(each.claim, self.setup.storage) for each in members)
        is_missing = any(each.claim is None if each.body else has_smaller for each in members)
        if is_missing and not self.members.unreachable:
            self.lock()
            self.volumes.request_pods()
            if _REQUEST_PODS not in self.steps:
                self.steps.append(_REQUEST_PODS)

    def list_starts(self) -> list[Start]:
        """Return the steps that start the members which an earlier run has left stopped. Nothing is changed here."""
        starts = []
        for pod, member in self.members.by_pod.items():
            if member.report and member.report.is_held and member.uid:
                action = partial(release, self.get_client(pod), self.database.namespace, pod)
                starts.append(Start(pod, f"start {pod}, which an earlier run has stopped", action))
            if member.body and has_finalizer(member.body["metadata"]):
                action = partial(remove_finalizer, self.get_client(pod), member.body["metadata"])
                starts.append(Start(pod, f"remove the finalizer that an earlier run has left on {pod}", action))
        return starts

    def move_leader(self, member: RollMember) -> None:
        """Move the primary away from this member by a switchover.

        Raises ApiError if the switchover fails, and ModuleError if no other member can take over.
        """
        self.module.display(f"{self.database.key}: move the primary away from {self.describe(member)}")
        move = Switchover(self.clients, self.database, avoided=[self.database.get_context(member.pod)])
        choice = move.choose()
        if choice.problem:
            raise ModuleError(f"{self.database.key}: cannot move the primary: {choice.problem}. Run again later.")
        move.apply(choice)

    def replace(self, member: RollMember) -> None:
        """Delete the Pod of a member without waiting for its turn, and wait briefly for the new Pod.

        Raises ModuleError if the member's volume claim is being deleted, because the volume would go with the Pod.
        """
        found = self.members.by_pod[member.pod]
        if is_doomed(found):
            raise ModuleError(
                f"{member.pod}: will not replace its Pod, because its volume is being deleted and would go with it. "
                f"Run repair -e kubeblocks_database={self.database.key} -e repair_new_volumes={member.pod}"
            )
        if found.has_container:
            dismiss(self.get_client(member.pod), self.database.namespace, member.pod)
        super().replace(member)
        self._await_successor(member)

    def _await_successor(self, member: RollMember) -> None:
        """Wait up to ten seconds for the new Pod of a member to run, and raise no error if it does not.

        This only reads the Pod, which costs far less than a command in each member.
        """
        client = self.get_client(member.pod)
        path = get_pod_path(self.database, member.pod)

        def find_missing() -> list[str]:
            now = ObservedMember(member.pod, client.get(path))
            return [] if now.uid not in ("", member.uid) and now.has_container else [f"{member.pod} gets its new Pod"]

        with suppress(ApiError):  # the next view says what is wrong
            wait_until(find_missing, _SUCCESSOR_SECONDS, self.module.display, subject=self.database.key, pause=0.5)

    def require_unpaused(self) -> None:
        """Raise ModuleError if Patroni is paused, because it would not start a member again after a restart."""
        if self.members.is_paused:
            raise ModuleError(
                f"{self.database.key}: cannot restart a member: Patroni is paused, and would not start it again. Run "
                "patronictl resume in a member, and run again."
            )

    def allow_writes(self) -> list[str]:
        """Restart the members that full volumes have made read-only, once all volumes have room again.

        Each member gets a new reserve on its volume, and the primary comes last. That takes no new Pod, so a cluster
        may be marked. After each restart, ``run`` waits until all members work. Returns the names of the members that
        were restarted, or would be in check mode. Raises ApiError and ModuleError.
        """
        pods = self.members.list_writable()
        namespace = self.database.namespace
        if self.module.check_mode:
            return pods
        for pod in pods:
            self.lock()
            self.module.display(f"{self.database.key}: restart {pod}: its volume has room again")
            change_volume(self.get_client(pod), namespace, pod, "renew-reserve")
            problem = self.restart_server(pod)
            self.run()
            report = self.members.reports[pod]
            if problem and (report.is_read_only or not report.has_server_answered):
                raise problem
        return pods

    def restart_server(self, pod: str) -> ApiError | None:
        """Ask Patroni to restart the server of a member in its Pod, and return the error of that request, if any.

        The error does not show that the restart has failed: Patroni answers only when the server has started, and that
        can take longer than the request may. So the caller must wait until the members work, and raise the error only
        if this member still needs its restart then.
        """
        try:
            send(self.get_client(pod), self.database.namespace, pod, "POST restart", {})
        except ApiError as problem:
            return problem
        return None


def is_doomed(member: ObservedMember) -> bool:
    """Return whether a member's volume claim has been deleted, so that only its Pod still keeps the volume."""
    return member.claim is not None and is_being_deleted(member.claim)


class SetupRoll(MemberRoll):
    """Give Patroni the parameters of the setup, and replace the members that need a new Pod or a restart for it."""

    module: Module[PostgresqlSpec]

    def __init__(
        self,
        module: Module[PostgresqlSpec],
        clients: Mapping[str, Client],
        cluster: Mapping[str, Any],
        lock: Callable[[], object],
    ) -> None:
        super().__init__(module, clients, cluster, lock)
        # A reading of the members that was just made, so that a run without changes reads them only once.
        self.known: Members | None = None
        # The UIDs of the Pods that get a successor if they do not run, because their settings have changed.
        self.retried: set[str] = set()
        self.patches: list[dict[str, Any]] = []  # of Patroni's configuration, for --diff
        self._reloaded, self._patched = time.monotonic(), float("-inf")

    def read(self) -> Members:
        """Return the members and keep them in ``members``: from ``known`` if that is set, or else read again.

        ``known`` is a reading that the caller has just made. It is cleared, so that it serves only once.
        """
        self.members = self.known or super().read()
        self.known = None
        return self.members

    def find_reason(self, member: ObservedMember) -> str:
        """Return why a member needs a new Pod for this setup, or an empty string if it needs none.

        The reasons are a Pod of another ComponentDefinition, parameters that wait for a restart, and a Pod in
        ``retried`` whose server does not run. Check mode also predicts the restarts for parameters that the member has
        not got yet.
        """
        reason = find_reason(member, self.members, self.setup, self.database.definition)
        if self.module.check_mode:
            reason = reason or predict_reason(member, self.setup)
        return reason or ("it does not run" if member.is_down and member.uid in self.retried else "")

    def find_obstacles(self) -> list[str]:
        """Return a list with one obstacle until the InstanceSet makes Pods from the new ComponentDefinition.

        The list is empty once the operator has updated the InstanceSet. If the InstanceSet cannot be read, that error
        is the obstacle.
        """
        try:
            workload = self.control.get(get_owner_path(self.database, "InstanceSet"))
        except ApiError as problem:
            return [str(problem)]
        is_known = workload and get_definition(workload["spec"]["template"]["spec"]) == self.database.definition
        return [] if is_known else ["the operator has not processed the new definition"]

    def observe(self) -> RollView:
        """Read the members, make the corrections of ``adjust``, and return the view for the next step of the roll.

        The corrections replace no Pod, and include giving the parameters to Patroni. Raises ModuleError if a member
        must be replaced while Patroni is paused.

        In this view, a member that has not read its parameters is a problem. So no member that works is replaced before
        all have read the parameters, or the order could be wrong. That does not hold while the parameters wait for Pods
        with more memory.
        """
        view = super().observe()
        if must_delay_parameters(self.members, self.setup):
            return view
        unread = [pod for pod, member in self.members.by_pod.items() if not self._has_read(member)]
        return replace(view, problems=view.problems or [f"{pod} has not read its parameters" for pod in unread])

    def _has_read(self, member: ObservedMember) -> bool:
        """Return whether a member's server has read the parameters of the setup.

        If a patch only takes back what somebody has changed in Patroni, the server had loaded the same parameters
        before. So for 16 seconds after a patch, its Patroni must also have the new settings, and no parameter may be
        overridden.
        """
        is_early = time.monotonic() - self._patched < 2 * _RELOAD_SECONDS
        seen = member.report.settings if member.report else {}
        is_behind = member.compare(self.setup).overridden or (seen and make_patch(seen, self.setup.settings))
        return member.has_loaded(self.setup) and not (is_early and is_behind)

    def adjust(self) -> None:
        """Give the parameters of the setup to Patroni, and tell each server that has not read them to reload.

        The parameters are held back while they wait for Pods with more memory. In any case, this first starts the
        members that a killed run has left stopped, and asks the operator for missing claims and Pods. No Pod is
        replaced.
        """
        super().adjust()
        if must_delay_parameters(self.members, self.setup):
            return
        self.apply_settings()
        if time.monotonic() - self._reloaded > _RELOAD_SECONDS:
            self._reloaded = time.monotonic()
            # Patroni does not pass on what it has got while PostgreSQL was starting.
            for pod, member in self.members.by_pod.items():
                if member.settings and not member.has_loaded(self.setup):
                    end_reading()
                    send(self.get_client(pod), self.database.namespace, pod, "POST reload", {})

    def apply_settings(self) -> None:
        """Replace Patroni's dynamic configuration with that of the setup, if the two differ.

        The keys ``pause`` and ``slots`` stay as they are, and check mode sends nothing. The request goes to one member,
        and reaches all others through the coordinator. The first difference is kept in ``patches``, also in check mode.
        Nothing happens if no member reaches the coordinator. Raises ApiError.
        """
        report = next((each for each in self.members.reports.values() if each.settings), None)
        if report and (patch := make_patch(report.settings, self.setup.settings)):
            if not self.module.check_mode:
                for body in list_replacements(report.settings, self.setup.settings):
                    self.lock()
                    send(self.get_client(report.pod), self.database.namespace, report.pod, "PUT config", body)
            self.patches = self.patches or [{"before": restrict_to(report.settings, patch), "after": patch}]
            self._reloaded = self._patched = time.monotonic()

    def move_leader(self, member: RollMember) -> None:
        """Move the primary away from this member, or restart it in place if a limit is being lowered.

        A lower limit, such as ``max_connections``, can only begin on the primary. As a standby, the member would have
        to keep the higher one. A checkpoint precedes the restart and can take minutes. If a member fails or takes over
        in that time, the restart waits until the database is healthy, or is left to a later step of the roll.
        """
        primary = self.members.by_pod[member.pod]
        if not primary.compare(self.setup).lowered:
            super().move_leader(member)
            return
        step = Step(Action.MOVE_LEADER, member)
        try:
            make_checkpoint(self.get_client(member.pod), self.database.namespace, member.pod)
        except ApiError:
            if self.await_step() == step:
                raise
            return
        if self.await_step() != step:
            return
        self.module.display(f"{self.database.key}: restart the primary {self.describe(member)}")
        problem = self.restart_server(member.pod)
        if problem and self.await_step() == step:
            raise problem
        self.replaced.append(member.pod)

    def require_parameters(self) -> None:
        """Raise ModuleError if a parameter is overridden in a member, or if no member reaches the coordinator.

        The members are taken as they were last read, and one whose server has not answered is skipped.
        """
        if not any(each.settings for each in self.members.reports.values()):
            raise ModuleError(
                f"{self.database.key}: cannot compare its parameters: no member reaches {self.setup.etcd}. Run status, "
                "and run again when that works."
            )
        lines = [
            f"{name} in {pod}: {why}."
            for pod, member in self.members.by_pod.items()
            for name, why in member.compare(self.setup).overridden.items()
        ]
        if lines:
            raise ModuleError("\n  ".join([f"{self.database.key}: these parameters are not in effect:", *lines]))
