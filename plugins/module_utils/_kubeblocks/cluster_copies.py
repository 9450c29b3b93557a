# Private to this collection.
"""Save and read copies of each Cluster in the data planes of its members.

With these copies, a new control plane can manage the members if the present control plane is lost.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from .._contexts import Contexts
from .._findings import commands
from .._findings.finding import Finding, Severity, advise
from .._kube.client import Client
from .._kube.errors import ModuleError, get_reason
from .._kube.networks import is_host
from .._kube.objects import collection_path, object_path
from .._kube.ownership import OWN_LABELS, make_selector
from .._kube.parallel import query_all
from .._kube.release_series import APPS, get_cluster_series
from .._module import Module
from .._spec.shared import DatabaseName, DatabaseSpec
from .clusters import cluster_path
from .marks import list_unmarked, read_unavailable_contexts
from .rules.agreement import choose_version, list_versions, make_id
from .rules.cluster_object import get_placement, parse_database
from .rules.database import get_pod_of_claim

_SECONDS = 60.0
_COPY_LABEL = {"kubeblocks.multicluster/copy-of": "cluster"}
# A copy of a Cluster omits these annotations. KubeBlocks 0.9 keeps rewriting the second while a member is broken.
_LOCAL_ANNOTATIONS = ("kubectl.kubernetes.io/last-applied-configuration", "kubeblocks.io/reconcile")


def make_manifest(cluster: Mapping[str, Any]) -> dict[str, Any]:
    """Return a manifest from which a Cluster can be created again: its names, labels, annotations and spec.

    The status and all other metadata are dropped, and so are the annotations in ``_LOCAL_ANNOTATIONS``.
    """
    metadata = cluster["metadata"]
    annotations = metadata.get("annotations") or {}
    return {
        "apiVersion": get_cluster_series(cluster).get_api(APPS),
        "kind": "Cluster",
        "metadata": {
            "namespace": metadata["namespace"],
            "name": metadata["name"],
            "labels": metadata.get("labels") or {},
            "annotations": {key: value for key, value in annotations.items() if key not in _LOCAL_ANNOTATIONS},
        },
        "spec": cluster["spec"],
    }


def save_copy(client: Client, cluster: Mapping[str, Any], *, dry_run: bool) -> bool:
    """Save a copy of a Cluster as a ConfigMap in one data plane, and return whether it was missing or outdated.

    With ``dry_run``, nothing is written. Raises ApiError.
    """
    manifest = make_manifest(cluster)
    body = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "namespace": manifest["metadata"]["namespace"],
            "name": _get_name(manifest),
            "labels": {**OWN_LABELS, **_COPY_LABEL},
        },
    }
    existing = client.get(object_path(body))
    if existing and read_copy(existing) == manifest:
        return False
    if not dry_run:
        saved = datetime.now(UTC).isoformat(timespec="seconds")
        text = json.dumps(manifest, indent=1, sort_keys=True)
        client.apply(object_path(body), {**body, "data": {"cluster": text, "saved": saved}})
    return True


def delete_copy(client: Client, namespace: str, name: str) -> None:
    """Delete the ConfigMap with the copy of the Cluster ``name`` in one data plane. Raises ApiError."""
    client.delete(f"{collection_path('v1', 'ConfigMap', namespace)}/{get_copy_name(name)}")


def _get_name(manifest: Mapping[str, Any]) -> str:
    """Return the name of the ConfigMap that holds the copy of this Cluster manifest."""
    return get_copy_name(manifest["metadata"]["name"])


def get_copy_name(cluster: str) -> str:
    """Return the name of the ConfigMap that holds the copy of a Cluster, such as ``db-cluster-copy``."""
    return f"{cluster}-cluster-copy"


def list_copies(client: Client) -> dict[str, dict[str, Any]]:
    """Return the manifests of all Clusters that have a copy in one data plane, by ``namespace/name``.

    ConfigMaps that have the label of such a copy but no valid content are left out. Raises ApiError.
    """
    copies = [read_copy(body) for body in _list_config_maps(client)]
    return {_get_key(copy): copy for copy in copies if copy}


def check_copies(client: Client, cluster: Mapping[str, Any], *, is_declared: bool) -> list[Finding]:
    """Return warnings if one data plane's copy of a Cluster is missing or outdated, or a ConfigMap looks like a copy.

    A copy is only missed in a data plane of the Cluster's placement, and only with ``is_declared``, which says that
    the inventory has the database. ConfigMaps that only look like a copy are reported from all namespaces, whichever
    Cluster they name. Raises ApiError.
    """
    expected = make_manifest(cluster)
    findings = []
    config_maps = _list_config_maps(client)
    path = f"{expected['metadata']['namespace']}/{_get_name(expected)}"
    if is_declared and client.context in get_placement(cluster) and path not in map(_get_key, config_maps):
        message = f"ConfigMap {path} is missing, from which a new control plane would take the Cluster"
        findings.append(advise("status.missing_copy", client.context, message, commands.SITE))
    for body in config_maps:
        copy = read_copy(body)
        if copy is None:
            message = f"ConfigMap {_get_key(body)}: it looks like the copy of a Cluster, but is none"
            cure = "Find out who created it"
            findings.append(
                Finding("status.foreign_object", client.context, message, "it is ignored", cure, Severity.WARN)
            )
        elif _get_key(copy) == _get_key(expected) and copy != expected:
            message = f"ConfigMap {_get_key(body)}: this copy differs from the Cluster"
            findings.append(advise("status.outdated_copy", client.context, message, commands.SITE))
    return findings


def _list_config_maps(client: Client) -> list[dict[str, Any]]:
    """Return the ConfigMaps in all namespaces that have the labels of a copy of a Cluster."""
    return client.list(collection_path("v1", "ConfigMap"), labels=make_selector({**OWN_LABELS, **_COPY_LABEL}))


def _get_key(body: Mapping[str, Any]) -> str:
    """Return the ``namespace/name`` of an object."""
    return f"{body['metadata']['namespace']}/{body['metadata']['name']}"


def find_copied_cluster(contexts: Contexts, namespace: str, name: str) -> dict[str, Any] | None:
    """Return the manifest of a Cluster from its copies in the data planes, for when the control plane is down.

    At least two data planes, and more than half of those that return a copy, must have the same copy. One copy is only
    enough if the inventory has a single data plane. Otherwise the result is None. The labels of Pods are no substitute,
    because anybody could have set them. A data plane that fails or does not respond is skipped.
    """
    key = f"{namespace}/{name}"
    seconds = 3 * contexts.timeout
    answers, _problems = query_all(contexts.data, lambda context: list_copies(contexts.client(context)), seconds)
    copies = {context: found[key] for context, found in answers.items() if key in found}
    versions = list_versions(copies)
    is_alone = len(contexts.data) == len(versions) == 1
    version = versions[0] if is_alone else choose_version(versions, len(copies), ())
    return version.content if version else None


def read_copy(config_map: Mapping[str, Any]) -> dict[str, Any] | None:
    """Return the Cluster manifest in a ConfigMap, or None if the ConfigMap is no valid copy of a Cluster.

    Anybody who may create ConfigMaps in a data plane could have written it. So the namespace and the name of the
    ConfigMap must match the manifest, and the result is always a Cluster, with only the fields that ``make_manifest``
    keeps.
    """
    try:
        manifest = make_manifest(json.loads((config_map.get("data") or {}).get("cluster", "")))
        databases = [parse_database(manifest, component["name"]) for component in manifest["spec"]["componentSpecs"]]
        has_names = all(is_host(database.component) for database in databases)  # they become parts of URLs
        place = (config_map["metadata"]["namespace"], config_map["metadata"]["name"])
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return None
    is_own = place == (manifest["metadata"]["namespace"], _get_name(manifest))
    return manifest if is_own and databases and has_names else None


def list_remains(client: Client, cluster: Mapping[str, Any]) -> dict[str, str]:
    """Return the Cluster copy and the PersistentVolumeClaims that a Cluster of this name has in one data plane.

    The result maps the kind and the name, such as ``ConfigMap db-cluster-copy``, to the UID. Objects that are being
    deleted are left out. Raises ApiError.
    """
    namespace = cluster["metadata"]["namespace"]
    copy = client.get(f"{collection_path('v1', 'ConfigMap', namespace)}/{_get_name(cluster)}")
    claims = client.list(collection_path("v1", "PersistentVolumeClaim", namespace), metadata_only=True)
    workloads = [parse_database(cluster, each["name"]).workload for each in cluster["spec"]["componentSpecs"]]
    found = [("ConfigMap", copy["metadata"])] if copy else []
    found += [
        ("PersistentVolumeClaim", claim["metadata"])
        for claim in claims
        if get_pod_of_claim(claim["metadata"]).rpartition("-")[0] in workloads
    ]
    return {f"{kind} {each['name']}": each["uid"] for kind, each in found if not each.get("deletionTimestamp")}


def save_copies(module: Module, name: DatabaseName) -> dict[str, Any]:
    """Save a copy of the Cluster ``name`` in each unmarked data plane of its placement that lacks a current one.

    The Cluster is read from the control plane, and nothing is done if it does not exist. Returns ``changed``, and as
    ``copies`` the contexts whose copy was missing or outdated. In check mode, nothing is written. A data plane that is
    not in the inventory is skipped, and one that fails only causes a warning. Raises ApiError for the control plane.
    """
    spec = module.spec
    contexts = Contexts(module.spec)
    control = module.client()
    cluster = control.get(cluster_path(name.namespace, name.name))
    if cluster is None:  # in check mode it may not exist yet
        return {"changed": False, "copies": []}
    marked = read_unavailable_contexts(control, spec.operator_namespace)
    places = [each for each in dict.fromkeys(get_placement(cluster)) if each in contexts and each not in marked]
    answers, problems = query_all(
        places, lambda context: save_copy(contexts.client(context), cluster, dry_run=module.check_mode), _SECONDS
    )
    for context, problem in problems.items():
        module.warn(f"{context}: cannot save a copy of Cluster {name.key}: {get_reason(problem)}")
    changed = [context for context, is_changed in answers.items() if is_changed]
    return {"changed": bool(changed), "copies": changed}


def require_unused_name(spec: DatabaseSpec, control: Client, cluster: Mapping[str, Any]) -> None:
    """Raise ModuleError if a data plane has volumes or a Cluster copy of an earlier database with this name.

    The clients of the earlier database would find an empty database. A person can accept the risk
    ``cluster.name_taken=ID`` for exactly the objects that were found. The error is also raised if a data plane does not
    respond. Marked contexts are not asked, because the record of marks says what they have.
    """
    contexts = Contexts(spec)
    available = list_unmarked(spec, control)
    answers, problems = query_all(available, lambda name: list_remains(contexts.client(name), cluster), _SECONDS)
    refusal = f"{control.context}: cannot create Cluster {spec.key}"
    if problems:
        lines = "".join(f"\n  {context}: {get_reason(problem)}" for context, problem in problems.items())
        raise ModuleError(f"{refusal}: these clusters may have an earlier one. Run again when they respond:{lines}")
    found = {context: objects for context, objects in answers.items() if objects}
    risk = f"cluster.name_taken={make_id(json.dumps(found, sort_keys=True))}"
    if found and risk not in spec.accept:
        lines = "".join(f"\n  {context}: {', '.join(objects)}" for context, objects in found.items())
        raise ModuleError(
            f"{refusal}: there was a database with this name, and a new one would not continue it. If its control "
            "plane was lost, run replace_control_plane. If nobody needs it any more, add "
            f"{risk} to kubeblocks_accept_once. Or choose another name. This is left of it:{lines}"
        )
