# Private to this collection.
"""Declare the variables that the tasks of a role use themselves, or that several modules get from their tasks.

Each field has the whole name of its variable. A variable without a default is read from the hosts, where the defaults
of a role are not visible. Only ``make generate`` reads this file.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from .option import Spec, option


@dataclass(frozen=True, kw_only=True)
class ClusterMeshVariables(Spec):
    """Declare the variables of the role ``cluster_mesh`` that are no option of a module."""

    cluster_mesh_manage: bool = option(
        "Whether to install Cilium. If false, an existing installation is only checked.", default=True
    )
    cluster_mesh_id: int = option(
        "ID of this cluster in the mesh, from 1 to C(cluster_mesh_max_clusters). Set it for each host. 0 if the "
        "cluster is not in a mesh. It is part of every Pod's identity and cannot be changed later.",
        default=0,
    )
    cluster_mesh_name: str = option(
        "Name of this cluster in the mesh, 1 to 32 lower-case letters, digits and C(-). It cannot be changed later.",
        default="{{ inventory_hostname }}",
    )
    cluster_mesh_pod_cidrs: list[str] = option(
        "Pod CIDRs of this cluster. Set them for each host. They must not overlap with those of other clusters. "
        "Later you can only append networks.",
        default=[],
    )
    cluster_mesh_mask_size: int = option(
        "Prefix length of each node's Pod CIDR. It cannot be changed later.", default=24
    )
    cluster_mesh_version: str = option(
        "Version of Cilium and of its chart, from 1.17 to 1.20. Upgrade one minor version at a time. Downgrades are "
        "not supported.",
        default="1.20.5",
    )
    cluster_mesh_max_clusters: int = option(
        "Maximum number of clusters in the mesh, 255 or 511. It must be the same in all clusters and cannot be "
        "changed later.",
        default=255,
    )
    cluster_mesh_routing_mode: str = option(
        "Whether traffic between nodes is tunnelled or routed natively. It must be the same in all clusters.",
        default="tunnel",
        choices=("tunnel", "native"),
    )
    cluster_mesh_tunnel_protocol: str = option(
        "Tunnel protocol. It must be the same in all clusters.", default="vxlan", choices=("vxlan", "geneve")
    )
    cluster_mesh_tunnel_port: int = option(
        "UDP port of the tunnels. 0 for the default of the protocol, 8472 or 6081. It must be the same in all "
        "clusters.",
        default=0,
    )
    cluster_mesh_native_cidr: str = option(
        "Network with native routing. It must contain the Pod CIDRs of all clusters.", default=""
    )
    cluster_mesh_kube_proxy_replacement: bool = option(
        "Whether Cilium replaces kube-proxy. Requires C(cluster_mesh_api_server).", default=False
    )
    cluster_mesh_api_server: str = option(
        "Address of this cluster's API server that its nodes can reach without kube-proxy, as C(host:port). Set it "
        "for each host.",
        default="",
    )
    cluster_mesh_service_type: str = option(
        "Type of the Service through which other clusters reach the mesh API of this one.",
        default="NodePort",
        choices=("NodePort", "LoadBalancer"),
    )
    cluster_mesh_node_port: int = option("NodePort of the mesh API.", default=32379)
    cluster_mesh_endpoints: list[str] = option(
        "Addresses, or a single host name, of the mesh API, if they are not the nodes' addresses. Required with a "
        "load balancer, because the other clusters are configured before it exists.",
        default=[],
    )
    cluster_mesh_chart_repo: str = option(
        "Repository of the chart. Not used if the chart is a path, a URL or an OCI reference.",
        default="https://helm.cilium.io",
    )
    cluster_mesh_chart_ref: str = option("Name, path or URL of the chart.", default="cilium")
    cluster_mesh_values: dict[str, Any] = option(
        "Additional Helm values. They override those of the role. Set them for each host if clusters differ.",
        default={},
    )
    cluster_mesh_connectivity_junit: str = option(
        "File for the results of the playbook mesh_connectivity, as JUnit XML. Empty to write none.",
        default="",
        is_path=True,
    )


@dataclass(frozen=True, kw_only=True)
class CommonVariables(Spec):
    """Declare the variables of the role ``common`` that are no option of a module."""

    kubeblocks_context: str = option(
        "In the inventory, for each host. Name of its context in the kubeconfig.", default="{{ inventory_hostname }}"
    )
    kubeblocks_kubeconfig: str = option(
        "In the inventory, for each host. Path of its kubeconfig. By default E(KUBECONFIG) or C(~/.kube/config).",
        default="",
    )
    kubeblocks_name: str = option(
        "In the inventory, for each host. Its name in KubeBlocks, by default that of the host. It cannot be changed "
        "later.",
    )
    kubeblocks_server: str = option(
        "In the inventory, for each host. Address of its API server for Pods of the control plane. By default that "
        "of the kubeconfig.",
    )
    kubeblocks_control_plane_is_data_plane: bool = option(
        "In the inventory, for each host. Set it to C(true) if this data plane is the control plane's own cluster.",
    )
    kubeblocks_storage_classes: dict[str, Any] = option(
        "Of a data plane whose StorageClass has another name than the databases use, such as C({database: gp3}). It "
        "gets a copy with their name.",
    )
    failure_domain: str = option(
        "In the inventory, for each host. Data planes with the same value can fail together.",
    )
    kubeblocks_database: str = option(
        "Chooses one database, by its name or as C(namespace/name). Set it with C(-e). Without it, C(site), "
        "C(status) and C(endpoints) work on all, and playbooks that need one ask if there are several. The etcd of "
        "a PostgreSQL does not count.",
        default="",
    )
    kubeblocks_database_namespaces: list[str] = option(
        "Namespaces for databases, which C(site) creates in all clusters. By default those of the inventory's "
        "databases.",
        default="{{ __common_databases | map(attribute='namespace') | unique }}",
    )
    kubeblocks_credentials_secret: str = option(
        "If etcd requires a user, the Secret with C(username) and C(password).", default=""
    )
    kubeblocks_accept: list[str] = option(
        "Ids of findings that are lasting facts of this installation, and stop no run. It cannot accept what "
        "deletes data, marks a cluster or gives up commits.",
        default=[],
    )
    kubeblocks_accept_once: list[str] = option(
        "Ids of findings to accept in this run, besides those in C(kubeblocks_accept). Give it with C(-e), because "
        "it is refused in an inventory.",
        default=[],
    )
    kubeblocks_version: str = option(
        "Version of KubeBlocks, a release of 1.0 or V(0.9.0). The defaults of its CRDs, its addon and the probe "
        "image follow it.",
        default="1.0.2",
    )
    kubeblocks_experimental: bool = option("Whether to allow versions that were not tested.", default=False)
    kubeblocks_chart_repo: str = option(
        "URL of the repository with the charts of the operator and the etcd addon.",
        default="https://apecloud.github.io/helm-charts",
    )
    kubeblocks_chart_ref: str = option(
        "The operator's chart, as a name in the repository, a directory or an C(oci://) URL.", default="kubeblocks"
    )
    kubeblocks_etcd_chart_ref: str = option("The same for the etcd addon.", default="etcd")
    kubeblocks_etcd_chart_version: str = option(
        "Version of the etcd addon. With KubeBlocks 0.9.0, the default is V(0.9.0).",
        default="{{ __common_of_version.etcd_chart_version }}",
    )
    kubeblocks_crds: str = option(
        "File, directory or URL of KubeBlocks' CRDs.",
        default="https://github.com/apecloud/kubeblocks/releases/download/"
        "v{{ kubeblocks_version }}/kubeblocks_crds.yaml",
    )
    kubeblocks_network: str = option(
        "How the members of all databases reach each other. C(mesh) uses global Services of a Cluster Mesh, "
        "C(load_balancer) a load balancer for each member. This cannot be changed for an existing database.",
        default="mesh",
        choices=("mesh", "load_balancer"),
    )
    kubeblocks_clouds: list[str] = option(
        "Clouds whose annotations all load balancers get. Empty if none are needed, for example with MetalLB.",
        default=[],
        choices=("ack", "vke", "aws", "gke", "aks"),
    )
    kubeblocks_image_registry: str = option(
        "A private registry with all images. It replaces the registry in the default of each image.", default=""
    )
    kubeblocks_probe_image: str = option(
        "Image of temporary Pods that query API servers. It needs a shell and kubectl.",
        default="{{ __common_docker }}/apecloud/kubeblocks-tools:{{ kubeblocks_version }}",
    )
    kubeblocks_bash_image: str = option(
        "Image of temporary Pods that test connections. It needs Bash 5 and C(timeout).",
        default="{{ __common_docker }}/apecloud/bash-busybox:1.37.0-musl-curl",
    )
    kubeblocks_python_image: str = option(
        "Image of the keepers, and of the Pods that test a mesh. It needs Python 3.10 or newer as C(python3).",
        default="{{ __common_docker }}/library/python:3.13.7-alpine",
    )


@dataclass(frozen=True, kw_only=True)
class ControlPlaneVariables(Spec):
    """Declare the variables of the role ``control_plane`` that are no option of a module."""

    control_plane_values: dict[str, Any] = option(
        "Additional Helm values. They override those of the role.", default={}
    )
    control_plane_etcd_values: dict[str, Any] = option(
        "Additional Helm values. They override those of the role.", default={}
    )


@dataclass(frozen=True, kw_only=True)
class DataPlaneVariables(Spec):
    """Declare the variables of the role ``data_plane`` that are no option of a module."""

    data_plane_manage_access: bool = option(
        "Whether to create the operator's ServiceAccount and its permissions. If false, create them yourself.",
        default=True,
    )


@dataclass(frozen=True, kw_only=True)
class EndpointsVariables(Spec):
    """Declare the variables of the role ``endpoints`` that are no option of a module."""

    endpoints_directory: str = option(
        "Directory on the Ansible host for rendered files. Empty to write none.", default="", is_path=True
    )


@dataclass(frozen=True, kw_only=True)
class EtcdVariables(Spec):
    """Declare the variables of the role ``etcd`` that are no option of a module."""

    etcd_namespace: str = option("Namespace of the Cluster, in every context.", default="etcd")
    etcd_name: str = option(
        "The short form for one etcd. If there is none, and C(etcd_clusters) is empty, there is one with the name "
        "C(etcd).",
        default="",
    )
    etcd_clusters: list[dict[str, Any]] = option(
        "Several databases. Each entry has a C(name), and any of these variables without C(etcd_). The variables "
        "themselves are the defaults of all entries.",
        default=[],
    )
    etcd_take_over: bool = option(
        "Whether to take over existing databases whose Clusters were lost with their control plane.", default=False
    )


@dataclass(frozen=True, kw_only=True)
class LoadBalancerVariables(Spec):
    """Declare the variables of the role ``load_balancer`` that are no option of a module."""

    load_balancer_version: str = option(
        "Version of the chart and of MetalLB. Versions before 0.15.3 do not report whether their configuration is "
        "valid.",
        default="0.16.2",
    )
    load_balancer_chart_repo: str = option(
        "Repository of the chart. Not used if the chart is a path, a URL or an OCI reference.",
        default="https://metallb.github.io/metallb",
    )
    load_balancer_chart_ref: str = option("Name, path or URL of the chart.", default="metallb")
    load_balancer_values: dict[str, Any] = option(
        "Additional Helm values. They override those of the role.", default={}
    )
    load_balancer_class: str = option(
        "loadBalancerClass that MetalLB serves. Empty for Services without a class.", default=""
    )


@dataclass(frozen=True, kw_only=True)
class MetricsVariables(Spec):
    """Declare the variables of the role ``metrics`` that are no option of a module."""

    metrics_directory: str = option(
        "Where to write C(rules.yml) and C(scrape.yml), for a Prometheus without its operator. Not in the inventory.",
        default="",
    )


@dataclass(frozen=True, kw_only=True)
class PostgresqlVariables(Spec):
    """Declare the variables of the role ``postgresql`` that are no option of a module."""

    postgresql_name: str = option(
        "Name of the PostgreSQL, as the short form for one. Without it and C(postgresql_clusters), C(site) creates "
        "none.",
        default="",
    )
    postgresql_clusters: list[dict[str, Any]] = option(
        "Several databases. Each entry has a C(name), and any of these variables without C(postgresql_). The "
        "variables themselves are the defaults of all entries.",
        default=[],
    )
    postgresql_etcd: str = option(
        "Its etcd, by name or as C(namespace/name). By default the first of the inventory. It cannot be changed.",
        default="",
    )
    postgresql_namespace: str = option("Its namespace in all clusters.", default="postgresql")


@dataclass(frozen=True, kw_only=True)
class ReportVariables(Spec):
    """Declare the variables of the role ``report`` that are no option of a module."""

    report_page: str = option(
        "Where C(site) writes the page for the person on call. By default C(on-call.md) in the inventory. Empty for "
        "none.",
        default="{{ (inventory_dir ~ '/on-call.md') if inventory_dir | default('', true) else '' }}",
    )
    report_html: str = option("A file for the status as a page, with a map of the clusters.", default="")
    report_json: str = option("A file for the same as JSON.", default="")


@dataclass(frozen=True, kw_only=True)
class RestoreVariables(Spec):
    """Declare the variables of the role ``restore`` that are no option of a module."""

    restore_target_time: str = option(
        "For a PostgreSQL, up to when it is restored. With a zone, such as C(2026-12-24T18:30:00Z).", default=""
    )
    restore_name: str = option(
        "Name of the new PostgreSQL. By default that of the old one, which must be gone then.", default=""
    )
