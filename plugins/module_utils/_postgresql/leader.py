# Private to this collection.
"""Lets Patroni switch over."""

from __future__ import annotations

from dataclasses import dataclass

from .._kube.errors import ApiError
from .._kube.wait import wait_until
from .._kubeblocks.leader import LeaderMove
from .._kubeblocks.rules.leader import MARKED, Candidate, LeaderChoice
from .patroni import read_reports, send

_PROMOTION_SECONDS = 60.0


@dataclass
class Switchover(LeaderMove):
    def read_candidates(self) -> list[Candidate]:
        reports = read_reports(self.clients, self.database)
        leaders = {each.leader for each in reports.values()}
        candidates = []
        for pod in self.database.pods:
            context, report = self.database.get_context(pod), reports.get(pod)
            is_leader = report.is_primary and report.is_healthy if report else pod in leaders
            is_ready = bool(report and report.is_streaming and report.is_in_quorum)
            problem = MARKED if context in self.marked and not is_leader else "" if report else "it does not respond"
            candidates.append(
                Candidate(pod, context, is_leader=is_leader, is_voter=True, is_ready=is_ready, problem=problem)
            )
        return sorted(candidates, key=lambda candidate: candidate.context in self.marked)

    def hand_over(self, leader: Candidate, target: Candidate) -> Candidate:
        """Patroni chooses if that does not matter. With a named one, the other members follow two seconds later."""
        unwanted = {*self.avoided, *self.marked} & {*self.database.placement} - {leader.context}
        body = {"leader": leader.pod} | ({"candidate": target.pod} if self.requested or unwanted else {})
        send(self.clients[leader.context], self.database.namespace, leader.pod, "POST switchover", body)
        choices = list[LeaderChoice]()

        def find_missing() -> list[str]:
            choices.append(self.choose())
            return (
                [choices[-1].problem or f"{choices[-1].leader} leads"]
                if choices[-1].target or choices[-1].problem
                else []
            )

        if missing := wait_until(find_missing, _PROMOTION_SECONDS):
            raise ApiError(leader.context, "move the primary of", self.database.key, missing[0], hint="Run status.")
        return choices[-1].leader or target
