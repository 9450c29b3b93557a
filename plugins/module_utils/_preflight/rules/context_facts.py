# Private to this collection.
"""The facts of one context, as preflight reads and checks them."""

from __future__ import annotations

from typing import Any, TypedDict


class ContextFacts(TypedDict, total=False):
    """Facts are missing if the context did not respond, if the credential may not read them, or if they belong to the
    other plane."""

    # Always. ``error``: ``kind`` (missing, credential, no_answer or record) and ``message``. ``skipped``: why it was
    # not queried.
    error: dict[str, str] | None
    skipped: str
    replaced_entries: dict[str, str]  # of the kubeconfig, by others with the same names
    uid: str
    server: str
    ca_hash: str
    version: str
    denied: list[str]  # permissions that the credential lacks
    unseen: list[str]  # facts that it may not read
    clock_offset: float | None
    authority_left: float | None  # seconds until the CA expires
    credential_left: float | None
    # Nodes and networks
    ready_nodes: int
    nodes: list[dict[str, Any]]  # labels, taints and allocatable of each
    node_addresses: list[str]
    primary_addresses: list[str]  # of the first family of dual-stack nodes
    pod_networks: list[str]
    service_networks: list[str]
    providers: list[str]
    boot_ids: list[str]
    machine_ids: list[str]
    zones: list[str]
    # KubeBlocks
    crds: dict[str, str]
    line: str  # of the KubeBlocks that this cluster has, or has stubs for
    namespaces: dict[str, str]
    pod_role: list[Any] | None
    pods: list[dict[str, Any]]  # whether Pods like the operator's or the members' are accepted, and NetworkPolicies
    missing_secrets: list[str]  # pull Secrets, as namespace/name
    missing_priority_class: str
    assigned_namespaces: list[str]  # in which OpenShift chooses the user IDs
    # The control plane
    record: dict[str, dict[str, str]] | None
    crd_version: str  # of the CRDs that site has applied
    releases: list[dict[str, Any]]
    installed_operators: list[dict[str, str]]
    marks: dict[str, dict[str, Any]]
    marked: list[str]
    disabled_contexts: dict[str, list[str]]
    operator_contexts: list[str]
    operator_pod: dict[str, Any]  # what its Pods need to start
    clusters: dict[str, dict[str, Any] | None]
    tokens: dict[str, dict[str, float]]
    seconds_since_renewal: float | None  # of these tokens
    kubeconfig: str
    # A data plane
    named_control_plane: str
    api_endpoint: dict[str, str]  # how the operator reaches it
    in_cluster_endpoint: dict[str, str]
    operator: dict[str, Any]
    orphans: dict[str, list[str]]
    storage_classes: list[str]
    placements: dict[str, list[str]]  # of all Clusters of the control plane
    copied_classes: list[str]
    default_classes: list[str]
    provisioners: dict[str, str]
    drivers: list[str]
    backends: list[str]
    cilium_pools: list[str]
    other_load_balancers: list[str]  # names of other controllers
    metallb_namespaces: list[str]
    strict_arp: bool
