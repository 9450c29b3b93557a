# Private to this collection.
"""Move the leadership of an etcd to another member."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from .._kubeblocks.leader import LeaderMove
from .._kubeblocks.rules.leader import MARKED, Candidate
from .etcdctl import MemberPod
from .member_pods import find_member_pods, read_statuses

_MOVE_SECONDS = 15.0


@dataclass
class EtcdLeaderMove(LeaderMove):
    """Move the leadership of an etcd to another member with etcdctl."""

    _pods: Mapping[str, MemberPod] = field(default_factory=dict, init=False)

    def hand_over(self, leader: Candidate, target: Candidate) -> Candidate:
        """Run ``etcdctl move-leader`` in the leader's Pod, and return ``target`` as the new leader.

        ``read_candidates`` must have been called before. Raises ApiError.
        """
        self._pods[leader.pod].etcdctl("move-leader", f"{int(target.id):x}", timeout=_MOVE_SECONDS)
        return target

    def read_candidates(self) -> list[Candidate]:
        """Ask all members for their status, and return a Candidate for each that says whether it leads or could lead.

        A member that does not answer is included, with the reason in ``problem``. Members in marked clusters come last,
        and have a ``problem`` unless they lead. The Pods are remembered for ``hand_over``. Raises ApiError if etcd
        requires a user.
        """
        found = find_member_pods(self.clients, self.database, credentials=self.credentials)
        self._pods = found.reachable
        statuses, errors = read_statuses(found.reachable)
        listed = {member["id"]: member for status in statuses.values() for member in status.listed}
        leaders = {status.leader_id for status in statuses.values()}
        # A leader that cannot be asked is known by its name.
        leader_names = {member["name"] for member in listed.values() if member["id"] in leaders}
        candidates = []
        for pod in self.database.pods:
            status = statuses.get(pod)
            member_id = status.member_id if status else ""
            context = self.database.get_context(pod)
            is_leader = status.is_leader if status else pod in leader_names
            problem = "" if status else found.problems.get(pod) or errors.get(pod, "it does not respond")
            candidates.append(
                Candidate(
                    pod,
                    context,
                    id=member_id,
                    is_leader=is_leader,
                    is_voter=member_id in listed and not listed[member_id]["learner"],
                    is_ready=bool(status and status.has_caught_up),
                    problem=MARKED if context in self.marked and not is_leader else problem,
                )
            )
        # Members in marked clusters may have formed an etcd of their own, whose leader does not count.
        return sorted(candidates, key=lambda candidate: candidate.context in self.marked)
