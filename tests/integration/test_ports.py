"""Test the NetworkPolicy of an etcd and the record of its check, with API servers that run no Pods."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import ports
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules import ports as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from helpers.kubeblocks import make_client, make_namespace
from helpers.objects import create_objects
from helpers.playbooks import AuditLog, kubectl
from helpers.specs import to_spec
from helpers.waiting import wait_until
from lab.settings import Lab

NAMESPACE, CONTEXT = "ports", "k8s-1"


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with the namespace of the tests in one data plane."""
    with create_objects(api_lab, CONTEXT, make_namespace(NAMESPACE)):
        yield api_lab


def make_ports(lab: Lab, name: str) -> ports._Ports:
    """Return the ``_Ports`` of an etcd with one member.

    The tests share a namespace, so each test uses a database with another name.
    """
    return ports._Ports(make_client(lab, CONTEXT), Database(NAMESPACE, name, "etcd", [CONTEXT], 1))


def make_module(*accept: str) -> Module[EtcdSpec]:
    """Return a module that accepts these risks, waits for nothing, and has the default options for Pods."""
    return Module(
        to_spec(
            EtcdSpec,
            {
                "accept": accept,
                "wait_timeout": 0,
                "probe_image": "bash",
            },
        )
    )


def read_spec(of: ports._Ports) -> Any:
    """Return the spec of an etcd's NetworkPolicy in the cluster, or None if the policy does not exist."""
    return (of.client.get(object_path(rules.make_policy(of.database))) or {}).get("spec")


def test_policy_for_an_exporter_does_not_replace_ours(lab: Lab) -> None:
    watched = make_ports(lab, "watched")
    own = rules.make_policy(watched.database)
    spec = own["spec"] | {"ingress": [{"ports": [{"port": 9100}]}]}
    with create_objects(lab, CONTEXT, own | {"metadata": {"namespace": NAMESPACE, "name": "exporter"}, "spec": spec}):
        ports._close(make_module(), watched)
    assert read_spec(watched) == own["spec"]


@pytest.mark.parametrize(("result", "accept"), [(rules.CLOSED, ""), (rules.OPEN, "network_policy.ignored")])
def test_second_run_writes_nothing_and_starts_no_pod(lab: Lab, result: str, accept: str) -> None:
    checked, module = make_ports(lab, result), make_module(accept)
    ports._close(module, checked)
    checked.write_result(result)
    audit = AuditLog(lab)
    assert ports._close(module, checked) is None and not ports._check(module, checked)[1]
    assert audit.writes()[CONTEXT] == []


def test_fields_of_others_are_removed(lab: Lab) -> None:
    edited = make_ports(lab, "edited")
    own = rules.make_policy(edited.database)
    ports._close(make_module(), edited)
    change = {"egress": [{}], "podSelector": {"matchLabels": {"no": "member"}}}
    kubectl(
        lab, CONTEXT, "patch", "netpol", "-n", NAMESPACE, own["metadata"]["name"], "-p", json.dumps({"spec": change})
    )
    assert ports._close(make_module(), edited)
    assert read_spec(edited) == own["spec"] and ports._close(make_module(), edited) is None


def test_check_that_could_not_run_is_tried_again(lab: Lab) -> None:
    """Check that a check of the ports with an unknown result is tried again, even if that risk is accepted.

    Otherwise ``status`` would report the unknown result for ever.
    """
    unchecked, module = make_ports(lab, "unchecked"), make_module("network_policy.unchecked")
    ports._close(module, unchecked)
    unchecked.write_result(rules.UNKNOWN)
    audit = AuditLog(lab)
    assert not ports._check(module, unchecked)[1]
    wait_until(lambda: any("/jobs" in line for line in audit.writes()[CONTEXT]), "a Job")
