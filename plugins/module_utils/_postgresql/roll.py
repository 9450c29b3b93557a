# Private to this collection.
"""Replaces the members of a PostgreSQL until all run as its setup says."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import restrict_to
from .._kube.wait import wait_until
from .._kubeblocks.roll import Roll, get_pod_path
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.roll import RollMember, RollView
from .._kubeblocks.volumes import Volumes, get_owner_path, is_smaller
from .._module import Module
from .leader import Switchover
from .members import read_members
from .patroni import change_volume, dismiss, release, send
from .rules.changes import (
    Member,
    Members,
    find_reason,
    get_definition,
    make_view,
    must_delay_parameters,
    predict_reason,
)
from .rules.settings import POSTGRESQL, list_replacements, make_patch
from .rules.setup import get_setup

_REQUEST_PODS = "let the operator create the Pods and claims that are missing"
_SUCCESSOR_SECONDS, _PRIMARY_SECONDS = 10.0, 60.0
_RELOAD_SECONDS = 8.0  # in which Patroni passes new parameters on by itself


class MemberRoll(Roll):
    """It only waits until all members work. Subclasses give reasons. ``members``: as they were last read.
    ``steps``: what it has done besides, a line each."""

    def __init__(
        self, module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any], lock: Callable[[], object]
    ) -> None:
        super().__init__(module, parse_database(cluster, POSTGRESQL), clients, lock)
        self.control, self.setup, self.members = module.client(), get_setup(cluster), Members({})
        self.cluster = cluster
        self.steps: list[str] = []

    @property
    def volumes(self) -> Volumes:
        return Volumes(self.module, self.control, self.clients, self.database, self.setup.storage)

    def find_reason(self, member: Member) -> str:
        return ""

    def find_obstacles(self) -> list[str]:
        """Called while a member has a reason."""
        return []

    def read(self) -> Members:
        self.members = read_members(self.clients, self.database)
        return self.members

    def await_primary(self, purpose: str) -> Member:
        """Return the primary with its roles and slots, and read it again if it was too busy to name them.

        ``purpose`` completes the words "cannot ..." in the ModuleError that is raised after a minute.
        """
        end = time.monotonic() + _PRIMARY_SECONDS
        while not ((primary := self.members.primary) and primary.roles and primary.pod not in self.members.unanswered):
            if time.monotonic() > end:
                raise ModuleError(f"{self.database.key}: cannot {purpose}: no primary answers. Check its log.")
            time.sleep(1)
            self.read()
        return primary

    def list_outdated(self) -> list[RollMember]:
        """The primary last."""
        return sorted((each for each in self._make_view().members if each.reason), key=lambda each: each.is_leader)

    def observe(self) -> RollView:
        self.read()
        with suppress(ApiError):  # the view says what is wrong, and the next round tries again
            self.adjust()
        view = self._make_view()
        if not any(each.reason for each in view.members):
            return view
        self.require_unpaused()
        return replace(view, obstacles=self.find_obstacles())

    def _make_view(self) -> RollView:
        return make_view(self.members, {pod: self.find_reason(each) for pod, each in self.members.by_pod.items()})

    def adjust(self) -> None:
        """What needs no new Pod. A killed run may have left a member stopped, or without a claim."""
        for pod, member in self.members.by_pod.items():
            if member.report and member.report.is_held and member.uid:
                self.lock()  # or the run that has stopped it is still at work
                release(self.get_client(pod), self.database.namespace, pod)
                self.steps.append(f"start {pod}, which an earlier run has stopped")
        members = self.members.by_pod.values()
        has_smaller = any(is_smaller(each.claim, self.setup.storage) for each in members)
        is_missing = any(each.claim is None if each.body else has_smaller for each in members)
        if is_missing and not self.members.unreachable:
            self.lock()
            self.volumes.request_pods()
            if _REQUEST_PODS not in self.steps:
                self.steps.append(_REQUEST_PODS)

    def move_leader(self, member: RollMember) -> None:
        self.module.display(f"{self.database.key}: move the primary away from {self.describe(member)}")
        move = Switchover(self.clients, self.database, avoided=[self.database.get_context(member.pod)])
        choice = move.choose()
        if choice.problem:
            raise ModuleError(f"{self.database.key}: cannot move the primary: {choice.problem}. Run again later.")
        move.apply(choice)

    def replace(self, member: RollMember) -> None:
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
        """For a while, with a request that costs far less than a command in each member."""
        client, path = self.get_client(member.pod), get_pod_path(self.database, member.pod)

        def find_missing() -> list[str]:
            now = Member(member.pod, client.get(path))
            return [] if now.uid not in ("", member.uid) and now.has_container else [f"{member.pod} gets its new Pod"]

        with suppress(ApiError):  # the next view says what is wrong
            wait_until(find_missing, _SUCCESSOR_SECONDS, self.module.display, subject=self.database.key, pause=0.5)

    def require_unpaused(self) -> None:
        if self.members.is_paused:
            raise ModuleError(
                f"{self.database.key}: cannot restart a member: Patroni is paused, and would not start it again. Run "
                "patronictl resume in a member, and run again."
            )

    def allow_writes(self) -> list[str]:
        """After full volumes. It takes no new Pod, so a cluster may be marked. Returns the restarted members."""
        pods, namespace = self.members.list_writable(), self.database.namespace
        for pod in pods if not self.module.check_mode else ():
            self.lock()
            self.module.display(f"{self.database.key}: restart {pod}: its volume has room again")
            change_volume(self.get_client(pod), namespace, pod, "renew-reserve")
            send(self.get_client(pod), namespace, pod, "POST restart", {}, holds_poolers=True)
            self.run()
        return pods


def is_doomed(member: Member) -> bool:
    """Whether its claim has been deleted, and only its Pod still keeps the volume."""
    return member.claim is not None and bool(member.claim["metadata"].get("deletionTimestamp"))


class SetupRoll(MemberRoll):
    """``retried``: the UIDs of Pods that get a successor if they do not run, because their settings have changed.
    ``known``: members that were just read, so that a run without changes reads them only once."""

    def __init__(
        self, module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any], lock: Callable[[], object]
    ) -> None:
        super().__init__(module, clients, cluster, lock)
        self.known: Members | None = None
        self.retried: set[str] = set()
        self.patches: list[dict[str, Any]] = []  # of Patroni's configuration, for --diff
        self._reloaded, self._patched = time.monotonic(), float("-inf")

    def read(self) -> Members:
        self.members, self.known = self.known or super().read(), None
        return self.members

    def find_reason(self, member: Member) -> str:
        reason = find_reason(member, self.members, self.setup, self.database.definition)
        if self.module.check_mode:
            reason = reason or predict_reason(member, self.setup)
        return reason or ("it does not run" if member.is_down and member.uid in self.retried else "")

    def find_obstacles(self) -> list[str]:
        try:
            workload = self.control.get(get_owner_path(self.database, "InstanceSet"))
        except ApiError as problem:
            return [str(problem)]
        is_known = workload and get_definition(workload["spec"]["template"]["spec"]) == self.database.definition
        return [] if is_known else ["the operator has not processed the new definition"]

    def observe(self) -> RollView:
        """No member that works is replaced before all have read the parameters, or the order could be wrong."""
        view = super().observe()
        if must_delay_parameters(self.members, self.setup):
            return view
        unread = [pod for pod, member in self.members.by_pod.items() if not self._has_read(member)]
        return replace(view, problems=view.problems or [f"{pod} has not read its parameters" for pod in unread])

    def _has_read(self, member: Member) -> bool:
        """If a patch only takes back what somebody has changed in Patroni, it had loaded the same ones before."""
        is_early = time.monotonic() - self._patched < 2 * _RELOAD_SECONDS
        seen = member.report.settings if member.report else {}
        is_behind = member.compare(self.setup).overridden or (seen and make_patch(seen, self.setup.settings))
        return member.has_loaded(self.setup) and not (is_early and is_behind)

    def adjust(self) -> None:
        super().adjust()
        if must_delay_parameters(self.members, self.setup):
            return
        self.apply_settings()
        if time.monotonic() - self._reloaded > _RELOAD_SECONDS:
            self._reloaded = time.monotonic()
            # Patroni does not pass on what it has got while PostgreSQL was starting.
            for pod, member in self.members.by_pod.items():
                if member.settings and not member.has_loaded(self.setup):
                    send(self.get_client(pod), self.database.namespace, pod, "POST reload", {})

    def apply_settings(self) -> None:
        """Patroni's dynamic configuration, which reaches all members through etcd. Raises ApiError."""
        report = next((each for each in self.members.reports.values() if each.settings), None)
        if report and (patch := make_patch(report.settings, self.setup.settings)):
            for body in () if self.module.check_mode else list_replacements(report.settings, self.setup.settings):
                self.lock()
                send(self.get_client(report.pod), self.database.namespace, report.pod, "PUT config", body)
            self.patches = self.patches or [{"before": restrict_to(report.settings, patch), "after": patch}]
            self._reloaded = self._patched = time.monotonic()

    def move_leader(self, member: RollMember) -> None:
        """A lower limit can only begin on the primary: as a standby, it would have to keep the higher one."""
        primary = self.members.by_pod[member.pod]
        if not primary.compare(self.setup).lowered:
            super().move_leader(member)
            return
        self.module.display(f"{self.database.key}: restart the primary {self.describe(member)}")
        send(self.get_client(member.pod), self.database.namespace, member.pod, "POST restart", {}, holds_poolers=True)
        self.replaced.append(member.pod)

    def require_parameters(self) -> None:
        """Raises ModuleError for those that are not in effect."""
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
