"""Test that the roles refuse to run and write nothing if a context leads to another cluster than recorded."""

import json
from collections.abc import Iterator

import pytest

from helpers.labs import inject_faults
from helpers.playbooks import SITE, AuditLog, kubectl, run_playbook
from lab import faults
from lab.settings import Lab

ROLE = "tests/integration/role.yml"


def get_uid(lab: Lab, context: str) -> str:
    """Return the identity of this cluster, which is the UID of its namespace ``kube-system``."""
    return kubectl(lab, context, "get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}")


@pytest.fixture(params=["k8s-2", "control"])
def rebuilt(lab: Lab, request: pytest.FixtureRequest) -> Iterator[tuple[Lab, str, str, str]]:
    """Replace a cluster during the test by a new one with the same name and address.

    Provides the lab, the context, the old identity and the new identity. The test runs once for k8s-2, and once for the
    control plane.
    """
    context = request.param
    before = get_uid(lab, context)
    with inject_faults(lab, faults.Fault(context, "rebuild")):
        yield lab, context, before, get_uid(lab, context)


def test_first_run_records_every_context(lab: Lab) -> None:
    record = kubectl(
        lab, "control", "get", "configmap", "-n", "kb-system", "kubeblocks-multicluster-contexts", "-o", "json"
    )
    contexts = json.loads(json.loads(record)["data"]["contexts"])
    assert {name: entry["uid"] for name, entry in contexts.items()} == {
        node.name: get_uid(lab, node.name) for node in lab.nodes
    }
    for node in lab.nodes[1:]:
        namespace = json.loads(kubectl(lab, node.name, "get", "namespace", "kb-system", "-o", "json"))
        annotations = namespace["metadata"]["annotations"]
        assert annotations["kubeblocks.multicluster/control-plane"] == get_uid(lab, "control")


def test_rebuilt_cluster_is_refused(rebuilt: tuple[Lab, str, str, str]) -> None:
    lab, context, before, now = rebuilt
    assert before != now
    audit = AuditLog(lab)
    if context == "control":
        expected = f"this data plane belongs to control plane {before}, and this one is {now}"
        roles = [("k8s-1", "data_plane"), ("control", "control_plane"), ("control", "etcd")]
    else:
        expected = f"context k8s-2 was {before}, is {now}: renamed or rebuilt?"
        roles = [("k8s-2", "data_plane"), ("control", "control_plane"), ("control", "etcd")]
    site = run_playbook(lab, SITE)
    assert site.code != 0
    assert expected in site.joined_output
    accept = '{"kubeblocks_accept": ["identity.changed", "identity.other_control_plane"]}'
    accepted = run_playbook(lab, SITE, "-e", accept)
    assert accepted.code != 0, "these findings cannot be accepted"
    assert expected in accepted.joined_output
    for target, role in roles:
        result = run_playbook(lab, ROLE, "-e", f"target={target} role={role}")
        assert result.code != 0, (target, role)
        assert expected in result.joined_output, (target, role)
    assert audit.writes() == {node.name: [] for node in lab.nodes}
