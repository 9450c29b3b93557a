# Private to this collection.
"""Make the operator finish the deletion of Clusters, which it can otherwise forget halfway.

Each data plane has a headless Service of the same name. KubeBlocks 1.0.2 deletes one of them each time that it looks at
the InstanceSet, and it only looks again when a Pod, a claim or the InstanceSet changes. If the last claim disappears
before the last Service, as with slow API servers, the Cluster stays until the operator restarts.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import UTC, datetime
from itertools import product

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.objects import collection_path
from .._kube.ownership import is_being_deleted
from .._kube.wait import wait_until
from .._module import Module
from .._report import shorten_list
from .clusters import list_clusters
from .marks import connect_unmarked
from .protection import is_protected
from .rules.cluster_object import get_placement
from .rules.database import OWNER_KINDS

_INSTANCE_SETS = (OWNER_KINDS["InstanceSet"], "InstanceSet")
_CLUSTER_LABEL = "app.kubernetes.io/instance"
_RECONCILE_ANNOTATION = "kubeblocks.io/reconcile"  # KubeBlocks reserves it for this purpose
_TIMEOUT_SECONDS = 300.0
_PAUSE_SECONDS = 3.0


def await_deletions(module: Module, dismiss: Callable[[Client, str], None]) -> bool:
    """Wait until the Clusters that somebody has deleted are gone, and return whether there were any.

    This deletes nothing itself, but keeps annotating their InstanceSets so that the operator goes on. Clusters with the
    policy DoNotTerminate are ignored. A Cluster that is still there after five minutes causes a warning and no error,
    so that it does not hold up other databases. In check mode, nothing is awaited. Raises ApiError.

    Before the wait, ``dismiss`` is called with the client of each unmarked data plane and the ``namespace/name`` of
    each such Cluster, to let its members stop at once.
    """
    control = module.client()
    deleted = _list_deleted(control)
    if not deleted:
        return False
    verb = "would wait" if module.check_mode else "wait"
    module.display(f"{shorten_list(deleted)}: {verb} until the operator has finished its deletion")

    if not module.check_mode:
        for client, key in product(connect_unmarked(module).values(), deleted):
            with suppress(ApiError):  # the warning below says what is left
                dismiss(client, key)

    def find_left() -> list[str]:
        """Return the Clusters that are still being deleted, and make the operator look at them again."""
        left = _list_deleted(control)
        _request_reconciliation(control, left)
        return left

    if not module.check_mode and (left := wait_until(find_left, _TIMEOUT_SECONDS, pause=_PAUSE_SECONDS)):
        module.warn(
            f"{shorten_list(left)}: its Cluster is still being deleted after {_TIMEOUT_SECONDS:g} s. Check that all "
            "data planes respond, and the finalizers of its Pods and claims there. Then run site again."
        )
    return True


def _list_deleted(control: Client) -> list[str]:
    """Return the ``namespace/name`` of each Cluster that is being deleted and has a placement.

    Clusters with the policy DoNotTerminate are left out, because the operator does not delete them. Raises ApiError.
    """
    return [
        key
        for key, cluster in list_clusters(control).items()
        if is_being_deleted(cluster) and get_placement(cluster) and not is_protected(cluster)
    ]


def _request_reconciliation(control: Client, clusters: Collection[str]) -> None:
    """Change an annotation of the InstanceSets of these Clusters, so that the operator looks at them again.

    ``clusters`` are given as ``namespace/name``. Only InstanceSets that are being deleted are changed. Raises ApiError.
    """
    patch = {"metadata": {"annotations": {_RECONCILE_ANNOTATION: datetime.now(UTC).isoformat()}}}
    for body in control.list(collection_path(*_INSTANCE_SETS), metadata_only=True):
        metadata = body["metadata"]
        namespace = metadata["namespace"]
        cluster = (metadata.get("labels") or {}).get(_CLUSTER_LABEL)
        if metadata.get("deletionTimestamp") and f"{namespace}/{cluster}" in clusters:
            try:
                control.patch(f"{collection_path(*_INSTANCE_SETS, namespace)}/{metadata['name']}", patch)
            except ApiError as problem:
                if problem.status != 404:  # it may have gone since it was listed
                    raise
