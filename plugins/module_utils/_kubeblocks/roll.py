# Private to this collection.
"""Give the members of a database new Pods one after the other, in the same way for all engines.

All progress of a roll can be read from the Pods, so the next run goes on where a killed run has ended.
"""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Mapping

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import collection_path
from .._kube.wait import wait_until
from .._module import Module
from .rules.database import Database
from .rules.roll import Action, RollMember, RollView, Step, choose_step

STUCK_SECONDS = 20.0  # a member that only restarts is back sooner
_LOST_SECONDS = 30.0  # a cluster that is unreachable for so long ends the run, so that failover can take the Lease
_MOST_STEPS = 4  # the limit for one member. A change can take two Pods and two moves of the leader
_NO_EFFECT = (
    "new Pods have not changed that. While the operator does not work, a keeper gives a member its old Pod back. Run "
    "status, and then run again"
)


def get_pod_path(database: Database, pod: str) -> str:
    """Return the API path of a Pod in the namespace of a database."""
    return f"{collection_path('v1', 'Pod', database.namespace)}/{pod}"


class Roll(ABC):
    """Replace the outdated Pods of a database one after the other, with the leader last.

    Each engine has a subclass that observes the members and moves the leader. ``clients`` has the clients of the
    unmarked clusters with members, by context. ``lock`` is called before each step that changes something.
    """

    def __init__(
        self, module: Module, database: Database, clients: Mapping[str, Client], lock: Callable[[], object] = bool
    ) -> None:
        self.module = module
        self.database = database
        self.clients = clients
        self.lock = lock
        self.replaced: list[str] = []
        self.is_new = False  # the database has no clients yet, so nobody waits for a failover
        self._since: dict[str, float] = {}  # "POD UID", or "" for any cluster → since when it fails (monotonic clock)

    @abstractmethod
    def observe(self) -> RollView:
        """Read and return the present state of the members and their clusters.

        The subclass of each engine implements this abstract method. A cluster that does not respond must be reported in
        the result, and must not cause an ApiError.
        """

    @abstractmethod
    def move_leader(self, member: RollMember) -> None:
        """Hand the leadership over from this member, which is the last that needs a new Pod.

        The subclass of each engine implements this abstract method. All members are healthy when it is called.
        Afterwards the member must not lead, or must no longer need a new Pod.
        """

    def replace(self, member: RollMember) -> None:
        """Delete the Pod of a member so that it gets a new one, and add its name to ``replaced``. Do not wait."""
        self.module.display(f"{self.database.key}: replace {self.describe(member)}")
        self.get_client(member.pod).delete(get_pod_path(self.database, member.pod), uid=member.uid)
        self.replaced.append(member.pod)

    def get_client(self, pod: str) -> Client:
        """Return the client of the data plane in which this member runs."""
        return self.clients[self.database.get_context(pod)]

    def describe(self, member: RollMember) -> str:
        """Return the name of a member, its context and the reason why it needs a new Pod, for messages."""
        return f"{member.pod} ({self.database.get_context(member.pod)}): {member.reason}"

    def run(self) -> None:
        """Replace Pods and move the leader until no member needs a new Pod and all members work.

        The members go one at a time with the leader last, and ``lock`` is called before each step. Raises ApiError.
        Raises ModuleError if a mark forbids a step, if a member is still outdated after four steps, if the database
        does not work within the option ``wait_timeout``, or if a cluster does not respond for 30 seconds while
        ``is_new`` is false.
        """
        counts = Counter[str]()
        while (step := self.await_step()).member:
            member = step.member
            counts[member.pod] += 1
            if step.kind == Action.REFUSE or counts[member.pod] > _MOST_STEPS:
                why = f"{step.missing[0]}. Run failback first" if step.missing else _NO_EFFECT
                raise ModuleError(f"{self.database.key}: cannot replace {self.describe(member)}: {why}.")
            self.lock()
            (self.move_leader if step.kind == Action.MOVE_LEADER else self.replace)(member)

    def await_step(self) -> Step:
        """Observe the database until the next step is not to wait, and return that step or raise ModuleError.

        The step is to replace a Pod, to move the leader, to refuse, or that the roll is done. The error is raised after
        the option ``wait_timeout``, or when a cluster has not responded for 30 seconds while ``is_new`` is false. The
        step is not carried out.
        """
        steps = list[Step]()
        timeout = self.module.spec.wait_timeout

        def find_missing() -> list[str]:
            """Observe once, put the next step into ``steps``, and return why the roll must wait, if it must."""
            view = self.observe()
            seconds = self._count_seconds(view)
            if view.unreachable and seconds[""] >= _LOST_SECONDS and not self.is_new:
                raise ModuleError(
                    f"{self.database.key}: stopped, because {'; '.join(view.unreachable)}. If a cluster is dead, run "
                    "failover now: until then, the operator creates no Pod. If it is only slow, raise "
                    "kubeblocks_request_timeout. Then run again."
                )
            stuck = [each.pod for each in view.members if seconds[each.pod] >= STUCK_SECONDS]
            steps[:] = [choose_step(view, stuck)]
            return list(steps[0].missing) if steps[0].kind == Action.WAIT else []

        if missing := wait_until(find_missing, timeout, self.module.display, subject=self.database.key, back_off=True):
            raise ModuleError(
                f"{self.database.key} does not work after {timeout:g} s: {'; '.join(missing)}. No other member was "
                "restarted. Check the logs and events of these Pods, then run again: with the earlier inventory if a "
                "change is the cause. The run continues from here."
            )
        return steps[0]

    def _count_seconds(self, view: RollView) -> Counter[str]:
        """Return for how many seconds each member's present Pod has been unhealthy, and remember when that began.

        The result has whole seconds by the name of the Pod, counted from the first call that saw the failure, and 0 for
        a healthy member. The key "" says for how long at least one cluster has not responded.
        """
        now = time.monotonic()
        failing = [f"{each.pod} {each.uid}" for each in view.members if not each.is_healthy]
        self._since = {key: self._since.get(key, now) for key in [*failing, *([""] if view.unreachable else [])]}
        return Counter({key.partition(" ")[0]: int(now - since) for key, since in self._since.items()})
