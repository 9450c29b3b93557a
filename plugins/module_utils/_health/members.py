# Private to this collection.
"""Find out whether the members in all contexts form one database."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .._contexts import Contexts
from .._engines import choose_database, get_engine
from .._findings.finding import Finding
from .._kube.errors import ApiError
from .._kube.parallel import query_all
from .._kube.wait import wait_until
from .._kubeblocks.cluster_copies import find_copied_cluster
from .._kubeblocks.clusters import cluster_path, get_cluster_phase
from .._kubeblocks.engine import Engine
from .._kubeblocks.marks import read_unavailable_contexts
from .._kubeblocks.members import read_members
from .._kubeblocks.rules.members import MemberSample, publish_sample, select_members
from .._kubeblocks.services import find_missing_addresses, list_peer_services
from .._module import Module
from .._spec.checks import MembersSpec
from .._spec.shared import DatabaseSpec

_EXEC_SECONDS = 8.0


@dataclass(frozen=True)
class MembersState:
    """Describe the members of one database at one time, and what is wrong with them."""

    samples: Sequence[MemberSample]
    problems: Sequence[str]  # why the members do not form one healthy database yet
    phase: str  # the phase of the Cluster in KubeBlocks, or "" if the control plane does not respond
    unavailable: Sequence[str]  # the members in marked contexts
    others: Sequence[Finding]  # a warning for each Pod that has the labels of the database but is no member
    engine: Engine
    unanswered: Sequence[str] = ()  # a line for each cluster and each member whose state is unknown

    @property
    def is_settled(self) -> bool:
        """Return whether KubeBlocks has finished changing the database, according to the phase of its Cluster.

        That is so in the phase Running. With unavailable members, or with Pods that it did not create, KubeBlocks may
        never report Running, so Updating counts too. The result is False if the phase is unknown.
        """
        return self.phase == "Running" or bool((self.unavailable or self.others) and self.phase == "Updating")


def read_members_state(spec: MembersSpec) -> MembersState:
    """Query the members of one database in all unmarked data planes in parallel, and return their state.

    ``spec`` are the options of the module ``database_members_info``. A cluster that does not respond raises no error,
    and is named in the ``problems`` of the result.
    """
    contexts = Contexts(spec)
    cluster, marked, control_plane_problems = _read_control_plane(contexts, spec)
    needs_copy = cluster is None and not spec.component  # only a Cluster or its copy names the engine
    copy = find_copied_cluster(contexts, spec.namespace, spec.name) if needs_copy else None
    database = choose_database(cluster or copy, spec)
    engine = get_engine(database.definition)
    unavailable = database.unavailable_members(marked)

    def query(context: str) -> Any:
        client = contexts.client(context)
        samples = read_members(client, database, engine.name, engine.read_member)
        # KubeBlocks starts no Pod until every peer Service has an address.
        services = [] if samples else list_peer_services(client, database, engine.peer_port)
        return samples, find_missing_addresses(client, services)

    available = [context for context in contexts.data if context not in marked]
    answers, failures = query_all(available, query, spec.request_timeout + 4 * _EXEC_SECONDS)
    answered = list(answers.values())
    samples, others = select_members(database, [sample for found, _missing in answered for sample in found])
    missing = [line for _samples, lines in answered for line in lines]
    problems = control_plane_problems + [str(problem) for problem in failures.values()] + missing
    problems += engine.find_problems(samples, spec.replicas, len(unavailable))
    phase = "" if control_plane_problems else _get_current_phase(cluster)
    unanswered = [*map(str, failures.values())]
    unanswered += [f"{each['context']} {each['pod']}: {each['error']}" for each in samples if each.get("is_unknown")]
    return MembersState(samples, problems, phase, unavailable, others, engine, unanswered)


def _get_current_phase(cluster: Mapping[str, Any] | None) -> str:
    """Return the phase of a Cluster, but Updating if the operator has not yet seen its latest change.

    The operator goes on saying Running until it has seen a change. The result is ``absent`` for None, and ``without
    phase`` for a Cluster that has no phase yet.
    """
    phase = get_cluster_phase(cluster)
    is_old = (
        cluster
        and phase == "Running"
        and cluster["status"].get("observedGeneration") != cluster["metadata"]["generation"]
    )
    return "Updating" if is_old else phase


def _read_control_plane(contexts: Contexts, spec: DatabaseSpec) -> tuple[Any, list[str], list[str]]:
    """Return the Cluster or None, the marked contexts, and a list with the control plane's error, if any.

    If the control plane does not respond, or the options name none, the Cluster is None and no context counts as
    marked.
    """
    if not contexts.control:
        return None, [], []
    try:
        client = contexts.client(contexts.control)
        cluster = client.get(cluster_path(spec.namespace, spec.name))
        return cluster, read_unavailable_contexts(client, spec.operator_namespace), []
    except ApiError as problem:
        return None, [], [str(problem)]


def check_members(module: Module, spec: MembersSpec, known: MembersState | None = None) -> dict[str, Any]:
    """Check whether the members form one healthy database, once or, with the option ``wait``, until they do.

    ``spec`` are the options of the module ``database_members_info``. The result has ``healthy``, ``problems``,
    ``members``, ``unavailable_members``, ``phase`` and the seconds ``waited``. A timeout raises no error, and check
    mode does not wait. ``known`` is a state that the caller has just read, which then serves as the first one.

    Changes of the problems are displayed, and so are warnings of the engine and about Pods that are no members. Alarms
    count as problems, but are not waited for. If only the Cluster's phase is still awaited at the end, that is a
    problem for Updating, and otherwise a warning.
    """
    is_waiting = spec.wait and not module.check_mode
    states: list[MembersState] = []

    def missing() -> list[str]:
        state = known if known and not states else read_members_state(spec)
        states[:] = [state]
        if spec.wait_phase and not state.is_settled:
            return [*state.problems, f"KubeBlocks reports phase {state.phase or 'unknown'}"]
        return list(state.problems)

    subject = f"{spec.component or 'database'} {spec.key}"
    began = time.monotonic()
    timeout = spec.wait_timeout if is_waiting else 0
    missing_at_end = wait_until(missing, timeout, module.display, subject=subject, pause=spec.wait_sleep)
    seconds = time.monotonic() - began
    (state,) = states
    key = spec.key
    alarms = state.engine.find_alarms(key, state.samples)  # they are reported, but not waited for
    problems = [*state.problems, *(alarm.advice for alarm in alarms)]
    for problem in [*state.engine.find_warnings(key, state.samples), *state.others]:
        module.warn(f"{problem}.")
    is_only_phase_missing = is_waiting and missing_at_end and not state.problems
    if is_only_phase_missing and state.phase == "Updating":  # a keeper may have given a member its old Pod back
        problems.append("KubeBlocks has not finished changing its members. Check that the operator runs")
    elif is_only_phase_missing:
        module.warn(
            f"the members of {spec.key} form one {state.engine.name}, but after "
            f"{seconds:.0f} s {missing_at_end[0]}. Check the operator's log and the Cluster's status."
        )
    return {
        "members": [*map(publish_sample, state.samples)],
        "problems": problems,
        "phase": state.phase,
        "unavailable_members": list(state.unavailable),
        "healthy": not problems,
        "waited": round(seconds, 1),
    }
