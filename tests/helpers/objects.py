"""Creates objects for the duration of a test."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from helpers.playbooks import kubectl
from lab.settings import Lab


@contextmanager
def create_objects(lab: Lab, context: str, *bodies: dict[str, Any], verb: str = "apply") -> Iterator[None]:
    """Create objects, and delete them when the ``with`` block ends. ``verb``: large ones need create."""
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": list(bodies)})
    kubectl(lab, context, verb, "-f", "-", stdin=text)
    try:
        yield
    finally:
        kubectl(lab, context, "delete", "--ignore-not-found", "-f", "-", stdin=text)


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
