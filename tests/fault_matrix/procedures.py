"""Define the procedures that run playbooks and checks while a fault of the matrix lasts.

Each procedure adds its results to the row and the actions of its ``FaultRun``.
"""

import json
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules import mark, unmark
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import Health
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import STAND_IN_LABEL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import LEASE
from fault_matrix import testbed
from fault_matrix.kinds import INTACT, ISOLATED, VICTIM, Kind
from fault_matrix.outcome import Outcome, describe_outcome
from fault_matrix.rows import Row
from helpers import failover
from helpers.labs import without_program
from helpers.processes import kill_tree
from helpers.waiting import poll
from lab.cluster import cgroups
from lab.cluster.api import Api
from lab.settings import LabError

_WITHOUT_MARK = 30.0  # seconds in which a working operator would have served a change
_ROLLOUT_TIMEOUT = 90  # seconds until the marks of an operator that does not start are removed again
_ACCEPT = {"two dead": [mark.MULTIPLE]}
_NO_SOURCES = {"kubeblocks_chart_ref": "/nowhere", "kubeblocks_probe_image": "lab.invalid/nowhere:1"}


@dataclass
class FaultRun:
    """Collect the results of one fault of the matrix, from its beginning to its end."""

    kind: Kind
    window: float  # the value of failover_window, in seconds
    inventory: Path
    actions: list[str] = field(default_factory=list)  # what the playbooks did, in order
    row: Row = field(default_factory=dict)

    def run_failover(self, **variables: Any) -> Outcome:
        """Run ``failover`` with these further variables, note what it did in ``actions``, and return its outcome.

        The row gets the ``verdicts`` of the first run that has any, the reasons of ``unknown`` verdicts, and the
        ``seconds`` of the latest run that reports them.
        """
        defaults = {"failover_window": self.window, "kubeblocks_accept_once": _ACCEPT.get(self.kind.name, [])}
        outcome = testbed.run_playbook("failover", self.inventory, **defaults | variables)
        verdicts = outcome.result.get("verdicts", {})
        if verdicts and "verdicts" not in self.row:
            self.row["verdicts"] = {context: entry["verdict"] for context, entry in verdicts.items()}
            self.row["unknown"] = {
                context: [entry["message"], *entry["observations"]]
                for context, entry in verdicts.items()
                if entry["verdict"] == Health.UNKNOWN
            }
        self.row["seconds"] = outcome.result.get("seconds", self.row.get("seconds", {}))
        self.actions.append(describe_outcome(outcome))
        return outcome

    def change_canary(self) -> None:
        """Change the canary's Cluster, and note in the row after how many seconds that was observed and served."""
        self.row |= asdict(testbed.change_canary(120))


# Procedures during a fault


def fail_over(run: FaultRun) -> None:
    """Run ``failover``, and if it has marked a cluster, measure how soon the operator serves a change.

    If the Ansible host is disconnected, the verdicts for the row are read from the module context_health_info instead.
    """
    outcome = run.run_failover()
    if run.kind.verdict == ISOLATED:
        run.row["verdicts"] = testbed.get_verdicts(run.window)
    elif outcome.result.get("marked"):
        run.change_canary()


def restart_operator(run: FaultRun) -> None:
    """Restart the operator while a dead context is not marked, and try a change before and after ``failover``.

    This shows that a restarted operator does not work without the mark, and works with it.
    """
    failover.delete_operator_pods(testbed.LAB)
    time.sleep(5)  # until the old Pods have ended
    times = testbed.change_canary(_WITHOUT_MARK)
    run.row["without_mark"] = asdict(times)
    observed, served = ("" if seconds is not None else "not " for seconds in (times.observed, times.served))
    run.actions.append(f"without the mark, a change was {observed}observed and {served}served in {_WITHOUT_MARK:.0f} s")
    run.run_failover()
    run.change_canary()


