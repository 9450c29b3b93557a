"""Stand in for a cloud whose load balancers have host names, as those of AWS do."""

import ipaddress
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from helpers.kubeblocks import make_client
from lab.cluster.network import UPLINK, ip
from lab.settings import Lab, Node


class _Controller:
    """Give each Service of the type LoadBalancer in one cluster an address and a host name.

    Each load balancer is an address of the node, and a second Service with that address as its external address.
    """

    def __init__(self, lab: Lab, node: Node) -> None:
        self._node, self._client = node, make_client(lab, node.name)
        first = ipaddress.ip_address(str(node.pool).partition("-")[0])
        self._free, self._addresses = (str(first + number) for number in count()), dict[str, str]()

    def reconcile(self) -> None:
        for service in self._client.list("/api/v1/services", fields="spec.type=LoadBalancer"):
            uid = service["metadata"]["uid"]
            if uid not in self._addresses:
                self._addresses[uid] = next(self._free)
                ip("addr", "add", f"{self._addresses[uid]}/32", "dev", UPLINK, namespace=self._node.namespace)
            self._serve(service, self._addresses[uid])

    def _serve(self, service: dict[str, Any], address: str) -> None:
        metadata, path = service["metadata"], f"/api/v1/namespaces/{service['metadata']['namespace']}/services"
        name, owner = f"to-{address.replace('.', '-')}", {"apiVersion": "v1", "kind": "Service"}
        ports = [{key: each[key] for key in ("name", "port", "targetPort")} for each in service["spec"]["ports"]]
        spec = {"selector": service["spec"]["selector"], "ports": ports, "externalIPs": [address]}
        owners = [owner | {"name": metadata["name"], "uid": metadata["uid"]}]
        second = {
            "metadata": {"name": name, "ownerReferences": owners},
            "spec": spec | {"publishNotReadyAddresses": True},
        }
        self._client.apply(f"{path}/{name}", owner | second)
        status = {"loadBalancer": {"ingress": [{"hostname": f"ip-{address.replace('.', '-')}.lab.test"}]}}
        if service["status"].get("loadBalancer") != status["loadBalancer"]:
            self._client.patch(f"{path}/{metadata['name']}/status", {"status": status})


@contextmanager
def named_balancers(lab: Lab) -> Iterator[None]:
    """Give the data planes load balancers with host names, such as ``ip-10-0-0-1.lab.test``, during the block.

    The load balancers that exist at the end are not removed.
    """
    ended = threading.Event()

    def serve(controller: _Controller) -> None:
        while not ended.wait(2):
            with suppress(ApiError):  # its cluster is cut off
                controller.reconcile()

    for node in lab.nodes[1:]:
        threading.Thread(target=serve, args=[_Controller(lab, node)], daemon=True).start()
    try:
        yield
    finally:
        ended.set()
