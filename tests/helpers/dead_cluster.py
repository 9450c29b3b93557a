"""Provide the steps of the stories in which one cluster is dead that has members of two etcds."""

import json
import subprocess
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.services import PEER_PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import STAND_IN_LABEL
from helpers.failover import (
    PLAIN,
    can_read,
    count_ready_members,
    get_marks,
    get_phase,
    have_marks,
    retry_until_unmarked,
    run_with_short_window,
)
from helpers.load_balancers import (
    DATA_PLANES,
    ETCD,
    PODS,
    await_endpoints,
)
from helpers.playbooks import (
    kubectl,
    make_command,
    make_environment,
)
from helpers.processes import kill_tree
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab

DEAD, OTHER = "k8s-2", "k8s-3"
PARTITION = faults.Fault(DEAD, "partition")


def is_status_correct(lab: Lab, unavailable: int) -> bool:
    """Return whether KubeBlocks reports this number of unavailable members for both etcds.

    The phase of each Cluster must be ``Running`` if the number is 0, and ``Updating`` otherwise.
    """
    expected = ("Updating", 3 - unavailable) if unavailable else ("Running", 3)
    return all((get_phase(lab, database), count_ready_members(lab, database)) == expected for database in (ETCD, PLAIN))


def fail_back(lab: Lab) -> None:
    """Run failback until the mark is removed, and check that everything is as before the fault.

    It first waits until the members in the returned cluster answer reads, and until other members reach them at the
    addresses of the stand-in Services.
    """
    wait_until(lambda: all(can_read(lab, DEAD, f"{each['name']}-etcd-1", each["namespace"]) for each in (ETCD, PLAIN)))
    wait_until(
        lambda: all(
            can_connect(lab, stand_in["context"], stand_in["address"]) for stand_in in get_marks(lab)[DEAD]["stand_ins"]
        )
    )
    retry_unmark(lab)
    assert have_marks(lab) and get_marks(lab) == {} and list_stand_ins(lab) == ""
    wait_until(lambda: is_status_correct(lab, 0))
    await_endpoints(lab, lambda result: {each["context"] for each in result["endpoints"]} == set(DATA_PLANES))


def can_connect(lab: Lab, context: str, address: str) -> bool:
    """Return whether the etcd member in this cluster can connect to the peer port of this address.

    This shows that a returned member is reached while a stand-in Service in this cluster has the same address.
    """
    (pod,) = {pod for pod, pod_context in zip(PODS, DATA_PLANES, strict=True) if pod_context == context}
    connect = f"exec 3<>/dev/tcp/{address}/{PEER_PORT}"
    words = ("-n", ETCD["namespace"], pod, "-c", "etcd", "--", "timeout", "20", "/bin/bash", "-c", connect)
    try:
        return kubectl(lab, context, "exec", *words) == ""
    except AssertionError:
        return False


def retry_unmark(lab: Lab, **variables: Any) -> None:
    """Run failback with a short window, and repeat it while it is refused for being too early.

    Fails unless failback succeeds in the end.
    """
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **variables))


def list_stand_ins(lab: Lab) -> str:
    """Return the names of the stand-in Services in k8s-1 as kubectl prints them, or "" if there are none."""
    return kubectl(lab, "k8s-1", "get", "services", "-A", "-l", STAND_IN_LABEL, "-o", "name")


def kill_when_marked(lab: Lab, playbook: str, variables: dict[str, Any]) -> None:
    """Run a playbook, and kill it as soon as the operator's Deployments have the mark of the dead cluster.

    A run whose health check is uncertain marks nothing, and is repeated.
    """
    command = make_command(lab, f"playbooks/{playbook}.yml", "-e", json.dumps(variables))

    def run_and_kill() -> bool:
        with subprocess.Popen(
            command, env=make_environment(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        ) as process:
            wait_until(lambda: have_marks(lab, DEAD) or process.poll() is not None, pause=0.1)
            kill_tree(process.pid)
        return have_marks(lab, DEAD)

    wait_until(run_and_kill)
