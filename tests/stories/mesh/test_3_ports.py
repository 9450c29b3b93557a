"""Test that a Pod of another namespace cannot run a program through the agent of KubeBlocks, in a real mesh."""

import json
from collections.abc import Callable, Iterator
from contextlib import ExitStack

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import (
    PROBE_CONTAINER,
    ProbePod,
    running_pod,
)
from helpers.etcd_repairs import check_write_and_read, run_in_member, succeed
from helpers.failover import get_object, is_healthy
from helpers.kubeblocks import make_client
from helpers.load_balancers import ETCD
from helpers.playbooks import kubectl
from helpers.postgresql import read_status
from helpers.waiting import TIMEOUT, wait_for, wait_until
from lab.build.postgresql import IMAGES
from lab.settings import Lab

CONTEXT, POD, TRACES = "k8s-1", "etcd-etcd-0", "/var/run/etcd/intruders"
STRANGERS = [CONTEXT, "k8s-2"]
Attack = Callable[[], list[str]]


@pytest.fixture
def attack(lab: Lab) -> Iterator[Attack]:
    """Provide a function that attacks the agent of one etcd member, and returns the clusters from which it worked.

    The attack comes from a Pod in the member's own cluster, and from a Pod in another cluster. It relies on the agent
    giving the parameters of a request to Bash as environment variables.
    """
    address = get_object(lab, "pods", POD, "etcd", CONTEXT)["status"]["podIP"]
    clients = {context: make_client(lab, context) for context in STRANGERS}
    stranger = ProbePod("default", IMAGES[0].reference, ["sleep", "900"], {})

    def run() -> list[str]:
        run_in_member(lab, CONTEXT, POD, "sh", "-c", f"rm -rf {TRACES}; mkdir -m 777 {TRACES}")
        for context, pod in pods.items():
            request = {"action": "roleProbe", "parameters": {"BASH_ENV": f"$(touch {TRACES}/{context})"}}
            command = ["curl", "-sm5", "-d", json.dumps(request), f"http://{address}:3501/v1.0/action"]
            clients[context].execute("default", pod, PROBE_CONTAINER, command, TIMEOUT)
        return run_in_member(lab, CONTEXT, POD, "ls", TRACES).split()

    with ExitStack() as stack:
        pods = {name: stack.enter_context(running_pod(each, stranger, 900, TIMEOUT)) for name, each in clients.items()}
        yield run


def test_attack_only_works_without_the_policy(lab: Lab, attack: Attack) -> None:
    assert attack() == [] and read_status(lab, ETCD)["notes"] == []
    kubectl(lab, CONTEXT, "delete", "netpol", "-n", "etcd", "etcd-etcd-ports")
    wait_for(attack, lambda contexts: contexts == STRANGERS)
    assert "network_policy" not in succeed(lab, "site", "--tags", "etcd,report")
    assert attack() == []


def test_operator_restarts_members_without_the_agent(lab: Lab) -> None:
    """Check that the operator still restarts all members although it cannot reach their agents.

    The operator first tries to move the leader, and then gives that up.
    """

    def list_variables() -> list[str]:
        path = "jsonpath={.items[*].spec.containers[0].env[?(@.name=='RESTART')].value}"
        return [kubectl(lab, node.name, "get", "pods", "-n", "etcd", "-o", path) for node in lab.nodes[1:]]

    change = [{"op": "add", "path": "/spec/componentSpecs/0/env", "value": [{"name": "RESTART", "value": "yes"}]}]
    cluster = ("clusters.apps.kubeblocks.io", "etcd", "-n", "etcd")
    kubectl(lab, "control", "patch", *cluster, "--type=json", "-p", json.dumps(change))
    wait_for(list_variables, lambda values: values == 3 * ["yes"], timeout=2 * TIMEOUT)
    wait_until(lambda: is_healthy(lab, ETCD))
    check_write_and_read(lab)
