"""Test the findings about the NetworkPolicy that closes the port of KubeBlocks' agent in etcd members.

The network of this lab ignores NetworkPolicies. The story ``mesh`` has a network that obeys them.
"""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import ports
from helpers.load_balancers import ETCD
from helpers.objects import create_objects
from helpers.playbooks import call_module, kubectl, make_contexts
from helpers.postgresql import read_status
from helpers.waiting import wait_for
from lab.build.oci import REGISTRY
from lab.inventory import ACCEPTED
from lab.settings import Lab

IMAGE = f"{REGISTRY}/apecloud/bash-busybox:1.37.0-musl-curl"


def apply(lab: Lab, **options: Any) -> dict[str, Any]:
    """Run the module etcd_cluster for the lab's etcd with these options, and return its result.

    A failure is returned too, and has the key ``msg``.
    """
    control = {"context": "control", "kubeconfig": str(lab.kubeconfig), "contexts": make_contexts(lab)}
    usual = {"probe_image": IMAGE, "accept": ACCEPTED, "request_timeout": 60}
    return call_module("etcd_cluster", control | ETCD | usual | options)


def make_policy(rule: dict[str, Any]) -> dict[str, Any]:
    """Return the manifest of a user's NetworkPolicy with this ingress rule for all Pods in ``etcd``."""
    metadata, spec = {"namespace": "etcd", "name": "of-user"}, {"podSelector": {}, "ingress": [rule]}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}


def list_policies(lab: Lab) -> list[str]:
    """Return the names of the NetworkPolicies in the namespace ``etcd`` of k8s-2."""
    return kubectl(lab, "k8s-2", "get", "netpol", "-n", "etcd", "-o", "jsonpath={.items[*].metadata.name}").split()


def await_note(lab: Lab, text: str) -> None:
    """Wait until the notes in the status report of the lab's etcd contain this text."""
    wait_for(lambda: " ".join(read_status(lab, ETCD)["notes"]), lambda notes: text in notes)


def test_open_agent_must_be_accepted(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports, "_EFFECT_SECONDS", 0)
    await_note(lab, "k8s-1, k8s-2, k8s-3: the network plugin ignores")
    assert "[network_policy.ignored]" in apply(lab, accept=[])["msg"]


def test_policy_of_a_user_opens_the_agent(lab: Lab) -> None:
    with create_objects(lab, "k8s-2", make_policy({})):
        await_note(lab, "k8s-2: NetworkPolicy of-user opens")
        assert "[network_policy.open]" in apply(lab)["msg"]


def test_stricter_policy_of_a_user_is_not_widened(lab: Lab) -> None:
    kubectl(lab, "k8s-2", "delete", "netpol", "-n", "etcd", "etcd-etcd-ports")
    rule = {"from": [{"ipBlock": {"cidr": "10.0.0.0/8"}}], "ports": [{"port": 2379}, {"port": 2380}]}
    with create_objects(lab, "k8s-2", make_policy(rule)):
        assert apply(lab).get("msg") is None and list_policies(lab) == ["of-user"]
    await_note(lab, "k8s-2: no NetworkPolicy closes")


def test_check_that_cannot_run_does_not_pass(lab: Lab) -> None:
    without_bash = f"{REGISTRY}/lab/busybox:1"
    assert "[network_policy.unchecked]" in apply(lab, probe_image=without_bash)["msg"]
    assert apply(lab).get("msg") is None and list_policies(lab) == ["etcd-etcd-ports"]
