# Private to this collection.
"""Remove annotations from the template of the members' Pods, to which KubeBlocks 1.0 only ever adds."""

from __future__ import annotations

from collections.abc import Collection

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.wait import wait_until
from .._module import Module
from .clusters import cluster_path
from .rules.database import Database
from .volumes import get_owner_path


def remove_pod_annotations(module: Module, database: Database, keys: Collection[str]) -> None:
    """Remove these Pod annotations from the Cluster of a database and from its InstanceSet.

    No Pod is replaced for that. Call this before the Cluster gets its new settings: after a run that is killed
    meanwhile, the next run still finds the old settings, and so removes the same keys. This writes in check mode too.
    Raises ApiError, and ModuleError if the operator does not react within the option ``wait_timeout``.
    """
    if not keys:
        return
    control = module.client()
    _remove_from_cluster(control, database, keys)
    component = get_owner_path(database, "Component")

    def find_missing() -> list[str]:
        body = control.get(component, missing_ok=False)
        is_seen = body.get("status", {}).get("observedGeneration") == body["metadata"]["generation"]
        is_current = is_seen and not {*body["spec"].get("annotations", {})} & {*keys}
        return [] if is_current else [f"{control.context}: the operator has not read the change of {database.key}"]

    # As long as the Component has the annotations, the operator would add them to the InstanceSet again.
    if missing := wait_until(find_missing, module.spec.wait_timeout, module.display):
        raise ModuleError(f"{missing[0]}, so its members keep the annotations {', '.join(sorted(keys))}. Run status.")
    template = {"metadata": {"annotations": dict.fromkeys(keys)}}
    control.patch(get_owner_path(database, "InstanceSet"), {"spec": {"template": template}})


def _remove_from_cluster(control: Client, database: Database, keys: Collection[str]) -> None:
    """Remove these annotations from the database's component in the spec of its Cluster."""
    path = cluster_path(database.namespace, database.name)
    components = control.get(path, missing_ok=False)["spec"]["componentSpecs"]
    for component in components:
        if component["name"] == database.component:
            present = component.get("annotations", {})
            component["annotations"] = {key: value for key, value in present.items() if key not in keys}
    control.patch(path, {"spec": {"componentSpecs": components}})
