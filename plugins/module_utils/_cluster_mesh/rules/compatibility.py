# Private to this collection.
"""Check that the mesh fits what the clusters already have: a network plugin, a Cilium, a CA and nodes.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from ..._findings.finding import Finding
from ..._kube.versions import parse_version
from ..._report import shorten_list
from .config import NODE_PORT, TUNNEL, MeshConfig, select_members
from .versions import MINORS, parse_release_minor

_DAY = 86400.0
_OLDEST_KERNEL = (5, 10)
_ARCHITECTURES = ("amd64", "arm64")


def check_existing_clusters(configs: Iterable[MeshConfig], clusters: Mapping[str, Mapping[str, Any]]) -> list[Finding]:
    """Return findings for whatever keeps Cilium from being installed or updated as configured in each cluster.

    ``clusters`` maps each host to ``cni`` (other network plugins), ``cilium``, ``node_ports`` (port → Service), and the
    ``kernels`` and ``architectures`` of its nodes. ``cilium`` is None, or has ``config`` from the ConfigMap, and the
    ``version`` and ``values`` of the Helm release, which are empty without a release. Hosts that are missing in
    ``clusters``, or have no ID in the mesh, are skipped.
    """
    findings = []
    for config in select_members(configs):
        if config.context in clusters:
            findings += _check_other_networks(config, clusters[config.context])
            findings += _check_cilium(config, clusters[config.context].get("cilium"))
            findings += _check_nodes(config, clusters[config.context])
    return findings


def check_cas(
    configs: Iterable[MeshConfig], cas: Mapping[str, Mapping[str, Any] | None], leaf_days: int | None = None
) -> list[Finding]:
    """Return findings if the clusters' CAs for the mesh are invalid, differ from each other or expire too soon.

    ``cas`` maps each host to ``problem``, ``fingerprint`` and ``left`` (seconds), or to None if it has no CA. Each
    valid CA is compared with the first valid one, and that CA must be valid for ``leaf_days`` more days. By default,
    that is the lifetime of the certificates that Cilium's certgen signs.
    """
    present = {context: entry for context, entry in cas.items() if entry}
    findings: list[Finding] = [
        Finding(
            "mesh.ca",
            context,
            f"its Secret cilium-ca is invalid: {entry['problem']}",
            "no certificates can be signed",
            _REPAIR_CA,
        )
        for context, entry in present.items()
        if entry["problem"]
    ]
    valid = {context: entry for context, entry in present.items() if not entry["problem"]}
    first = next(iter(valid), "")
    for context, entry in valid.items():
        if entry["fingerprint"] != valid[first]["fingerprint"]:
            message = (
                f"its CA {entry['fingerprint'][:16]} differs from that of {first}, {valid[first]['fingerprint'][:16]}"
            )
            impact = (
                "clusters with different CAs reject each other, and replacing the CA of a running cluster is a rotation"
            )
            remediation = (
                "Copy the same Secret cilium-ca to every cluster. Where it is in use, rotate the CA with tls.caBundle"
            )
            findings.append(Finding("mesh.ca_differs", context, message, impact, remediation))
    days = (
        leaf_days
        if leaf_days is not None
        else max((MINORS[minor].leaf_days for minor in _get_minors(configs)), default=0)
    )
    if valid and valid[first]["left"] < days * _DAY:
        left = max(0, int(valid[first]["left"] // _DAY))
        message = f"the CA expires in {left} days"
        impact = f"certificates that are valid for {days} days would outlive it"
        findings.append(Finding("mesh.ca_expires", first, message, impact, "Rotate the CA with tls.caBundle"))
    return findings


_REPAIR_CA = "Restore it from a backup, or delete it if no cluster uses it yet"


def _get_minors(configs: Iterable[MeshConfig]) -> set[tuple[int, int]]:
    """Return ``(major, minor)`` of each supported version of Cilium that is configured for a cluster of the mesh."""
    return {parse_release_minor(config.version) for config in select_members(configs)} & set(MINORS)


def _check_other_networks(config: MeshConfig, cluster: Mapping[str, Any]) -> list[Finding]:
    """Return findings if a cluster has another network plugin, or another Service has the NodePort of the mesh API.

    ``cluster`` has the other plugins as ``cni``, and maps each port to its Service in ``node_ports``.
    """
    findings = []
    if cluster.get("cni"):
        message = f"another network plugin is installed ({shorten_list(cluster['cni'])})"
        impact = "two network plugins would conflict"
        remediation = "Set cluster_mesh_id of this host to 0, or migrate the cluster to Cilium first"
        findings.append(Finding("mesh.other_network", config.context, message, impact, remediation))
    holder = (cluster.get("node_ports") or {}).get(config.node_port)
    if config.service_type == NODE_PORT and holder and holder != "kube-system/clustermesh-apiserver":
        message = f"NodePort {config.node_port} belongs to Service {holder}"
        impact = "the Service of its mesh API could not be created"
        findings.append(
            Finding("mesh.node_port", config.context, message, impact, "Set cluster_mesh_node_port to another")
        )
    return findings


def _check_cilium(config: MeshConfig, cilium: Mapping[str, Any] | None) -> list[Finding]:
    """Return findings if an installed Cilium cannot be updated to the configured settings and version.

    ``cilium`` is the result of ``read_cilium``, and the list is empty if that is None. A Cilium without a Helm release
    gets only the finding that says so. Helm values that somebody else has set are a finding too.
    """
    if cilium is None:
        return []
    if not cilium["version"]:
        message = "its Cilium is not the Helm release cilium in kube-system"
        impact = "Helm does not take over objects that it did not create"
        remediation = "Set cluster_mesh_manage to false and manage it yourself, or reinstall it with Helm"
        return [Finding("mesh.no_helm_release", config.context, message, impact, remediation)]
    differing = find_fixed_differences(config, cilium["config"])
    findings = [
        Finding(
            "mesh.settings_differ",
            config.context,
            f"its Cilium has {key} {observed or 'unset'}, but {desired} is configured",
            "running Pods would lose their identities or addresses",
            "Set the variables of this host to the current values, or rebuild the cluster",
        )
        for key, observed, desired in differing
    ]
    return (
        findings
        + _check_other_values(config, cilium.get("values") or {})
        + _check_version_step(config, cilium["version"])
    )


def _check_other_values(config: MeshConfig, values: Mapping[str, Any]) -> list[Finding]:
    """Return a finding if the Helm values of a Cilium show that somebody else has installed it.

    This collection always sets ``certgen.generateCA``, so values without that key are somebody else's. Empty values
    give no finding.
    """
    if not values or "generateCA" in (values.get("certgen") or {}):
        return []
    message = f"its Cilium was installed with other Helm values ({shorten_list(sorted(values))})"
    impact = "site would replace all of them, which can interrupt the network of this cluster"
    remediation = (
        "Set cluster_mesh_manage to false and manage Cilium yourself. Or copy the values that you need to "
        "cluster_mesh_values, and accept this finding"
    )
    return [Finding("mesh.other_values", config.context, message, impact, remediation)]


def find_fixed_differences(config: MeshConfig, cilium_config: Mapping[str, str]) -> list[tuple[str, str, str]]:
    """Return the settings of an installed Cilium that differ from the inventory, but must not change under Pods.

    ``cilium_config`` is the data of Cilium's ConfigMap. Each entry of the result has the key, the current value and the
    desired value. Appending Pod networks is not a difference. The settings are the cluster's name and ID, the maximum
    of clusters, the IPAM mode, the Pod networks with their mask size, and the routing.
    """
    desired = {
        "cluster-name": config.cluster,
        "cluster-id": str(config.id),
        "max-connected-clusters": str(config.max_clusters),
        "ipam": "cluster-pool",
        "cluster-pool-ipv4-mask-size": str(config.mask_size),
        "routing-mode": config.routing_mode,
    }
    if config.routing_mode == TUNNEL:
        desired["tunnel-protocol"] = config.tunnel_protocol
    observed = {"cluster-name": "default", "cluster-id": "0", "max-connected-clusters": "255"} | dict(cilium_config)
    differing = [
        (key, observed.get(key, ""), value) for key, value in desired.items() if observed.get(key, "") != value
    ]
    pools = [network for network in re.split(r"[,\s]+", observed.get("cluster-pool-ipv4-cidr", "")) if network]
    if list(config.pod_cidrs[: len(pools)]) != pools:
        differing.append(("cluster-pool-ipv4-cidr", " ".join(pools), " ".join(config.pod_cidrs)))
    return differing


def _check_version_step(config: MeshConfig, installed: str) -> list[Finding]:
    """Return a finding if the configured version of Cilium would be a downgrade, or would skip a minor version."""
    step = parse_release_minor(config.version)[1] - parse_release_minor(installed)[1]
    if step in (0, 1) and parse_version(installed) <= parse_version(config.version):
        return []
    message = f"it runs Cilium {installed}, but {config.version} is configured"
    if step < 1:
        impact = "downgrades are not supported"
        remediation = f"Set cluster_mesh_version to {installed} or newer"
    else:
        impact = "Cilium can only be upgraded by one minor version at a time"
        remediation = "Set cluster_mesh_version to a release of the next minor version first"
    return [Finding("mesh.version_step", config.context, message, impact, remediation)]


def _check_nodes(config: MeshConfig, cluster: Mapping[str, Any]) -> list[Finding]:
    """Return a finding for each kernel and each architecture of the nodes on which Cilium does not run.

    Cilium needs amd64 or arm64, and Linux 5.10 or later or an ``.el8`` kernel. ``cluster`` has the lists ``kernels``
    and ``architectures``.
    """
    findings = []
    impact = "Cilium does not run there"
    for kernel in sorted(set(cluster.get("kernels") or ())):
        number = tuple(int(part) for part in re.findall(r"\d+", kernel)[:2])
        if number < _OLDEST_KERNEL and ".el8" not in kernel:
            message = f"a node has kernel {kernel}"
            remediation = "Upgrade it to 5.10 or newer"
            findings.append(Finding("mesh.kernel", config.context, message, impact, remediation))
    for architecture in sorted(set(cluster.get("architectures") or ()) - set(_ARCHITECTURES)):
        message = f"a node has architecture {architecture}"
        remediation = "Use nodes with amd64 or arm64"
        findings.append(Finding("mesh.architecture", config.context, message, impact, remediation))
    return findings
