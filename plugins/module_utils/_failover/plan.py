# Private to this collection.
"""Provide the steps that ``failover`` and ``failback`` share: check health, plan, and wait for the operator."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding, select_blocking
from .._health.observe import HealthReport, observe_health, require_long_observation
from .._health.rules.verdict import Health
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kubeblocks.clusters import find_clusters_in
from .._kubeblocks.marks import read_contexts_to_disable
from .._kubeblocks.rules.former_members import find_former_clusters
from .._kubeblocks.rules.marks import MarkState
from .._module import Module
from .._run import get_author, get_timestamp, make_risk
from .._run_lock import hold_lock
from .._spec.failover import FailoverSpec
from .operator_state import OperatorState, read_operator_state
from .operator_update import OperatorRelease
from .rollout import RolloutStatus, watch_rollout
from .rules.mark import RISKS, find_unknown_risks
from .rules.next_command import suggest_command

MARKED = "marked"
UNMARKED = "unmarked"
_REQUEST_TIMEOUT = 15.0  # seconds for one request
_MAX_HEALTH_AGE = 60.0  # seconds after which a health report is too old for a decision


@dataclass(frozen=True)
class FailoverPlan:
    """Hold what one run of ``failover`` or ``failback`` knows, and which contexts it will mark or unmark."""

    module: Module[FailoverSpec]
    control_plane: Client
    clients: Mapping[str, Client]
    release: OperatorRelease
    state: OperatorState
    health: HealthReport
    marked_after: Sequence[str]  # all contexts that will be marked in the end, in the operator's order
    to_mark: Sequence[str]
    to_unmark: Sequence[str]

    @property
    def marked_before(self) -> list[str]:
        """Return the contexts that were marked before this run, and must be marked again if the run fails."""
        return list(dict.fromkeys([*self.state.marked, *self.half_unmarked]))

    @property
    def half_unmarked(self) -> list[str]:
        """Return the contexts to unmark whose mark an interrupted run may already have removed from the operator.

        These are the ones with the state ``UNMARKING`` in the record of marks.
        """
        return [name for name in self.to_unmark if self.state.marks.get(name, {}).get("state") == MarkState.UNMARKING]

    def get_affected_clusters(self, contexts: Sequence[str]) -> list[str]:
        """Return the ``namespace/name`` of each Cluster that has members in one of these contexts."""
        return find_clusters_in(self.health.databases.clusters or {}, contexts)

    def get_former_clusters(self, contexts: Sequence[str]) -> list[str]:
        """Return the ``namespace/name`` of each Cluster that was deleted with members in these marked contexts."""
        return sorted(find_former_clusters(self.state.marks, self.health.databases.clusters or {}, contexts))


def make_control_plane_client(module: Module) -> Client:
    """Return a client for the control plane whose timeout for a request is raised to 15 seconds if it is shorter.

    Health samples use a short timeout, but here one slow response would end the run.
    """
    return module.client(at_least=_REQUEST_TIMEOUT)


def collect_health(module: Module[FailoverSpec]) -> HealthReport:
    """Observe all contexts and return the health report on which a failover or a failback decides.

    That takes one or two times ``window`` seconds, and may create a temporary Pod in the control plane. If the contexts
    that a failover names are already marked, or in a simulation, one sample is enough, and the options ``window`` and
    ``samples`` of the module are overwritten for that. In a simulation, the report shows the named contexts as dead.
    Raises ModuleError for invalid options, and ApiError if the control plane does not respond.
    """
    require_valid_options(module)
    spec = module.spec
    client = make_control_plane_client(module)
    marked = read_contexts_to_disable(client, spec.operator_namespace)
    is_repeated = spec.state == MARKED and spec.names and set(spec.names) <= set(marked)
    if spec.simulate or is_repeated:
        module.spec = replace(spec, window=0.0, samples=1)
    health = observe_health(module)
    return health.assume_dead(spec.names) if spec.simulate else health


@contextmanager
def open_plan(module: Module[FailoverSpec], health: HealthReport) -> Iterator[FailoverPlan]:
    """Take the Lease in the control plane, and yield a plan of the marks that is made from the current state.

    The Lease keeps other runs from changing that state while the block runs. Check mode and simulations do not take it.
    Raises ModuleError if the health report is more than a minute old once the Lease is held, if that report lacks the
    Clusters, or if a context to unmark is no data plane of the inventory.
    """
    spec = module.spec
    client = make_control_plane_client(module)
    with ExitStack() as stack:
        if not (module.check_mode or spec.simulate):
            stack.enter_context(hold_lock(module, client, spec.operator_namespace, [spec.operator_release]))
            _require_recent(client, time.monotonic() - health.completed_at)
        yield _make_plan(module, client, health)


def _make_plan(module: Module[FailoverSpec], client: Client, health: HealthReport) -> FailoverPlan:
    """Read the state of the operator, and return a FailoverPlan with the contexts that this run marks or unmarks.

    If the user names no context, these are all dead or all marked ones. Raises ModuleError if the health report lacks
    the Clusters, or if a context to unmark is no data plane of the inventory.
    """
    spec = module.spec
    clients = Contexts(spec).clients()
    # Contexts that did not respond are not queried again, because each timeout would delay the failover.
    state = read_operator_state(client, spec, clients, [] if spec.simulate else health.unreachable)
    if health.databases.clusters is None:
        raise ModuleError(
            f"{client.context}: cannot decide without its databases: it did not return the Clusters of KubeBlocks in "
            "time during the health check. Nothing was written. Run again, with a longer request_timeout if it is slow."
        )
    requested = spec.names or _select_contexts(spec.state, state, health)
    if spec.state == UNMARKED:
        _require_data_planes(client, requested, health)
    contexts = list(dict.fromkeys([*state.contexts, *requested]))
    marked = {*state.marked, *requested} if spec.state == MARKED else {*state.marked} - {*requested}
    return FailoverPlan(
        module,
        client,
        clients,
        OperatorRelease(client, spec.operator_namespace, spec.operator_release, spec.helm_binary),
        state,
        health,
        marked_after=[name for name in contexts if name in marked],
        to_mark=[name for name in contexts if name in marked and name not in state.marked],
        to_unmark=[name for name in contexts if name in requested] if spec.state == UNMARKED else [],
    )


def _require_recent(client: Client, age: float) -> None:
    """Raise ModuleError if ``age``, the seconds since a health report was completed, is more than a minute."""
    if age > _MAX_HEALTH_AGE:
        raise ModuleError(
            f"{client.context}: cannot decide with a health report that is {age:.0f} s old: another run held the Lease "
            "in between. Nothing was written. Run again."
        )


def _require_data_planes(client: Client, names: Sequence[str], health: HealthReport) -> None:
    """Raise ModuleError if one of the contexts to unmark is not a data plane of the inventory.

    The data planes are the contexts that have a verdict in ``health``. ``client`` is only named in the message.
    """
    unknown = [name for name in names if name not in health.verdicts]
    if unknown:
        raise ModuleError(
            f"{client.context}: cannot unmark {', '.join(unknown)}: no data plane in the inventory has this context "
            f"(existing: {', '.join(health.verdicts)}). Correct the name, or add it to the inventory again."
        )


def _select_contexts(state: str, operator_state: OperatorState, health: HealthReport) -> list[str]:
    """Return the contexts to use if the user names none: all dead ones to mark, or all marked ones to unmark.

    ``state`` is the module's option: ``marked`` selects the contexts with the verdict DEAD, and ``unmarked`` those of
    the operator's contexts that count as marked or have an entry in the record of marks.
    """
    if state == UNMARKED:
        recorded = [name for name in operator_state.marks if name in operator_state.contexts]
        return list(dict.fromkeys([*operator_state.marked, *recorded]))
    return [name for name, verdict in health.verdicts.items() if verdict.verdict == Health.DEAD]


def wait_for_operator(plan: FailoverPlan, marked: Sequence[str]) -> RolloutStatus:
    """Wait until the operator works with these contexts marked, for at most ``watch_timeout`` seconds.

    A timeout raises no error: the returned status says whether the operator works, and what is missing.
    """
    spec = plan.module.spec
    limits = {"watch": spec.watch_timeout, "sync": spec.sync_timeout}
    release = (plan.release.namespace, plan.release.release)
    return watch_rollout(plan.module, plan.control_plane, release, marked, limits, since=plan.health.completed_at)


def report_rollout(plan: FailoverPlan, rollout: RolloutStatus) -> dict[str, Any]:
    """Display whether the operator works after its update, and return that part of the module's result.

    ``seconds`` has the time of each step and the ``total``, counted from the completion of the health report.
    ``weak_evidence`` is a sentence if no metrics have confirmed that the operator works, and otherwise "".
    ``operator_problems`` lists what was still missing.
    """
    weak_evidence = (
        "the operator leads and has not restarted, but its metrics cannot be read, so it is not certain that it works"
        if rollout.is_weak
        else ""
    )
    seconds = {**rollout.seconds, "total": round(time.monotonic() - plan.health.completed_at, 1)}
    steps = ", ".join(f"{step} {after:.0f} s" for step, after in seconds.items())
    verb = "works" if rollout.succeeded else f"does not work ({'; '.join(rollout.missing)})"
    lines = [f"{plan.control_plane.context}: operator {verb}: {steps}", *([weak_evidence] if weak_evidence else [])]
    plan.module.display(*lines)
    return {"seconds": seconds, "weak_evidence": weak_evidence, "operator_problems": list(rollout.missing)}


def list_unverified(health: HealthReport, marked: Sequence[str]) -> list[str]:
    """Return a line for each thing that the health check could not verify, such as the quorum of a database.

    Databases without an engine in this collection are only mentioned if they have members in the contexts ``marked``.
    """
    lines = [f"no Pod of the control plane was queried: {health.no_pod_reason}"] if health.no_pod_reason else []
    lines += [
        f"{database.key}: it is neither etcd nor PostgreSQL, so its quorum was not checked"
        for context in marked
        for database in health.databases.others
        if database.members_in(context)
    ]
    sharded = [name for name, cluster in (health.databases.clusters or {}).items() if cluster["spec"].get("shardings")]
    lines += [f"{name}: the members of its shards were not checked" for name in sharded]
    return lines + [
        f"{key}: no member returned the member list" for key, members in health.members.items() if not members
    ]


def require_valid_options(module: Module[FailoverSpec]) -> None:
    """Raise ModuleError if the options of a failover or a failback are invalid.

    That is the case for an observation that is too short, for a simulation that names no contexts to mark, and for an
    accepted refusal of these playbooks that is not in ``RISKS``.
    """
    spec = module.spec
    require_long_observation(spec)
    if spec.simulate and (spec.state != MARKED or not spec.names):
        raise ModuleError("cannot simulate a failure: set names to the contexts that are assumed to be dead.")
    unknown = find_unknown_risks(spec.accept)
    if unknown:
        risks = ", ".join((*RISKS, make_risk("ID")))
        raise ModuleError(f"cannot accept {', '.join(unknown)}: it is not a risk. Risks are {risks}.")


def report_refusals(module: Module[FailoverSpec], refusals: Sequence[Finding]) -> str:
    """Display the command to run after a refusal, and return the refusals and that command as indented text.

    The command repeats the run, and accepts the refusals if all of them are risks. A simulation gets no command.
    """
    # In a drill, the suggested command would start a real failover, which nobody would undo.
    advice = [] if module.spec.simulate else suggest_command(module.spec, refusals, is_check=module.check_mode)
    module.display(*advice)
    return "\n".join(f"  {line}" for line in [*refusals, *advice])


def describe_refusals(module: Module, refusals: Sequence[Finding]) -> list[str]:
    """Return a line for each refusal, which begins with ``accepted`` if the user accepts it, or else ``refused``."""
    refused = select_blocking(refusals, module.spec.accept)
    return [f"{'refused' if refusal in refused else 'accepted'}: {refusal}" for refusal in refusals]


def make_event(module: Module, event: str, contexts: Sequence[str]) -> dict[str, Any]:
    """Return an entry for the history in the record of marks: the event, its contexts, the time and the author.

    The keys are ``event`` (such as ``unmarked``), ``contexts``, ``at`` and ``by``. Nothing is written.
    """
    return {
        "event": event,
        "contexts": list(contexts),
        "at": get_timestamp(),
        "by": get_author(),
    }
