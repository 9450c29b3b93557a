"""Plan days of random steps: decide which steps are possible in a state, and which state each must lead to.

The functions are pure.
"""

import random
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import (
    MULTIPLE,
    WEAK_EVIDENCE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.other_contexts import (
    OTHER_UNREACHABLE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.unmark import NOT_ALIVE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import quorum
from fault_matrix.kinds import INTACT

CUT, FREEZE, DRAIN, HEAL = "cut", "freeze", "drain", "heal"
DELETE_POD, RESTART_OPERATOR, UPGRADE = "delete a Pod", "restart the operator", "upgrade by Helm"
EDIT, SCALE = "edit", "scale"
FAILOVER, MAINTENANCE, FAILBACK, SITE = "failover", "mark for maintenance", "failback", "site"
PLAYBOOKS = {FAILOVER: "failover", MAINTENANCE: "failover", FAILBACK: "failback", SITE: "site"}
# Action → how often it is chosen, compared with the others.
WEIGHTS = {
    CUT: 3,
    FREEZE: 2,
    DRAIN: 2,
    HEAL: 2,
    DELETE_POD: 2,
    RESTART_OPERATOR: 1,
    UPGRADE: 2,
    EDIT: 1,
    SCALE: 1,
    FAILOVER: 3,
    MAINTENANCE: 1,
    FAILBACK: 3,
    SITE: 1,
}
SITE_REFUSAL, SCALE_REFUSAL = "api.unreachable", "cannot add members to Cluster"


@dataclass(frozen=True)
class Step:
    """Describe one step of a day, such as a fault, a user's change or a run of a playbook."""

    action: str
    context: str = ""  # the cluster that the step concerns, if that is only one
    runs: int = 1  # how many runs of the playbook start at the same time

    def __str__(self) -> str:
        return " ".join([self.action, *([self.context] if self.context else []), *(["twice"] if self.runs > 1 else [])])


@dataclass(frozen=True)
class State:
    """Describe the faults, marks and changes that the lab must have between two steps."""

    members: Mapping[str, int]  # context → number of etcd members there
    faults: Mapping[str, str] = field(default_factory=dict)  # context → CUT, FREEZE or DRAIN
    marked: frozenset[str] = frozenset()  # the contexts in the record of marks
    disabled: frozenset[str] = frozenset()  # the contexts that the operator's Deployments have as disabled
    without_pods: frozenset[str] = frozenset()  # marked contexts that were drained. The operator creates no Pods there
    is_edited: bool = False  # whether the Cluster has the change that EDIT makes

    @property
    def unreachable(self) -> set[str]:
        """Return the contexts that are cut off or frozen."""
        return {context for context, fault in self.faults.items() if fault != DRAIN}

    @property
    def unmarked_dead(self) -> list[str]:
        """Return the contexts that are cut off or frozen and not marked yet, in sorted order."""
        return sorted(self.unreachable - self.marked)

    @property
    def returned(self) -> list[str]:
        """Return the marked contexts that have no fault, in sorted order."""
        return sorted(self.marked - {*self.faults})

    @property
    def responding(self) -> set[str]:
        """Return the contexts whose members respond, because they have their Pods and no fault."""
        return {*self.members} - {*self.faults} - self.without_pods

    @property
    def complete(self) -> list[str]:
        """Return the contexts that have no fault and are not marked."""
        return [context for context in self.members if context not in self.faults and context not in self.marked]

    @property
    def spare(self) -> int:
        """Return how many more members may fail before the etcd loses its quorum.

        As in ``failover``, the members in marked contexts count as failed.
        """
        return sum(self.members[context] for context in self.complete) - quorum(sum(self.members.values()))

    @property
    def is_managed(self) -> bool:
        """Return whether the operator can manage databases, which needs each unreachable context to be disabled."""
        return self.unreachable <= self.disabled

    def can_replace_pods(self, context: str) -> bool:
        """Return whether KubeBlocks can create a missing Pod in this context.

        KubeBlocks creates Pods in order, and stops at the first Pod that is missing or not ready. So the operator must
        work, and no earlier context may have a fault or a mark.
        """
        contexts = list(self.members)
        return self.is_managed and {*contexts[: contexts.index(context)]} <= {*self.complete}

    @property
    def can_fail_back(self) -> bool:
        """Return whether KubeBlocks could create the missing Pods in the returned contexts after a ``failback``.

        Otherwise ``failback`` would wait for these Pods.
        """
        unmarked = replace(self, marked=self.marked - {*self.returned})
        return all(unmarked.can_replace_pods(context) for context in self.without_pods & {*self.returned})


def list_steps(state: State) -> Iterator[Step]:
    """Yield all steps that a day may take in this state.

    The etcd keeps its quorum in each step. The context ``INTACT`` is never cut off, frozen, drained or marked, because
    it has the only member of another database of the lab.
    """
    expendable = [context for context in state.complete if context != INTACT and state.members[context] <= state.spare]
    for context in [*expendable, *state.returned]:
        yield Step(CUT, context)
        yield Step(FREEZE, context)
        if state.can_replace_pods(context):
            yield Step(DRAIN, context)
    for context in state.faults:
        yield Step(HEAL, context)
    if state.is_managed:
        yield Step(EDIT)
    if state.spare:
        yield from (Step(DELETE_POD, context) for context in state.complete if state.can_replace_pods(context))
    if state.marked:
        yield Step(SCALE)
    yield Step(RESTART_OPERATOR)
    yield Step(UPGRADE)
    yield from _list_playbook_steps(state, expendable)


def _list_playbook_steps(state: State, expendable: Collection[str]) -> Iterator[Step]:
    yield Step(FAILOVER)
    if state.unmarked_dead:
        yield Step(FAILOVER, runs=2)
    yield from (Step(MAINTENANCE, context) for context in expendable)
    if state.marked and state.can_fail_back:
        yield Step(FAILBACK)
        if state.returned and not state.unmarked_dead:
            yield Step(FAILBACK, runs=2)
    if all(context in state.marked for context, fault in state.faults.items() if fault == DRAIN):
        yield Step(SITE)  # site would wait for the members in a context that is drained and not marked


def get_refusal(state: State, step: Step) -> str:
    """Return the text that the error of this step must contain in this state, or "" if the step must succeed."""
    if step.action == SCALE:
        return SCALE_REFUSAL
    if step.action == SITE and state.unmarked_dead:
        return SITE_REFUSAL
    if step.action in (MAINTENANCE, FAILBACK) and state.unmarked_dead:
        return OTHER_UNREACHABLE
    if step.action == FAILBACK and not state.returned:
        return NOT_ALIVE if state.unreachable & state.marked else WEAK_EVIDENCE
    return ""


def get_accepted_risks(state: State, step: Step) -> list[str]:
    """Return the ids of the risks that the playbook of this step must accept in order to succeed in this state."""
    if step.action == FAILOVER and len(state.unmarked_dead) > 1:
        return [MULTIPLE]
    return [WEAK_EVIDENCE] if step.action == FAILBACK and {*state.returned} & state.without_pods else []


def apply_step(state: State, step: Step) -> State:
    """Return the state that the step must lead to, which is the same state if the step must be refused."""
    if get_refusal(state, step):
        return state
    if step.action in (CUT, FREEZE, DRAIN, HEAL):
        return _change_faults(state, step)
    if step.action == EDIT:
        return replace(state, is_edited=not state.is_edited)
    if step.action == UPGRADE:
        return replace(state, disabled=frozenset())  # the values of the user do not have the marks
    if step.action in PLAYBOOKS:
        return _change_marks(state, step)
    return state


def _change_faults(state: State, step: Step) -> State:
    faults = {context: fault for context, fault in state.faults.items() if context != step.context}
    if step.action != HEAL:
        faults[step.context] = step.action
    drained = state.marked & {step.context} if step.action == DRAIN else frozenset()
    return replace(state, faults=faults, without_pods=state.without_pods | drained)


def _change_marks(state: State, step: Step) -> State:
    """Return the state after a playbook, which sets or removes marks and restores those that the operator lost."""
    marked = state.marked
    if step.action == FAILOVER:
        marked |= {*state.unmarked_dead}
    if step.action == MAINTENANCE:
        marked |= {step.context}
    if step.action == FAILBACK:
        marked -= {*state.returned}
    return replace(state, marked=marked, disabled=marked, without_pods=state.without_pods & marked)


def plan_day(seed: int, number: int, members: Mapping[str, int]) -> list[Step]:
    """Return ``number`` random steps, followed by the steps that restore the state of the beginning.

    The same arguments give the same steps. ``members`` has the number of etcd members in each context.
    """
    generator = random.Random(seed)  # noqa: S311 - not for cryptography
    state, steps = State(members), list[Step]()
    for _ in range(number):
        possible = [step for step in list_steps(state) if not steps or step.action != steps[-1].action]
        actions = list(dict.fromkeys(step.action for step in possible))
        (action,) = generator.choices(actions, [WEIGHTS[action] for action in actions])
        steps.append(generator.choice([step for step in possible if step.action == action]))
        state = apply_step(state, steps[-1])
    return [*steps, *_plan_repair(state)]


def _plan_repair(state: State) -> Iterator[Step]:
    yield from (Step(HEAL, context) for context in state.faults)
    if state.marked:
        yield Step(FAILBACK)
    if state.is_edited:
        yield Step(EDIT)
