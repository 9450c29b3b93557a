# Private to this collection.
"""Move the primary of a PostgreSQL to another member by a switchover of Patroni."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass

from .._guard.election.health import MAX_LAG
from .._kube.errors import ApiError
from .._kube.wait import wait_until
from .._kubeblocks.leader import LeaderMove
from .._kubeblocks.rules.leader import MARKED, Candidate, LeaderChoice
from .._report import format_size
from .patroni import make_checkpoint, read_reports, send, tell_guard
from .rules.members import Report

_CATCH_UP_SECONDS = 60.0
_PROMOTION_SECONDS = 60.0
_NEWS_SECONDS = 6.0
_MOST_CHECKPOINTS = 3


@dataclass
class Switchover(LeaderMove):
    """Move the primary of a PostgreSQL through Patroni, once the target has replayed the WAL."""

    def read_candidates(self) -> list[Candidate]:
        """Ask the members for their state, and return a candidate for each, in the order of preference.

        Members that have not caught up come late, so that they are only chosen if no other can lead. Members in marked
        clusters come last. A member that does not respond is a candidate too, with that as its ``problem``.
        """
        reports = read_reports(self.clients, self.database)
        leaders = {each.leader for each in reports.values()}
        candidates = []
        for pod in sorted(self.database.pods, key=lambda pod: pod not in reports or not reports[pod].is_healthy):
            context = self.database.get_context(pod)
            report = reports.get(pod)
            responds = bool(report and report.scope)
            is_leader = report.is_primary and report.is_healthy if report and responds else pod in leaders
            is_ready = bool(report and report.is_streaming and report.guard)
            problem = MARKED if context in self.marked and not is_leader else "" if responds else "it does not respond"
            candidates.append(
                Candidate(pod, context, is_leader=is_leader, is_voter=True, is_ready=is_ready, problem=problem)
            )
        return sorted(candidates, key=lambda candidate: candidate.context in self.marked)

    def apply(self, choice: LeaderChoice) -> LeaderChoice:
        """Make a checkpoint in the primary, move the primary, and return a choice with the primary after that.

        A checkpoint can take minutes, in which another member may take over. So the choice is made again after it, and
        a new primary that must hand over makes a checkpoint too. Raises ApiError, also after three such changes.
        """
        if not (choice.leader and choice.target):
            return choice
        leader = choice.leader
        for _attempt in range(_MOST_CHECKPOINTS):
            choice = self._choose_after_checkpoint(leader)
            if not (choice.leader and choice.target) or choice.leader.pod == leader.pod:
                return super().apply(choice)
            leader = choice.leader
        reason = f"the primary has changed by itself {_MOST_CHECKPOINTS} times"
        raise ApiError(leader.context, "move the primary of", self.database.key, reason, hint="Run status.")

    def _choose_after_checkpoint(self, leader: Candidate) -> LeaderChoice:
        """Make a checkpoint in the primary, and return a new choice.

        Raises ApiError if the checkpoint does not end, unless another member has taken over meanwhile.
        """
        try:
            make_checkpoint(self.clients[leader.context], self.database.namespace, leader.pod)
        except ApiError:
            choice = self._choose_again(leader)
            if choice.leader and choice.leader.pod == leader.pod:
                raise
            return choice
        return self._choose_again(leader)

    def _choose_again(self, leader: Candidate) -> LeaderChoice:
        """Wait up to a minute until a move is possible or is no longer needed, and return that choice.

        The members may be in the middle of an election. ``leader`` is the primary of the earlier choice, and only gives
        its context to the ApiError that is raised after the minute.
        """
        return self._await_choice(leader, lambda choice: "" if choice.target else choice.find_doubt())

    def _await_choice(self, leader: Candidate, find_doubt: Callable[[LeaderChoice], str]) -> LeaderChoice:
        """Choose again and again until ``find_doubt`` returns an empty string for a choice, and return that choice.

        After a minute, this raises ApiError with the last doubt, in the context of ``leader``.
        """
        choices = list[LeaderChoice]()

        def find_missing() -> list[str]:
            choices.append(self.choose())
            doubt = find_doubt(choices[-1])
            return [doubt] if doubt else []

        if missing := wait_until(find_missing, _PROMOTION_SECONDS):
            hint = "Run status." if choices[-1].leader else ""  # without a leader, the doubt ends with this advice
            raise ApiError(leader.context, "move the primary of", self.database.key, missing[0], hint=hint)
        return choices[-1]

    def hand_over(self, leader: Candidate, target: Candidate) -> Candidate:
        """Wait until the target has caught up, let Patroni switch over, and return the new primary.

        If both replicas are equally good, Patroni chooses between them, because with a named candidate the other
        members follow two seconds later. Raises ApiError if the switchover does not happen in time, and then tries to
        cancel a request that was sent.
        """
        lsn = self._await_position(leader)
        self._await_candidate(leader, target, lsn)
        body = {"leader": leader.pod} | ({} if self._are_replicas_equal(leader, lsn) else {"candidate": target.pod})
        try:
            self._request(leader, body)
            return self._await_choice(leader, LeaderChoice.find_doubt).leader or target
        except ApiError:
            self._take_back()
            raise

    def _request(self, leader: Candidate, body: Mapping[str, str]) -> None:
        """Send the request for a switchover to the primary, and repeat it briefly if Patroni sees no candidate.

        ``body`` has the Pod of the ``leader``, and may have that of a ``candidate``. Patroni learns from the
        coordinator that a member has started, which takes a round of its loop. It stops nothing when it refuses for
        that reason. Raises ApiError if Patroni refuses for another reason, or still refuses after six seconds. The
        switchover may still be in progress when this returns, because Patroni waits only 20 seconds for its result.
        """
        client = self.clients[leader.context]
        deadline = time.monotonic() + _NEWS_SECONDS
        while True:
            try:
                return send(client, self.database.namespace, leader.pod, "POST switchover", body)
            except ApiError as problem:
                if "status unknown" in problem.reason:
                    return None
                if "no good candidates" not in problem.reason or time.monotonic() > deadline:
                    raise
            time.sleep(_NEWS_SECONDS / 3)

    def _read_report(self, member: Candidate) -> Report | None:
        """Return the report of one member with the answer of its server, or None if the member does not respond."""
        clients = {member.context: self.clients[member.context]}
        return read_reports(clients, self.database, asks_server=True).get(member.pod)

    def _are_replicas_equal(self, leader: Candidate, lsn: int) -> bool:
        """Return whether both replicas are equally welcome as the primary, and both have replayed up to ``lsn``.

        They are not equally welcome if a certain member was requested, or if the cluster of one is avoided or marked.
        Otherwise the members are asked, and all three must be healthy, be out of Patroni's failsafe mode, and have
        reached ``lsn``, a WAL position in bytes.
        """
        if self.requested or {*self.avoided, *self.marked} & {*self.database.placement} - {leader.context}:
            return False
        reports = read_reports(self.clients, self.database, asks_server=True)
        if any(report.is_in_failsafe_mode for report in reports.values()):
            return False
        ready = {pod for pod, report in reports.items() if report.is_healthy and report.lsn >= lsn}
        return ready == {*self.database.pods}

    def _await_candidate(self, leader: Candidate, target: Candidate, lsn: int) -> None:
        """Wait until the target streams and has replayed the WAL up to ``lsn``, or raise ApiError.

        After a switchover, writes would stop until the target has replayed all of the WAL. A small lag does not show
        that it replays at all, so it must also reach ``lsn``. And it must have left Patroni's failsafe mode, in which
        it would not take the leader key. That mode lasts for up to 20 seconds after the coordinator has returned.
        """

        def find_missing() -> list[str]:
            report = self._read_report(target)
            if not (report and report.has_server_answered):
                return [f"{target} does not say how much of its WAL it has replayed"]
            if not (report.is_streaming and report.guard and leader.pod in report.guard.heard):
                return [f"{target} does not stream, or its guard does not reach the primary"]
            if not report.is_healthy:
                is_behind = report.lag > MAX_LAG
                return [f"{target} lags by {format_size(report.lag)}" if is_behind else f"{target} is {report.state}"]
            if report.is_in_failsafe_mode:
                return [f"{target} is in the failsafe mode of Patroni, because the coordinator has failed"]
            return [f"{target} does not replay its WAL"] if report.lsn < lsn else []

        self._await_or_refuse(leader, find_missing)

    def _await_position(self, leader: Candidate) -> int:
        """Wait until the primary says how far it has written its WAL, and return that position in bytes.

        Raises ApiError after a minute.
        """
        lsn = 0

        def find_missing() -> list[str]:
            nonlocal lsn
            report = self._read_report(leader)
            lsn = report.lsn if report else 0
            return [] if lsn else [f"{leader} does not say how much WAL it has written"]

        self._await_or_refuse(leader, find_missing)
        return lsn

    def _await_or_refuse(self, leader: Candidate, find_missing: Callable[[], list[str]]) -> None:
        """Wait up to a minute until ``find_missing`` returns no lines, or raise ApiError with the first of them.

        The error says that the primary cannot be moved, and that it was not stopped. ``leader`` only gives it its
        context.
        """
        if missing := wait_until(find_missing, _CATCH_UP_SECONDS):
            reason = f"after {_CATCH_UP_SECONDS:g} s, {missing[0]}"
            hint = "The primary was not stopped. Run again later."
            raise ApiError(leader.context, "move the primary of", self.database.key, reason, hint=hint)

    def _take_back(self) -> None:
        """Cancel a pending switchover through the guard of any member that responds.

        Otherwise Patroni would carry the switchover out later, when nobody expects it. No error is raised if no guard
        takes the request.
        """
        for pod in read_reports(self.clients, self.database):
            with suppress(ApiError):
                client = self.clients[self.database.get_context(pod)]
                tell_guard(client, self.database.namespace, pod, "cancel-switchover")
                return
