# Private to this collection.
"""Gives a member a new volume in place of one that is full, broken, lost or too small."""

from __future__ import annotations

from collections.abc import Callable

from ..._kube.client import JSON_PATCH, Client
from ..._kube.errors import ModuleError, describe_path
from ..._kube.objects import collection_path
from ..._kube.wait import wait_until
from ..._kubeblocks.clusters import cluster_path
from ..._kubeblocks.rules.cluster_object import parse_size
from ..._kubeblocks.rules.database import OWNER_KINDS, Database
from ..._module import Module
from ..._run import get_timestamp
from ..etcdctl import choose_container
from ..leader import EtcdLeaderMove
from ..rules.cluster_object import get_storage
from ..update import get_component
from .observe import Observation, Observer
from .repair import await_quorum
from .rules.state import EtcdFacts
from .rules.volume import find_volume_obstacle

_WORKLOAD_LABEL = "workloads.kubeblocks.io/instance"
_REPLACED = "kubeblocks.multicluster/volume-replaced"  # annotation, whose change makes the operator act at once
_NODE_SECONDS = 45.0  # longer than a Pod may take to end


def plan_volumes(module: Module, control: Client, observer: Observer, observation: Observation) -> dict[str, str]:
    """Pod → the size of its new volume, broken members first. One that works only gets a larger one, so a second run
    changes nothing. Raises ModuleError."""
    database, sizes = observer.database, {}
    members = {each.pod: each for each in observation.facts.members}
    for pod in module.params["new_volumes"]:
        if pod not in members:
            raise ModuleError(
                f"{database.key}: it has no member {pod} (it has: {', '.join(members)}). Correct the name."
            )
        if members[pod].context in observer.unmanaged:
            raise ModuleError(
                f"{pod}: cannot replace its volume: nobody would create its Pod in a marked cluster. Run failback "
                "first."
            )
        cluster = control.get(cluster_path(database.namespace, database.name), missing_ok=False)
        spec = get_component(cluster)[1]["volumeClaimTemplates"][0]["spec"]
        existing = observer.clients[members[pod].context].get(_get_claim_path(database, pod))
        present = (
            get_storage(existing["spec"]) if existing and not existing["metadata"].get("deletionTimestamp") else ""
        )
        size = max(get_storage(spec), module.params["storage"], key=parse_size)
        if parse_size(size) <= parse_size(present) and members[pod].is_healthy:
            module.display(f"{pod}: it works, and keeps its volume of {size}. For a larger one, increase etcd_storage")
        else:
            sizes[pod] = size
        if size != get_storage(spec) and members.keys() - {*module.params["new_volumes"]}:
            raise ModuleError(
                f"{database.key}: all volumes must grow to {size}. Set repair_new_volumes={','.join(members)}"
            )
    return {pod: sizes[pod] for pod in sorted(sizes, key=lambda pod: members[pod].is_healthy)}


def describe_volume(pod: str, size: str) -> str:
    return f"{pod}: delete its volume, and give it a new one of {size}"


def require_unneeded_volume(observer: Observer, facts: EtcdFacts, pod: str) -> None:
    obstacle = (
        "it may have writes that a restore has given up" if observer.keeps_data else find_volume_obstacle(facts, pod)
    )
    if obstacle:
        raise ModuleError(
            f"{pod}: will not delete its volume: {obstacle}. Run repair without repair_new_volumes first."
        )


def replace_volume(module: Module, control: Client, observer: Observer, pod: str, size: str) -> None:
    """Afterwards the member has an empty disk, and is still in the member list. Raises ApiError and ModuleError."""
    database, observation = observer.database, await_quorum(module, observer)
    require_unneeded_volume(observer, observation.facts, pod)
    module.display(describe_volume(pod, size))
    if pod in observation.statuses and observation.statuses[pod].is_leader:
        move = EtcdLeaderMove(
            observer.clients, database, requested=observation.choose_survivor(pod), credentials=observer.credentials
        )
        move.apply(move.choose())
    _request_size(module, control, observer, size)
    client = observer.clients[database.get_context(pod)]
    pod_path, claim_path = f"/api/v1/namespaces/{database.namespace}/pods/{pod}", _get_claim_path(database, pod)
    old = {path: _read_uid(client, path) for path in (claim_path, pod_path)}

    def list_old(path: str) -> list[str]:
        return [f"{describe_path(path)} still exists"] if old[path] and _read_uid(client, path) == old[path] else []

    for path in filter(old.get, old):
        client.delete(path, uid=old[path])
    if wait_until(lambda: list_old(pod_path), _NODE_SECONDS):
        client.delete(pod_path, uid=old[pod_path], is_forced=True)  # its node is lost. If it returns, it is no member
    _await(module, pod, lambda: list_old(claim_path))
    control.patch(_get_owner_path(database, "InstanceSet"), {"metadata": {"annotations": {_REPLACED: get_timestamp()}}})
    _await(module, pod, lambda: [] if choose_container(client.get(pod_path) or {}) else ["its new Pod does not run"])


def _request_size(module: Module, control: Client, observer: Observer, size: str) -> None:
    """For new volumes. The operator also tries to enlarge the others, and would do nothing else while that is refused.
    So they are hidden from the InstanceSet until they are replaced, and it gets the size from here."""
    database, path = observer.database, cluster_path(observer.database.namespace, observer.database.name)
    owners = [_get_owner_path(database, kind) for kind in OWNER_KINDS]

    def is_smaller(owner: str) -> bool:
        return parse_size(get_storage(control.get(owner)["spec"]["volumeClaimTemplates"][0]["spec"])) < parse_size(size)

    def set_size(owner: str, spec: str) -> None:
        field = f"{spec}/volumeClaimTemplates/0/spec/resources/requests/storage"
        control.patch(owner, [{"op": "replace", "path": field, "value": size}], JSON_PATCH)

    if observer.unmanaged and any(map(is_smaller, owners)):
        raise ModuleError(
            f"{database.key}: cannot enlarge its volumes while a cluster is marked. Use the old etcd_storage."
        )
    for pod in database.pods if not observer.unmanaged else ():
        client = observer.clients[database.get_context(pod)]
        claim = client.get(_get_claim_path(database, pod))
        if claim and parse_size(get_storage(claim["spec"])) < parse_size(size):
            client.patch(_get_claim_path(database, pod), {"metadata": {"labels": {_WORKLOAD_LABEL: None}}})
    if any(map(is_smaller, owners)):
        set_size(path, f"/spec/componentSpecs/{get_component(control.get(path))[0]}")
        _await(
            module, database.key, lambda: ["the operator has not seen the new size"] if is_smaller(owners[0]) else []
        )
        set_size(owners[1], "/spec")


def _await(module: Module, subject: str, find_missing: Callable[[], list[str]]) -> None:
    if missing := wait_until(find_missing, module.params["wait_timeout"], module.display, subject=subject):
        raise ModuleError(f"{subject}: cannot replace a volume: {missing[0]}. Check its events, then run again.")


def _read_uid(client: Client, path: str) -> str:
    return str((client.get(path) or {}).get("metadata", {}).get("uid", ""))


def _get_claim_path(database: Database, pod: str) -> str:
    return f"{collection_path('v1', 'PersistentVolumeClaim', database.namespace)}/data-{pod}"


def _get_owner_path(database: Database, kind: str) -> str:
    return f"{collection_path(OWNER_KINDS[kind], kind, database.namespace)}/{database.workload}"
