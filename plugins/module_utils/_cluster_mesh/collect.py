# Private to this collection.
"""Read and check what matters for a mesh in each cluster: nodes, networks, an existing Cilium and its CA."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import fields
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding
from .._helm.releases import list_releases, read_release
from .._kube.certificates import check_ca, require_cryptography
from .._kube.client import Client
from .._kube.cluster_info import get_ipv4_addresses, is_ready, read_service_networks
from .._kube.objects import read_secret
from .._kube.parallel import query_all
from .._spec.shared import ContextSpec
from .rules.compatibility import check_cas, check_existing_clusters
from .rules.config import MeshConfig, check_configs, select_members
from .rules.helm_values import CERTGEN
from .rules.members import check_networks, check_nodes

# Every cluster of the mesh has this Secret. The control plane's is the original, and always has the private key.
CA_SECRET = "cilium-ca"  # noqa: S105


NAMESPACE = "kube-system"
RELEASE = "cilium"
# DaemonSet → the network plugin that it belongs to. Two plugins would conflict.
_NETWORK_PLUGINS = {
    "antrea-agent": "Antrea",
    "aws-node": "Amazon VPC CNI",
    "azure-cni-networkmonitor": "Azure CNI",
    "calico-node": "Calico",
    "canal": "Canal",
    "kindnet": "kindnet",
    "kube-flannel": "Flannel",
    "kube-flannel-ds": "Flannel",
    "kube-router": "kube-router",
    "ovnkube-node": "OVN-Kubernetes",
    "terway": "Terway",
    "terway-eniip": "Terway",
    "weave-net": "Weave Net",
}


def read_cluster_facts(client: Client, *, has_ca_key: bool) -> dict[str, Any]:
    """Read the facts of one cluster that decide whether and how it can join the mesh.

    The keys are ``nodes`` (their number), ``node_addresses`` and ``ready_addresses`` (IPv4 InternalIPs), ``kernels``,
    ``architectures``, ``service_networks``, ``cni`` (other network plugins), ``cilium`` (see ``read_cilium``),
    ``node_ports`` (port → Service) and ``authority`` (the result of ``check_ca``, or None without a CA).

    ``has_ca_key`` says whether the private key of the CA must be in this cluster. Private keys are never returned.
    Raises ApiError.
    """
    nodes = client.list("/api/v1/nodes")
    infos = [node["status"]["nodeInfo"] for node in nodes]
    daemons = client.list("/apis/apps/v1/daemonsets", metadata_only=True)
    plugins = {_NETWORK_PLUGINS[name] for body in daemons if (name := body["metadata"]["name"]) in _NETWORK_PLUGINS}
    cilium = read_cilium(client)
    if not (plugins or cilium) and any(map(is_ready, nodes)):
        plugins = {"its nodes are ready without Cilium"}  # many distributions have a plugin of their own
    return {
        "nodes": len(nodes),
        "node_addresses": get_ipv4_addresses(nodes),
        "ready_addresses": get_ipv4_addresses(node for node in nodes if is_ready(node)),
        "kernels": sorted({info["kernelVersion"] for info in infos} - {""}),
        "architectures": sorted({info["architecture"] for info in infos} - {""}),
        **read_service_networks(client),
        "cni": sorted(plugins),
        "cilium": cilium,
        "node_ports": _read_node_ports(client),
        "authority": _read_ca(client, has_key=has_ca_key),
    }


def read_cilium(client: Client) -> dict[str, Any] | None:
    """Read the settings and the version of the Cilium in a cluster, or return None if it has no Cilium.

    The keys are ``config`` (the data of its ConfigMap), and the ``version`` and ``values`` of its Helm release. The
    last two are empty if Cilium was not installed by Helm. Raises ApiError.
    """
    config = client.get(f"/api/v1/namespaces/{NAMESPACE}/configmaps/cilium-config")
    records = [record for record in list_releases(client, NAMESPACE) if record["name"] == RELEASE]
    release = read_release(client, NAMESPACE, records[0]["secret"]) if records else {}
    if config is None and not release:
        return None
    metadata = (release.get("chart") or {}).get("metadata") or {}
    return {
        "config": (config or {}).get("data") or {},
        "version": str(metadata.get("version", "")),
        "values": release.get("config") or {},
    }


def get_configured_peers(values: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the entries of the other clusters of the mesh from the Helm values of Cilium.

    That is the list ``clustermesh.config.clusters``, or an empty one. An entry has ``name``, ``port``, and ``ips`` or
    ``address``.
    """
    listed = ((values.get("clustermesh") or {}).get("config") or {}).get("clusters") or []
    return [entry for entry in listed if isinstance(entry, Mapping)]


def _read_ca(client: Client, *, has_key: bool) -> dict[str, Any] | None:
    """Read and check the CA in the Secret ``cilium-ca``, or return None if the cluster has no such Secret.

    The keys are ``problem`` ("" if the CA is usable), ``fingerprint`` and ``left`` (seconds until it expires). A
    missing private key is only a problem with ``has_key``.
    """
    files = read_secret(client, NAMESPACE, CA_SECRET)
    if not files:
        return None
    return check_ca(files.get("ca.crt", b""), files.get("ca.key", b"" if has_key else None))


