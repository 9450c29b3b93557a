"""Creates objects for the duration of a test."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from helpers.kubeblocks import make_client
from helpers.playbooks import kubectl
from helpers.waiting import wait_until
from lab.settings import Lab

# Kubernetes creates them again as long as their namespace exists.
_IN_EACH_NAMESPACE = ("/serviceaccounts/default", "/configmaps/kube-root-ca.crt")


@contextmanager
def create_objects(lab: Lab, context: str, *bodies: dict[str, Any], verb: str = "apply") -> Iterator[None]:
    """Create objects, and delete them when the ``with`` block ends. ``verb``: large ones need create."""

    def send(items: Sequence[dict[str, Any]], *words: str) -> None:
        if items:
            text = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
            kubectl(lab, context, *words, "-f", "-", stdin=text)

    namespaces = [body for body in bodies if body["kind"] == "Namespace"]
    others = [body for body in bodies if body not in namespaces]
    try:
        send(namespaces, verb)
        for body in namespaces:
            await_default_account(make_client(lab, context), body["metadata"]["name"])
        send(others, verb)
        yield
    finally:
        send(others, "delete", "--ignore-not-found")
        for body in namespaces:
            delete_namespace(lab, context, body["metadata"]["name"])


def await_default_account(client: Client, namespace: str) -> None:
    """Pods cannot be created in a new namespace before Kubernetes has created it."""
    wait_until(lambda: bool(client.get(f"/api/v1/namespaces/{namespace}/serviceaccounts/default")))


def delete_namespace(lab: Lab, context: str, name: str) -> None:
    """Delete a namespace with its objects, if it exists. Kubernetes' own controller would first wait for 5 seconds."""
    client, path = make_client(lab, context), f"/api/v1/namespaces/{name}"
    if client.get(path) is None:
        return
    collections = _list_collections(client, name)

    def delete_objects() -> bool:
        """Returns whether there were none."""
        found = [
            f"{collection}/{body['metadata']['name']}"
            for collection in collections
            for body in client.list(collection, metadata_only=True)
        ]
        left = [each for each in found if not each.endswith(_IN_EACH_NAMESPACE)]
        for each in left:
            client.delete(each, propagation="Background")
        return not left

    wait_until(delete_objects)
    # Without its finalizer, the controller leaves it alone. Otherwise it could empty the next one with this name.
    client.replace(f"{path}/finalize", {**client.get(path), "spec": {"finalizers": []}})
    wait_until(lambda: client.delete(path) is None)  # the first request only marks it
    for each in _IN_EACH_NAMESPACE:
        client.delete(path + each)


def _list_collections(client: Client, namespace: str) -> list[str]:
    """The paths of all kinds of objects in a namespace."""
    groups = [f"/apis/{group['preferredVersion']['groupVersion']}" for group in client.get("/apis")["groups"]]
    return [
        f"{group}/namespaces/{namespace}/{resource['name']}"
        for group in ("/api/v1", *groups)
        for resource in (client.get(group) or {}).get("resources", [])
        if resource["namespaced"] and {"list", "delete"} <= {*resource["verbs"]}
    ]


@contextmanager
def create_node(lab: Lab, context: str, *, labels: dict[str, str] | None = None, **status: Any) -> Iterator[None]:
    """Create a Node with the status that a kubelet would report."""
    spec = {"podCIDRs": [status["pods"]], "podCIDR": status["pods"]} if "pods" in status else {}
    spec |= {"providerID": status["provider"]} if "provider" in status else {}
    body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node", "labels": labels or {}}, "spec": spec}
    info = dict.fromkeys(
        ("architecture", "containerRuntimeVersion", "kernelVersion", "kubeProxyVersion", "kubeletVersion"), "x"
    )
    info |= {"operatingSystem": "x", "osImage": "x", "systemUUID": context}
    info |= {"bootID": status.get("boot", f"boot of {context}"), "machineID": status.get("machine", context)}
    reported = {"nodeInfo": info, "addresses": [{"type": "InternalIP", "address": status.get("address", "192.0.2.1")}]}
    # Kubernetes remembers the last heartbeat of a deleted Node with this name. Without a newer one, it would declare
    # this one lost within seconds.
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    reported["conditions"] = [{"type": "Ready", "status": "True", "lastHeartbeatTime": now}]
    if "address" not in status:
        reported["addresses"] = []
    with create_objects(lab, context, body):
        patch = json.dumps({"status": reported})
        kubectl(lab, context, "patch", "node", "node", "--subresource=status", "--type=merge", "-p", patch)
        yield
