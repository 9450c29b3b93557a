#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Copy StorageClasses of a data plane to the names that databases use in all clusters."""

from __future__ import annotations

DOCUMENTATION = r"""
module: storage_class_copies
short_description: Copy StorageClasses to the names that databases use in all clusters
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - A Cluster of KubeBlocks has one name of a StorageClass for all its members. This creates a class of that name with
    the settings of one that the data plane has.
  - A copy is never the default class. It follows its original. Volumes that exist keep their settings.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.storage_class_copies
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Let the class database be gp3 in this cluster
  kubeblocks.multicluster.storage_class_copies:
    context: k8s-1
    classes: {database: gp3}
"""

RETURN = r"""
objects:
  description: The objects that were written, with C(kind) and C(name).
  returned: success
  type: list
  elements: dict
"""

from collections.abc import Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    Change,
    collection_path,
    object_path,
    summarize_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import (
    OWN_LABELS,
    require_own_objects,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import StorageClassesSpec

_PATH = collection_path("storage.k8s.io/v1", "StorageClass")
# Annotations with these prefixes belong to the original alone. The others are copied, because they configure some
# drivers.
_OF_THE_ORIGINAL = ("storageclass.", "kubectl.kubernetes.io/", "meta.helm.sh/", "argocd.argoproj.io/")


def run(module: Module[StorageClassesSpec]) -> dict[str, Any]:
    """Copy each StorageClass in the option ``classes`` to its new name in the task's cluster.

    ``classes`` maps the name of each copy to that of its original. An entry with the same name twice is skipped. A copy
    that differs from its original is deleted and created again. Returns ``changed`` and ``objects``. Raises ModuleError
    if an original is missing, or if a class with the name of a copy belongs to somebody else.
    """
    client = module.client()
    pairs = [(str(name), str(original)) for name, original in module.spec.classes.items() if name != original]
    planned = [Change(client.get(f"{_PATH}/{name}"), _make_copy(client, name, original)) for name, original in pairs]
    require_own_objects(client.context, [each.observed for each in planned])
    changes = [each for each in planned if not each.observed or _reduce(each.observed) != _reduce(each.desired)]
    if not module.check_mode:
        for change in changes:
            if change.observed:  # most fields of a StorageClass cannot be changed
                client.delete(object_path(change.desired), uid=change.observed["metadata"]["uid"])
            client.apply(object_path(change.desired), change.desired)
    return summarize_steps(changes)


def _make_copy(client: Client, name: str, original: str) -> dict[str, Any]:
    """Read the StorageClass ``original``, and return the body of its copy with this name and our labels.

    Raises ModuleError if the original does not exist.
    """
    body = client.get(f"{_PATH}/{original}")
    if body is None:
        raise ModuleError(
            f"{client.context}: cannot copy StorageClass {original}: it does not exist. Correct "
            "kubeblocks_storage_classes of this host."
        )
    copy = _reduce(body)
    copy["metadata"] |= {"name": name, "labels": dict(OWN_LABELS)}
    return copy


def _reduce(body: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of a StorageClass whose metadata has nothing but the annotations that a copy should have.

    The name and the labels are dropped, and so are the annotations of kubectl, Helm and Argo CD, and the one that makes
    a class the default. All fields outside the metadata stay.
    """
    annotations = body["metadata"].get("annotations") or {}
    kept = {key: value for key, value in annotations.items() if not key.startswith(_OF_THE_ORIGINAL)}
    return {**body, "metadata": {"annotations": kept}}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(StorageClassesSpec, run)


if __name__ == "__main__":
    main()
