#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Calculate the Helm values and the peers of every cluster in the mesh, or report what prevents the mesh."""

from __future__ import annotations

DOCUMENTATION = r"""
module: mesh_plan_info
short_description: Check all clusters and calculate the values for a Cilium Cluster Mesh
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Reads facts from every member of the mesh, and compares them with the configuration and with the other clusters.
  - Returns the complete values of Cilium's chart for each cluster, with a sorted list of its peers, or fails with all
    problems. Nothing is written.
  - Does not query clusters that are marked as unavailable. Dead ones are not in the lists of peers.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.mesh_plan_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Plan the mesh
  kubeblocks.multicluster.mesh_plan_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
  register: mesh
  run_once: true
"""

RETURN = r"""
plan:
  description: Inventory host to the Helm release for its cluster.
  returned: success
  type: dict
  contains:
    cluster: {description: Name of the cluster in the mesh., type: str, returned: always}
    version: {description: Version of Cilium and of its chart., type: str, returned: always}
    helm_values: {description: Complete values of the chart., type: dict, returned: always}
    server_names:
      description: Additional names in the certificate of the mesh API.
      type: list
      elements: str
      returned: always
    wait:
      description: Whether Helm may wait until all objects are ready. Before 1.19 it must not, because certgen runs only
        after that.
      type: bool
      returned: always
updated_first:
  description:
    - The inventory host whose Cilium is updated before that of the other O(hosts), so that a version that does not work
      stops in one cluster.
    - Empty if they all have their version, or if some have no Cilium yet.
  returned: success
  type: str
first_was_updated:
  description: Whether an earlier run has updated RV(updated_first) already. The others wait until it is connected.
  returned: success
  type: bool
findings:
  description: Findings, as in M(kubeblocks.multicluster.preflight_info).
  returned: always
  type: list
  elements: dict
marked:
  description: Contexts that are marked as unavailable.
  returned: always
  type: list
  elements: str
disconnected:
  description: Dead ones among them, which are not in the lists of peers.
  returned: always
  type: list
  elements: str
"""

