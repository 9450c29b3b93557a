# Private to this collection.
"""Find and stop former members that still run in a marked context while a new Cluster has their name."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.cluster_info import read_cluster_uid
from .._kube.ownership import is_being_deleted
from .._kube.parallel import query_with_retry
from .._module import Module
from .clusters import list_clusters
from .keepers import delete_keeper, list_keepers
from .marks import read_marks
from .rules.cluster_object import get_placement
from .rules.former_members import check_former_pods, find_former_clusters

_SECONDS = 6.0
_INSTANCE = "app.kubernetes.io/instance"
_LABELS = f"app.kubernetes.io/managed-by=kubeblocks,{_INSTANCE}={{}}"
PodsByContext = Mapping[str, Sequence[Mapping[str, Any]]]  # context → metadata of each Pod


def find_former_pods(
    clients: Mapping[str, Client], marks: Mapping[str, Mapping[str, Any]], clusters: Mapping[str, Mapping[str, Any]]
) -> PodsByContext:
    """Return by context the metadata of the Pods of deleted Clusters whose name a new Cluster has taken.

    Only marked contexts count that answer and still lead to the cluster that was marked. A context is skipped if the
    new Cluster has members there, because the Pods of both could not be distinguished. Pods that are being deleted are
    left out. ``marks`` is the record of marks, and ``clusters`` has the present Clusters by ``namespace/name``.
    """
    names_by_context: dict[str, list[str]] = {}
    for name, contexts in find_former_clusters(marks, clusters, list(marks)).items():
        for context in contexts:
            if name in clusters and context not in get_placement(clusters[name]):
                names_by_context.setdefault(context, []).append(name)

    def query(context: str) -> list[Mapping[str, Any]]:
        """Return the metadata of the former members' Pods in one context, or [] if it is not the marked cluster."""
        client = clients[context]
        if read_cluster_uid(client) != (marks[context].get("identity") or {}).get("uid"):
            return []
        pods = []
        for namespace, name in (each.split("/") for each in names_by_context[context]):
            path = f"/api/v1/namespaces/{namespace}/pods"
            pods += client.list(path, metadata_only=True, labels=_LABELS.format(name))
        return [pod["metadata"] for pod in pods if not is_being_deleted(pod)]

    answers = query_with_retry([context for context in names_by_context if context in clients], query, _SECONDS)
    return {context: pods for context, pods in answers.items() if pods}


def get_pod_names(pods: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the ``namespace/name`` of each Pod, from the metadata of the Pods."""
    return [f"{pod['namespace']}/{pod['name']}" for pod in pods]


def stop_former_members(
    module: Module,
    control: Client,
    clients: Mapping[str, Client],
    dismiss: Callable[[Client, Mapping[str, Any]], None],
    contexts: Collection[str] = (),
) -> list[str]:
    """Delete the Pods of former members whose name a new Cluster has taken, and keep their volumes.

    This covers the marked ones among ``contexts``, or all marked contexts if none is given. Returns ``context
    namespace/name`` for each Pod, and displays it. In check mode, nothing is deleted. Raises ApiError.

    The keepers of these members are deleted first, and the operator does not create the Pods again while the mark
    exists. ``dismiss`` is called with the client and the metadata of each Pod before its deletion, to let it stop at
    once.
    """
    marks = read_marks(control, module.spec.operator_namespace)
    selected_marks = {context: entry for context, entry in marks.items() if context in contexts or not contexts}
    if not selected_marks:
        return []
    stopped = []
    for context, pods in find_former_pods(clients, selected_marks, list_clusters(control)).items():
        former = {(pod["namespace"], pod["labels"][_INSTANCE]) for pod in pods}
        for kept in list_keepers(clients[context]):
            if (kept.namespace, kept.name) in former and not module.check_mode:
                delete_keeper(clients[context], kept)
        for pod in pods:
            path = f"/api/v1/namespaces/{pod['namespace']}/pods/{pod['name']}"
            if not module.check_mode:
                dismiss(clients[context], pod)
                clients[context].delete(path, uid=pod["uid"])
            stopped.append(f"{context} {pod['namespace']}/{pod['name']}")
    verb = "would stop" if module.check_mode else "stopped"
    for name in stopped:
        module.display(f"{verb} {name}: its Cluster was deleted, and a new one has the same name. Its volumes are kept")
    return stopped


def check_former_members(contexts: Contexts, marks: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return a warning for each marked context in which former members run under the name of a new Cluster.

    ``marks`` is the record of marks, and no cluster is queried if it is empty. A marked context that does not respond
    is skipped. The list is also empty if there is no client for the control plane. Raises ApiError for the control
    plane.
    """
    clients = contexts.clients() if marks else {}
    if contexts.control not in clients:
        return []
    pods = find_former_pods(clients, marks, list_clusters(clients[contexts.control]))
    return make_findings(pods, {context: entry.name for context, entry in contexts.items()})


def make_findings(pods: PodsByContext, names: Mapping[str, str]) -> list[Finding]:
    """Return a warning for each context that has Pods of former members, with the advice to run ``failback``.

    ``pods`` has the metadata of these Pods by context, and ``names`` maps each context to its name in the inventory.
    """
    return [
        finding
        for context, context_pods in pods.items()
        for finding in check_former_pods(names.get(context, context), get_pod_names(context_pods))
    ]
