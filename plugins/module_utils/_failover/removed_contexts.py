# Private to this collection.
"""Delete what the control plane keeps for contexts that the operator no longer uses."""

from __future__ import annotations

from typing import Any

from .._kube.client import Client
from .._kube.objects import decode_secret
from .._kubeblocks.clusters import find_clusters_in, list_clusters
from .._kubeblocks.marks import Marks, get_contexts_to_disable, read_marks, write_marks
from .._kubeblocks.operator import get_operator_contexts, list_operator_deployments
from .._kubeblocks.operator_secret import (
    list_secret_contexts,
    make_secret,
    read_entries,
    read_operator_secret,
    retry_conflicts,
    write_secret,
)
from .._kubeblocks.rules.former_members import find_former_clusters
from .._module import Module
from .admission_policy import update_policy
from .plan import make_event


def delete_removed_contexts(module: Module) -> dict[str, Any]:
    """Delete the marks and credentials of the contexts that no Deployment of the operator has in its arguments.

    The admission policy is updated with the marks. Returns ``changed``, and the contexts whose ``marks`` and
    ``credentials`` were deleted, or would be in check mode. Nothing is deleted if the operator has no contexts at all.
    """
    client = module.client()
    namespace = module.spec.operator_namespace
    deployments = list_operator_deployments(client, namespace)
    in_use = list(dict.fromkeys(context for body in deployments for context in get_operator_contexts(body)))
    marks = read_marks(client, namespace)
    former_marks = [context for context in marks if context not in in_use] if in_use else []
    if former_marks and not module.check_mode:
        remaining = {context: entry for context, entry in marks.items() if context in in_use}
        _update_policy(client, remaining, get_contexts_to_disable(remaining, deployments))
        write_marks(client, namespace, remaining, [make_event(module, "removed", former_marks)])
    former_credentials = retry_conflicts(lambda: _delete_credentials(module, client, in_use)) if in_use else []
    return {
        "changed": bool(former_marks or former_credentials),
        "marks": former_marks,
        "credentials": former_credentials,
    }


def _update_policy(client: Client, marks: Marks, marked: list[str]) -> None:
    """Read the Clusters, and update the admission policy for the contexts that stay marked.

    ``marked`` names those contexts, and without any the policy is removed. ``marks`` is the record of marks, which
    shows the Clusters that were deleted with members there.
    """
    clusters = list_clusters(client)
    former_clusters = sorted(find_former_clusters(marks, clusters, marked))
    update_policy(client, marked, find_clusters_in(clusters, marked), former_clusters)


def _delete_credentials(module: Module, client: Client, in_use: list[str]) -> list[str]:
    """Remove the contexts that are not in use from the operator's Secret, and return their names.

    Check mode only returns the names. Raises ApiError with a conflict if somebody changes the Secret at the same time.
    """
    namespace = module.spec.operator_namespace
    name = module.spec.secret
    observed = read_operator_secret(client, namespace, name)
    values = decode_secret(observed)
    former = [context for context in list_secret_contexts(values) if context not in in_use]
    if former and not module.check_mode:
        write_secret(client, observed, make_secret(namespace, name, read_entries(values, in_use)))
    return former
