"""Execute the steps of a day on the lab.

Each step raises AssertionError if its result is not the expected one.
"""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from chaos import plan
from chaos.plan import State, Step
from chaos.postgresql import put_primary_in_the_way
from chaos.testbed import (
    CLUSTERS,
    COMPONENT,
    ORIGINAL,
    TIMEOUT,
    VALUE,
    Testbed,
    annotate,
    patch_cluster,
    read_annotations,
    wait_until_equal,
)
from helpers.failover import (
    OPERATOR_DEPLOYMENTS,
    OPERATOR_NAMESPACE,
    delete_operator_pods,
    get_object,
    is_too_early,
    is_uncertain,
    run_with_short_window,
    upgrade_manually,
)
from helpers.load_balancers import ETCD
from helpers.playbooks import PlaybookResult, kubectl
from helpers.postgresql import MEMBERS, NAMESPACE
from helpers.waiting import poll
from helpers.written_rows import WRITER_LABEL
from lab import faults
from lab.settings import Lab, load

_ALL_NODES = ("-l", "kubernetes.io/os=linux")
_MAX_RETRIES = 600.0  # seconds after which a playbook is not repeated any more
# What a run may say if another one is in progress.
_OTHER_RUN = ("[lease.held=", "another run held the Lease")


def execute(testbed: Testbed, state: State, step: Step) -> None:
    """Execute one step on the lab, and raise AssertionError if its result is not the expected one.

    ``state`` is the state before the step. On a lab with a PostgreSQL, the primary is first moved into the cluster that
    a fault will hit. A playbook is repeated for up to ten minutes while its result has a temporary reason.
    """
    if testbed.has_postgresql:
        put_primary_in_the_way(testbed.lab, state, step)
    if step.action in plan.PLAYBOOKS:
        _run_playbook(testbed, state, step)
    else:
        _ACTIONS[step.action](testbed, state, step.context)


def _cut(testbed: Testbed, _state: State, context: str) -> None:
    faults.fail(testbed.lab, faults.Fault(context, "partition"), _discard)


def _freeze(testbed: Testbed, _state: State, context: str) -> None:
    faults.fail(testbed.lab, faults.Fault(context, "freeze"), _discard)


def _discard(_text: str) -> None:
    """Discard a progress message of the lab."""


def _drain(testbed: Testbed, state: State, context: str) -> None:
    """Drain the node of a data plane, except for the Pod of its writer.

    In a context that is not marked, KubeBlocks must then replace the Pod of etcd, and the new Pod must wait for a node.
    """
    options = ("--ignore-daemonsets", "--delete-emptydir-data", "--force", f"--timeout={TIMEOUT:.0f}s")
    kubectl(testbed.lab, context, "drain", *_ALL_NODES, *options, f"--pod-selector=!{WRITER_LABEL}")
    if context not in state.marked:
        pod = testbed.list_pods([context])[0]
        words = ("get", "pods", "-n", ETCD["namespace"], pod, "--ignore-not-found", "-o", "jsonpath={.status.phase}")
        phase = wait_until_equal(lambda: kubectl(testbed.lab, context, *words), "Pending")
        assert phase == "Pending", f"{pod}: expected Pending, observed {phase}"


def _heal(testbed: Testbed, state: State, context: str) -> None:
    if state.faults[context] == plan.DRAIN:
        kubectl(testbed.lab, context, "uncordon", *_ALL_NODES)
    else:
        faults.heal(testbed.lab, context, _discard)


def _delete_pod(testbed: Testbed, _state: State, context: str) -> None:
    pod = testbed.list_pods([context])[0]
    kubectl(testbed.lab, context, "delete", "pod", "-n", ETCD["namespace"], pod)
    if testbed.has_postgresql:
        kubectl(testbed.lab, context, "delete", "pod", "-n", NAMESPACE, MEMBERS[context], "--grace-period=60")


def _restart_operator(testbed: Testbed, _state: State, _context: str) -> None:
    delete_operator_pods(testbed.lab)
    _await_rollout(testbed)


def _upgrade(testbed: Testbed, _state: State, _context: str) -> None:
    """Upgrade the operator with helm and a user's values, which lack the marks, and wait for its new Pods."""
    upgrade_manually(testbed.lab, "")
    _await_rollout(testbed)


def _await_rollout(testbed: Testbed) -> None:
    for name in OPERATOR_DEPLOYMENTS:
        words = ("rollout", "status", "deployment", name, "-n", OPERATOR_NAMESPACE, f"--timeout={TIMEOUT:.0f}s")
        kubectl(testbed.lab, "control", *words)


