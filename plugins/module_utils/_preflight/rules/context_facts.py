# Private to this collection.
"""Define the facts of one context, as preflight reads and checks them."""

from __future__ import annotations

from typing import Any, TypedDict


class ContextFacts(TypedDict, total=False):
    """Hold what preflight has found out about one context.

    A fact is missing if the context did not respond, if the credential may not read it, or if it belongs to the other
    plane.
    """

    # Any context. ``error`` is always there: None, or ``kind`` (missing, unusable, credential, no_answer or record) and
    # ``message``.
    error: dict[str, str] | None
    skipped: str  # why the context is not checked
    replaced_entries: dict[str, str]  # entries of its kubeconfig that another file overrides, see find_replaced_entries
    uid: str
    server: str
    ca_hash: str
    version: str
    denied: list[str]  # permissions that the credential lacks
    unseen: list[str]  # facts that the credential may not read
    clock_offset: float | None  # seconds that the cluster's clock is ahead of this host's
    authority_left: float | None  # seconds until the CA expires
    credential_left: float | None  # seconds until the credential expires
    # Nodes and networks
    ready_nodes: int
    nodes: list[dict[str, Any]]  # labels, taints and allocatable of each node
    node_addresses: list[str]
    primary_addresses: list[str]  # for each node, an address or Pod network of its default IP family
    pod_networks: list[str]
    service_networks: list[str]
    providers: list[str]
    boot_ids: list[str]
    machine_ids: list[str]
    zones: list[str]
    # KubeBlocks
    crds: dict[str, str]
    line: str  # the release series of KubeBlocks that this cluster has, or has stubs for
    namespaces: dict[str, str]
    pod_role: list[Any] | None
    pods: list[dict[str, Any]]  # whether Pods like the operator's or the members' are accepted, and NetworkPolicies
    missing_secrets: list[str]  # pull Secrets, as namespace/name
    missing_priority_class: str
    assigned_namespaces: list[str]  # namespaces in which OpenShift chooses the user IDs
    # The control plane
    record: dict[str, dict[str, str]] | None  # the record of contexts, or None if there is none yet
    crd_version: str  # the version of the CRDs that site has applied
    releases: list[dict[str, Any]]
    installed_operators: list[dict[str, str]]
    marks: dict[str, dict[str, Any]]
    marked: list[str]
    disabled_contexts: dict[str, list[str]]
    operator_contexts: list[str]
    operator_pod: dict[str, Any]  # the settings that the operator's Pods need to start
    clusters: dict[str, dict[str, Any] | None]
    tokens: dict[str, dict[str, float]]
    seconds_since_renewal: float | None  # since the CronJob last renewed the operator's tokens
    kubeconfig: str
    # A data plane
    named_control_plane: str  # the identity of the control plane that this data plane belongs to, or empty
    api_endpoint: dict[str, str]  # how the operator reaches this data plane
    in_cluster_endpoint: dict[str, str]
    operator: dict[str, Any]  # the operator's ServiceAccount and its permissions, if the user manages it
    orphans: dict[str, list[str]]  # database → all objects with its labels, whether or not its Cluster exists
    storage_classes: list[str]
    placements: dict[str, list[str]]  # the placement of every Cluster. Only the control plane has this fact
    copied_classes: list[str]
    default_classes: list[str]
    provisioners: dict[str, str]
    drivers: list[str]
    backends: list[str]
    cilium_pools: list[str]
    other_load_balancers: list[str]  # names of other controllers
    metallb_namespaces: list[str]
    strict_arp: bool
