"""Test that data planes are only detached from a control plane if this is safe, and that it then has no access."""

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from helpers.playbooks import call_module, kubectl, make_contexts
from helpers.waiting import wait_until
from lab.settings import Lab

NAMESPACE, ACCOUNT, LOST = "lost", "kubeblocks-operator", "uid-of-the-lost-one"
DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
ANNOTATION = "kubeblocks.multicluster/control-plane"


def make_pod(placement: str) -> dict[str, Any]:
    """Return the Pod of a member whose context had the name ``placement`` in KubeBlocks."""
    labels = {"app.kubernetes.io/managed-by": "kubeblocks", "app.kubernetes.io/instance": "one"}
    annotations = {"apps.kubeblocks.io/multi-cluster-placement": placement}
    metadata = {"namespace": NAMESPACE, "name": "one-etcd-0", "labels": labels, "annotations": annotations}
    containers = [{"name": "etcd", "image": "lab.invalid/none:1"}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers}}


@pytest.fixture
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with data planes that belong to a lost control plane, and have its operator's ServiceAccount."""
    metadata = {"name": NAMESPACE, "annotations": {ANNOTATION: LOST}}
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"namespace": NAMESPACE, "name": ACCOUNT}}
    with ExitStack() as stack:
        for context in DATA_PLANES:
            namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}
            stack.enter_context(create_objects(api_lab, context, namespace, account))
        yield api_lab


def detach(lab: Lab, uid: str = LOST, control: str = "control", **options: Any) -> dict[str, Any]:
    """Run the module ``lost_control_plane`` for the control plane with this UID, and return its result.

    ``control`` is the context of the new control plane.
    """
    entries = [entry for entry in make_contexts(lab) if entry["context"] == control or entry["plane"] == "data"]
    contexts = [{**entry, "plane": "control" if entry["context"] == control else "data"} for entry in entries]
    common = {"context": control, "kubeconfig": str(lab.kubeconfig), "contexts": contexts, "request_timeout": 30.0}
    return call_module("lost_control_plane", {**common, "uid": uid, "operator_namespace": NAMESPACE}, **options)


def read_annotations(lab: Lab) -> list[str | None]:
    """Return the UID of the control plane that each data plane has recorded, or None where there is none."""
    bodies = [make_client(lab, each).get(f"/api/v1/namespaces/{NAMESPACE}") for each in DATA_PLANES]
    return [body["metadata"].get("annotations", {}).get(ANNOTATION) for body in bodies]


def test_refusals(lab: Lab) -> None:
    messages = {
        f"set control_plane_lost to {LOST}": detach(lab, ""),
        f"k8s-1 belongs to control plane {LOST}, and not to another": detach(lab, "another"),
        "the new control plane is one of the data planes": detach(lab, control="k8s-1"),
    }
    with create_objects(lab, "k8s-2", make_pod("north")):
        messages["k8s-2 was called north in KubeBlocks. Set kubeblocks_name to north"] = detach(lab)
    for expected, result in messages.items():
        assert result["failed"] and expected in result["msg"], result
    assert read_annotations(lab) == [LOST] * 3


def test_lost_control_plane_has_no_access(lab: Lab) -> None:
    token = kubectl(lab, "k8s-1", "create", "token", "-n", NAMESPACE, ACCOUNT).strip()
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": token}}

    def is_accepted() -> bool:
        answer = make_client(lab, "k8s-1").create("/apis/authentication.k8s.io/v1/tokenreviews", review)
        return bool(answer["status"].get("authenticated"))

    assert is_accepted()
    assert detach(lab, check=True)["detached"] == list(DATA_PLANES)
    assert read_annotations(lab) == [LOST] * 3 and is_accepted()
    assert detach(lab)["detached"] == list(DATA_PLANES)
    assert read_annotations(lab) == [None] * 3
    assert kubectl(lab, "k8s-1", "get", "serviceaccount", "-n", NAMESPACE, ACCOUNT)
    wait_until(lambda: not is_accepted(), "the token is refused")  # API servers accept it for some seconds
    assert not detach(lab)["changed"]
