"""Keep the objects of a control plane in memory, for tests whose members run as plain processes.

Other tests use real API servers.
"""

import json
from collections.abc import Iterable
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._context_names import RECORD_CONFIG_MAP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import (
    CLUSTERS,
    cluster_path,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    PLACEMENT_ANNOTATION,
)
from helpers.local_pods import get_uid

NAMESPACE, CLUSTER_UID = "kb-system", "a Cluster"


class LocalControlPlane:
    """Stand in for the client of a control plane that has the Cluster of the etcd of ``LocalPods``.

    ``contexts`` are the data planes. They are in the record of contexts, and each has one member of that etcd.
    """

    context = "control"

    def __init__(self, contexts: Iterable[str]) -> None:
        names = list(contexts)
        etcd = {"name": "etcd", "componentDef": "etcd", "replicas": len(names)}
        self.cluster = {
            "metadata": {
                "namespace": "db",
                "name": "one",
                "uid": CLUSTER_UID,
                "annotations": {PLACEMENT_ANNOTATION: ",".join(names)},
            },
            "spec": {"componentSpecs": [etcd]},
        }
        record = {context: {"uid": get_uid(context), "server": "", "ca_hash": ""} for context in names}
        path = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{RECORD_CONFIG_MAP}"
        self.objects: dict[str, Any] = {path: {"data": {"contexts": json.dumps(record)}}}
        self.objects[cluster_path("db", "one")] = self.cluster

    def get(self, path: str, **_options: bool) -> Any:
        """Return the object at this path, or None if there is none."""
        return self.objects.get(path)

    def list(self, path: str, **_options: Any) -> list[dict[str, Any]]:
        """Return the Cluster of the etcd if the path lists all Clusters, and an empty list for any other path."""
        return [self.cluster] if path == CLUSTERS else []

    def apply(self, path: str, body: dict[str, Any], **_options: bool) -> None:
        """Save a copy of the object at this path, in place of any object that is there."""
        self.objects[path] = json.loads(json.dumps(body))

    def create(self, path: str, body: dict[str, Any], **_options: bool) -> None:
        """Save the object under its name in the collection at this path, with the resource version 1."""
        self.apply(
            f"{path}/{body['metadata']['name']}", {**body, "metadata": {**body["metadata"], "resourceVersion": "1"}}
        )

    def replace(self, path: str, body: dict[str, Any]) -> None:
        """Replace the object at this path, without checking its resource version."""
        self.apply(path, body)

    def patch(self, path: str, body: dict[str, Any]) -> None:
        """Merge this patch into the object at this path.

        Unlike in a real merge patch, None is saved as a value and removes no key.
        """
        self.apply(path, _merge(self.objects[path], body))


def _merge(old: Any, patch: Any) -> Any:
    if not (isinstance(old, dict) and isinstance(patch, dict)):
        return patch
    return old | {key: _merge(old.get(key), value) for key, value in patch.items()}
