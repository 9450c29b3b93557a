# Private to this collection.
"""Makes the volumes of members larger, and gives a member a new one. Whether it may lose the old one is not decided
here."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any

from .._kube.client import JSON_PATCH, Client
from .._kube.errors import ApiError, ModuleError, describe_path
from .._kube.objects import collection_path
from .._kube.quantities import parse_size
from .._kube.wait import wait_until
from .._module import Module
from .clusters import cluster_path
from .keeper_pod import get_claim_name
from .roll import get_pod_path
from .rules.cluster_object import get_storage
from .rules.database import OWNER_KINDS, PLACEMENT_ANNOTATION, Database

_WORKLOAD_LABEL, _KIND_LABEL = "workloads.kubeblocks.io/instance", "workloads.kubeblocks.io/managed-by"
_REPLACED = "kubeblocks.multicluster/volume-replaced"  # annotation, whose change makes the operator act at once
_NODE_SECONDS = 45.0  # longer than a Pod of etcd may take to end


def get_claim_path(database: Database, pod: str) -> str:
    return f"{collection_path('v1', 'PersistentVolumeClaim', database.namespace)}/{get_claim_name(pod)}"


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


def get_capacity(claim: Mapping[str, Any]) -> int:
    """In bytes. 0 unless it is bound."""
    return parse_size(((claim.get("status") or {}).get("capacity") or {}).get("storage", ""))


@dataclass(frozen=True)
class Volumes:
    """Those of one database, which are to have ``size``. ``clients``: of the clusters that are not marked.

    The operator creates no Pod while it tries in vain to enlarge a claim. So it only gets a larger size for the
    moment in which a claim is missing, and when all claims have that size.
    """

    module: Module
    control: Client
    clients: Mapping[str, Client]
    database: Database
    size: str

    def request(self, size: str) -> None:
        """Tell the operator. Raises ApiError and ModuleError."""
        database, control = self.database, self.control
        path = cluster_path(database.namespace, database.name)
        names = [each["name"] for each in control.get(path, missing_ok=False)["spec"]["componentSpecs"]]

        def set_size(owner: str, spec: str) -> None:
            field = f"{spec}/volumeClaimTemplates/0/spec/resources/requests/storage"
            control.patch(owner, [{"op": "replace", "path": field, "value": size}], JSON_PATCH)

        def find_missing() -> list[str]:
            is_known = parse_size(get_storage(self._read_template("Component"))) == parse_size(size)
            return [] if is_known else ["the operator has not seen the size"]

        set_size(path, f"/spec/componentSpecs/{names.index(database.component)}")
        await_volume(self.module, database.key, find_missing)
        set_size(get_owner_path(database, "InstanceSet"), "/spec")  # the operator may not get that far

    def _read_template(self, kind: str) -> dict[str, Any]:
        owner = self.control.get(get_owner_path(self.database, kind), missing_ok=False)
        return dict(owner["spec"]["volumeClaimTemplates"][0]["spec"])

    def _read_claims(self) -> dict[str, Any]:
        """By Pod. None for those that are missing."""
        contexts = {pod: self.database.get_context(pod) for pod in self.database.pods}
        return {
            pod: self.clients[context].get(get_claim_path(self.database, pod))
            for pod, context in contexts.items()
            if context in self.clients
        }

    def replace(self, pod: str, *, force: bool) -> None:
        """With its Pod. ``force``: whether to give up a Pod whose node does not end it. Raises ApiError and
        ModuleError."""
        client = self.clients[self.database.get_context(pod)]
        pod_path, claim_path = get_pod_path(self.database, pod), get_claim_path(self.database, pod)
        old = {path: _read_uid(client, path) for path in (claim_path, pod_path)}

        def list_old(path: str) -> list[str]:
            is_old = old[path] and _read_uid(client, path) == old[path]
            return [f"{describe_path(path)} still exists"] if is_old else []

        if is_size_new(self.control, self.database, self.size):
            self.request(self.size)
        for path in filter(old.get, old):
            client.delete(path, uid=old[path])
        if force and wait_until(lambda: list_old(pod_path), _NODE_SECONDS):
            client.delete(pod_path, uid=old[pod_path], is_forced=True)
        cure = "If its node is gone for good, delete that Node. Otherwise check its events"
        await_volume(self.module, pod, lambda: list_old(pod_path) or list_old(claim_path), cure)
        self.request_pods()

    def request_pods(self) -> None:
        """Let the operator create the claims and Pods that are missing. Raises ApiError and ModuleError."""
        claims = self._read_claims()
        if size := choose_size([each for each in claims.values() if each], self.size):
            for pod in (pod for pod, claim in claims.items() if claim is None):
                self._create_claim(pod)
            self.request(size)
        # It does not notice by itself that a claim is gone.
        annotations = {_REPLACED: datetime.now(UTC).isoformat()}
        self.control.patch(get_owner_path(self.database, "InstanceSet"), {"metadata": {"annotations": annotations}})

    def _create_claim(self, pod: str) -> None:
        """The operator adopts it."""
        database, context = self.database, self.database.get_context(pod)
        labels = {**database.labels, _WORKLOAD_LABEL: database.workload, _KIND_LABEL: "InstanceSet"}
        metadata = {"name": get_claim_name(pod), "labels": labels, "annotations": {PLACEMENT_ANNOTATION: context}}
        spec = {**self._read_template("InstanceSet"), "resources": {"requests": {"storage": self.size}}}
        path = collection_path("v1", "PersistentVolumeClaim", database.namespace)
        try:
            self.clients[context].create(path, {"metadata": metadata, "spec": spec})
        except ApiError as problem:
            if problem.status != HTTPStatus.CONFLICT:
                raise


def choose_size(claims: Sequence[Mapping[str, Any]], size: str) -> str:
    """The smaller size with which the operator can work, or an empty string. It would delete a claim that is just
    growing beyond that, and create it again."""
    if any(0 < get_capacity(each) < parse_size(get_storage(each["spec"])) for each in claims):
        return ""
    return min((get_storage(each["spec"]) for each in claims if is_smaller(each, size)), key=parse_size, default="")


def await_volume(
    module: Module, subject: str, find_missing: Callable[[], list[str]], cure: str = "Check its events"
) -> None:
    if missing := wait_until(find_missing, module.params["wait_timeout"], module.display, subject=subject):
        raise ModuleError(f"{subject}: cannot change a volume: {missing[0]}. {cure}, then run again.")


def _read_uid(client: Client, path: str) -> str:
    return str((client.get(path) or {}).get("metadata", {}).get("uid", ""))