def _edit(testbed: Testbed, state: State, _context: str) -> None:
    """Change an annotation of the etcd Pods through the Cluster, or change it back, and wait for the operator."""
    annotate(testbed.lab, ORIGINAL if state.is_edited else VALUE)
    cluster = get_object(testbed.lab, CLUSTERS, ETCD["name"], ETCD["namespace"])
    generation = cluster["metadata"]["generation"]

    def read_generation() -> Any:
        return get_object(testbed.lab, CLUSTERS, ETCD["name"], ETCD["namespace"])["status"].get("observedGeneration")

    observed = wait_until_equal(read_generation, generation)
    assert observed == generation, f"the operator must observe generation {generation}, but observed {observed}"
    if not state.is_edited and len(state.complete) == len(state.members):
        expected = dict.fromkeys(testbed.contexts, VALUE)
        served = wait_until_equal(lambda: read_annotations(testbed), expected)
        assert served == expected, f"annotations of the Pods: expected {expected}, observed {served}"


def _scale(testbed: Testbed, _state: State, _context: str) -> None:
    """Try to add members to the etcd, and check that the admission policy denies it while a context is marked."""
    replicas = len(testbed.contexts) + 2
    try:
        patch_cluster(testbed.lab, {"op": "replace", "path": f"{COMPONENT}/replicas", "value": replicas})
    except AssertionError as error:
        assert plan.SCALE_REFUSAL in str(error), error
    else:
        raise AssertionError("more replicas must be denied while a context is marked, but were accepted")


def repair(lab: Lab) -> None:
    """Undo the faults, drains and changed annotation that a failed day has left in the lab, if it exists.

    Marks are not removed.
    """
    if not load(lab.name):
        return
    faults.heal(lab, None, _discard)
    for node in lab.nodes:
        with suppress(AssertionError):  # the lab may be stopped
            kubectl(lab, node.name, "uncordon", *_ALL_NODES)
    with suppress(AssertionError):  # usually there is nothing to undo
        annotate(lab, ORIGINAL)


_ACTIONS: dict[str, Callable[[Testbed, State, str], None]] = {
    plan.CUT: _cut,
    plan.FREEZE: _freeze,
    plan.DRAIN: _drain,
    plan.HEAL: _heal,
    plan.DELETE_POD: _delete_pod,
    plan.RESTART_OPERATOR: _restart_operator,
    plan.UPGRADE: _upgrade,
    plan.EDIT: _edit,
    plan.SCALE: _scale,
}


def _run_playbook(testbed: Testbed, state: State, step: Step) -> None:
    variables = {**testbed.variables, "kubeblocks_accept_once": plan.get_accepted_risks(state, step)}
    if step.action == plan.MAINTENANCE:
        variables |= {"failover_names": [step.context], "failover_purpose": "maintenance"}
    if step.action == plan.FAILBACK:
        variables["failover_names"] = state.returned  # all, if none has returned
    playbook, refusal = plan.PLAYBOOKS[step.action], plan.get_refusal(state, step)

    def run() -> PlaybookResult:
        return run_with_short_window(testbed.lab, playbook, inventory=testbed.inventory, **variables)

    def is_expected(result: PlaybookResult) -> bool:
        if refusal:
            return result.code != 0 and refusal in result.output
        # An uncertain verdict marks nothing.
        return result.code == 0 and not (step.action == plan.FAILOVER and state.unmarked_dead and is_uncertain(result))

    def is_final(results: list[PlaybookResult]) -> bool:
        return any(map(is_expected, results)) or not all(map(_is_temporary, results))

    results = _run_together(run, step.runs)
    if not is_final(results):
        results = poll(lambda: [run()], is_final, timeout=_MAX_RETRIES)
    assert any(map(is_expected, results)), f"expected {refusal or 'success'}, observed {results[0].output}"


def _run_together(run: Callable[[], PlaybookResult], number: int) -> list[PlaybookResult]:
    """Start ``number`` runs of a playbook at once, and return their results.

    If there are several runs, each one that fails must name another run or a temporary state as its reason.
    """
    with ThreadPoolExecutor(number) as pool:
        results = [future.result() for future in [pool.submit(run) for _ in range(number)]]
    if number > 1:
        unexpected = [result.output for result in results if result.code and not _is_temporary(result)]
        assert not unexpected, f"expected success or a refusal because of the other run, observed {unexpected[0]}"
    return results


def _is_temporary(result: PlaybookResult) -> bool:
    """Return whether a playbook's result is due to another run, a late response or a recovering member."""
    return any(text in result.output for text in _OTHER_RUN) or is_uncertain(result) or is_too_early(result)
