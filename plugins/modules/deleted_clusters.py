#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Delete what deleted Clusters have left in the data planes."""

from __future__ import annotations

DOCUMENTATION = r"""
module: deleted_clusters
short_description: Delete what deleted Clusters have left in the data planes
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - When a Cluster is deleted, KubeBlocks keeps its Services, ConfigMaps and Secrets in the data planes, also load
    balancers. A new Cluster with the same name would use them.
  - First waits up to five minutes for Clusters that are being deleted, and reminds the operator of them.
  - Of a PostgreSQL it also deletes the proxies, the passwords, and its keys and user in etcd.
  - Deletes nothing of a Cluster that still has a Pod or a PersistentVolumeClaim in any data plane, and nothing at all if
    a data plane is marked as unavailable.
  - Fails if a data plane does not respond and the Cluster O(name) is still to be created.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.deleted_clusters
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Delete what deleted Clusters have left
  kubeblocks.multicluster.deleted_clusters:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
"""

RETURN = r"""
deleted:
  description: The deleted objects, or those that would be deleted in check mode, by context.
  returned: success
  type: dict
"""

from functools import partial
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import delete_remains
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import dismiss_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.orphans import (
    delete_orphans,
    list_kubeblocks_objects,
    read_clusters,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.orphans import (
    KUBEBLOCKS_LABEL,
    Orphan,
    find_remains,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError, get_reason
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import make_selector
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import (
    CLUSTERS,
    cluster_path,
    list_clusters,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.deletions import await_deletions
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keepers import (
    delete_keeper,
    list_keepers,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_unavailable_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.members import has_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import DATABASE_LABEL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.stubs import delete_stubs
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import DeletedClustersSpec

_DEADLINE = 60.0


def run(module: Module[DeletedClustersSpec]) -> dict[str, Any]:
    """Wait for Clusters that are being deleted, and then delete what deleted Clusters have left.

    That includes their objects and keepers in the data planes, their stubs, and the remains of each PostgreSQL that is
    not in the option ``kept``. Nothing is done while a data plane is marked. Returns ``changed``, and as ``deleted``
    the orphans of each context in words. Raises ApiError if an object cannot be deleted, and ModuleError if a data
    plane does not respond while the Cluster of the options does not exist yet.
    """
    contexts = Contexts(module.spec)
    control = module.client()
    # Before the first installation, KubeBlocks' CRDs are missing.
    if control.get(CLUSTERS) is None or read_unavailable_contexts(control, module.spec.operator_namespace):
        return {"changed": False, "deleted": {}}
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
    deleted = {name: list(map(str, orphans)) for name, orphans in remains.items()}
    return {"changed": bool(has_waited or remains or stubs or others), "deleted": deleted}


def _delete_keepers(control: Client, client: Client) -> None:
    """Delete the keepers in one data plane whose database has neither a Cluster nor members there.

    Members without a Cluster keep their keeper, because they may be waiting for a new control plane.
    """
    for kept in list_keepers(client):
        if not (control.get(cluster_path(kept.namespace, kept.name)) or has_members(client, kept)):
            delete_keeper(client, kept)


def _delete_stubs(module: Module[DeletedClustersSpec], contexts: Contexts) -> list[tuple[str, str]]:
    """Delete the stubs of deleted Clusters in all data planes, and return the context and a description of each."""
    existing = list_clusters(module.client())
    delete = partial(delete_stubs, is_deleted=lambda key: key not in existing, dry_run=module.check_mode)
    return [(name, stub) for name in contexts.data for stub in delete(contexts.client(name))]


def _read_remains(module: Module[DeletedClustersSpec], contexts: Contexts) -> dict[str, list[Orphan]]:
    """Return the objects that deleted Clusters have left, by data plane.

    The result is empty if a data plane does not respond. If the Cluster of the options does not exist then, ModuleError
    is raised instead, because a new database could use what an earlier one of that name has left.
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


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(DeletedClustersSpec, run)


if __name__ == "__main__":
    main()
