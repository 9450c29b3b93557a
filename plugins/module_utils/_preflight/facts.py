# Private to this collection.
"""Read the facts of one cluster for preflight: nodes, storage, namespaces and existing objects of KubeBlocks."""

from __future__ import annotations

import datetime
import hashlib
import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from .._helm.releases import RenderedCharts, list_releases
from .._kube.client import Client
from .._kube.cluster_info import (
    get_node_addresses,
    get_primary_address,
    is_ready,
    read_service_networks,
    unique_sorted,
)
from .._kube.crd_source import read_crd_record
from .._kube.errors import ApiError
from .._kube.objects import decode_secret, parse_yaml
from .._kube.ownership import is_own_object
from .._kube.release_series import CURRENT, ReleaseSeries
from .._kubeblocks.clusters import cluster_path, list_clusters
from .._kubeblocks.context_record import get_control_plane_uid, read_record
from .._kubeblocks.marks import get_mark_state, read_marks
from .._kubeblocks.operator import get_pod_settings, list_installed_operators, list_operator_deployments
from .._kubeblocks.operator_secret import get_token_lifetimes, read_seconds_since_renewal
from .._kubeblocks.permissions import POD_ROLE
from .._kubeblocks.rules.cluster_object import get_placement
from .._kubeblocks.rules.database import PLACEMENT_ANNOTATION
from .._kubeblocks.stubs import CRD, has_own_crd
from .._run import get_run_id
from .._run_lock import (
    find_interrupted_releases,
    get_lease_holder,
    get_lease_minutes,
    get_named_releases,
    read_lease,
)
from .._spec.checks import PlannedDatabase
from .pods import (
    find_missing_priority_class,
    list_assigned_namespaces,
    list_missing_secrets,
    read_member_pods,
    read_operator_pods,
)

_DEFAULT_CLASS = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")
# The labels of a node for its zone and region. Older clouds only set the second label of each pair.
_ZONE = ("topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone")
_REGION = ("topology.kubernetes.io/region", "failure-domain.beta.kubernetes.io/region")
# Starts of the names of Pods that serve Services of type LoadBalancer.
_LOAD_BALANCERS = ("kube-vip", "openelb", "porter-manager", "purelb", "lbnodeagent", "kube-loxilb", "ako-")
# Parameters of a StorageClass that identify the storage system behind it.
_BACKEND = ("clusterid", "server", "monitors", "endpoint", "portal", "portals", "nfsserver", "pool-server")


@dataclass(frozen=True)
class FactScope:
    """Describe which facts preflight reads from one cluster, and for which objects."""

    namespace: str  # the operator's namespace
    secret: str  # the Secret with the operator's kubeconfig and tokens
    databases: Sequence[PlannedDatabase]  # the entries of the option databases, each with namespace and name
    release: str  # the operator's Helm release
    pull_secrets: Sequence[str]  # the names of the imagePullSecrets that this cluster needs
    crd_content: bool = False  # whether the content of the CRDs is compared, and not only their names
    load_balancers: bool = False  # whether to look for other controllers of load balancers
    charts: RenderedCharts = field(default_factory=RenderedCharts)  # the charts of the control plane
    member_image: str = "etcd"  # the image that the Pods of a database have in a dry run
    pod_settings: Mapping[str, Any] = field(default_factory=dict)  # the user's settings for all Pods
    chart_namespaces: Sequence[str] = ()  # the namespaces of MetalLB and Cilium, if this collection installs them
    series: ReleaseSeries = CURRENT  # the requested release series of KubeBlocks


