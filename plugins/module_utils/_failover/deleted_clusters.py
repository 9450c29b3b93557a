# Private to this collection.
"""Delete what deleted Clusters have left in the data planes.

When a Cluster is deleted, KubeBlocks keeps its Services, ConfigMaps and Secrets there, also its load balancers. A new
Cluster with the same name would use them.
"""

from __future__ import annotations

from functools import partial
from typing import Any

from .._contexts import Contexts
from .._coordinators import delete_remains
from .._engines import dismiss_members
from .._kube.client import Client
from .._kube.errors import ModuleError, get_reason
from .._kube.ownership import make_selector
from .._kube.parallel import query_all
from .._kubeblocks.clusters import (
    CLUSTERS,
    cluster_path,
    list_clusters,
)
from .._kubeblocks.deletions import await_deletions
from .._kubeblocks.keepers import (
    delete_keeper,
    list_keepers,
)
from .._kubeblocks.marks import read_unavailable_contexts
from .._kubeblocks.members import has_members
from .._kubeblocks.rules.services import DATABASE_LABEL
from .._kubeblocks.stubs import delete_stubs
from .._module import Module
from .._spec.etcd import EtcdSpec
from .orphans import (
    delete_orphans,
    list_kubeblocks_objects,
    read_clusters,
)
from .rules.orphans import (
    KUBEBLOCKS_LABEL,
    Orphan,
    find_remains,
)

_DEADLINE = 60.0


def clean_after_deletions(module: Module[EtcdSpec]) -> dict[str, Any]:
    """Wait for Clusters that are being deleted, and then delete what deleted Clusters have left.

    That includes their objects and keepers in the data planes, their stubs, and the remains of each PostgreSQL that is
    not in the option ``kept``. Each deletion is displayed, and check mode only displays. Nothing is done while a data
    plane is marked, or before KubeBlocks is installed. Objects and keepers stay if a data plane does not respond.

    Returns a module result with ``changed``. Raises ApiError if an object cannot be deleted, and ModuleError if a data
    plane does not respond while the Cluster of the options does not exist yet.
    """
    contexts = Contexts(module.spec)
    control = module.client()
    # Before the first installation, KubeBlocks' CRDs are missing.
    if control.get(CLUSTERS) is None or read_unavailable_contexts(control, module.spec.operator_namespace):
        return {"changed": False}
    verb = "would delete" if module.check_mode else "delete"
    has_waited = await_deletions(module, dismiss_members)
    remains = _read_remains(module, contexts)
    for name, orphans in remains.items():
        module.display(f"{name}: {verb} what deleted Clusters have left: {', '.join(map(str, orphans))}")
        if not module.check_mode:
            _delete_keepers(control, contexts.client(name))
            delete_orphans(contexts.client(name), orphans, ())
    stubs = _delete_stubs(module, contexts) if control.series.needs_stubs else []
    module.display(*(f"{name}: {verb} {stub}" for name, stub in stubs))
    others = delete_remains(module, control, lambda name: name not in module.spec.kept)
    module.display(*(f"{key}: {verb} what else it has left" for key in others))
    return {"changed": bool(has_waited or remains or stubs or others)}


def _delete_keepers(control: Client, client: Client) -> None:
    """Delete the keepers in the data plane ``client`` whose database has no Cluster in ``control`` and no member here.

    Members without a Cluster keep their keeper, because they may be waiting for a new control plane.
    """
    for kept in list_keepers(client):
        if not (control.get(cluster_path(kept.namespace, kept.name)) or has_members(client, kept)):
            delete_keeper(client, kept)


def _delete_stubs(module: Module[EtcdSpec], contexts: Contexts) -> list[tuple[str, str]]:
    """Delete the stubs of deleted Clusters in all data planes, and return the context and a description of each.

    A stub stays while its Cluster still has Pods in that data plane. The CRD of stubs is deleted with the last stub,
    and is in the result too. Check mode deletes nothing.
    """
    existing = list_clusters(module.client())
    delete = partial(delete_stubs, is_deleted=lambda key: key not in existing, dry_run=module.check_mode)
    return [(name, stub) for name in contexts.data for stub in delete(contexts.client(name))]


def _read_remains(module: Module[EtcdSpec], contexts: Contexts) -> dict[str, list[Orphan]]:
    """Return the objects that deleted Clusters have left, by data plane.

    Data planes without such objects are left out, and the result is empty if one does not respond. In that case
    ModuleError is raised if the database that the options name has no Cluster yet, because it could use what an earlier
    one of that name has left.
    """
    spec = module.spec
    control = module.client()
    key = spec.key
    workload = f"{key}-etcd"
    # Each deleted Cluster leaves Services. Usually there are none, and one request to each data plane is enough.
    objects, errors = query_all(contexts.data, lambda name: _list_services(contexts.client(name)), _DEADLINE)
    remains = {} if errors else find_remains(objects, read_clusters(control), workload)
    if remains:
        objects, errors = query_all(contexts.data, lambda name: _list_objects(contexts.client(name)), _DEADLINE)
        remains = {} if errors else find_remains(objects, read_clusters(control), workload)
    if errors and control.get(cluster_path(spec.namespace, spec.name)) is None:
        reasons = "; ".join(f"{name}: {get_reason(error)}" for name, error in errors.items())
        raise ModuleError(
            f"{key}: cannot check whether an earlier database of this name has left something: {reasons}. Run again "
            "when these clusters respond."
        )
    return remains


def _list_services(client: Client, labels: str = make_selector(KUBEBLOCKS_LABEL)) -> list[dict[str, Any]]:
    """Return the metadata of the Services with these labels in all namespaces, by default those of KubeBlocks."""
    services = client.list("/api/v1/services", metadata_only=True, labels=labels)
    return [{**body, "apiVersion": "v1", "kind": "Service"} for body in services]


def _list_objects(client: Client) -> list[dict[str, Any]]:
    """Return the objects of KubeBlocks in a data plane, and the Services that this collection made for clients."""
    return list_kubeblocks_objects(client) + _list_services(client, DATABASE_LABEL)
