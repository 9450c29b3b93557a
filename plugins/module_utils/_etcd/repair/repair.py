# Private to this collection.
"""Repair the members of an etcd one step at a time, and observe all members again after each step."""

from __future__ import annotations

import time
from dataclasses import dataclass

from ..._kube.errors import ApiError, ModuleError
from ..._kube.wait import wait_until
from ..._module import Module
from ..etcdctl import ETCD_CONTAINER, SHORT_GRACE, MemberPod
from ..rules.etcdctl import is_user_missing, suggest_cure
from .disks import describe_kept_data, empty_disk, prevent_empty_start, prevent_start, skip_restart_pause, start_member
from .observe import Observation, Observer, get_agent_pods, has_lost_data
from .rules.report import describe_step, find_open_problems, list_states
from .rules.steps import ADD, DISARM, EMPTY, PROMOTE, PROTECT, REMOVE, START, Step, find_next_step, plan_steps

_ELECTION = "the members elect a leader"
_SETTLE_SECONDS = 60.0  # for members that are just starting
_CONFIRM_SECONDS = 10.0
_ADD_SECONDS = 60.0  # if etcd still refuses a new member then, another one has to return first
_FORBIDDEN = (401, 403)


def await_quorum(module: Module, observer: Observer) -> Observation:
    """Observe an etcd until it has a quorum, for up to a minute, and return the last observation.

    Raises ModuleError with the state of each member if there is no quorum, because nothing can be repaired then.
    """
    observations = [observer.observe()]

    def find_missing() -> list[str]:
        if not observations[-1].survivor:
            observations.append(observer.observe())
        return [] if observations[-1].survivor else [_ELECTION]

    name = observer.database.key
    if not wait_until(find_missing, _SETTLE_SECONDS, module.display, subject=name, pause=2.0):
        return observations[-1]
    statuses = observations[-1].statuses
    lines = "\n".join(
        f"  {member.pod} ({member.context}): "
        + (member.obstacle or ("responds" if member.pod in statuses else "does not respond"))
        for member in observations[-1].facts.members
    )
    others = {int(status.cluster_id) for status in statuses.values() if status.has_caught_up}
    advice = "".join(
        f" Or, if the last restore was wrong, run repair with repair_cluster_id: {cluster_id:x}, which accepts writes."
        for cluster_id in others
    )
    raise ModuleError(
        f"{name}: it has no quorum, so nothing was changed. Repair the clusters and Pods first. If most members are "
        f"lost for good, use the playbook restore.{advice}\n{lines}"
    )