def read_data_plane(client: Client, scope: FactScope) -> dict[str, Any]:
    """Read the facts of a data plane, and return them under the keys of ContextFacts.

    The facts cover KubeBlocks' CRDs and ClusterRole, namespaces, objects with the labels of the databases, dry runs of
    Pods, storage, nodes, networks and load balancers. Parts that the credential may not read are listed in ``unseen``.
    Any other ApiError is raised.
    """
    return _read_parts(
        {
            "CRDs": lambda: _read_foreign_crds(client, scope),
            "namespaces": lambda: _read_namespaces(client, scope),
            "the role of database Pods": lambda: {"pod_role": _read_pod_role(client)},
            "orphans": lambda: {
                "orphans": {
                    get_database_key(database): _list_labelled_objects(client, database) for database in scope.databases
                }
            },
            "Pods": lambda: _read_pods(client, scope),
            "storage": lambda: _read_storage(client),
            "nodes": lambda: _read_nodes(client),
            "service networks": lambda: read_service_networks(client),
            "load balancers": lambda: _read_load_balancers(client) if scope.load_balancers else {},
        }
    )


def _read_pods(client: Client, scope: FactScope) -> dict[str, Any]:
    """Read whether a data plane accepts the Pods of the databases, and has their pull Secrets and PriorityClass.

    The result has ``pods`` (what the dry runs of ``read_member_pods`` return for each database), ``missing_secrets``,
    ``missing_priority_class`` and ``assigned_namespaces``, in which OpenShift would choose the user IDs.
    """
    namespaces = [scope.namespace, *(database.namespace for database in scope.databases)]
    return {
        "pods": [read_member_pods(client, each, scope.member_image, scope.pod_settings) for each in scope.databases],
        "missing_secrets": list_missing_secrets(client, [*namespaces, *scope.chart_namespaces], scope.pull_secrets),
        "missing_priority_class": find_missing_priority_class(client, scope.pod_settings.get("priorityClassName", "")),
        "assigned_namespaces": list_assigned_namespaces(client, namespaces),
    }


def read_control_plane(client: Client, scope: FactScope) -> dict[str, Any]:
    """Read the facts of the control plane, and return them under the keys of ContextFacts.

    The facts cover the records of contexts and CRDs, Helm releases, the operator with its marks, tokens and Secrets,
    the Clusters, nodes and networks. Parts that the credential may not read are listed in ``unseen``. Any other
    ApiError is raised, and ModuleError if the record of contexts is invalid.
    """
    secrets = f"/api/v1/namespaces/{scope.namespace}/secrets"
    namespaces = [scope.namespace, *scope.chart_namespaces]
    return _read_parts(
        {
            "CRDs": lambda: {"crds": _read_crds(client, scope) if scope.crd_content else {}},
            "the line of KubeBlocks": lambda: {"line": line.name if (line := client.read_series()) else ""},
            "the record of CRDs": lambda: {"crd_version": read_crd_record(client, scope.namespace).get("version", "")},
            "the record of contexts": lambda: {"record": read_record(client, scope.namespace)},
            "Helm releases": lambda: {"releases": _read_releases(client, scope.namespace)},
            "the operator": lambda: _read_operator(client, scope),
            "other operators": lambda: {"installed_operators": list_installed_operators(client)},
            "namespaces": lambda: {"namespaces": _read_namespace_phases(client, scope, {})},
            "the role of database Pods": lambda: {"pod_role": _read_pod_role(client)},
            "Clusters": lambda: {
                "clusters": {
                    get_database_key(database): _read_cluster(client, database) for database in scope.databases
                }
            },
            "the placement of all Clusters": lambda: {
                "placements": {key: get_placement(cluster) for key, cluster in list_clusters(client).items()}
            },
            "the operator's credentials": lambda: _read_credentials(client.get(f"{secrets}/{scope.secret}")),
            "the renewal of its tokens": lambda: {
                "seconds_since_renewal": read_seconds_since_renewal(client, scope.namespace)
            },
            "Pods": lambda: {
                "missing_secrets": list_missing_secrets(client, namespaces, scope.pull_secrets),
                "assigned_namespaces": list_assigned_namespaces(client, [scope.namespace]),
            },
            "nodes": lambda: _read_nodes(client),
            "service networks": lambda: read_service_networks(client),
        }
    )