def remove_sources(run: FaultRun) -> None:
    """Run ``failover`` and try a change while the chart, the probe image and the control plane's DNS are gone.

    The images that are on the nodes stay there.
    """
    with without_program(testbed.LAB, "control", "dns"):
        run.run_failover(**_NO_SOURCES)
        run.change_canary()


def remove_image(run: FaultRun) -> None:
    """Run ``failover`` while the operator's node lacks the tools image, and the chart and probe image are gone.

    Each Pod of the operator starts with the tools image. Without it new Pods do not start, and the old Pods stay. The
    image is then restored, ``failover`` runs again if it has left no mark, and a change is tried.
    """
    testbed.remove_tools_image()
    try:
        run.run_failover(**_NO_SOURCES, failover_watch_timeout=_ROLLOUT_TIMEOUT)
    finally:
        testbed.restore_tools_image()
    if not failover.get_marks(testbed.LAB):
        run.actions.append("image restored")
        run.run_failover(**_NO_SOURCES)
    run.change_canary()


def rebuild(run: FaultRun) -> None:
    """Run ``failover``, let a new cluster return under the dead one's name, and note whether ``failback`` refuses."""
    fail_over(run)
    # The playbook verifies identities before it checks the marks, so either may refuse.
    _return_changed(run, "rebuild", {unmark.IDENTITY, "identity.changed"}, VICTIM)


def wipe(run: FaultRun) -> None:
    """Run ``failover``, let the dead cluster return with empty volumes, and note whether ``failback`` refuses."""
    fail_over(run)
    pod = f"etcd-etcd-{testbed.LAB.node(VICTIM).index - 1}"
    _return_changed(run, "wipe", {unmark.MEMBER_PROBLEM, unmark.EMPTY_DISK}, pod)


def _return_changed(run: FaultRun, how: str, expected: set[str], name: str) -> None:
    """Let the dead cluster return with the lab's fault ``how``, run ``failback``, and note what it did.

    The playbook should keep the mark and refuse with one of the ``expected`` ids, and its message should contain
    ``name``.
    """
    testbed.heal()
    testbed.fail((VICTIM, how, ""))
    outcome = poll(
        lambda: testbed.run_playbook("failback", run.inventory, failover_window=run.window),
        lambda outcome: not outcome.code or expected & set(outcome.refusals),
        timeout=120,
    )
    run.row["failback_output"] = outcome.errors.strip()
    names = f"names {name}" if name in outcome.errors else f"DOES NOT NAME {name}"
    run.actions.append(f"failback {describe_outcome(outcome)} ({names})" if outcome.code else "failback NOT REFUSED")


def kill_failover(run: FaultRun) -> None:
    """Kill ``failover`` after the step that the fault names, run it twice more, and note what each run did.

    The first of these runs should complete the mark, and the second should change nothing.
    """
    step = run.kind.name.partition(": ")[2]
    old_leaders = _list_leaders()
    process = testbed.start_playbook("failover", run.inventory, failover_window=run.window)
    stepper = Stepper(process.pid)
    try:
        poll(lambda: _holds_lease(process.pid) or process.poll() is not None, timeout=420, pause=0.05)
        is_reached = poll(
            lambda: stepper.stops_at(lambda: _is_reached(step, old_leaders)) or process.poll() is not None,
            timeout=420,
            pause=0.001,
        )
        steps = [name for name in _STEP_CHECKS if _is_reached(name, old_leaders)]
    finally:
        stepper.kill()
        process.communicate()
    run.actions.append(f"killed after {', '.join(steps) or 'no step'}" if is_reached else "NOT KILLED")
    outcome = run.run_failover()
    state = failover.get_marks(testbed.LAB).get(VICTIM, {}).get("state")
    run.actions.append(f"recorded as {state}" if state == "marked" else f"NOT recorded as marked, but as {state}")
    if outcome.code:
        return
    repeated = testbed.run_playbook("failover", run.inventory, failover_window=run.window, failover_names=[VICTIM])
    is_unchanged = not repeated.code and not repeated.changed
    result = "changed nothing" if is_unchanged else f"CHANGED SOMETHING: {describe_outcome(repeated)}"
    run.actions.append(f"the next run {result}")
    run.change_canary()


