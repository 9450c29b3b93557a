"""Make objects of KubeBlocks for API servers without an operator: CRDs, Clusters, and objects of databases."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import cache, partial
from typing import Any

import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from helpers.waiting import wait_until
from lab.build.crds import KUBEBLOCKS
from lab.settings import Lab

PLACEMENT, POD = "apps.kubeblocks.io/multi-cluster-placement", "apps.kubeblocks.io/pod-name"
INSTANCE, COMPONENT = "app.kubernetes.io/instance", "apps.kubeblocks.io/component-name"
WORKLOAD, TEMPLATE = "workloads.kubeblocks.io/instance", "apps.kubeblocks.io/vct-name"
CRDS = ("clusters.apps.kubeblocks.io", "components.apps.kubeblocks.io", "opsrequests.operations.kubeblocks.io")
APPS, OPERATIONS = "/apis/apps.kubeblocks.io/v1", "/apis/operations.kubeblocks.io/v1alpha1"
# The fields that an API server requires besides the metadata.
REQUIRED_FIELDS: dict[str, dict[str, Any]] = {
    "Service": {"spec": {"ports": [{"port": 2380}]}},
    "Pod": {"spec": {"containers": [{"name": "etcd", "image": "etcd"}], "terminationGracePeriodSeconds": 0}},
    "PersistentVolumeClaim": {
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    },
    "Secret": {"stringData": {"password": "never to be read"}},
    "RoleBinding": {"roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "none"}},
}


def make_client(lab: Lab, context: str = "control") -> Client:
    """Return a client of one of the lab's clusters, with a timeout of 60 seconds.

    The timeout is long because a machine that runs several labs may be slow.
    """
    return Client(ClientConfig(context, str(lab.kubeconfig), timeout=60))


@cache
def load_crds() -> dict[str, dict[str, Any]]:
    """Return the real CRDs of KubeBlocks that ``CRDS`` names, by name.

    The result is cached, so do not change it. Only these CRDs are parsed, because all would take seconds.
    """
    documents = KUBEBLOCKS.file.read_text().split("\n---\n")
    return {
        name: yaml.load(text, Loader=yaml.CSafeLoader)
        for name in CRDS
        for text in documents
        if f"\n  name: {name}\n" in text
    }


def make_small_crd(group: str, kind: str, version: str = "v1", scope: str = "Cluster") -> dict[str, Any]:
    """Return a CRD that accepts all fields, for tests in which only its name counts."""
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": version, "served": True, "storage": True, "schema": schema}]
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {"group": group, "scope": scope, "names": {"kind": kind, "plural": plural}, "versions": versions},
    }


# Small CRDs with the names that the collection asks for. It needs seconds to read the real CRDs, and more to
# apply them.
SMALL_CRDS = [
    make_small_crd("apps.kubeblocks.io", "ComponentDefinition"),
    *(make_small_crd("apps.kubeblocks.io", kind) for kind in ("Cluster", "Component", "ComponentVersion")),
    make_small_crd("workloads.kubeblocks.io", "InstanceSet"),
]


@contextmanager
def install_crds(client: Client) -> Iterator[None]:
    """Install the real CRDs in ``CRDS`` for the block, and then delete those that did not exist before."""
    bodies = list(load_crds().values())
    missing = [body for body in bodies if client.get(object_path(body)) is None]
    for body in bodies:
        client.apply(object_path(body), body)
    await_paths(client, [f"{APPS}/clusters", f"{APPS}/components", f"{OPERATIONS}/opsrequests"])
    yield
    for body in missing:
        client.delete(object_path(body))
    wait_until(lambda: not any(client.get(object_path(body)) for body in missing), "the CRDs are deleted")


def await_crds(client: Client, *crds: dict[str, Any]) -> None:
    """Wait until the API server serves the resources of these CRDs.

    If a CRD is deleted before it is served, Kubernetes needs minutes to delete it.
    """
    for spec in (crd["spec"] for crd in crds):
        versions = [version["name"] for version in spec["versions"] if version["served"]]
        await_paths(client, [f"/apis/{spec['group']}/{version}/{spec['names']['plural']}" for version in versions])


def await_paths(client: Client, paths: Iterable[str]) -> None:
    """Wait until the API server serves these paths."""
    for path in paths:
        wait_until(partial(_is_served, client, path), f"{path} is served")


def _is_served(client: Client, path: str) -> bool:
    """Return whether the API server serves this path.

    A new client asks, because each client keeps the version of KubeBlocks that it has seen first.
    """
    try:
        return Client(client.config).get(path) is not None
    except ApiError:
        return False


def make_namespace(name: str) -> dict[str, Any]:
    """Return the manifest of a Namespace with this name."""
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def make_cluster(namespace: str, name: str, placement: str = "", **spec: Any) -> dict[str, Any]:
    """Return the manifest of a Cluster for an etcd with three members.

    ``placement`` has contexts, separated by commas. ``spec`` has the fields of the spec to change or to add.
    """
    annotations = {PLACEMENT: placement} if placement else {}
    return {
        "apiVersion": "apps.kubeblocks.io/v1",
        "kind": "Cluster",
        "metadata": {"namespace": namespace, "name": name, "annotations": annotations},
        "spec": {"terminationPolicy": "Delete", "componentSpecs": [{"name": "etcd", "replicas": 3}], **spec},
    }


def make_object(kind: str, name: str, cluster: str = "etcd", component: str = "etcd", **fields: Any) -> dict[str, Any]:
    """Return an object with the labels and annotations that KubeBlocks gives to the objects of a component.

    ``fields`` can have ``labels``, ``namespace`` (default: db), ``context`` (default: k8s-2) and ``selector``. A label
    with an empty value is left out, and so is the placement annotation if the context is empty.
    """
    labels = {
        "app.kubernetes.io/managed-by": "kubeblocks",
        INSTANCE: cluster,
        COMPONENT: component,
        WORKLOAD: f"{cluster}-{component}" if component else "",
        **fields.get("labels", {}),
    }
    metadata = {
        "namespace": fields.get("namespace", "db"),
        "name": name,
        "uid": f"uid of {name}",
        "labels": {key: value for key, value in labels.items() if value},
        "annotations": {PLACEMENT: context} if (context := fields.get("context", "k8s-2")) else {},
    }
    spec = {"spec": {"selector": fields["selector"]}} if "selector" in fields else {}
    api_version = "rbac.authorization.k8s.io/v1" if kind == "RoleBinding" else "v1"
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **spec}


def make_manifest(body: dict[str, Any], *finalizers: str) -> dict[str, Any]:
    """Complete an object of ``make_object`` with these finalizers and the fields that an API server requires.

    The object gets an owner that does not exist in the data plane, as KubeBlocks' own objects do.
    """
    owner = {"apiVersion": "workloads.kubeblocks.io/v1", "kind": "InstanceSet", "name": "x", "uid": "x"}
    metadata = {key: value for key, value in body["metadata"].items() if key != "uid"}
    metadata |= {"finalizers": list(finalizers), "ownerReferences": [{**owner, "blockOwnerDeletion": True}]}
    needed = REQUIRED_FIELDS.get(body["kind"], {})
    spec = needed.get("spec", {}) | body.get("spec", {})
    return {**body, **needed, "metadata": metadata} | ({"spec": spec} if spec else {})