def _read_parts(parts: Mapping[str, Callable[[], dict[str, Any]]]) -> dict[str, Any]:
    """Call each function, merge the facts that they return, and list in ``unseen`` the parts that are forbidden.

    ``parts`` maps the name of each part to its function. ``unseen`` is a key of the result, and has the names of the
    parts that got HTTP 403. Any other ApiError is raised.
    """
    facts: dict[str, Any] = {"unseen": []}
    for name, read_part in parts.items():
        try:
            facts |= read_part()
        except ApiError as problem:
            if problem.status != 403:
                raise
            facts["unseen"].append(name)
    return facts


def _read_namespaces(client: Client, scope: FactScope) -> dict[str, Any]:
    """Read the phases of the namespaces of a data plane, and the UID of the control plane that it belongs to.

    The result has ``namespaces``, the phase of each existing namespace of the operator and the databases by name, and
    ``named_control_plane``, which is "" if the data plane names none.
    """
    namespace = client.get(f"/api/v1/namespaces/{scope.namespace}")
    phases = _read_namespace_phases(client, scope, {scope.namespace: namespace})
    return {"named_control_plane": get_control_plane_uid(namespace), "namespaces": phases}


def _read_releases(client: Client, namespace: str) -> list[dict[str, Any]]:
    """List the Helm releases of a namespace, each with whether a run of this collection has left or is changing it.

    Each entry has ``name``, ``namespace``, ``status``, ``revision`` and ``secret``, and two keys from the Lease.
    ``interrupted`` says that a killed run has left the release. ``in_progress`` is None, or has the ``run`` that is
    changing the release and the ``minutes`` of its Lease.
    """
    now = datetime.datetime.now(datetime.UTC)
    lease = read_lease(client, namespace)
    interrupted = find_interrupted_releases(lease, now, str(get_run_id()))
    holder = get_lease_holder(lease, now)
    in_progress = {"run": holder, "minutes": get_lease_minutes(lease)}
    changing = get_named_releases(lease) if holder else set()
    return [
        {
            **release,
            "interrupted": release["name"] in interrupted,
            "in_progress": in_progress if release["name"] in changing else None,
        }
        for release in list_releases(client, namespace)
    ]


def _read_operator(client: Client, scope: FactScope) -> dict[str, Any]:
    """Read the marks, the settings of the operator's Pods, and whether the control plane accepts such Pods.

    The result has ``marks`` and ``marked``, the ``operator_contexts`` and ``disabled_contexts`` of the operator's
    Deployments, ``operator_pod`` with the settings, and ``pods``, a list with the one result of a dry run of its Pod.
    """
    deployments = list_operator_deployments(client, scope.namespace, scope.release)
    return {
        **get_mark_state(read_marks(client, scope.namespace), deployments),
        "operator_pod": get_pod_settings(deployments),
        "pods": [read_operator_pods(client, scope.namespace, deployments, scope.charts)],
    }


