# Private to this collection.
"""Declare the options of the modules that check and show: preflight, status, endpoints and metrics."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from .option import Spec, option, with_default
from .shared import DatabaseSpec, OneContextSpec, SharedSpec


@dataclass(frozen=True, kw_only=True)
class PlannedDatabase(Spec):
    """Describe one database of the inventory, as far as preflight checks it."""

    namespace: str = option("Namespace of the Cluster.")
    name: str = option("Name of the Cluster.")
    engine: str = option("Its engine.", choices=("etcd", "postgresql"))
    etcd: str = option("The etcd that a PostgreSQL uses, as namespace/name.", default="")
    replicas: int = option("Number of its members.", default=3)
    tls: bool = option("Whether an etcd has TLS.", default=True)
    peer_exposure: str = option("How its members reach each other.", default="mesh", choices=("mesh", "load_balancer"))
    peer_clouds: list[str] = option(
        "Clouds whose annotations their load balancers get.", default=[], choices=("ack", "vke", "aws", "gke", "aks")
    )
    peer_scope: str = option(
        "Whether these get internal or public addresses.", default="internal", choices=("internal", "internet")
    )
    peer_annotations: dict[str, Any] = option("Additional annotations of these.", default={})
    placement: list[str] = option("Its contexts.", default=[], names_contexts=True)
    resources: dict[str, Any] = option("Resources of each of its members.", default={})
    proxy_resources: dict[str, Any] = option("Resources of each container of its proxies.", default={})
    metrics: bool = option("Whether Prometheus is to see it.", default=False)
    storage_class: str = option("Its StorageClass.", default="")


@dataclass(frozen=True, kw_only=True)
class PlannedChart(Spec):
    """Declare the keys of one chart that preflight renders."""

    ref: str = option("Name in the repository, address or folder of the chart.")
    version: str | None = option("Version of the chart.", default=None)
    repo: str | None = option("Address of the chart's repository.", default=None)
    release: str | None = option("Name of the release.", default=None)
    values: dict[str, Any] = option("Values that influence which objects the chart has.", default={}, is_secret=True)
    plane: str = option(
        "Whether the chart is for the control plane, or for data planes with MetalLB.",
        default="control",
        choices=("control", "data"),
    )


@dataclass(frozen=True, kw_only=True)
class PreflightSpec(SharedSpec):
    """Hold the options of the module ``preflight_info``."""

    databases: list[PlannedDatabase] = option(
        "The databases that will be created or updated. An etcd comes before those that use it.", default=[]
    )
    kubeblocks_version: str = option("Version of KubeBlocks.", default="1.0.2")
    experimental: bool = option(
        "Whether to allow a version of KubeBlocks that was not tested with this collection.", default=False
    )
    operator_values: dict[str, Any] = option(
        "The user's own values for the operator's chart.", default={}, is_secret=True
    )
    manage_access: bool = option(
        "Whether the roles create the operator's ServiceAccount on the data planes, which needs the same permissions.",
        default=True,
    )
    crds: str = option(
        "File, directory or URL of KubeBlocks' CRDs. Only read if the control plane does not have them yet.", default=""
    )
    charts: list[dict[str, Any]] = option(
        "Charts that must be found and rendered. The permissions for their objects are checked too.",
        default=[],
        entries=PlannedChart,
    )
    load_balancer_namespace: str = option("Namespace of MetalLB in the data planes.", default="metallb-system")
    load_balancer_class: str = option(
        "Load balancer class that MetalLB serves. Empty for Services without a class.", default=""
    )
    mesh_certificates: str = option(
        "Who signs the certificates of a mesh.", default="certgen", choices=("certgen", "managed")
    )
    take_over: bool = option(
        "Whether members of a Cluster that does not exist are expected, because a lost control plane has left them.",
        default=False,
    )
    in_cluster: str = option(
        "Whether to check from inside the clusters too, from a temporary Pod in each or a running member. "
        "V(when_changed), which the playbook C(site) uses, checks only if the operator's kubeconfig would change.",
        default="never",
        choices=("always", "when_changed", "never"),
        variable="preflight_in_cluster",
        role_default="{{ __preflight_in_cluster | default('always') }}",
    )
    probe_image: str = option("Image of the control plane's Pod. It needs C(sh) and C(kubectl).", default="")
    round_trip_image: str = option("Image of the data planes' Pods. It needs C(bash) 5 or newer.", default="")
    request_timeout: float = with_default(SharedSpec, "request_timeout", 5.0)
    deadline: float = option("Seconds for the checks of all contexts.", default=30.0, variable="preflight_deadline")


@dataclass(frozen=True, kw_only=True)
class StatusSpec(DatabaseSpec):
    """Hold the options of the module ``status_info``."""

    replicas: int = option("Expected number of voting members.", default=3)
    others: list[str] = option("More databases, as namespace/name.", default=[])
    everything: bool = option(
        "Whether to show all other databases of the control plane too, and to say that they are not in the inventory.",
        default=False,
    )
    request_timeout: float = with_default(SharedSpec, "request_timeout", 5.0)


@dataclass(frozen=True, kw_only=True)
class MembersSpec(DatabaseSpec):
    """Hold the options of the module ``database_members_info``."""

    replicas: int = option("Expected number of voting members.", default=3)
    wait: bool = option("Whether to wait until nothing is missing. Check mode does not wait.", default=False)
    wait_phase: bool = option(
        "Whether to wait for the phase of the Cluster too. This needs the control plane in O(contexts). The phase "
        "can take another minute, and can be V(Failed) for a while although all is well.",
        default=False,
    )
    wait_sleep: float = option("Seconds between two checks.", default=2.0)


@dataclass(frozen=True, kw_only=True)
class EndpointsSpec(DatabaseSpec):
    """Hold the options of the module ``database_endpoints``."""

    replicas: int = option("Expected number of voting members.", default=3)
    in_cluster: str = option(
        "Whether to create short-lived Pods in clusters without a member (V(always)), or to use only running "
        "members (V(members)). Check mode creates no Pods.",
        default="always",
        choices=("always", "members"),
    )
    probe_image: str = option("Image of the short-lived Pods. It needs Bash.", default="")
    render: list[str] = option(
        "Formats to render for clients.", default=[], choices=("env", "haproxy"), variable="endpoints_render"
    )
    vantage: str = option(
        "Vantage from which an address must be reachable: C(host) or a context. Empty for any.",
        default="",
        variable="endpoints_vantage",
        names_contexts=True,
    )
    directory: str | None = option(
        "Where the files for clients are written. It is created if it is missing.",
        default=None,
        is_path=True,
    )
    bind: str = option(
        "Address on which the proxy listens, as host:port.", default="127.0.0.1:2379", variable="endpoints_bind"
    )
    request_timeout: float = with_default(SharedSpec, "request_timeout", 5.0)
    deadline: float = option(
        "Seconds for finding the addresses, and again for testing them. Increase it for remote clusters, or if Pods "
        "start slowly.",
        default=10.0,
        variable="endpoints_deadline",
    )


@dataclass(frozen=True, kw_only=True)
class MetricsSpec(OneContextSpec):
    """Hold the options of the module ``database_metrics``."""

    enabled: bool = option(
        "Whether to do that. If it is turned off again, the exporters and the objects for Prometheus are deleted.",
        default=False,
        variable="metrics_enabled",
    )
    databases: list[str] = option("As namespace/name. Those that do not exist are skipped.")
    namespaces: list[str] = option("In which Prometheus looks for databases.")
    prometheus_namespace: str = option(
        "That of your Prometheus in each data plane. Only its Pods may reach the metrics of etcd and of the exporters.",
        default="monitoring",
        variable="metrics_namespace",
    )
    image: str = option(
        "The image of the exporter.",
        variable="metrics_image",
        role_default="{{ __common_quay }}/prometheuscommunity/postgres-exporter:v0.17.1",
    )
    labels: dict[str, Any] = option(
        "Labels by which your Prometheus selects PodMonitors and PrometheusRules, such as C({release: monitoring}).",
        default={},
        variable="metrics_labels",
    )
    alerts: list[dict[str, Any]] = option("Alerting rules.", default=[])
    runbook_url: str = option(
        "Where your people can read the page on alerts. Each alert links to its section there.",
        default="docs/how-to/alerts.md",
        variable="metrics_runbook_url",
    )
