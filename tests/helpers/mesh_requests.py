"""Send requests from a Pod to a global Service with a backend in every cluster, and log the responses."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.connectivity_pod import PORT
from ansible_collections.kubeblocks.multicluster.plugins.modules import mesh_connectivity as _mesh_connectivity
from helpers.mesh import PYTHON_IMAGE, list_contexts
from helpers.playbooks import kubectl
from helpers.waiting import wait_until
from lab.settings import Lab

NAMESPACE, SERVICE = "mesh-requests", "everywhere"
_PROGRAM = {"name": "PROGRAM", "value": _mesh_connectivity.get_program()}
# This program sends one request after the other, each through a new connection. For each request, it prints the time
# of its start and the backend that responded.
_CLIENT = f"""
import os, socket, sys, time
seconds = float(sys.argv[1])
while True:
    began = time.time()
    try:
        with socket.create_connection(("{SERVICE}.{NAMESPACE}", {PORT}), seconds) as own:
            own.sendall(b"name\\n")
            name = own.makefile().readline().strip()
    except OSError:
        name = ""
    print(f"{{began:.3f}} {{name}}", flush=True)
    time.sleep(max(0, 0.1 - (time.time() - began)))
"""


@dataclass
class RequestLog:
    """Read the requests that the client Pod in one cluster has logged."""

    lab: Lab
    context: str
    # The start of each request in seconds since the epoch, and the context of its backend, or "" if it failed.
    responses: list[tuple[float, str]] = field(default_factory=list)

    def read(self) -> list[tuple[float, str]]:
        """Read the client's log again, save all its requests in ``responses``, and return them."""
        text = kubectl(self.lab, self.context, "logs", "-n", NAMESPACE, "client")
        words = [line.split(" ") for line in text.splitlines()]
        self.responses = [(float(began), name) for began, name in words]
        return self.responses

    def get_failure_rate(self, since: float, until: float) -> float:
        """Return the share of failed requests among those that began in this period, from 0 to 1.

        This uses the responses of the last ``read``, and fails if none is in the period.
        """
        names = [name for began, name in self.responses if since <= began < until]
        assert names, "there were no requests in this period"
        return names.count("") / len(names)

    def get_backends(self, since: float) -> set[str]:
        """Read the client's log again, and return the contexts whose backends answered a request since this time."""
        return {name for began, name in self.read() if began >= since and name}


def _pod(name: str, *command: str, labels: dict[str, str]) -> dict[str, Any]:
    container = {"name": "python", "image": PYTHON_IMAGE, "command": ["python3", "-c", *command], "env": [_PROGRAM]}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
    metadata = {"name": name, "namespace": NAMESPACE, "labels": labels}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def _service() -> dict[str, Any]:
    metadata = {"name": SERVICE, "namespace": NAMESPACE, "annotations": {"service.cilium.io/global": "true"}}
    spec = {"selector": {"app": SERVICE}, "ports": [{"port": PORT}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


@contextmanager
def send_requests(lab: Lab, context: str, seconds: float = 1.0) -> Iterator[RequestLog]:
    """Send requests from a Pod of this cluster until the block ends, and yield their log.

    Every cluster gets a namespace with the global Service and a backend, which is deleted at the end. The block starts
    when every cluster has responded once. ``seconds`` is the timeout of a request.
    """
    log = RequestLog(lab, context)
    try:
        for name in list_contexts(lab):
            namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}
            kubectl(lab, name, "apply", "-f", "-", stdin=json.dumps(namespace))
        for name in list_contexts(lab):
            # A Pod cannot be created before the default ServiceAccount exists.
            kubectl(lab, name, "wait", "serviceaccount/default", "-n", NAMESPACE, "--for=create", "--timeout=280s")
            backend = _pod("backend", _mesh_connectivity.RUN_PROGRAM, "serve", name, labels={"app": SERVICE})
            bodies = [
                _service(),
                backend,
                *([_pod("client", _CLIENT, str(seconds), labels={})] if name == context else []),
            ]
            objects = {"apiVersion": "v1", "kind": "List", "items": bodies}
            kubectl(lab, name, "apply", "-f", "-", stdin=json.dumps(objects))
        kubectl(lab, context, "wait", "pod", "-n", NAMESPACE, "client", "--for=condition=Ready", "--timeout=280s")
        wait_until(lambda: log.get_backends(0) == set(list_contexts(lab)))
        yield log
    finally:
        for name in list_contexts(lab):
            kubectl(lab, name, "delete", "namespace", NAMESPACE, "--ignore-not-found", "--wait=false")
