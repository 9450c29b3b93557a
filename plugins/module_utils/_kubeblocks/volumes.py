# Private to this collection.
"""Makes the volumes of members larger, and gives a member a new one. Whether it may lose the old one is not decided
here."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any

from .._kube.client import JSON_PATCH, Client
from .._kube.errors import ModuleError, describe_path
from .._kube.objects import collection_path
from .._kube.wait import wait_until
from .._module import Module
from .clusters import cluster_path
from .roll import get_pod_path
from .rules.cluster_object import get_storage, parse_size
from .rules.database import OWNER_KINDS, Database

_WORKLOAD_LABEL = "workloads.kubeblocks.io/instance"
_REPLACED = "kubeblocks.multicluster/volume-replaced"  # annotation, whose change makes the operator act at once
_NODE_SECONDS = 45.0  # longer than a Pod of etcd may take to end


def get_claim_path(database: Database, pod: str) -> str:
    return f"{collection_path('v1', 'PersistentVolumeClaim', database.namespace)}/data-{pod}"


def get_owner_path(database: Database, kind: str) -> str:
    """``kind``: Component or InstanceSet, which the operator makes in the control plane."""
    return f"{collection_path(OWNER_KINDS[kind], kind, database.namespace)}/{database.workload}"


def is_smaller(claim: Mapping[str, Any] | None, size: str) -> bool:
    """Whether this claim, or template of claims, asks for less."""
    return claim is not None and parse_size(get_storage(claim["spec"])) < parse_size(size)


def _has_smaller_template(control: Client, database: Database, kind: str, size: str) -> bool:
    owner = control.get(get_owner_path(database, kind))
    return owner is not None and is_smaller(owner["spec"]["volumeClaimTemplates"][0], size)


def is_size_new(control: Client, database: Database, size: str) -> bool:
    """Whether the operator would still make smaller volumes."""
    return any(_has_smaller_template(control, database, kind, size) for kind in OWNER_KINDS)


def request_size(module: Module, control: Client, clients: Mapping[str, Client], database: Database, size: str) -> None:
    """For new volumes. The operator also tries to enlarge the others, and would do nothing else while that is refused.
    So they are hidden from the InstanceSet until they are replaced, and it gets the size from here."""

    def set_size(owner: str, spec: str) -> None:
        field = f"{spec}/volumeClaimTemplates/0/spec/resources/requests/storage"
        control.patch(owner, [{"op": "replace", "path": field, "value": size}], JSON_PATCH)

    def find_missing() -> list[str]:
        is_old = _has_smaller_template(control, database, "Component", size)
        return ["the operator has not seen the new size"] if is_old else []

    for pod in database.pods:
        client, claim = clients[database.get_context(pod)], get_claim_path(database, pod)
        if is_smaller(client.get(claim), size):
            client.patch(claim, {"metadata": {"labels": {_WORKLOAD_LABEL: None}}})
    if is_size_new(control, database, size):
        path = cluster_path(database.namespace, database.name)
        names = [each["name"] for each in control.get(path, missing_ok=False)["spec"]["componentSpecs"]]
        set_size(path, f"/spec/componentSpecs/{names.index(database.component)}")
        await_volume(module, database.key, find_missing)
        set_size(get_owner_path(database, "InstanceSet"), "/spec")


def delete_volume(
    module: Module, control: Client, client: Client, database: Database, pod: str, *, force: bool
) -> None:
    """With its Pod. ``force``: whether to give up a Pod whose node does not end it. Raises ApiError and ModuleError."""
    pod_path, claim_path = get_pod_path(database, pod), get_claim_path(database, pod)
    old = {path: _read_uid(client, path) for path in (claim_path, pod_path)}

    def list_old(path: str) -> list[str]:
        return [f"{describe_path(path)} still exists"] if old[path] and _read_uid(client, path) == old[path] else []

    for path in filter(old.get, old):
        client.delete(path, uid=old[path])
    if force and wait_until(lambda: list_old(pod_path), _NODE_SECONDS):
        client.delete(pod_path, uid=old[pod_path], is_forced=True)
    cure = "If its node is gone for good, delete that Node. Otherwise check its events"
    await_volume(module, pod, lambda: list_old(pod_path) or list_old(claim_path), cure)
    request_missing_claims(control, database)


def request_missing_claims(control: Client, database: Database) -> None:
    """The operator does not notice by itself that a claim is gone."""
    annotations = {_REPLACED: datetime.now(UTC).isoformat()}
    control.patch(get_owner_path(database, "InstanceSet"), {"metadata": {"annotations": annotations}})


def await_volume(
    module: Module, subject: str, find_missing: Callable[[], list[str]], cure: str = "Check its events"
) -> None:
    if missing := wait_until(find_missing, module.params["wait_timeout"], module.display, subject=subject):
        raise ModuleError(f"{subject}: cannot change a volume: {missing[0]}. {cure}, then run again.")


def _read_uid(client: Client, path: str) -> str:
    return str((client.get(path) or {}).get("metadata", {}).get("uid", ""))
