"""Imitate the global Services of a mesh, in labs that have plain routes between their clusters.

If a Service has the annotation ``service.cilium.io/global: "true"`` in several clusters, each of them gets the Pods of
the others as backends, in additional EndpointSlices. While a cluster does not respond, the others keep its backends, as
in a mesh. There are no policies, no health checks and no encryption.

The lab runs this module as ``python -m lab.service_mirror NAME`` in a separate network namespace.
"""

import sys
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lab.cluster.api import Api
from lab.settings import MAX_DATA_PLANES, LabError, load

MANAGER = "mesh.kubeblocks-lab"
GLOBAL = "service.cilium.io/global"
SHARED = "service.cilium.io/shared"
_PERIOD = 1.0

Slices = dict[tuple[str, str], dict[str, Any]]  # (namespace, name) of an EndpointSlice → its body
Exports = dict[tuple[str, str], list[dict[str, Any]]]  # (namespace, name) of a Service → its EndpointSlices


def exported_slices(services: list[dict[str, Any]], slices: list[dict[str, Any]]) -> Exports:
    """Return the global Services of a cluster, each with the EndpointSlices that other clusters should get.

    The keys are pairs of namespace and name. A Service that is not shared has an empty list. EndpointSlices that this
    program has copied from other clusters are left out.
    """
    exports: Exports = {}
    for service in services:
        metadata = service["metadata"]
        annotations = metadata.get("annotations", {})
        if annotations.get(GLOBAL) == "true":
            exports[metadata["namespace"], metadata["name"]] = []
    shared = {
        (service["metadata"]["namespace"], service["metadata"]["name"])
        for service in services
        if service["metadata"].get("annotations", {}).get(SHARED, "true") == "true"
    }
    for item in slices:
        labels = item["metadata"].get("labels", {})
        key = (item["metadata"]["namespace"], labels.get("kubernetes.io/service-name", ""))
        if key in exports and key in shared and labels.get("endpointslice.kubernetes.io/managed-by") != MANAGER:
            exports[key].append(item)
    return exports


def desired_slices(context: str, exports: Mapping[str, Exports]) -> Slices:
    """Return the EndpointSlices that give the global Services of one cluster the backends of the others.

    ``exports`` has the result of ``exported_slices`` for each context, including ``context`` itself. The keys of the
    result are pairs of namespace and name.
    """
    result: Slices = {}
    for namespace, service in exports[context]:
        for peer, peer_exports in exports.items():
            if peer == context:
                continue
            for number, item in enumerate(peer_exports.get((namespace, service), [])):
                if item.get("endpoints"):
                    name = f"{service}-mesh-{peer}-{number}"
                    result[namespace, name] = _copy(namespace, name, service, item)
    return result


def _copy(namespace: str, name: str, service: str, original: dict[str, Any]) -> dict[str, Any]:
    endpoints = [
        {"addresses": endpoint["addresses"], "conditions": endpoint.get("conditions", {})}
        for endpoint in original["endpoints"]
    ]
    labels = {"kubernetes.io/service-name": service, "endpointslice.kubernetes.io/managed-by": MANAGER}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"namespace": namespace, "name": name, "labels": labels},
        "addressType": original["addressType"],
        "endpoints": endpoints,
        "ports": original.get("ports") or [],
    }


class Peer:
    """Read and write the EndpointSlices of one cluster.

    ``exports`` has the global Services that the cluster had when it last responded. ``imports`` has the EndpointSlices
    that it got from other clusters, and is None before its first response.
    """

    def __init__(self, api: Api) -> None:
        self.api = api
        self.exports: Exports = {}
        self.imports: Slices | None = None
        self.reachable = False

    def read(self) -> None:
        """Read the cluster's Services and EndpointSlices into ``exports`` and ``imports``.

        If a request fails, both keep their values, and ``reachable`` becomes False.
        """
        try:
            services = self.api.get("/api/v1/services?resourceVersion=0")["items"]
            slices = self.api.get("/apis/discovery.k8s.io/v1/endpointslices?resourceVersion=0")["items"]
        except LabError:
            self.reachable = False
            return
        self.reachable = True
        self.exports = exported_slices(services, slices)
        self.imports = {
            (item["metadata"]["namespace"], item["metadata"]["name"]): item
            for item in slices
            if item["metadata"].get("labels", {}).get("endpointslice.kubernetes.io/managed-by") == MANAGER
        }

    def write(self, slices: Slices) -> None:
        """Apply these EndpointSlices in the cluster, and delete the other ones that this program has created.

        Does nothing if the last ``read`` has failed. An error is printed and not raised.
        """
        if not self.reachable or self.imports is None:
            return
        try:
            for key, body in slices.items():
                if not _same(self.imports.get(key), body):
                    self.api.apply(_path(*key), body)
            for key in self.imports.keys() - slices.keys():
                self.api.delete(_path(*key))
        except LabError as error:
            sys.stderr.write(f"{error}\n")


def _path(namespace: str, name: str) -> str:
    return f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices/{name}"


def _same(existing: dict[str, Any] | None, body: dict[str, Any]) -> bool:
    return (
        existing is not None
        and existing.get("endpoints") == body["endpoints"]
        and (existing.get("ports") or []) == body["ports"]
    )


def main() -> int:
    """Copy the EndpointSlices of global Services between the clusters once a second, until killed.

    The first argument of the command line is the name of the lab. Returns the exit code 2 if there is no such lab.
    """
    lab, peers = load(sys.argv[1]), dict[str, Peer]()
    if lab is None:
        sys.stderr.write(f"mesh: there is no lab {sys.argv[1]!r}\n")
        return 2
    with ThreadPoolExecutor(MAX_DATA_PLANES[lab.profile] + 1) as pool:
        while True:
            started = time.monotonic()
            lab = load(lab.name) or lab
            # A cluster can be added later.
            peers |= {node.name: Peer(Api(node, "mesh", timeout=2.0)) for node in lab.nodes if node.name not in peers}
            list(pool.map(Peer.read, peers.values()))
            exports = {name: peer.exports for name, peer in peers.items()}
            list(pool.map(Peer.write, peers.values(), [desired_slices(name, exports) for name in peers]))
            time.sleep(max(0.0, _PERIOD - (time.monotonic() - started)))


if __name__ == "__main__":
    sys.exit(main())