@dataclass
class Repair:
    """Carry out the steps that make the broken members of an etcd voters again."""

    module: Module
    observer: Observer
    planned: Observation  # an earlier observation, with which the removal of a member is confirmed
    observation: Observation  # the latest observation
    timeout: float  # seconds for each step

    def run(self) -> list[str]:
        """Carry out repair steps until no safe step is left, and return a line for each step that was done.

        The steps change etcd's member list and the members' disks, and can restart members. ``observation`` then has
        the final state, in which members may still be broken. Raises ApiError, and ModuleError if a step is not
        completed in time.
        """
        done = {}  # a step can be repeated, for example after an election
        while step := self._await_step():
            if step.action == REMOVE and not self._is_confirmed(step):
                continue
            self._complete(step)
            done[describe_step(step)] = step
        return list(done)

    def _await_step(self) -> Step | None:
        """Wait for the next safe step and return it, or None if all members vote or no step appears in a minute.

        Members in marked clusters need not vote. While it waits, this observes the members again, and updates
        ``observation``.
        """

        def find_missing() -> list[str]:
            facts = self.observation.facts
            if find_next_step(facts):
                return []
            if facts.listed and not find_open_problems(facts):
                return []
            self.observation = self.observer.observe()
            return list_states(facts) if facts.listed else [_ELECTION]

        wait_until(find_missing, _SETTLE_SECONDS, self.module.display, subject=self.observer.database.key)
        return find_next_step(self.observation.facts)

    def _is_confirmed(self, step: Step) -> bool:
        """Check that a step which removes a member from the member list is really necessary.

        A member that is just being created has an empty disk too. So unless the loss of its data is certain, the step
        must also have been necessary ten seconds ago, or still be necessary ten seconds later. This may sleep and
        observe again.
        """
        if has_lost_data(self.observation, step.pod, step.member_id):
            return True
        if step not in plan_steps(self.planned.facts)[0]:
            self.planned = self.observation
        confirmed_at = self.planned.began + _CONFIRM_SECONDS
        if self.observation.began >= confirmed_at:
            return True
        time.sleep(max(0.0, confirmed_at - time.monotonic()))
        self.observation = self.observer.observe()
        return find_next_step(self.observation.facts) == step

    def _complete(self, step: Step) -> None:
        """Repeat a step until the observed state no longer needs it, or raise ModuleError after the timeout.

        This displays the step, and updates ``observation`` after each try. Adding a learner gets a minute at most. A
        learner whose promotion times out is removed from the member list again.
        """

        def find_missing() -> list[str]:
            reason = self._apply(step) if self.observation.survivor else self._explain_missing_quorum()
            self.observation = self.observer.observe()
            is_done = self.observation.survivor and find_next_step(self.observation.facts) != step
            return [] if is_done else [reason or "not yet"]

        subject = f"{self.observer.database.key} {describe_step(step)}"
        self.module.display(subject)
        timeout = min(self.timeout, _ADD_SECONDS) if step.action == ADD else self.timeout
        missing = wait_until(find_missing, timeout, self.module.display, subject=subject)
        if missing:
            advice = self._give_up(step, missing[0])
            raise ModuleError(f"{subject}: not completed within {timeout:g} s: {missing[0]}. {advice}")

    def _explain_missing_quorum(self) -> str:
        """Return why no quorum is seen: the members elect a leader, or none of them can be reached."""
        return _ELECTION if self.observation.pods.reachable else "no cluster with members responds to this host"

    def _give_up(self, step: Step, reason: str) -> str:
        """Return advice about a step that was not completed, and remove the learner if the step was its promotion.

        ``reason`` is the last error, from which the advice is chosen. A learner that does not catch up is removed from
        the member list, because it can have data with which it never will.
        """
        if step.action != PROMOTE or not self.observation.survivor:
            return suggest_cure(reason) or "Check the log of its Pod, then run again. The run continues from here."
        self._change(REMOVE, step)
        return (
            "It was removed from the member list again. Check the network between the members, or set "
            "repair_wait_timeout to a longer time, then run again."
        )

    def _apply(self, step: Step) -> str:
        """Carry out a step once, in the member list or on a disk, and return "" or else why it is not possible yet.

        The reason of an ApiError is returned, unless Kubernetes or etcd denies the permission: then it is raised. A
        learner is not promoted while the container of its etcd does not run.
        """
        if step.action == PROMOTE and self.observation.pods.reachable[step.pod].container != ETCD_CONTAINER:
            # etcd would accept this. But it accepts no other new member while a voter does not run.
            return "Kubernetes has not started it yet, which can take five minutes"
        try:
            self._change(step.action, step)
        except ApiError as problem:
            if problem.status in _FORBIDDEN or is_user_missing(problem.reason):
                raise
            return problem.reason
        return ""

    def _change(self, action: str, step: Step) -> None:
        """Carry out ``action``, in place of the step's own action, for the member of a step.

        REMOVE, ADD (as a learner), PROMOTE and DISARM run etcdctl in a healthy member, and prefer another one than
        that of the step. Before REMOVE and ADD, a member with an empty disk is kept from starting.

        PROTECT forbids a start with an empty disk. START lets a learner join. EMPTY deletes the member's data and
        restarts etcd, but keeps the data under another name if it belongs to another etcd or a restore may have given
        it up. START and EMPTY can delete the Pod, so that it starts without a pause. Raises ApiError and ModuleError.
        """
        observation = self.observation
        member_id = f"{int(step.member_id or 0):x}"
        survivor = observation.pods.reachable[observation.choose_survivor(step.pod) or observation.survivor]
        listed = observation.facts.listed
        disk = observation.disks.get(step.pod)
        if action in (REMOVE, ADD) and disk and not disk.member_id:
            prevent_start(self._get_pod(step), disk)
        if action == REMOVE:
            survivor.etcdctl("member", "remove", member_id)
        elif action == ADD:
            (member,) = (each for each in observation.facts.members if each.pod == step.pod)
            survivor.etcdctl("member", "add", step.pod, "--learner", f"--peer-urls={member.peer_url}")
        elif action == PROMOTE:
            survivor.etcdctl("member", "promote", member_id)
        elif action == PROTECT:
            prevent_empty_start(self._get_pod(step))
        elif action == DISARM:
            survivor.etcdctl("alarm", "disarm")
        elif action == EMPTY:
            pod = self._get_pod(step)
            disk = observation.disks[step.pod]
            is_other = disk.cluster_id != observation.statuses[observation.survivor].cluster_id
            kept = empty_disk(pod, disk, listed, is_kept=self.observer.keeps_data or is_other)
            if kept:
                self.module.display(describe_kept_data(pod, kept))
            if not (self._replaces_pods and skip_restart_pause(pod, is_restarted=True)):
                pod.restart_etcd(SHORT_GRACE)
        elif action == START:
            index = observation.statuses[observation.survivor].applied
            start_member(self._get_pod(step), observation.disks[step.pod], listed, index)
            if self._replaces_pods:
                skip_restart_pause(self._get_pod(step))

    @property
    def _replaces_pods(self) -> bool:
        """Check whether the operator would create a deleted Pod again, which is so if no cluster is marked.

        While a cluster is marked, the operator may wait for the Pods there first.
        """
        return not self.observer.unmanaged

    def _get_pod(self, step: Step) -> MemberPod:
        """Return the Pod of a step's member, with the container that goes on when etcd ends, if that runs."""
        return get_agent_pods(self.observation.pods)[step.pod]