from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.collect import (
    ClusterFacts,
    check_mesh,
    get_configured_peers,
    is_managed,
    list_mesh_contexts,
    make_mesh_config,
    query_clusters,
    select_answered,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.peers import find_disconnected
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules import (
    helm_values as mesh_values,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.config import (
    MeshConfig,
    select_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.helm_values import (
    choose_first_update,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.versions import (
    MINORS,
    parse_release_minor,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import select_blocking
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_unavailable_contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshPlanSpec


def run(module: Module[MeshPlanSpec]) -> dict[str, Any]:
    """Check all clusters of the mesh, and return the Helm release of Cilium that each should have.

    Nothing is written. Returns the ``plan`` by inventory host, the host that is ``updated_first``,
    ``first_was_updated``, ``findings``, ``marked`` and ``disconnected``. Raises ModuleError with all findings that must
    be fixed before anything is written. Other findings are warnings.
    """
    spec = module.spec
    contexts = Contexts(spec, by="name")
    clusters, marked, disconnected = _query_clusters(spec, contexts)
    # Findings of marked contexts do not prevent the other clusters from being connected.
    findings = [entry for entry in check_mesh(contexts, clusters, spec.certificates) if entry.subject not in marked]
    blocking_findings = select_blocking(findings, spec.accept)
    result: dict[str, Any] = {
        "findings": [entry.as_dict() for entry in findings],
        "marked": marked,
        "disconnected": disconnected,
    }
    if blocking_findings:
        lines = "\n".join(f"  {entry}" for entry in blocking_findings)
        raise ModuleError(
            f"cluster_mesh: the clusters cannot be connected, and nothing was written:\n{lines}", **result
        )
    for entry in findings:
        module.warn(str(entry))
    settings = mesh_values.Settings(
        spec.certificates,
        spec.cache_ttl,
        spec.image_registry,
        spec.image_digests,
        spec.hubble,
        spec.service_annotations,
    )
    configs = {name: make_mesh_config(entry) for name, entry in contexts.items()}
    plan = make_plan(configs, select_answered(clusters), settings, disconnected, marked)
    managed = [name for name in plan if name in spec.hosts and is_managed(contexts[name])]
    planned = {name: plan[name]["version"] for name in managed}
    installed = {name: (clusters[name]["cilium"] or {}).get("version", "") for name in managed}
    first = choose_first_update(planned, installed, contexts.control)
    was_updated = bool(first) and installed[first] == planned[first]
    return {**result, "plan": plan, "updated_first": first, "first_was_updated": was_updated}


def make_plan(
    configs: Mapping[str, MeshConfig],
    clusters: Mapping[str, Mapping[str, Any]],
    settings: mesh_values.Settings,
    disconnected: Sequence[str],
    marked: Sequence[str],
) -> dict[str, Any]:
    """Return the Helm release of Cilium for each cluster of the mesh that has responded and is not marked.

    The result and all parameters name clusters by their inventory hosts. Each entry has the name in the mesh as
    ``cluster``, Cilium's ``version``, the complete ``helm_values``, further ``server_names`` for its certificate, and
    whether Helm may ``wait``. ``clusters`` has the facts of the clusters that have responded. Any other cluster stays a
    peer, with its configured endpoints or the addresses that the others know. The ``disconnected`` clusters are in no
    list of peers.
    """
    members = {config.context: config for config in select_members(configs.values())}
    peers = {}
    for name, config in members.items():
        known_addresses = get_known_addresses(
            config.cluster, [clusters[other]["cilium"] for other in members if other != name and other in clusters]
        )
        if name in clusters:
            ready = clusters[name]["ready_addresses"]
            peers[name] = mesh_values.make_peer(
                config, mesh_values.select_node_addresses(known_addresses, ready, clusters[name]["node_addresses"])
            )
        elif known_addresses or config.endpoints:
            peers[name] = mesh_values.make_peer(config, known_addresses)
    return {
        name: {
            "cluster": config.cluster,
            "version": config.version,
            "helm_values": mesh_values.make_values(
                config, clusters[name]["nodes"], mesh_values.list_peers(config, peers, disconnected), settings
            ),
            "server_names": mesh_values.get_server_names(config),
            "wait": not (
                settings.certificates == mesh_values.CERTGEN and MINORS[parse_release_minor(config.version)].job_is_hook
            ),
        }
        for name, config in members.items()
        if name in clusters and name not in marked
    }


def get_known_addresses(cluster: str, ciliums: Sequence[Mapping[str, Any] | None]) -> list[str]:
    """Return the sorted IP addresses that the Helm releases of other clusters now have for this peer.

    ``cluster`` is the peer's name in the mesh. ``ciliums`` has the installed Cilium of each other cluster, or None.
    """
    entries = [
        entry
        for cilium in ciliums
        if cilium
        for entry in get_configured_peers(cilium["values"])
        if entry.get("name") == cluster
    ]
    return sorted({address for entry in entries for address in entry.get("ips") or []})


def _query_clusters(spec: MeshPlanSpec, contexts: Contexts) -> tuple[ClusterFacts, list[str], list[str]]:
    """Return the facts of each cluster in the mesh, the marked hosts, and the disconnected hosts.

    The facts are by inventory host. Those of an unmarked cluster that cannot be read have the key ``problem``. A marked
    cluster is only queried if it has returned, and is left out if that fails. Nothing is written there, but the other
    clusters need its addresses.
    """
    control_plane = contexts.client(contexts.control)
    members = list_mesh_contexts(contexts)
    unavailable = read_unavailable_contexts(control_plane, spec.operator_namespace)
    marked = [name for name, entry in contexts.items() if entry.context in unavailable]
    disconnected, returned = find_disconnected(control_plane, spec.operator_namespace, contexts, members)
    queried = [name for name in members if name not in marked or name in returned]
    clusters = query_clusters(contexts, queried, spec.deadline)
    return (
        {name: entry for name, entry in clusters.items() if name not in returned or "problem" not in entry},
        marked,
        disconnected,
    )


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MeshPlanSpec, run)


if __name__ == "__main__":
    main()
