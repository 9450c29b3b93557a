# Private to this collection.
"""Delete objects and Helm releases in one cluster, or in check mode only say what would be deleted."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import Any

from .._failover.orphans import remove_finalizers
from .._helm.releases import list_releases, read_release, release_secret_path, run_helm_in
from .._kube.client import Client
from .._kube.cluster_info import require_cluster_uid
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import collection_path
from .._kube.ownership import is_being_deleted
from .._kube.wait import wait_until
from .._module import Module
from .._report import shorten_list
from .._run_lock import LEASE, read_lease, wait_for_helm
from .._spec.operations import UninstallSpec
from .rules.objects import Body, describe_object

_LOST_NODE_SECONDS = 90.0  # a member that does not wait for the others ends within a minute
Lister = Callable[[], Sequence[Body]]


@dataclass
class Remover:
    """Delete objects and Helm releases in one cluster, and remember what was deleted and what was kept.

    Check mode deletes nothing. All methods that talk to the cluster can raise ApiError or ModuleError.
    """

    module: Module[UninstallSpec]
    client: Client
    deleted: list[str] = field(default_factory=list)  # descriptions, such as "Pod etcd/one-etcd-0"
    kept: list[str] = field(default_factory=list)  # descriptions, such as "MetalLB"
    unavailable: list[str] = field(default_factory=list)  # aggregated APIs that are down, so their objects are unknown

    def list_objects(self, kind: str, path: str, name: str = "") -> list[Body]:
        """Return the objects under an API path, each with only its ``metadata``, its ``kind`` and its own ``path``.

        ``path`` is that of a collection, such as ``/api/v1/namespaces``. ``kind`` selects nothing, and is only copied
        into each object. With ``name``, only the object of that name is listed. The list is empty if the path does not
        exist.
        """
        bodies = self.client.list(path, metadata_only=True, fields=f"metadata.name={name}" if name else "")
        return [{**body, "kind": kind, "path": f"{path}/{body['metadata']['name']}"} for body in bodies]

    def list_kind(self, api_version: str, kind: str, namespace: str = "", name: str = "") -> list[Body]:
        """Return the ``metadata``, ``kind`` and ``path`` of the objects of one kind, or only of the one with ``name``.

        A kind that has namespaces needs ``namespace``, or the paths in the result are wrong.
        """
        return self.list_objects(kind, collection_path(api_version, kind, namespace), name)

    def list_namespace(self, namespace: str) -> list[Body]:
        """Return the ``metadata``, ``kind`` and ``path`` of all objects in a namespace, except for Events.

        The list is empty if the namespace does not exist. An API that is down is skipped, and noted in ``unavailable``.
        """
        if self.client.get(f"/api/v1/namespaces/{namespace}") is None:
            return []
        return [
            body
            for root, each in self._kinds
            for body in self.list_objects(each["kind"], f"{root}/namespaces/{namespace}/{each['name']}")
        ]

    @cached_property
    def _kinds(self) -> list[tuple[str, Mapping[str, Any]]]:
        """Return the API path and the description of each namespaced kind that can be listed and deleted.

        The path is that of the API version, such as ``/apis/apps/v1``. The description is the API's entry for the
        resource, with its ``kind`` and its plural ``name``. Events and metrics are left out.
        """
        groups = [group for group in self.client.get("/apis")["groups"] if not group["name"].endswith("metrics.k8s.io")]
        roots = [
            ("", "/api/v1"),
            *((each["name"], f"/apis/{version['groupVersion']}") for each in groups for version in each["versions"]),
        ]
        found = {
            (group, each["name"]): (root, each)
            for group, root in reversed(roots)  # the preferred version is the first
            for each in self._list_resources(root)
            if each["namespaced"] and {"list", "delete"} <= {*each["verbs"]} and each["kind"] != "Event"
        }
        return list(found.values())

    def _list_resources(self, root: str) -> list[Mapping[str, Any]]:
        """Return the resources of one API version, or note it in ``unavailable`` if it answers with HTTP 503.

        ``root`` is its path, such as ``/apis/apps/v1``. Each entry describes one kind, with ``name``, ``kind``,
        ``namespaced`` and ``verbs``. The list is empty after HTTP 503, and if the API version does not exist.
        """
        try:
            return list((self.client.get(root) or {}).get("resources", []))
        except ApiError as problem:
            if problem.status != 503:
                raise
            self.unavailable.append(root)
            return []

    def delete_all(self, list_objects: Lister) -> None:
        """Delete the objects that ``list_objects`` returns, again and again until it returns none.

        ``list_objects`` takes no arguments, and each of its objects needs ``metadata``, ``kind`` and its API ``path``.
        The repetition is needed because an operator may create objects again, and Pods take a while to end. The
        finalizers of KubeBlocks are removed, and a Pod that has not ended after 90 seconds is deleted by force. Raises
        ModuleError if objects are left after ``wait_timeout`` seconds.

        The objects are noted in ``deleted`` and displayed, which is all that check mode does.
        """

        def find_left() -> list[str]:
            bodies = list_objects()
            self.note([describe_object(body) for body in bodies])
            if not self.module.check_mode:
                for body in bodies:
                    self._delete(body)
            return [shorten_list([*map(describe_object, bodies)])] if bodies and not self.module.check_mode else []

        if left := wait_until(find_left, self.module.spec.wait_timeout, pause=0.5, back_off=True):
            raise ModuleError(
                f"cannot delete {left[0]}: it is still there. Check its finalizers and its node, then run again."
            )

    def _delete(self, body: Body) -> None:
        """Delete an object, or remove the finalizers of KubeBlocks if it is already being deleted.

        A Pod that has not ended 90 seconds after its deletion is deleted by force, because its node is taken to be
        lost. An object that is gone or has changed meanwhile is no error. This does not wait, and does not respect
        check mode.
        """
        try:
            # The deletion comes first, because the operator adds its finalizer again to what is not being deleted.
            if is_being_deleted(body):
                remove_finalizers(self.client, body["path"], body["metadata"])
                if body["kind"] == "Pod" and self._count_seconds_since_deletion(body) > _LOST_NODE_SECONDS:
                    self.client.delete(body["path"], uid=body["metadata"]["uid"], is_forced=True)
            else:
                self.client.delete(body["path"], uid=body["metadata"]["uid"], propagation="Background")
        except ApiError as problem:
            if problem.status not in (404, 409):
                raise

    def _count_seconds_since_deletion(self, body: Body) -> float:
        """Return the seconds since the deletion of a Pod was requested, by the clock of the API server."""
        metadata = body["metadata"]
        deadline = datetime.fromisoformat(metadata["deletionTimestamp"]).timestamp()
        return time.time() + (self.client.clock_offset or 0) - deadline + int(metadata["deletionGracePeriodSeconds"])

    def has_earlier_release(self, namespace: str, release: str) -> bool:
        """Return whether a Helm release exists and was installed before ``site`` first ran in its namespace.

        ``site`` creates its Lease before it runs Helm. So the release counts as earlier if there is no Lease, or if the
        release is older than the Lease.
        """
        records = self.client.list(
            release_secret_path(namespace), metadata_only=True, labels=f"owner=helm,name={release}"
        )
        lease = read_lease(self.client, namespace)
        if not (records and lease):
            return bool(records)
        oldest = min((each["metadata"] for each in records), key=lambda each: int(each["labels"]["version"]))
        installed = oldest["creationTimestamp"]
        # Helm keeps only ten revisions. first_deployed is the second choice, because it is by another host's clock.
        if oldest["labels"]["version"] != "1":
            installed = read_release(self.client, namespace, oldest["name"])["info"]["first_deployed"]
        return datetime.fromisoformat(installed) < datetime.fromisoformat(lease["metadata"]["creationTimestamp"])

    def delete_lease(self, namespace: str) -> None:
        """Delete this collection's Lease in a namespace.

        A Helm release that somebody installs there later is then not taken for one that ``site`` has installed.
        """
        self.delete_all(lambda: self.list_kind("coordination.k8s.io/v1", "Lease", namespace, LEASE))

    def uninstall_release(self, namespace: str, release: str) -> None:
        """Uninstall a Helm release without running its hooks, if the release exists.

        This first waits for helm processes of an earlier run, and checks that the context still leads to the verified
        cluster. The release is noted in ``deleted`` and displayed, which is all that check mode does with it.
        """
        wait_for_helm(self.module, self.client, [release])
        if release not in [each["name"] for each in list_releases(self.client, namespace)]:
            return
        self.note([f"Helm release {namespace}/{release}"])
        if not self.module.check_mode:
            require_cluster_uid(self.client, self.client.config.uid, "run Helm")
            run_helm_in(
                self.client,
                [self.module.spec.helm_binary, "uninstall", release, "--namespace", namespace, "--no-hooks"],
            )

    def keep(self, what: str, reason: str) -> None:
        """Add the description ``what``, such as ``MetalLB``, to ``kept``, and display that it stays for this reason."""
        self.kept.append(what)
        self.module.display(f"{self.client.context}: {what} stays: {reason}")

    def note(self, names: Sequence[str]) -> None:
        """Add those of these descriptions to ``deleted`` that it lacks, and display them as being deleted.

        A description is a text such as ``Pod etcd/one-etcd-0``. Nothing is deleted here.
        """
        if new := [name for name in names if name not in self.deleted]:
            self.deleted += new
            self.module.display(
                f"{self.client.context}: {'would delete' if self.module.check_mode else 'delete'} {', '.join(new)}"
            )
