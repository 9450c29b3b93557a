# Private to this collection.
"""Repair the members of a PostgreSQL, beginning with the cures that delete nothing."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.missing_objects import create_missing_objects
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.roll import RollMember
from .._module import Module
from .._report import format_table
from .._run_lock import make_lock
from .._spec.operations import RepairSpec
from .members import require_members
from .passwords import read_passwords, set_passwords
from .patroni import change_volume, may_copy, run_sql
from .roll import MemberRoll, is_doomed
from .rules.accounts import list_wrong_roles
from .rules.changes import Members, ObservedMember
from .rules.repair import (
    DROP_LOST_SLOTS,
    NEW_COPY,
    NEW_POD,
    NEW_VOLUME,
    choose_cure,
    is_full,
    may_go_on,
    needs_reserve,
    rank_cure,
)
from .rules.status import find_unsafe
from .volumes import give_new_volume, require_claim, stopped, without_own_commits

_WATCH_SECONDS = 30.0  # longer than the guard and Patroni need to help a member themselves
_ROUNDS = 3  # a member may only turn out to be unable to follow when it has a new Pod, or when there is a primary
_WATCHES = 4  # the first, one after the reserves, one after the passwords, and one for a reading that has timed out
_READ_ONLY = (
    "{key} is read-only, because its volumes are full. Raise postgresql_storage, and run site. Or drop tables after "
    "SET default_transaction_read_only = off, and run repair again"
)


class Repair(MemberRoll):
    """Find out what is wrong with the members of one PostgreSQL, and cure them one after the other.

    ``steps`` lists all that the repair has done, or would do in check mode.
    """

    def __init__(
        self, module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any], lock: Callable[[], object]
    ) -> None:
        super().__init__(module, clients, cluster, lock)
        self._cures: dict[str, tuple[str, str]] = {}  # Pod → cure and reason, until the member has got that cure
        self._chosen: dict[str, str] = {}  # Pod → its latest cure
        self._has_used_reserves = False

    def announce(self, text: str) -> bool:
        """Display a step and add it to ``steps``, and return whether to carry it out.

        In check mode, the result is False. Otherwise this takes the Lease, and returns True.
        """
        self.steps.append(text)
        self.module.display(f"{self.database.key}: {'would ' if self.module.check_mode else ''}{text}")
        if not self.module.check_mode:
            self.lock()
        return not self.module.check_mode

    def use_reserves(self) -> None:
        """Free the reserves on the volumes and restart the members read-only, if full volumes stop the database.

        All members become read-only, so that none can fill the volumes of the others again. While two members may still
        go on by themselves, this first watches them for up to 30 seconds, and resets wrong passwords, which may be all
        that keeps a replica from working. Raises ApiError and ModuleError.
        """
        end = time.monotonic() + _WATCH_SECONDS
        while needs_reserve(self.members) and may_go_on(self.members) and time.monotonic() < end:
            primary = self.members.primary
            if primary and not is_full(primary) and not self.module.check_mode:
                self.reset_passwords()
            time.sleep(2)
            self.read()
        if not needs_reserve(self.members):
            return
        self.require_unpaused()
        pods = [pod for pod, member in self.members.by_pod.items() if member.has_container]
        if self.announce(f"use the reserves of {', '.join(pods)}, and make them read-only"):
            with stopped(self, pods):
                for pod in pods:
                    change_volume(self.get_client(pod), self.database.namespace, pod, "use-reserve")
            self._has_used_reserves = True
            wait_until(self._find_missing_writes, self.module.spec.wait_timeout / 5, self.module.display)

    def reset_passwords(self) -> bool:
        """Give each of our roles that cannot log in its password from the Secret, and return whether any was changed.

        Missing roles are created, and all our roles get their rights again. Check mode only announces the step, and
        returns False. Nothing happens if no primary has named its roles.
        """
        primary = self.members.primary
        if primary is None or not primary.roles:
            return False
        passwords = read_passwords(self.control, self.clients, self.database)
        wrong = {role: passwords[role] for role in list_wrong_roles(primary.roles, passwords)}
        if not (wrong and self.announce(f"give {', '.join(wrong)} the password that is in the Secret")):
            return False
        set_passwords(
            self.get_client(primary.pod), self.database, self.setup.version, primary.pod, primary.roles, wrong
        )
        return True

    def adjust(self) -> None:
        """Start members that a killed run has left stopped, ask for missing claims and Pods, and drop lost slots.

        A lost slot is a physical replication slot whose WAL is gone. These corrections replace no Pod. They take the
        Lease, and are added to ``steps``.
        """
        super().adjust()
        self._drop_lost_slots()

    def _drop_lost_slots(self) -> None:
        """Drop the physical replication slots whose WAL is gone, in each member that has any.

        PostgreSQL 18 does not let a member stream through such a slot. Patroni creates the slots again.
        """
        for pod, report in self.members.reports.items():
            step = f"drop the slots in {pod} whose WAL is gone"
            if report.has_lost_slot and step not in self.steps:
                self.announce(step)
            if report.has_lost_slot and not self.module.check_mode:
                run_sql(self.get_client(pod), self.database.namespace, pod, [DROP_LOST_SLOTS])

    def _find_missing_writes(self) -> list[str]:
        """Read the members, and return their problems unless the primary has a replica that confirms its commits.

        The third member is not awaited. It may lack WAL that the others had no room for, and then needs a cure.
        """
        primary = self.read().primary
        return [] if primary and primary.report and primary.report.confirming else self.members.find_problems()

    def _watch(self, named: Sequence[str]) -> list[Members]:
        """Read the members for up to 30 seconds while any does not work, and return all readings, the latest last.

        The watch also goes on while the server of a member in ``named`` does not answer, because only that server knows
        of its damaged pages. Except in check mode, this first makes the corrections of ``adjust``.
        """
        if not self.module.check_mode:
            self.observe()  # this starts a member that a killed run has left stopped
        history = [self.read()]
        end = time.monotonic() + _WATCH_SECONDS
        while (self.members.find_problems() or self._list_unanswered(named)) and time.monotonic() < end:
            time.sleep(2)
            history.append(self.read())
        return history

    def _list_unanswered(self, named: Sequence[str]) -> list[str]:
        """Return those of ``named`` that worked in the last reading, although their servers did not answer."""
        return [pod for pod in named if pod in self.members.unanswered and self.members.by_pod[pod].is_healthy]

    def _watch_after_common_cures(self, named: Sequence[str]) -> list[Members]:
        """Watch the members until a watch shows no need for the reserves and no wrong password, and return that watch.

        A reading that has timed out hides full volumes and wrong passwords. If a later watch shows them, this uses the
        reserves or resets the passwords, and watches again, because that may have cured the members. Raises ApiError,
        and ModuleError if the fourth watch still shows such a need.
        """
        for _attempt in range(_WATCHES):
            history = self._watch(named)
            may_be_copying = any(cure != NEW_POD for cure in self._chosen.values())
            if needs_reserve(self.members) and not (self._has_used_reserves or may_be_copying):
                self.use_reserves()
            elif not self.reset_passwords():
                return history
        raise ModuleError(
            f"{self.database.key}: cannot choose a cure, because a password keeps changing, or a member keeps failing "
            "beside a full volume. Run status, and run repair again."
        )

    def _choose_cures(self, named: Sequence[str], history: Sequence[Members]) -> None:
        """Choose and announce the cures of the members, from the readings in ``history``.

        A cure is a new Pod, a new copy of the data or, only for the members in ``named``, a new volume. It is only
        remembered here, and ``replace`` applies it. A member gets one cure in a run, except that a new copy may follow
        a new Pod. Raises ModuleError if a cure is needed while Patroni is paused, and if it is not known whether a
        named member needs one.
        """
        # Check mode has not started these, and cannot know whether they need more than that.
        unstarted = {start.pod for start in self.list_starts() if self.module.check_mode} - {*named}
        for pod in sorted(self.members.by_pod.keys() - unstarted):
            cure, reason = choose_cure(pod, history, is_named=pod in named)
            earlier = self._chosen.get(pod)
            if pod in self._list_unanswered(named) and not (cure or earlier):
                raise ModuleError(
                    f"{pod}: cannot tell whether it needs a new volume: its server does not answer. Run again later."
                )
            is_next = earlier is None or (earlier == NEW_POD and cure == NEW_COPY)
            if cure and is_next:
                self.require_unpaused()
                if self.announce(f"give {pod} {cure}: {reason}"):
                    self._cures[pod] = (cure, reason)
                    self._chosen[pod] = cure

    def find_reason(self, member: ObservedMember) -> str:
        """Return the reason for the cure that this member is still to get, or an empty string if there is none."""
        return self._cures.get(member.pod, ("", ""))[1]

    def replace(self, member: RollMember) -> None:
        """Give a member the cure that was chosen for it: a new Pod, a new copy of the data or a new volume.

        Raises ApiError, and ModuleError if the member may not lose its data, or could not get a copy or a volume.
        """
        cure = self._cures.pop(member.pod)[0]
        client = self.get_client(member.pod)
        if cure == NEW_POD:
            super().replace(member)
        elif cure == NEW_COPY:
            self._require_source(member.pod)
            with without_own_commits(self, member.pod):
                change_volume(client, self.database.namespace, member.pod, "delete-data")
        else:
            if not is_doomed(self.members.by_pod[member.pod]):
                require_claim(self.module, client, self.database, self.setup)
            give_new_volume(self, member)

    def _require_source(self, pod: str) -> None:
        """Raise ModuleError unless a primary accepts a connection for replication from this member.

        If none does, the network or a login is the cause of the problem, and the data could not be copied either.
        """
        primary = self.members.primary
        if not (primary and may_copy(self.get_client(pod), self.database.namespace, pod, primary.pod)):
            raise ModuleError(
                f"{pod}: will not delete its data: no primary lets it copy. Check the network, and its log."
            )

    def repair(self, named: Sequence[str]) -> None:
        """Carry out the whole repair: use the reserves if needed, cure the members, and allow writes again.

        ``named`` are the members that may get new volumes. The members must have been read. Check mode only announces
        the steps. Raises ApiError and ModuleError.
        """
        self.use_reserves()
        if self.module.check_mode:
            for start in self.list_starts():
                self.announce(start.text)
            self._drop_lost_slots()
            history = self._watch(named)
            self.reset_passwords()
            self._choose_cures(named, history)
        else:
            self._cure_members(named)
        self.steps += [f"let {pod} write again" for pod in self.allow_writes()]

    def _rank(self, member: RollMember) -> tuple[bool, int]:
        """Return the sort key of a member that waits for a cure: new Pods come first, and then the oldest votes.

        The key is a pair of whether the cure is another one than a new Pod, and the number of the member's vote.
        """
        return rank_cure(self.members.by_pod[member.pod], self._cures[member.pod][0])

    def _cure_members(self, named: Sequence[str]) -> None:
        """Choose and apply cures in up to three rounds, and then wait until all members work.

        Wrong passwords of our roles are reset before and afterwards. ``named`` are the members that may get new
        volumes. Raises ApiError and ModuleError, the latter also if the volumes turn out to be full in the end.
        """
        self.reset_passwords()
        for _round in range(_ROUNDS):
            self._choose_cures(named, self._watch_after_common_cures(named))
            if not self.members.find_problems():
                break
            # A member that does not work need not wait for the others, who may need a cure too.
            for member in sorted(self.list_outdated(), key=self._rank):
                if not member.is_healthy and (member.uid or self._cures[member.pod][0] == NEW_VOLUME):
                    self.replace(member)
        self.run()
        self.await_primary("finish the repair")
        self.reset_passwords()  # the primary may have been too busy to name its roles until now
        if needs_reserve(self.members) and not any(each.is_read_only for each in self.members.reports.values()):
            raise ModuleError(f"{self.database.key}: not repaired: its volumes are full. Run repair again.")


def repair(module: Module[RepairSpec], database: Database) -> dict[str, Any]:
    """Repair the members of a PostgreSQL outside marked clusters, and return the result of database_repair.

    The result has ``changed``, the ``steps`` that were taken, the members that were ``left_out`` because of a mark, and
    a ``table`` of the members before the repair. Raises ModuleError unless all those members work in the end.
    ModuleError is also raised, before anything changes, for options that do not fit, and if a member's cluster does not
    respond. Check mode only lists the steps. A database that stays read-only, or that has unsafe parameters, only
    causes a warning.
    """
    control = module.client()
    named = module.spec.new_volumes
    cluster = control.get(cluster_path(database.namespace, database.name), missing_ok=False)
    clients = {name: each for name, each in connect_unmarked(module).items() if name in database.placement}
    _check_options(module, database, clients)
    with ExitStack() as stack:
        work = Repair(module, clients, cluster, make_lock(module, stack))
        table = _format_members(database, work.read())
        module.display(*table)
        if work.members.unreachable:
            raise ModuleError(f"{database.key}: not repaired: {work.members.unreachable[0]}. Run failover first.")
        if not module.check_mode:
            work.steps += create_missing_objects(module, control, clients, database)
        work.repair(named)
    if any(each.is_read_only for each in work.members.reports.values()):
        module.warn(f"{_READ_ONLY.format(key=database.key)}.")
    for finding in find_unsafe(database.key, work.members.samples):
        module.warn(f"{finding}.")
    left_out = database.unavailable_members(work.members.marked)
    return {"changed": bool(work.steps), "steps": work.steps, "left_out": left_out, "table": table}


def _check_options(module: Module[RepairSpec], database: Database, clients: Mapping[str, Client]) -> None:
    """Raise ModuleError for options that are only for etcd, and for new volumes of unknown or marked members.

    The options for etcd are ``marked``, ``compact`` and ``cluster_id``. A member counts as marked if ``clients`` lacks
    its context.
    """
    of_etcd = {"marked": module.spec.marked, "compact": module.spec.compact, "cluster_id": module.spec.cluster_id}
    if used := [name for name, value in of_etcd.items() if value]:
        raise ModuleError(f"{database.key}: repair_{used[0]} is only for etcd. Leave it out.")
    require_members(database, module.spec.new_volumes, "repair_new_volumes")
    for pod in module.spec.new_volumes:
        if database.get_context(pod) not in clients:
            raise ModuleError(f"{pod}: cannot replace its volume, because its cluster is marked. Run failback first.")


def _format_members(database: Database, members: Members) -> list[str]:
    """Return the lines of a table with the name, the context and the state of each member.

    The first line is the header. The state is the member's error or role, or ``no Pod``. Members in marked clusters are
    left out.
    """
    states = {each["pod"]: each["error"] or each["role"] for each in members.samples}
    rows = [(pod, database.get_context(pod), states.get(pod, "no Pod")) for pod in members.by_pod]
    return format_table([("MEMBER", "CONTEXT", "STATE"), *rows])
