# Private to this collection.
"""Request another size for the volumes of members, and give a member a new, empty volume.

The caller must decide whether a member may lose its old volume.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any

from .._kube.client import JSON_PATCH, STRATEGIC_MERGE_PATCH, Client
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
from .rules.members import VOLUME_FINALIZER, has_finalizer, is_ended_by_playbook

_WORKLOAD_LABEL = "workloads.kubeblocks.io/instance"
_KIND_LABEL = "workloads.kubeblocks.io/managed-by"
_REPLACED = "kubeblocks.multicluster/volume-replaced"  # a change of this annotation makes the operator act at once
_NODE_SECONDS = 45.0  # longer than a Pod of etcd may take to end
_RETRY_SECONDS = 60.0
_POD_DELETED = "{pod}: will not delete its data, because somebody else has deleted its Pod meanwhile. Run again."
LOST_NODE_CURE = "If its node is gone for good, delete that Node. Otherwise check its events"


def get_claim_path(database: Database, pod: str) -> str:
    """Return the API path of the PersistentVolumeClaim of a member."""
    return f"{collection_path('v1', 'PersistentVolumeClaim', database.namespace)}/{get_claim_name(pod)}"


def get_owner_path(database: Database, kind: str) -> str:
    """Return the API path of a database's Component or InstanceSet, as ``kind`` says.

    The operator creates both objects in the control plane.
    """
    return f"{collection_path(OWNER_KINDS[kind], kind, database.namespace)}/{database.workload}"


def is_smaller(claim: Mapping[str, Any] | None, size: str) -> bool:
    """Return whether a claim, or a template of claims, requests less than ``size``. For None, return False."""
    return claim is not None and parse_size(get_storage(claim["spec"])) < parse_size(size)


def _has_smaller_template(control: Client, database: Database, kind: str, size: str) -> bool:
    """Return whether the Component or InstanceSet of a database exists, and requests volumes below ``size``."""
    owner = control.get(get_owner_path(database, kind))
    return owner is not None and is_smaller(owner["spec"]["volumeClaimTemplates"][0], size)


def is_size_new(control: Client, database: Database, size: str) -> bool:
    """Return whether the operator would still create volumes that are smaller than ``size`` for a database.

    This reads the Component and the InstanceSet in the control plane. Raises ApiError.
    """
    return any(_has_smaller_template(control, database, kind, size) for kind in OWNER_KINDS)


def get_capacity(claim: Mapping[str, Any]) -> int:
    """Return the bytes that the volume of a PersistentVolumeClaim really has, or 0 if the claim is not bound."""
    return parse_size(((claim.get("status") or {}).get("capacity") or {}).get("storage", ""))


def remove_finalizer(client: Client, metadata: Mapping[str, Any]) -> None:
    """Remove the finalizer of ``Volumes.ended`` from the Pod with this metadata, if the metadata has it.

    This deletes no data. Nothing happens if the Pod is gone. Raises ApiError.
    """
    if not has_finalizer(metadata):
        return
    path = f"{collection_path('v1', 'Pod', metadata['namespace'])}/{metadata['name']}"
    try:
        client.patch(
            path, {"metadata": {"$deleteFromPrimitiveList/finalizers": [VOLUME_FINALIZER]}}, STRATEGIC_MERGE_PATCH
        )
    except ApiError as problem:
        if problem.status != HTTPStatus.NOT_FOUND:
            raise


@dataclass(frozen=True)
class Volumes:
    """Replace the volumes of one database's members, and tell the operator which size to request.

    The operator creates no Pod while it tries in vain to enlarge a claim. So it only gets a larger size for the moment
    in which a claim is missing, and when all claims have that size.
    """

    module: Module
    control: Client
    clients: Mapping[str, Client]  # the clients of the data planes that are not marked, by context
    database: Database
    size: str  # the size that all volumes are to have in the end, such as "10Gi"

    def request(self, size: str) -> None:
        """Tell the operator to request volumes of this size, by patching the Cluster and then its InstanceSet.

        In between, this waits until the Component has the size. Raises ApiError, and ModuleError after the option
        ``wait_timeout``.
        """
        database = self.database
        control = self.control
        path = cluster_path(database.namespace, database.name)
        names = [each["name"] for each in control.get(path, missing_ok=False)["spec"]["componentSpecs"]]

        def set_size(owner: str, spec: str) -> None:
            """Patch the size of the first claim template under the JSON pointer ``spec`` of the object at ``owner``."""
            field = f"{spec}/volumeClaimTemplates/0/spec/resources/requests/storage"
            control.patch(owner, [{"op": "replace", "path": field, "value": size}], JSON_PATCH)

        def find_missing() -> list[str]:
            is_known = parse_size(get_storage(self._read_template("Component"))) == parse_size(size)
            return [] if is_known else ["the operator has not seen the size"]

        set_size(path, f"/spec/componentSpecs/{names.index(database.component)}")
        await_volume(self.module, database.key, find_missing)
        set_size(get_owner_path(database, "InstanceSet"), "/spec")  # the operator may never get to update it

    def _read_template(self, kind: str) -> dict[str, Any]:
        """Return the spec of the first claim template in the database's Component or InstanceSet."""
        owner = self.control.get(get_owner_path(self.database, kind), missing_ok=False)
        return dict(owner["spec"]["volumeClaimTemplates"][0]["spec"])

    def _read_claims(self) -> dict[str, Any]:
        """Map each member in an unmarked data plane to its PersistentVolumeClaim, or to None if that is missing."""
        contexts = {pod: self.database.get_context(pod) for pod in self.database.pods}
        return {
            pod: self.clients[context].get(get_claim_path(self.database, pod))
            for pod, context in contexts.items()
            if context in self.clients
        }

    @contextmanager
    def ended(self, pod: str, uid: str) -> Iterator[None]:
        """End the member's Pod with this UID, and allow no successor until the block ends or calls ``replace``.

        The Pod is deleted, and a finalizer keeps its name in use. The block begins when Kubernetes reports that the
        Pod has ended. Its containers can only still run then if somebody has forced the deletion. Raises ApiError, and
        ModuleError if the Pod has been deleted by somebody else, or has not ended after the option ``wait_timeout``.
        """
        client = self.clients[self.database.get_context(pod)]
        path = get_pod_path(self.database, pod)
        if not uid:
            raise ModuleError(_POD_DELETED.format(pod=pod))

        def find_running() -> list[str]:
            return [] if is_ended_by_playbook(self._read_kept_pod(pod, uid)) else ["its Pod has not ended"]

        def try_removal() -> list[str]:
            try:
                remove_finalizer(client, _read_metadata(client, path))
            except ApiError as problem:
                return [str(problem)]
            return []

        try:
            client.patch(path, {"metadata": {"uid": uid, "finalizers": [VOLUME_FINALIZER]}}, STRATEGIC_MERGE_PATCH)
            client.delete(path, uid=uid)
            await_volume(self.module, pod, find_running, LOST_NODE_CURE)
            yield
        finally:
            for error in wait_until(try_removal, _RETRY_SECONDS):
                self.module.warn(f"{pod}: a finalizer may keep it from getting a new Pod: {error}. Run repair.")

    def _read_kept_pod(self, pod: str, uid: str) -> Mapping[str, Any]:
        """Return the metadata of a member's Pod, or raise ModuleError unless it has this UID and our finalizer."""
        metadata = _read_metadata(self.clients[self.database.get_context(pod)], get_pod_path(self.database, pod))
        if metadata.get("uid") != uid or not has_finalizer(metadata):
            raise ModuleError(_POD_DELETED.format(pod=pod))
        return metadata

    def replace(self, pod: str, *, force: bool, ended_uid: str = "") -> None:
        """Delete the Pod and the PersistentVolumeClaim of a member, with its data, and request new ones.

        If the operator would still create smaller volumes, this first makes it request ``size``. This waits until the
        old objects are gone, but not for the new ones. With ``force``, the deletion of the Pod is forced if its node
        has not ended it after 45 seconds. This deletes in check mode too. Raises ApiError, and ModuleError after the
        option ``wait_timeout``.

        Within the block of ``ended``, ``ended_uid`` is the UID of that Pod. If somebody has removed its finalizer, a
        successor may use the volume. Nothing is deleted then, and ModuleError is raised.
        """
        if is_size_new(self.control, self.database, self.size):
            self.request(self.size)
        client = self.clients[self.database.get_context(pod)]
        pod_path = get_pod_path(self.database, pod)
        claim_path = get_claim_path(self.database, pod)
        old = {path: _read_uid(client, path) for path in (claim_path, pod_path)}

        def list_old(path: str) -> list[str]:
            """Return a list with one line if the old object still exists at this path, or else an empty list."""
            is_old = old[path] and _read_uid(client, path) == old[path]
            return [f"{describe_path(path)} still exists"] if is_old else []

        kept = self._read_kept_pod(pod, ended_uid) if ended_uid else {}
        for path in filter(old.get, old):
            client.delete(path, uid=old[path])
        remove_finalizer(client, kept)
        if force and wait_until(lambda: list_old(pod_path), _NODE_SECONDS):
            client.delete(pod_path, uid=old[pod_path], is_forced=True)
        await_volume(self.module, pod, lambda: list_old(pod_path) or list_old(claim_path), LOST_NODE_CURE)
        self.request_pods()

    def request_pods(self) -> None:
        """Make the operator create the claims and the Pods of members that are missing, without waiting for them.

        This changes an annotation of the InstanceSet. If other claims are still smaller than ``size`` and none is
        growing, it first creates the missing claims itself with ``size``, and sets the operator back to the smallest
        size. Raises ApiError and ModuleError.
        """
        claims = self._read_claims()
        if size := choose_size([each for each in claims.values() if each], self.size):
            for pod in (pod for pod, claim in claims.items() if claim is None):
                self._create_claim(pod)
            self.request(size)
        # The operator does not notice by itself that a claim is gone.
        annotations = {_REPLACED: datetime.now(UTC).isoformat()}
        self.control.patch(get_owner_path(self.database, "InstanceSet"), {"metadata": {"annotations": annotations}})

    def _create_claim(self, pod: str) -> None:
        """Create a member's claim with the desired size, unless it exists, and with labels that the operator adopts."""
        database = self.database
        context = self.database.get_context(pod)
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
    """Return the smallest size below ``size`` that one of these claims requests, such as ``5Gi``, or "" if none does.

    The operator must be set back to that size to create Pods. The result is also "" while a claim is growing, because
    the operator would delete a claim that is growing beyond the smaller size, and create it again.
    """
    if any(0 < get_capacity(each) < parse_size(get_storage(each["spec"])) for each in claims):
        return ""
    return min((get_storage(each["spec"]) for each in claims if is_smaller(each, size)), key=parse_size, default="")


def await_volume(
    module: Module, subject: str, find_missing: Callable[[], list[str]], cure: str = "Check its events"
) -> None:
    """Wait until ``find_missing`` returns nothing, or raise ModuleError that says a volume cannot be changed.

    The option ``wait_timeout`` limits the wait. ``subject`` begins each message, and ``cure`` is the advice in the
    error.
    """
    if missing := wait_until(find_missing, module.spec.wait_timeout, module.display, subject=subject):
        raise ModuleError(f"{subject}: cannot change a volume: {missing[0]}. {cure}, then run again.")


def _read_metadata(client: Client, path: str) -> Mapping[str, Any]:
    """Return the metadata of the object at an API path, which is empty if the object does not exist."""
    return dict((client.get(path) or {}).get("metadata", {}))


def _read_uid(client: Client, path: str) -> str:
    """Return the UID of the object at an API path, or "" if the object does not exist."""
    return str(_read_metadata(client, path).get("uid", ""))
