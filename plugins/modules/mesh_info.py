#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Read the state of the mesh from Cilium's agents and kvstoremesh in every cluster, and check each connection."""

from __future__ import annotations

DOCUMENTATION = r"""
module: mesh_info
short_description: Read the state of a Cilium Cluster Mesh
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - For every pair of clusters and both directions, checks whether one cluster is connected to the other and has
    synchronised its state.
  - An agent's C(ready) describes the kvstoremesh of its own cluster, and stays true when the peer is dead. So
    kvstoremesh is queried too, and the agents' nodes and tunnels are compared with the nodes of the peer. A node that
    was never probed does not count as reachable.
  - Returns the reasons for each broken connection, including kvstoremesh's own diagnosis.
  - Skips clusters that are marked as unavailable.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.mesh_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Wait until all clusters are connected
  kubeblocks.multicluster.mesh_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    wait: true
  run_once: true
"""

RETURN = r"""
healthy:
  description: Whether all connections are healthy.
  returned: always
  type: bool
links:
  description: The connections, one for each pair of clusters and direction.
  returned: always
  type: list
  elements: dict
  contains:
    source: {description: Cluster that was queried., type: str, returned: always}
    target: {description: Its peer., type: str, returned: always}
    healthy: {description: Whether the connection is healthy., type: bool, returned: always}
    connected: {description: Whether all agents and kvstoremesh are connected., type: bool, returned: always}
    synced: {description: Whether all of them have synchronised the state of the peer., type: bool, returned: always}
    agents_ready: {description: Whether the agents report that the peer is ready., type: bool, returned: always}
    nodes: {description: Number of the peer's nodes that are known., type: int, returned: always}
    services: {description: Number of its global Services that are known., type: int, returned: always}
    last_contact: {description: Seconds since a successful probe of the peer's nodes., type: float, returned: always}
    problems: {description: Why the connection is not healthy., type: list, elements: str, returned: always}
    unprobed: {description: Nodes that were not probed yet., type: list, elements: str, returned: always}
clusters:
  description: Inventory host to facts of its cluster, such as the days until its certificates expire.
  returned: always
  type: dict
marked:
  description: Members of the mesh that are marked as unavailable.
  returned: always
  type: list
  elements: str
findings:
  description: What is wrong, in the form that the JSON of the status has.
  returned: always
  type: list
  elements: dict
failures:
  description: Those findings for which somebody must act, which are certificates near their end.
  returned: always
  type: list
  elements: str
table:
  description: The result as a matrix, line by line.
  returned: always
  type: list
  elements: str
"""