def _read_node_ports(client: Client) -> dict[int, str]:
    """Map each NodePort that is in use in a cluster to the ``namespace/name`` of its Service."""
    return {
        port["nodePort"]: f"{body['metadata']['namespace']}/{body['metadata']['name']}"
        for body in client.list("/api/v1/services")
        for port in body["spec"].get("ports") or []
        if port.get("nodePort")
    }


ContextEntries = Mapping[str, ContextSpec]  # name in the inventory → entry of the context
ClusterFacts = dict[str, dict[str, Any]]  # name in the inventory → facts, or ``problem``


def list_mesh_contexts(contexts: ContextEntries) -> list[str]:
    """Return the host names of the contexts that the inventory gives an ID in the mesh."""
    return [config.context for config in select_members(make_mesh_config(context) for context in contexts.values())]


def query_clusters(contexts: Contexts, names: Sequence[str], deadline: float) -> ClusterFacts:
    """Read the facts for the mesh from these clusters at once, and return them by host name.

    The facts are those of ``read_cluster_facts``, about nodes, networks, Cilium and its CA. A cluster that fails, or
    takes more than ``deadline`` seconds, has only a ``problem``. Raises ModuleError if the Python package cryptography
    is missing.
    """
    if names:
        require_cryptography()

    def query(name: str) -> dict[str, Any]:
        return read_cluster_facts(contexts.client(name), has_ca_key=name == contexts.control)

    answers, problems = query_all(names, query, deadline)
    return {**answers, **{name: {"problem": str(problem)} for name, problem in problems.items()}}


def check_mesh(contexts: ContextEntries, clusters: ClusterFacts, certificates: str) -> list[Finding]:
    """Check the mesh settings of the inventory, also against the facts of the clusters, and return the findings.

    ``clusters`` is the result of ``query_clusters``. A cluster that could not be queried gets a finding for that, and
    only its settings are checked. ``certificates`` says who signs the certificates: ``certgen`` for Cilium's program,
    or ``managed`` for this collection.
    """
    configs = {name: make_mesh_config(context) for name, context in contexts.items()}
    findings = check_configs(configs.values()) + _check_unreachable(clusters)
    return findings + _check_clusters(configs, contexts, select_answered(clusters), certificates)


def select_answered(clusters: ClusterFacts) -> ClusterFacts:
    """Return the facts of only those clusters that could be queried, and so have no key ``problem``."""
    return {name: entry for name, entry in clusters.items() if "problem" not in entry}


def make_mesh_config(context: ContextSpec) -> MeshConfig:
    """Return the MeshConfig for an entry of the option ``contexts``, with defaults for what it does not set.

    An entry without ``mesh`` gets the ID 0, and so is not part of the mesh.
    """
    given = {key: value for key, value in (context.mesh or {"id": 0}).items() if value is not None}
    field_names = {field.name for field in fields(MeshConfig)}
    return MeshConfig(**{"context": context.name, **{key: value for key, value in given.items() if key in field_names}})


def _check_clusters(
    configs: Mapping[str, MeshConfig],
    contexts: ContextEntries,
    answered: ClusterFacts,
    certificates: str,
) -> list[Finding]:
    """Return the findings that need facts from the clusters: about networks, nodes, an existing Cilium and CAs.

    A cluster that has lost its ID in the mesh while it is still a peer gets a finding too. Only the clusters in
    ``answered`` are examined, and an existing Cilium only where this collection manages Cilium. If ``certificates`` is
    ``certgen``, the CA must outlast the certificates that certgen signs, and otherwise only be unexpired.
    """
    clusters = {name: {**entry, "pools": contexts[name].pools or []} for name, entry in answered.items()}
    findings = check_networks(configs.values(), clusters) + check_nodes(configs.values(), clusters)
    findings += check_existing_clusters(
        [config for name, config in configs.items() if is_managed(contexts[name])], clusters
    )
    findings += _check_dropped_clusters(configs, answered)
    authorities = {name: entry["authority"] for name, entry in clusters.items() if configs[name].id}
    days = None if certificates == CERTGEN else 0
    return findings + check_cas(configs.values(), authorities, days)


def _check_dropped_clusters(configs: Mapping[str, MeshConfig], answered: ClusterFacts) -> list[Finding]:
    """Return a finding for each host without an ID in the mesh whose cluster another one still has as a peer."""
    peers = {
        str(peer.get("name"))
        for entry in answered.values()
        for peer in get_configured_peers((entry.get("cilium") or {}).get("values") or {})
    }
    return [
        Finding(
            "mesh.dropped",
            name,
            "its cluster is in the mesh, but cluster_mesh_id is not set for this host",
            "site would disconnect the cluster, and databases would lose their members there",
            "Set cluster_mesh_id to its former value. To remove the cluster from the mesh, accept this",
        )
        for name, config in configs.items()
        if not config.id and config.cluster in peers
    ]


def is_managed(context: ContextSpec) -> bool:
    """Return whether this collection installs Cilium in a context, which it does unless ``mesh.manage`` is False."""
    return (context.mesh or {}).get("manage") is not False


def _check_unreachable(clusters: ClusterFacts) -> list[Finding]:
    """Return a finding that nobody may accept for each cluster whose facts have a ``problem`` from a failed query."""
    return [
        Finding(
            "mesh.unreachable",
            name,
            f"it cannot be queried: {entry['problem'].rstrip('.')}",
            "the other clusters need the addresses of its nodes",
            "Repair it, or run failover if it is dead",
        )
        for name, entry in clusters.items()
        if "problem" in entry
    ]
