# Private to this collection.
"""Delete what belongs to each level of ``uninstall`` in one cluster.

Every function can be repeated. All of them work through a Remover, so check mode only says what would be deleted, and
errors are ApiError or ModuleError.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import product

from .._engines import ENGINES, dismiss_members
from .._etcd.rules.configuration import get_config_map_name
from .._failover.rules.admission_policy import ALLOW_ANNOTATION, POLICY_NAME
from .._failover.rules.orphans import KINDS, KUBEBLOCKS_LABEL
from .._helm.releases import list_releases
from .._kube.objects import collection_path, object_path
from .._kube.ownership import is_being_deleted, is_own_object, make_selector
from .._kube.probe_pod import PROBE_LABEL
from .._kube.wait import wait_until
from .._kubeblocks.cluster_copies import get_copy_name
from .._kubeblocks.clusters import cluster_path, list_clusters
from .._kubeblocks.context_record import get_control_plane_uid
from .._kubeblocks.credentials import list_logins
from .._kubeblocks.permissions import POD_ROLE
from .._kubeblocks.rules.context_record import CONTROL_PLANE_ANNOTATION
from .._kubeblocks.rules.database import OWNER_KINDS
from .._kubeblocks.stubs import delete_stubs
from .._report import shorten_list
from .._run_lock import read_lease
from .remover import Remover
from .rules.objects import (
    Body,
    describe_object,
    has_other_database,
    is_created_here,
    is_of_database,
    is_of_installation,
    select_content,
)
from .rules.plan import CILIUM

_RBAC = "rbac.authorization.k8s.io/v1"
_ADMISSION = "admissionregistration.k8s.io/v1"
_ADDON = "kb-addon-etcd"
_CREDENTIALS = "kubeblocks-contexts"
_METALLB = "metallb-system"
_DATABASE_KINDS = {**OWNER_KINDS, "Deployment": "apps/v1", "Role": _RBAC, **KINDS}
_POLICY_KINDS = {"NetworkPolicy": "networking.k8s.io/v1"}
_BACKUPS = "/apis/dataprotection.kubeblocks.io/v1alpha1/backups"
_COLLECTOR_SECONDS = 60.0


def remove_cluster(remover: Remover, key: str) -> None:
    """Delete the Cluster ``key`` (``namespace/name``) in the control plane, and wait until it is gone.

    The Cluster is first annotated so that the admission policy allows its deletion. Its finalizers are removed without
    waiting for the operator, which never finishes while a data plane is dead.
    """
    namespace, name = key.split("/")
    if not remover.module.check_mode and remover.client.get(cluster_path(namespace, name)):
        remover.client.patch(cluster_path(namespace, name), {"metadata": {"annotations": {ALLOW_ANNOTATION: "true"}}})
    remover.delete_all(lambda: remover.list_kind("apps.kubeblocks.io/v1", "Cluster", namespace, name))


def remove_databases(remover: Remover, keys: Sequence[str], remaining: Collection[str]) -> None:
    """Delete the members, the volumes and all other objects of the named databases in one cluster.

    ``keys`` names the databases to delete, and ``remaining`` the known Clusters that stay, both as ``namespace/name``.
    Objects that the databases of a namespace share are only deleted with the last database. The Secrets for
    applications, in whichever namespace, and the stubs are deleted too. The members stop without waiting for their
    turns, and this waits until all objects are gone.
    """
    components = [each.name for each in ENGINES]

    def list_objects(key: str, kinds: Mapping[str, str]) -> list[Body]:
        namespace, name = key.split("/")
        bodies = [body for kind, api in kinds.items() for body in remover.list_kind(api, kind, namespace)]
        named, staying = (
            [each.split("/")[1] for each in some if each.startswith(f"{namespace}/")] for some in (keys, remaining)
        )
        is_last = not (staying or has_other_database(bodies, named))
        config_maps = [get_copy_name(name), get_config_map_name(name)]
        return [
            body
            for body in bodies
            if is_of_database(body, name, components, is_last=is_last)
            or (is_own_object(body) and body["metadata"]["name"] in config_maps)
        ]

    if not remover.module.check_mode:
        for key in keys:
            dismiss_members(remover.client, key)
    remover.delete_all(lambda: [body for key in keys for body in list_objects(key, _DATABASE_KINDS)])
    remover.delete_all(
        lambda: [each | {"path": object_path(each)} for key in keys for each in list_logins(remover.client, key)]
    )
    # The NetworkPolicies are only deleted now, because they must protect the members, which take a while to end.
    remover.delete_all(lambda: [body for key in keys for body in list_objects(key, _POLICY_KINDS)])
    remover.note(delete_stubs(remover.client, keys.__contains__, dry_run=remover.module.check_mode))


def remove_operator(remover: Remover, deleted: Collection[str]) -> None:
    """Uninstall the operator in the control plane, with its admission policy, its credentials and its CRDs.

    The CRDs and the addon for etcd stay while a Cluster or a Backup exists, or if they were there before ``site``.
    ``deleted`` names the Clusters that this run deletes. They do not count, although they still exist in check mode.
    """
    spec = remover.module.spec
    client = remover.client
    namespace = spec.operator_namespace
    releases = [spec.operator_release]
    users = [f"Cluster {key}" for key in list_clusters(client) if key not in deleted]
    users += map(describe_object, remover.list_objects("Backup", _BACKUPS))
    releases += [] if users or remover.has_earlier_release(namespace, _ADDON) else [_ADDON]
    for release in reversed(releases):
        remover.uninstall_release(namespace, release)
    _remove_named(remover, _ADMISSION, ("ValidatingAdmissionPolicyBinding", "ValidatingAdmissionPolicy"), [POLICY_NAME])
    remover.delete_all(lambda: remover.list_kind("v1", "Secret", namespace, _CREDENTIALS))
    remover.delete_all(
        lambda: [body for body in remover.list_namespace(namespace) if is_of_installation(body, releases)]
    )
    if users:
        remover.keep(
            "each CRD of KubeBlocks", f"{shorten_list(users)} would be deleted with them. No operator manages that now"
        )
    else:
        _remove_crds(remover, releases)


def remove_operator_lease(remover: Remover) -> None:
    """Delete this collection's Lease in the operator's namespace, unless the addon for etcd is still installed."""
    namespace = remover.module.spec.operator_namespace
    if _ADDON not in [each["name"] for each in list_releases(remover.client, namespace)]:
        remover.delete_lease(namespace)


def _remove_crds(remover: Remover, releases: Collection[str]) -> None:
    """Delete the CRDs of KubeBlocks that ``site`` has created, with all their objects.

    CRDs that were there before stay. Of their objects, only those of this installation are deleted, such as what the
    Helm ``releases`` have left.
    """

    def list_crds() -> list[Body]:
        crds = remover.list_kind("apiextensions.k8s.io/v1", "CustomResourceDefinition")
        return [body for body in crds if body["metadata"]["name"].endswith(".kubeblocks.io")]

    def list_own() -> list[Body]:
        """Return the CRDs that ``site`` has created, and the objects that keep them from disappearing.

        No operator removes the finalizers of those objects any more.
        """
        own = [body for body in list_crds() if is_created_here(body)]
        return [each for body in own if is_being_deleted(body) for each in _list_instances(remover, body)] + own

    if earlier := [body for body in list_crds() if not is_created_here(body)]:
        # The charts ask Helm to keep some of their objects.
        remover.delete_all(
            lambda: [
                each for crd in earlier for each in _list_instances(remover, crd) if is_of_installation(each, releases)
            ]
        )
        remover.keep("each CRD of KubeBlocks that site did not create", "it was there before")
    remover.delete_all(list_own)


def _list_instances(remover: Remover, crd: Body) -> list[Body]:
    """Return the ``metadata``, ``kind`` and ``path`` of all objects of a CRD, in all namespaces.

    ``crd`` only needs its API ``path``, at which it is read again. The list is empty if the CRD is gone.
    """
    spec = (remover.client.get(crd["path"]) or {}).get("spec")
    if spec is None:
        return []
    root = f"/apis/{spec['group']}/{next(each['name'] for each in spec['versions'] if each['storage'])}"
    kind = spec["names"]["kind"]
    plural = spec["names"]["plural"]
    namespaces = {body["metadata"].get("namespace") for body in remover.list_objects(kind, f"{root}/{plural}")}
    paths = [f"{root}/namespaces/{name}/{plural}" if name else f"{root}/{plural}" for name in namespaces]
    return [body for path in paths for body in remover.list_objects(kind, path)]


def remove_access(remover: Remover) -> None:
    """Delete the operator's access to a data plane: its ServiceAccount, its roles and their bindings.

    All tokens of the operator end with its ServiceAccount. This also deletes the stubs, and this collection's other
    objects in the operator's namespace. The ClusterRole for Pods and this collection's StorageClasses are deleted too,
    unless the data plane still has both a Pod and a RoleBinding of KubeBlocks. Check mode always lists them as deleted.
    """
    spec = remover.module.spec
    remover.note(delete_stubs(remover.client, lambda _key: True, dry_run=remover.module.check_mode))
    _remove_named(remover, _RBAC, ("ClusterRoleBinding", "ClusterRole"), [spec.service_account])
    remover.delete_all(
        lambda: [each for each in remover.list_namespace(spec.operator_namespace) if is_of_installation(each, ())]
    )
    bindings = remover.client.list(collection_path(_RBAC, "RoleBinding"), labels=make_selector(KUBEBLOCKS_LABEL))
    if (
        bindings
        and not remover.module.check_mode
        and remover.client.list("/api/v1/pods", metadata_only=True, labels=make_selector(KUBEBLOCKS_LABEL))
    ):
        remover.keep(f"ClusterRole {POD_ROLE}", "Pods of other databases use it")
    else:
        _remove_named(remover, _RBAC, ("ClusterRole",), [POD_ROLE])
        remover.delete_all(lambda: [*filter(is_own_object, remover.list_kind("storage.k8s.io/v1", "StorageClass"))])


def _remove_named(remover: Remover, api_version: str, kinds: Sequence[str], names: Sequence[str]) -> None:
    """Delete the cluster-wide objects of these kinds and names, if this collection has created them."""

    def list_objects() -> list[Body]:
        return [
            body for kind, name in product(kinds, names) for body in remover.list_kind(api_version, kind, name=name)
        ]

    remover.delete_all(lambda: [body for body in list_objects() if is_created_here(body)])


def remove_metallb(remover: Remover) -> None:
    """Uninstall MetalLB from one cluster, unless it was there before ``site`` or a Service still needs it.

    What the Helm release has left in its namespace and this collection's Lease there are deleted too. If MetalLB stays,
    the reason is displayed. Without that Lease, ``site`` has never installed MetalLB here, and nothing is done or
    displayed.
    """
    if read_lease(remover.client, _METALLB) is None:  # site has never installed it here
        return
    services = [
        {**body, "kind": "Service"}
        for body in remover.client.list("/api/v1/services")
        if body["spec"].get("type") == "LoadBalancer"
    ]
    served = [body for body in services if any("metallb" in key for key in body["metadata"].get("annotations") or {})]
    # The API server of a mesh goes with Cilium.
    needed = [
        body
        for body in served
        if (body["metadata"]["namespace"], body["metadata"]["name"]) != ("kube-system", "clustermesh-apiserver")
        or remover.module.spec.level != CILIUM
    ]
    if users := [name for name in map(describe_object, needed) if name not in remover.deleted]:
        remover.keep("MetalLB", f"{shorten_list(users)} has its address from it")
    elif remover.has_earlier_release(_METALLB, "metallb"):
        remover.keep("MetalLB", "it was there before")
    else:
        remover.uninstall_release(_METALLB, "metallb")
        remover.delete_all(
            lambda: [body for body in remover.list_namespace(_METALLB) if is_of_installation(body, ["metallb"])]
        )
        remover.delete_lease(_METALLB)


def remove_namespaces(remover: Remover, names: Sequence[str]) -> None:
    """Delete the namespaces of databases, of MetalLB and of the operator, if ``site`` made them and they are empty.

    ``names`` lists the namespaces of databases. The operator's namespace comes last, because its annotation says to
    which control plane a data plane belongs. If that namespace stays, the annotation is removed. MetalLB's namespace is
    skipped if MetalLB was kept. Probe Jobs that a killed run has left are deleted first, and the reason is displayed
    for each other namespace that stays.
    """
    operator = remover.module.spec.operator_namespace
    metallb = [_METALLB] if "MetalLB" not in remover.kept else []
    ordered = dict.fromkeys([*(name for name in names if name != operator), *metallb, operator])
    found = [body for name in ordered for body in remover.list_kind("v1", "Namespace", name=name)]
    _remove_probes(remover, [body["metadata"]["name"] for body in found if is_created_here(body)])
    empty = [body["metadata"]["name"] for body in found if _is_unneeded(remover, body)]
    remover.delete_all(lambda: [body for name in empty for body in remover.list_kind("v1", "Namespace", name=name)])
    for body in found:
        if body["metadata"]["name"] not in empty and get_control_plane_uid(body) and not remover.module.check_mode:
            remover.client.patch(body["path"], {"metadata": {"annotations": {CONTROL_PLANE_ANNOTATION: None}}})


def _remove_probes(remover: Remover, namespaces: Sequence[str]) -> None:
    """Delete the probe Jobs that a killed run has left in these namespaces.

    They would keep their namespace from being empty for minutes.
    """

    def list_probes() -> list[Body]:
        jobs = [body for name in namespaces for body in remover.list_kind("batch/v1", "Job", name)]
        return [body for body in jobs if PROBE_LABEL in (body["metadata"].get("labels") or {})]

    remover.delete_all(list_probes)


def _is_unneeded(remover: Remover, namespace: Body) -> bool:
    """Return whether ``site`` has created a namespace and it is empty now, and otherwise display why it stays.

    This waits up to a minute for objects that Kubernetes is still deleting. The result is always False in check mode.
    The result is also False if an aggregated API is down, because its objects are unknown. A namespace that stays is
    noted in ``kept``.
    """
    content: list[Body] = []

    def find_ending() -> list[str]:
        """Read the namespace into ``content``, and return ``Kind namespace/name`` of what is about to disappear.

        That is what is being deleted, Endpoints, and what has lost an owner, which Kubernetes deletes a little later.
        """
        content[:] = select_content(remover.list_namespace(namespace["metadata"]["name"]))
        uids = {body["metadata"]["uid"] for body in content}
        orphans = [
            body for body in content if {each["uid"] for each in body["metadata"].get("ownerReferences") or []} - uids
        ]
        return [
            describe_object(body)
            for body in content
            if body in orphans or is_being_deleted(body) or body["kind"] == "Endpoints"
        ]

    if not is_created_here(namespace):
        remover.keep(describe_object(namespace), "site did not create it")
        return False
    if remover.module.check_mode:
        remover.module.display(
            f"{remover.client.context}: would delete {describe_object(namespace)} if it is empty then"
        )
        return False
    wait_until(find_ending, _COLLECTOR_SECONDS, back_off=True)
    if remover.unavailable:
        remover.keep(describe_object(namespace), f"{shorten_list(remover.unavailable)} does not say what it has there")
        return False
    if content:
        remover.keep(describe_object(namespace), f"it has {shorten_list([*map(describe_object, content)])}")
    return not content


def remove_cilium(remover: Remover) -> None:
    """Uninstall Cilium from one cluster if ``site`` has installed it, and say what is left on the nodes.

    This collection's Secrets and its Lease in ``kube-system`` are deleted too.
    """
    if remover.has_earlier_release("kube-system", "cilium"):
        remover.keep("Cilium", "it was there before")
    elif read_lease(remover.client, "kube-system"):
        remover.uninstall_release("kube-system", "cilium")
        remover.delete_all(
            lambda: [body for body in remover.list_kind("v1", "Secret", "kube-system") if is_created_here(body)]
        )
        remover.delete_lease("kube-system")
        remover.keep(
            "what Cilium has created itself",
            "delete /etc/cni/net.d/05-cilium.conflist on each node, see docs/how-to/uninstall.md",
        )
