"""Test the verdicts of context_health_info on real clusters during the faults of the lab.

The module must write nothing except its temporary Pod.
"""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health import sample as _sample
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from helpers.labs import inject_faults
from helpers.load_balancers import DATA_PLANES, await_endpoints, list_zombies
from helpers.playbooks import AuditLog, call_module, make_contexts
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.build.oci import REGISTRY
from lab.build.store import Log
from lab.cluster import cgroups
from lab.settings import Lab

VICTIM = "k8s-2"
KEY = "etcd/etcd"
# On a busy machine a late response can cause these verdicts.
UNCERTAIN = ("UNKNOWN", "OBSERVER_ISOLATED")
OTHERS = {"k8s-1": "ALIVE", "k8s-3": "ALIVE"}
SHORT_WINDOW = {"window": 10.0, "samples": 4}
# Fault → verdict on the victim.
VERDICTS = {
    "api": "API_DOWN",
    "data": "DATA_DOWN",
    "partition": "DEAD",
    "asymmetric in": "DEAD",
    "asymmetric out": "DEAD",
    "freeze": "DEAD",
    "slow": "ALIVE",
}


@pytest.fixture(autouse=True)
def await_recovery(lab: Lab) -> Iterator[None]:
    """Wait after each test until database_endpoints reports no problem.

    After a fault is healed, the addresses need some time until they are reachable again.
    """
    yield
    await_endpoints(lab, lambda result: result["problems"] == [])


def check_health(lab: Lab, *, check: bool = False, log: Log = print, **changed: Any) -> dict[str, Any]:
    """Run context_health_info with a short window and these changed options, and return its result.

    Fails if the module writes anything except the Job of a temporary Pod, or anything at all in check mode. ``log``
    receives a message whenever a verdict changes.
    """
    audit = AuditLog(lab)
    probe_image = f"{REGISTRY}/apecloud/kubeblocks-tools:1.0.2"
    options = {"contexts": make_contexts(lab), **SHORT_WINDOW, "probe_image": probe_image}
    result = call_module("context_health_info", options | changed, check=check, log=log)
    writes = [line for lines in audit.writes().values() for line in lines]
    assert [line for line in writes if check or "/namespaces/kb-system/jobs" not in line] == []
    return result


def get_verdicts(result: dict[str, Any]) -> dict[str, str]:
    """Return the verdict of each context in a result of context_health_info."""
    return {context: entry["verdict"] for context, entry in result["verdicts"].items()}


def await_verdicts(
    lab: Lab,
    expected: dict[str, str],
    *,
    healthy: set[str] | None = None,
    condition: Callable[[dict[str, Any]], bool] = bool,
    **changed: Any,
) -> dict[str, Any]:
    """Repeat context_health_info until a result has the expected verdicts and meets the condition.

    Returns that result. Earlier results may be uncertain, but a wrong verdict fails at once. ``healthy`` has exactly
    the contexts whose members must be reported as healthy, or is None if that does not matter. ``changed`` is passed to
    ``check_health``.
    """

    def is_expected(result: dict[str, Any]) -> bool:
        for context, verdict in get_verdicts(result).items():
            assert verdict in (expected[context], *UNCERTAIN), result["verdicts"]
        if get_verdicts(result) != expected:
            return False
        observed = {member["domain"] for member in result["members"].get(KEY, []) if member["healthy"]}
        assert healthy is None or observed <= healthy, result["members"]
        return healthy in (None, observed) and condition(result)

    return wait_for(lambda: check_health(lab, **changed), is_expected)


def test_healthy_clusters(lab: Lab) -> None:
    def is_complete(result: dict[str, Any]) -> bool:
        """Return whether all vantages and members have responded in time."""
        views, members = result["samples"][-1]["views"], result["members"].get(KEY, [])
        all_vantages = set(views) == {"host", "control", *DATA_PLANES} and result["not_checked"] == []
        return all_vantages and len(members) == 3 and all(member["healthy"] for member in members)

    result = await_verdicts(lab, dict.fromkeys(DATA_PLANES, "ALIVE"), condition=is_complete)
    assert all(member["voter"] for member in result["members"][KEY])
    quorums = result["quorums"][KEY]
    assert {quorum["verdict"] for context, quorum in quorums.items() if context} == {"NO_SPARE"}
    assert quorums[""]["spare_now"] == 1
    assert quorums["k8s-1"]["message"] == ("2 of 3 members vote: if k8s-2 or k8s-3 fails too, writes stop")


def test_check_leaves_no_processes_in_members(lab: Lab) -> None:
    before = list_zombies(lab)
    check_health(lab)
    wait_until(lambda: list_zombies(lab) <= before)


