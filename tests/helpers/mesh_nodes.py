"""Prepare clusters whose API servers have Nodes but no kubelet to be part of a mesh."""

import base64
import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from helpers.objects import delete_namespace
from helpers.playbooks import kubectl, make_contexts
from lab.settings import Lab

NAMESPACE, CA = "meshed", "cilium-ca"


@contextmanager
def create_mesh_nodes(lab: Lab) -> Iterator[None]:
    """Give each cluster one Node, and a namespace for the objects of the mesh, until the block ends."""
    for node in lab.nodes:
        make_node(lab, node.name)
        kubectl(lab, node.name, "create", "namespace", NAMESPACE)
    yield
    for node in lab.nodes:
        kubectl(lab, node.name, "delete", "node", node.name)
        delete_namespace(lab, node.name, NAMESPACE)


def make_node(lab: Lab, context: str) -> None:
    """Create a Node that is named like the context and has no kubelet, and give it the cluster's address."""
    body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": context}}
    kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(body))
    status = {
        "addresses": [{"type": "InternalIP", "address": lab.node(context).address}],
        "nodeInfo": {"kernelVersion": "6.1.0", "architecture": "amd64"},
    }
    patch = json.dumps({"status": status})
    kubectl(lab, context, "patch", "node", context, "--subresource=status", "--type=merge", "-p", patch)


def make_mesh_contexts(lab: Lab, **changed: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the lab's contexts, of which the control plane and two data planes are part of the mesh.

    ``changed`` maps a context to other options for the mesh. Its keys have underscores, such as ``k8s_1``.
    """
    contexts = make_contexts(lab)
    for number, context in enumerate(contexts[:3], 1):
        mesh = {"id": number, "pod_cidrs": [f"10.{200 + number}.0.0/16"]}
        context["mesh"] = mesh | changed.get(context["name"].replace("-", "_"), {})
    return contexts


def store_ca(lab: Lab, context: str, ca: dict[str, bytes], namespace: str = NAMESPACE) -> None:
    """Write the Secret ``cilium-ca`` with the files of this CA to one cluster."""
    data = {key: base64.b64encode(value).decode() for key, value in ca.items()}
    body = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": namespace, "name": CA}, "data": data}
    kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(body))