import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.agents import (
    get_mesh_members,
    read_mesh_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.status import (
    MeshLink,
    MeshMember,
    MeshState,
    make_links,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError, get_reason
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.wait import wait_until
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import format_table, shorten_list
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshInfoSpec

_MARGIN = 5.0  # seconds of the deadline that are reserved for the API server
_MIN_DAYS = 30  # site and the CronJob renew certificates earlier


def run(module: Module[MeshInfoSpec]) -> dict[str, Any]:
    """Read and display the state of the mesh, and with the option ``wait`` wait until all clusters are connected.

    Marked clusters are left out. The result has a dictionary in ``links`` for each pair of clusters and direction,
    whether all of them are ``healthy``, the facts of the ``clusters`` by inventory host, ``marked``, ``findings``,
    ``failures`` and ``table``. A broken mesh is no error without ``wait``. With it, raises ModuleError with what is
    still missing after the timeout.
    """
    spec = module.spec
    result: dict[str, Any] = {}

    def missing() -> list[str]:
        """Read the mesh, update ``result`` with its state, and return a line for each problem of a connection."""
        links, state = read_mesh(spec)
        result.update(state)
        return [f"{link.source} -> {link.target}: {problem}" for link in links for problem in _list_missing(link, spec)]

    timeout = spec.wait_timeout if spec.wait else 0
    missing_at_end = wait_until(
        missing, timeout, module.display, subject="cluster_mesh", pause=spec.wait_sleep, back_off=True
    )
    if missing_at_end and spec.wait:
        lines = "\n".join(f"  {line}" for line in missing_at_end)
        raise ModuleError(f"cluster_mesh: the clusters are not connected after {timeout} s:\n{lines}", **result)
    module.display(*result["table"])
    return result


def _list_missing(link: MeshLink, spec: MeshInfoSpec) -> list[str]:
    """Return the problems of a connection, and with the option ``wait_for_probes`` also its unprobed nodes."""
    return [*link.problems, *(link.unprobed if spec.wait_for_probes else ())]


def read_mesh(spec: MeshInfoSpec) -> tuple[list[MeshLink], dict[str, Any]]:
    """Query all clusters of the mesh that are not marked, and return their connections and the module's result.

    There is one connection for each pair of clusters and direction. The result has ``links``, ``healthy``,
    ``clusters``, ``marked``, ``findings``, ``failures`` and ``table``. A cluster that does not respond causes no error:
    its facts in ``clusters`` only have the key ``problem``.
    """
    contexts = Contexts(spec, by="name")
    members, marked = get_mesh_members(contexts, contexts.client(contexts.control), spec.operator_namespace)

    def query(name: str) -> MeshState:
        client = contexts.client(name)
        return read_mesh_state(client, spec.namespace, spec.request_timeout, spec.deadline - _MARGIN)

    answers, problems = query_all([member.context for member in members], query, spec.deadline)
    failed: dict[str, MeshState] = {name: {"problem": get_reason(problem)} for name, problem in problems.items()}
    facts = {**answers, **failed}
    links = make_links(members, facts)
    clusters = {name: _select_public_facts(entry) for name, entry in facts.items()}
    overdue = _describe_overdue(facts, time.time())
    warnings = [*overdue, *_describe_lost_nodes(facts), *_describe_certificates(facts)]
    return links, {
        "links": [{**asdict(link), "healthy": link.healthy} for link in links],
        "clusters": clusters,
        "marked": marked,
        "healthy": all(link.healthy for link in links),
        "findings": [each.as_dict() for each in (*_describe_broken(links), *warnings)],
        "failures": [each.message for each in overdue],
        "table": [*format_matrix(members, links), *map(str, warnings)],
    }


def _describe_broken(links: Sequence[MeshLink]) -> list[Finding]:
    """Return a list with one warning that names the connections with problems, or an empty list if there are none."""
    ends = [f"{link.source} -> {link.target}" for link in links if link.problems]
    if not ends:
        return []
    message = f"it is broken for {shorten_list(ends)}"
    return [Finding("status.mesh_link", "mesh", message, "", "The output of status says why", Severity.WARN)]


def _describe_lost_nodes(facts: Mapping[str, MeshState]) -> list[Finding]:
    """Return a warning for each node in the ``lost_nodes`` of a cluster: it does not respond, and was not checked.

    ``facts`` are by inventory host, which becomes the subject of the warning.
    """
    return [
        Finding("status.mesh_node", name, f"node {node} does not respond, and was not checked", severity=Severity.WARN)
        for name, state in facts.items()
        for node in state.get("lost_nodes", [])
    ]


def _describe_overdue(facts: Mapping[str, MeshState], now: float) -> list[Finding]:
    """Return a list with one failure if a mesh certificate of this collection is in the last quarter of its life.

    The finding names the clusters that have such a certificate. Without any, the list is empty. ``facts`` are by
    inventory host, and ``now`` is in seconds since the epoch.
    """
    names = [name for name, state in facts.items() if 0 < state.get("overdue", 0) <= now]
    if not names:
        return []
    message = f"a certificate of the mesh in {shorten_list(names)} has less than a quarter of its life left"
    cure = "Run site, which renews it, or says how to change the CA"
    return [Finding("status.certificate", "mesh", message, remediation=cure, command=commands.SITE)]


def _describe_certificates(facts: Mapping[str, MeshState]) -> list[Finding]:
    """Return a warning for each certificate of the mesh that expires within 30 days, and so was not renewed in time.

    Certificates that have expired count too, and those whose end is unknown are skipped. All clusters may disconnect
    when the certificates expire.
    """
    cure = (
        "With cluster_mesh_certificates: managed, run site. Otherwise check the CronJob "
        "clustermesh-apiserver-generate-certs"
    )
    findings = []
    for name, state in facts.items():
        for secret, days in (state.get("certificates") or {}).items():
            if days is not None and days < _MIN_DAYS:
                end = f"expires in {days:.0f} days" if days >= 0 else "has expired"
                message = f"the certificate in Secret {secret} {end}, and was not renewed"
                findings.append(Finding("status.certificate", name, message, "", cure, Severity.WARN, commands.SITE))
    return findings


def _select_public_facts(entry: MeshState) -> dict[str, Any]:
    """Return the facts of one cluster without those of its agents and kvstoremesh, which describe connections."""
    return {key: value for key, value in entry.items() if key not in ("agents", "kvstoremesh")}


def format_matrix(members: Sequence[MeshMember], links: Sequence[MeshLink]) -> list[str]:
    """Return the lines of a table with the state of each connection, followed by a line for each problem.

    The rows are the sources of the connections, and the columns their targets. Unprobed nodes get a line too.
    """
    names = [member.context for member in members]
    by_ends = {(link.source, link.target): link for link in links}
    rows = [("MESH", *names)]
    for source in names:
        cells = ["-" if source == target else _format_cell(by_ends[source, target]) for target in names]
        rows.append((source, *cells))
    lines = [
        f"{link.source} -> {link.target}: {problem}" for link in links for problem in (*link.problems, *link.unprobed)
    ]
    return format_table(rows) + lines


def _format_cell(link: MeshLink) -> str:
    """Return ``ok`` for a healthy connection, ``broken`` if it has problems, and otherwise ``not probed yet``.

    If it has problems although the agents report the peer as ready, the text is ``broken, but agents report ok``.
    """
    if not link.problems:
        return "ok" if link.healthy else "not probed yet"
    return "broken, but agents report ok" if link.agents_ready else "broken"


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MeshInfoSpec, run)


if __name__ == "__main__":
    main()