def _read_credentials(secret: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the lifetimes of the ``tokens`` and the text of the ``kubeconfig`` in the operator's Secret.

    ``tokens`` maps each context to ``left`` and ``lifetime`` in seconds. Both values are empty if ``secret`` is None.
    """
    values = decode_secret(secret)
    return {"tokens": get_token_lifetimes(values), "kubeconfig": values.get("kubeconfig", "")}


def get_database_key(database: PlannedDatabase) -> str:
    """Return the name that a database has in facts and findings: ``namespace/name``, such as ``postgresql/db``."""
    return f"{database.namespace}/{database.name}"


def _read_namespace_phases(client: Client, scope: FactScope, known_namespaces: Mapping[str, Any]) -> dict[str, str]:
    """Return the phase of each existing namespace of the operator and the databases, by name.

    The Namespace objects in ``known_namespaces`` are not read again.
    """
    names = sorted({scope.namespace, *(database.namespace for database in scope.databases)})
    namespaces = {
        name: known_namespaces[name] if name in known_namespaces else client.get(f"/api/v1/namespaces/{name}")
        for name in names
    }
    return {name: namespace["status"]["phase"] for name, namespace in namespaces.items() if namespace}


def _read_pod_role(client: Client) -> list[Any] | None:
    """Read the rules of the ClusterRole of database Pods, or return None if that role does not exist."""
    role = client.get(f"/apis/rbac.authorization.k8s.io/v1/clusterroles/{POD_ROLE}")
    return None if role is None else role.get("rules") or []


def _read_cluster(client: Client, database: PlannedDatabase) -> dict[str, Any] | None:
    """Read the Cluster of a database and return a summary, or None if the Cluster does not exist.

    The summary has ``placement``, and by component ``replicas`` and ``instance_api`` (whether that API is enabled).
    """
    cluster = client.get(cluster_path(database.namespace, database.name))
    if cluster is None:
        return None
    placement = cluster["metadata"].get("annotations", {}).get(PLACEMENT_ANNOTATION, "")
    components = cluster.get("spec", {}).get("componentSpecs", [])
    return {
        "placement": [context for context in placement.split(",") if context],
        "instance_api": {component["name"]: bool(component.get("enableInstanceAPI")) for component in components},
        "replicas": {component["name"]: component.get("replicas") for component in components},
    }


def _list_labelled_objects(client: Client, database: PlannedDatabase) -> list[str]:
    """List the Pods, PersistentVolumeClaims and Services with the labels of a database, such as ``Pod etcd-0``.

    Each entry is a text of ``Pod``, ``claim`` or ``Service`` and the name of the object.
    """
    labels = f"app.kubernetes.io/managed-by=kubeblocks,app.kubernetes.io/instance={database.name}"
    root = f"/api/v1/namespaces/{database.namespace}"
    return [
        f"{kind} {item['metadata']['name']}"
        for kind, plural in (("Pod", "pods"), ("claim", "persistentvolumeclaims"), ("Service", "services"))
        for item in client.list(f"{root}/{plural}", metadata_only=True, labels=labels)
    ]


def _read_crds(client: Client, scope: FactScope) -> dict[str, str]:
    """Read the CRDs ``*.kubeblocks.io`` of a cluster, and map the name of each to the SHA-256 of its versions.

    Without ``scope.crd_content``, only the names are read, and each value is "".
    """
    path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    crds = client.list(path, metadata_only=not scope.crd_content)
    kubeblocks_crds = sorted((crd for crd in crds if crd["metadata"]["name"].endswith(".kubeblocks.io")), key=_get_name)
    return {_get_name(crd): _hash(crd["spec"]["versions"]) if scope.crd_content else "" for crd in kubeblocks_crds}


def _read_foreign_crds(client: Client, scope: FactScope) -> dict[str, Any]:
    """Read KubeBlocks' CRDs in a data plane, and return under ``crds`` a map from their names to a digest or "".

    If the only one is our own CRD for stubs, ``crds`` is empty, and the result also has the name of the release series
    as ``line``, because only the CRD for stubs shows the release series of a data plane.
    """
    crds = _read_crds(client, scope)
    if [*crds] == [CRD["metadata"]["name"]] and has_own_crd(client):
        return {"crds": {}, "line": client.series.name}
    return {"crds": crds}


def _get_name(body: Mapping[str, Any]) -> str:
    """Return the name in the metadata of an object."""
    return str(body["metadata"]["name"])


def _hash(value: Any) -> str:
    """Return the SHA-256 of a value as JSON with sorted keys."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


def _read_storage(client: Client) -> dict[str, Any]:
    """Read the StorageClasses with their provisioners and storage systems, and the CSI drivers of a cluster.

    The result has sorted lists of names in ``storage_classes``, ``copied_classes`` (those that this collection has
    created), ``default_classes`` and ``drivers``. ``provisioners`` maps each StorageClass to its provisioner, and
    ``backends`` lists the texts of ``get_storage_backend`` that are not empty.
    """
    classes = client.list("/apis/storage.k8s.io/v1/storageclasses")
    drivers = client.list("/apis/storage.k8s.io/v1/csidrivers", metadata_only=True)
    defaults = [
        entry for entry in classes if _get_first(entry["metadata"].get("annotations"), _DEFAULT_CLASS) == "true"
    ]
    return {
        "storage_classes": sorted(entry["metadata"]["name"] for entry in classes),
        "copied_classes": sorted(entry["metadata"]["name"] for entry in classes if is_own_object(entry)),
        "default_classes": sorted(entry["metadata"]["name"] for entry in defaults),
        "provisioners": {entry["metadata"]["name"]: entry["provisioner"] for entry in classes},
        "drivers": sorted(driver["metadata"]["name"] for driver in drivers),
        "backends": sorted({backend for entry in classes if (backend := get_storage_backend(entry))}),
    }


def get_storage_backend(storage_class: Mapping[str, Any]) -> str:
    """Return a text that identifies the storage system behind a StorageClass, or "" if no parameter identifies it.

    The text is the provisioner and those parameters, such as ``nfs.csi.k8s.io server=10.0.0.9``, so it is equal in
    clusters that share the system. A value that only has a meaning within one cluster does not count.
    """
    parameters = {key.lower(): value for key, value in (storage_class.get("parameters") or {}).items()}
    named = [
        f"{key}={parameters[key]}"
        for key in _BACKEND
        if parameters.get(key) and _is_cluster_independent(key, parameters[key])
    ]
    return " ".join([storage_class["provisioner"], *named]) if named else ""


def _is_cluster_independent(key: str, value: str) -> bool:
    """Return whether a parameter of a StorageClass would mean the same storage in every cluster.

    The result is only False if ``value`` contains ``.svc``, as the name of a Service does, or if ``key`` is
    ``clusterid`` and ``value`` is no UUID, because Rook puts a namespace there.
    """
    cluster_local = ".svc" in value
    return not cluster_local and (key != "clusterid" or bool(re.fullmatch(r"[0-9a-f-]{32,36}", value.lower())))


def _read_nodes(client: Client) -> dict[str, Any]:
    """Read the Nodes of a cluster, and summarize their networks, providers, machines, zones and capacity.

    ``pod_networks``, ``node_addresses``, ``primary_addresses``, ``providers``, ``boot_ids``, ``machine_ids`` and
    ``zones`` in the result are sorted lists of distinct texts. ``ready_nodes`` is a count, and ``nodes`` has the
    ``labels``, ``taints`` and ``allocatable`` of each Node.
    """
    nodes = client.list("/api/v1/nodes")
    infos = [node["status"]["nodeInfo"] for node in nodes]
    return {
        "pod_networks": unique_sorted(network for node in nodes for network in node["spec"].get("podCIDRs") or []),
        "node_addresses": get_node_addresses(nodes),
        "primary_addresses": unique_sorted(map(get_primary_address, nodes)),
        "providers": unique_sorted(node["spec"].get("providerID", "").partition(":")[0] for node in nodes),
        "ready_nodes": sum(1 for node in nodes if is_ready(node)),
        "boot_ids": unique_sorted(info["bootID"] for info in infos),
        "machine_ids": unique_sorted(info["machineID"] for info in infos),
        "nodes": [
            {
                "labels": node["metadata"].get("labels") or {},
                "taints": node["spec"].get("taints") or [],
                "allocatable": node["status"].get("allocatable") or {},
            }
            for node in nodes
        ],
        "zones": unique_sorted(map(get_zone, nodes)),
    }


def get_zone(node: Mapping[str, Any]) -> str:
    """Return the zone of a Node from its labels, or "" if the zone is unknown.

    The form is ``region/zone`` if the Node has a region with which the zone does not begin. So Azure's zone ``1`` gives
    ``westeurope/1``, and ``eu-west-1a`` stays as it is.
    """
    labels = node["metadata"].get("labels")
    zone = _get_first(labels, _ZONE)
    region = _get_first(labels, _REGION)
    return f"{region}/{zone}" if zone and region and not zone.startswith(region) else zone


def _get_first(values: Mapping[str, str] | None, names: Sequence[str]) -> str:
    """Return the first value that is not empty under the keys ``names`` in these labels or annotations, or else ""."""
    return next((value for name in names if (value := (values or {}).get(name))), "")


def _read_load_balancers(client: Client) -> dict[str, Any]:
    """Read what already serves load balancers in a cluster, and so could conflict with our MetalLB.

    The result has lists of names in ``cilium_pools`` (Cilium's own address pools), ``other_load_balancers`` (other
    controllers) and ``metallb_namespaces`` (where a MetalLB runs that this collection did not install). ``strict_arp``
    says whether kube-proxy leaves the addresses of Services to MetalLB.
    """
    paths = [f"/apis/cilium.io/{version}/ciliumloadbalancerippools" for version in ("v2", "v2alpha1")]
    pools = [pool for path in paths for pool in client.list(path, metadata_only=True)]
    controllers = [
        controller
        for labels in ("app.kubernetes.io/name=metallb", "app=metallb")  # of its chart, and of its manifest
        for controller in client.list("/apis/apps/v1/deployments", metadata_only=True, labels=labels)
    ]
    namespaces = unique_sorted(controller["metadata"]["namespace"] for controller in controllers)
    pods = client.list("/api/v1/pods", metadata_only=True)
    return {
        "other_load_balancers": unique_sorted(
            name
            for pod in pods
            for name in _LOAD_BALANCERS
            if _get_name(pod).startswith(name) and _serves_load_balancers(client, pod)
        ),
        "cilium_pools": unique_sorted(map(_get_name, pools)),
        "metallb_namespaces": [namespace for namespace in namespaces if not _is_in_use(client, namespace)],
        "strict_arp": _is_arp_strict(client.get("/api/v1/namespaces/kube-system/configmaps/kube-proxy") or {}),
    }


def _serves_load_balancers(client: Client, pod: Mapping[str, Any]) -> bool:
    """Return whether the Pod of a known load balancer controller serves Services.

    The result is True for every controller but kube-vip, which can also serve the address of the API server alone. A
    Pod of kube-vip is read from the cluster, and counts if it has ``svc_enable=true`` or is kube-vip's cloud provider.
    """
    if not _get_name(pod).startswith("kube-vip") or "cloud-provider" in _get_name(pod):
        return True
    body = client.get(f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{_get_name(pod)}") or {}
    containers = (body.get("spec") or {}).get("containers") or []
    settings = [(entry["name"], entry.get("value")) for each in containers for entry in each.get("env") or []]
    return ("svc_enable", "true") in settings


def _is_in_use(client: Client, namespace: str) -> bool:
    """Read a namespace, and return whether it has the label ``kubeblocks.multicluster/in-use``.

    The label shows that this collection installs MetalLB there. The result is False if the namespace does not exist.
    """
    labels = (client.get(f"/api/v1/namespaces/{namespace}") or {}).get("metadata", {}).get("labels") or {}
    return "kubeblocks.multicluster/in-use" in labels


def _is_arp_strict(config_map: Mapping[str, Any]) -> bool:
    """Return False if the ConfigMap of kube-proxy selects IPVS without ``strictARP``, and True otherwise.

    Only IPVS answers ARP requests for the addresses of all Services. Without this ConfigMap, there may be no
    kube-proxy.
    """
    try:
        config: dict[str, Any] = next(iter(parse_yaml((config_map.get("data") or {}).get("config.conf", ""))), {})
    except ValueError:
        return True
    return config.get("mode") != "ipvs" or bool((config.get("ipvs") or {}).get("strictARP"))
