"""Clusters whose API servers have Nodes but no kubelet, as members of a mesh."""

from __future__ import annotations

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
    """One Node in each cluster, and a namespace for the objects of the mesh."""
    for node in lab.nodes:
        make_node(lab, node.name)
        kubectl(lab, node.name, "create", "namespace", NAMESPACE)
    yield
    for node in lab.nodes:
        kubectl(lab, node.name, "delete", "node", node.name)
        delete_namespace(lab, node.name, NAMESPACE)


def make_node(lab: Lab, context: str) -> None:
    """Create a Node without a kubelet, and set its status."""
    body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": context}}
    kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(body))
    status = {
        "addresses": [{"type": "InternalIP", "address": lab.node(context).address}],
        "nodeInfo": {"kernelVersion": "6.1.0", "architecture": "amd64"},
    }
    patch = json.dumps({"status": status})
    kubectl(lab, context, "patch", "node", context, "--subresource=status", "--type=merge", "-p", patch)


def make_mesh_contexts(lab: Lab, **changed: dict[str, Any]) -> list[dict[str, Any]]:
    """The lab's contexts. The control plane and two data planes are members of the mesh. ``changed``: context → other
    options for the mesh."""
    contexts = make_contexts(lab)
    for number, context in enumerate(contexts[:3], 1):
        mesh = {"id": number, "pod_cidrs": [f"10.{200 + number}.0.0/16"]}
        context["mesh"] = mesh | changed.get(context["name"].replace("-", "_"), {})
    return contexts


def store_ca(lab: Lab, context: str, ca: dict[str, bytes], namespace: str = NAMESPACE) -> None:
    data = {key: base64.b64encode(value).decode() for key, value in ca.items()}
    body = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": namespace, "name": CA}, "data": data}
    kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(body))