@pytest.mark.parametrize("fault", VERDICTS)
def test_verdict_of_each_fault(lab: Lab, fault: str) -> None:
    how, _, direction = fault.partition(" ")
    with inject_faults(lab, faults.Fault(VICTIM, how, direction)):
        # If the API server does not respond, its member cannot be queried and is not reported as healthy.
        healthy = set(DATA_PLANES) if VERDICTS[fault] == "ALIVE" else set(OTHERS)
        await_verdicts(lab, OTHERS | {VICTIM: VERDICTS[fault]}, healthy=healthy)


@contextmanager
def stop_kubelet(lab: Lab, context: str) -> Iterator[None]:
    """Freeze the kubelet of this cluster during the block, while its Pods and the API server keep running."""
    (kubelet,) = (pid for pid in cgroups.processes(lab.node(context).cgroup) if read_program(pid) == "kubelet")
    os.kill(kubelet, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(kubelet, signal.SIGCONT)


def read_program(pid: int) -> str:
    """Return the file name of the program that the process with this PID runs, or "" if it has ended."""
    try:
        return Path(Path(f"/proc/{pid}/cmdline").read_text().partition("\0")[0]).name
    except OSError:  # it has ended
        return ""


def test_api_is_up_while_commands_in_pods_time_out(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a cluster is ``ALIVE`` if its API server responds, but commands in its Pods time out.

    The cluster is not a vantage then, and its member is not reported as healthy. The timeout of a sample is shorter
    here than that of a command in a Pod, as on a busy machine.
    """
    monkeypatch.setattr(_sample, "query_all", lambda keys, query, _deadline: query_all(keys, query, 3.0))
    with stop_kubelet(lab, VICTIM):
        result = await_verdicts(lab, dict.fromkeys(DATA_PLANES, "ALIVE"), healthy=set(OTHERS))
    last = result["samples"][-1]
    assert last["views"]["host"][VICTIM]["api"] and VICTIM not in last["views"]
    assert last["problems"][VICTIM] == "its API server responds, but its members do not: timeout after 3 s"


def test_longer_request_timeout_waits_for_slow_members(lab: Lab) -> None:
    """Check that a longer ``request_timeout`` lets a sample wait for a kubelet that responds late.

    The kubelet responds later than a sample waits by default.
    """
    with ExitStack() as stopped:
        stopped.enter_context(stop_kubelet(lab, VICTIM))
        threading.Timer(2 * _sample.SAMPLE_TIMEOUT, stopped.close).start()
        first = check_health(lab, check=True, request_timeout=60)["samples"][0]
    assert VICTIM in first["views"], first["problems"]


def test_check_mode_uses_only_existing_pods(lab: Lab) -> None:
    with inject_faults(lab, faults.Fault(VICTIM, "partition")):
        result = await_verdicts(lab, OTHERS | {VICTIM: "DEAD"}, check=True)
        assert result["not_checked"] == ["control plane: not checked from a Pod: check mode creates no Pods"]
        assert "control" not in result["samples"][-1]["views"]


def test_failure_during_check(lab: Lab) -> None:
    """Check that a cluster that is cut off after the first sample gets the verdict ``DEAD``.

    Samples take longer after the failure, and the new verdict needs as many samples as any other verdict.
    """
    messages: list[str] = []

    def fail_after_first_sample(text: str) -> None:
        """Cut the victim off if this message says that it was alive in the first sample.

        Nothing happens if the first sample was not in time.
        """
        if f"{VICTIM} ALIVE" in text and text.endswith(", 0 s"):
            faults.fail(lab, faults.Fault(VICTIM, "partition"), print)
            messages.append(text)

    with inject_faults(lab):
        result = wait_for(
            lambda: check_health(lab, check=True, log=fail_after_first_sample), lambda _result: bool(messages)
        )
    assert result["samples"][0]["views"]["host"][VICTIM]["api"]
    # If the verdict changes once more, the check ends after twice the number of samples.
    is_long = len(result["samples"]) >= 2 * SHORT_WINDOW["samples"]
    assert get_verdicts(result)[VICTIM] == "DEAD" or is_long, result["verdicts"]


def test_isolated_observer_gives_no_verdicts(lab: Lab) -> None:
    with inject_faults(lab, faults.Fault("observer", "observer")):
        result = await_verdicts(lab, dict.fromkeys(DATA_PLANES, "OBSERVER_ISOLATED"))
        assert result["quorums"] == {}


def test_two_dead_clusters_leave_no_majority(lab: Lab) -> None:
    with inject_faults(lab, faults.Fault("k8s-2", "partition"), faults.Fault("k8s-3", "partition")):
        isolated = dict.fromkeys(DATA_PLANES, "OBSERVER_ISOLATED")
        # The check is repeated until the member in k8s-1 responds in time.
        result = await_verdicts(lab, isolated, condition=lambda result: KEY in result["quorums"])
        assert result["quorums"][KEY]["k8s-2"]["verdict"] == "LOST"