class Stepper:
    """Let a process run for only a moment at a time, so that it can be killed at an exact point of its work.

    The process and its new children are frozen in a cgroup during each check, so nothing happens between a check of
    their progress and their end.
    """

    _INTERVAL = 0.01  # seconds

    def __init__(self, pid: int) -> None:
        self._pid, self._name = pid, f"kubeblocks-lab/{testbed.LAB.name}/steps"
        cgroups.create(self._name)
        for folder in cgroups.folders(self._name):
            (folder / "cgroup.procs").write_text(str(pid))  # child processes are added automatically

    def stops_at(self, condition: Callable[[], bool]) -> bool:
        """Freeze the process, and return whether the condition is met.

        If it is met, the process stays frozen until it is killed. Otherwise the process goes on, and the call returns
        10 ms later.
        """
        cgroups.freeze(self._name)
        if condition():
            return True
        cgroups.thaw(self._name)
        time.sleep(self._INTERVAL)
        return False

    def kill(self) -> None:
        """Kill the process with all its children, and remove their cgroup."""
        kill_tree(self._pid)
        cgroups.kill(self._name)


# The steps of marking, as they can be observed in the clusters


def _get(context: str, path: str) -> Any:
    try:
        return Api(testbed.LAB.node(context)).get(path)
    except LabError:
        return None


def _list_in_operator_namespace(group: str, kind: str) -> list[dict[str, Any]]:
    result = _get("control", f"/apis/{group}/namespaces/{failover.OPERATOR_NAMESPACE}/{kind}") or {}
    items: list[dict[str, Any]] = result.get("items", [])
    return items


def _holds_lease(pid: int) -> bool:
    """Return whether the playbook with this process ID holds the Lease, after which it begins to write."""
    leases = _list_in_operator_namespace("coordination.k8s.io/v1", "leases")
    holders = [str(lease["spec"].get("holderIdentity")) for lease in leases if lease["metadata"]["name"] == LEASE]
    return any(f"/{pid}/" in holder for holder in holders)


def _get_mark_state() -> str:
    record = _get("control", f"/api/v1/namespaces/{failover.OPERATOR_NAMESPACE}/configmaps/{failover.MARKS}")
    return str(json.loads(record["data"]["marks"]).get(VICTIM, {}).get("state", "")) if record else ""


def _has_stand_ins() -> bool:
    services = _get(INTACT, f"/api/v1/services?labelSelector={STAND_IN_LABEL}") or {}
    return bool(services.get("items"))


def _is_configured() -> bool:
    """Return whether the broken context is disabled in all Deployments of the operator."""
    deployments = _list_in_operator_namespace("apps/v1", "deployments")
    arguments = [failover.find_disabled_arguments(deployment) for deployment in deployments]
    return bool(arguments) and all(any(VICTIM in value for value in values) for values in arguments)


def _list_leaders() -> set[str]:
    leases = _list_in_operator_namespace("coordination.k8s.io/v1", "leases")
    holders = {str(lease["spec"].get("holderIdentity") or "") for lease in leases}
    return {holder for holder in holders if holder.startswith("kubeblocks-")}


_STEP_CHECKS: dict[str, Callable[[], bool]] = {
    "record": lambda: _get_mark_state() != "",
    "stand-ins": _has_stand_ins,
    "configured": _is_configured,
    "marked": lambda: _get_mark_state() == "marked",
}


def _is_reached(step: str, old_leaders: set[str]) -> bool:
    if step == "leads":
        return _is_configured() and bool(_list_leaders() - old_leaders)
    return _STEP_CHECKS[step]()


PROCEDURES: dict[str, Callable[[FaultRun], None]] = {
    function.__name__: function
    for function in (fail_over, restart_operator, remove_sources, remove_image, rebuild, wipe, kill_failover)
}
