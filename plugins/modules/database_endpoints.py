#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Find the current addresses of the members of a database, and test them from every cluster."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_endpoints
short_description: Find the addresses of a database, and write the files for its clients
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Reads the members' Services in every context, and tests each address from this host, from the control plane, and
    from every data plane. In a cluster with a member, etcdctl makes a linearizable read from the member's Pod. In other
    clusters a short-lived Pod opens a connection.
  - Members in contexts that are disabled in the operator are left out. The leader comes first, then the members that
    are reachable.
  - A cluster that does not respond is reported, and does not delay the others.
  - Optionally renders configuration for clients. It changes nothing, unless O(directory) is set.
  - With O(directory), writes that configuration there, and the CA to C(ENGINE-ca.pem). While the CA is changed, this
    file has both.
  - For an etcd, it also writes a certificate and its key to C(etcd-client.pem). If a PostgreSQL uses this etcd, its
    clients control that too, so the file is only written with V(tls.client=NAMESPACE/NAME) in O(accept).
  - Only their owner can read the files for TLS, and no key is returned. They stay as they are while the control plane
    does not respond.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_endpoints
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Find the addresses of an etcd
  kubeblocks.multicluster.database_endpoints:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    render: [env]
  register: found

- name: Show them as variables for etcdctl
  ansible.builtin.debug:
    msg: "{{ found.rendered.env }}"
"""

RETURN = r"""
engine: {description: V(etcd) or V(postgresql)., returned: success, type: str}
endpoints:
  description:
    - "The members in the order in which clients should try them. C(member), C(context), C(leader), C(learner),
      C(reached), C(error), and C(addresses), each with C(kind), C(host), C(port), C(scheme), C(protocol) and
      C(reached)."
    - C(reached) of an address has milliseconds for each vantage, or null if it is not reachable from there.
  returned: success
  type: list
  elements: dict
vantages:
  description: "How each vantage was queried. C(method) (V(host), V(member), V(probe), V(no_answer) or V(not_checked))
    and C(reason)."
  returned: success
  type: dict
commits:
  description: For a PostgreSQL, the milliseconds that a commit from each data plane waits for the network. That is one
    round trip to the primary, and one from there to the nearest replica.
  returned: success
  type: dict
left_out:
  description: Contexts that are marked as unavailable.
  returned: success
  type: list
  elements: str
problems:
  description: Problems for clients, in words.
  returned: success
  type: list
  elements: str
rendered:
  description: Format to text.
  returned: success
  type: dict
files:
  description: The paths of the files for clients.
  returned: with O(directory)
  type: list
  elements: str
table:
  description: The result as a table, line by line.
  returned: success
  type: list
  elements: str
"""

from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.files import write_client_files
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.reach import (
    get_probe_reason,
    get_protocol,
    probe_addresses,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.render import (
    make_render_settings,
    render_formats,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.rules import addresses as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    ETCD,
    choose_database,
    get_engine,
    guess_databases,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.members import read_member_list
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import format_host_port
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import (
    find_copied_cluster,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.engine import Engine
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.members import read_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.operator import (
    get_pod_settings,
    list_operator_deployments,
    read_disabled_contexts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import select_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.services import (
    list_client_services,
    list_local_links,
    list_peer_services,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import format_table
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import EndpointsSpec

_HEADER = ("CONTEXT", "MEMBER", "LEADER", "ADDRESS", "KIND", "REACHED FROM", "PROTOCOL")
_PLUGIN_SECONDS = 10.0
ClusterFacts = dict[str, dict[str, Any]]


def run(module: Module[EndpointsSpec]) -> dict[str, Any]:
    """Find the addresses of a database's members, test each from every vantage, and display them as a table.

    The tests can create temporary Pods. The control plane may be down: the Cluster then comes from its copies in the
    data planes. The result has the members with their addresses as ``endpoints``, lines in ``problems`` and ``table``,
    and as ``rendered`` the configuration for clients in each format of the option ``render``. With the option
    ``directory``, the files for clients are written there. Raises ModuleError if that configuration would lead nowhere
    or lack addresses, so that clients keep what they have.
    """
    spec = module.spec
    contexts = Contexts(spec)
    clusters = _query_clusters(contexts, spec)
    control_plane = clusters.get(contexts.control, {})
    data_planes = {context: clusters[context] for context in contexts.data}
    cluster = control_plane.get("cluster") or find_copied_cluster(contexts, spec.namespace, spec.name)
    database = choose_database(cluster, spec)
    engine = get_engine(database.definition)
    marked = [context for context in control_plane.get("marked", []) if context in data_planes]
    for entry in data_planes.values():  # a Pod that is no member could report wrong addresses
        entry.update(entry.get("by_engine", {}).get(engine, {}))
        entry["samples"] = select_members(database, entry.get("samples", []))[0]
    _complete_member_list(contexts, data_planes, spec, engine)
    members = rules.collect_members(database, data_planes, engine.client_port)
    vantages, protocols = probe_addresses(
        module, contexts, clusters, [member for member in members if member["context"] not in marked]
    )
    if engine.protocol:
        protocols = {format_host_port(each): engine.protocol for member in members for each in member["addresses"]}
    sorted_members = rules.sort_members(members, marked)
    late = [name for name in data_planes if name not in marked and vantages.get(name, {}).get("method") == "no_answer"]
    problems = (
        _find_control_plane_problems(clusters, contexts.control)
        + rules.find_endpoint_problems(sorted_members, marked, database, late)
        + rules.find_moved_addresses(data_planes)
    )
    result: dict[str, Any] = {
        "endpoints": [_make_endpoint_result(member, protocols) for member in sorted_members],
        "engine": engine.name,
        "vantages": vantages,
        "commits": rules.estimate_commits(sorted_members, contexts.data) if engine.shows_commit_times else {},
        "left_out": marked,
        "problems": problems,
        "rendered": {},
        "table": format_endpoints(sorted_members, protocols, list(vantages)),
    }
    module.display(
        *result["table"] + _describe_commits(result["commits"]) + _list_skipped_vantages(vantages) + problems
    )
    endpoints = rules.select_endpoints(sorted_members, spec.vantage)
    # The control plane has no addresses of members, so it may be down.
    is_reached = any(each["reached"] for each in endpoints)
    unanswered = [name for name in late if data_planes[name]["error"] or not is_reached]
    if engine.shown_format and endpoints:
        module.display(*engine.formats[engine.shown_format](endpoints, make_render_settings(spec)).splitlines())
    result["rendered"] = render_formats(engine, spec, endpoints, result, unanswered)
    if spec.directory:
        result |= write_client_files(module, spec.directory, engine, result["rendered"])
    return result


def _query_clusters(contexts: Contexts, spec: EndpointsSpec) -> ClusterFacts:
    """Read the control plane and all data planes in parallel, and return the facts of each context.

    The facts are a dictionary with ``uid`` and an empty ``error``. The control plane also has ``cluster``, ``marked``,
    ``record`` and ``operator_pod``, and a data plane has its Services and members in ``by_engine``. A context that
    fails or misses the deadline only has the key ``error``, with the reason.
    """
    clients = contexts.clients()
    # Credential plugins need time of their own. Their errors are reported with the first request.
    without = [context for context, client in clients.items() if not client.has_credential]
    query_all(without, lambda context: clients[context].token, _PLUGIN_SECONDS)

    def query(context: str) -> dict[str, Any]:
        read_plane = _read_control_plane if contexts[context].plane == "control" else _read_data_plane
        return read_plane(clients.get(context) or contexts.client(context), spec)

    answers, problems = query_all(contexts, query, spec.deadline)
    failed = {context: {"error": get_probe_reason(problem)} for context, problem in problems.items()}
    return {context: {**answers, **failed}[context] for context in contexts}


def _read_control_plane(client: Client, spec: EndpointsSpec) -> dict[str, Any]:
    """Read what the control plane knows about the database and the contexts, and return it as a dictionary.

    ``cluster`` is the database's Cluster, or None if it does not exist. ``marked`` has the contexts that are disabled
    in the operator, ``record`` the record of contexts, which may be empty, ``uid`` the control plane's identity, and
    ``operator_pod`` the settings of the operator's Pods. ``error`` is always empty, because a failure raises ApiError
    or ModuleError.
    """
    record = read_record(client, spec.operator_namespace) or {}
    operator_pod = get_pod_settings(list_operator_deployments(client, spec.operator_namespace))
    facts = {"error": "", "uid": read_cluster_uid(client), "record": record, "operator_pod": operator_pod}
    marked = read_disabled_contexts(client, spec.operator_namespace, spec.operator_release)
    return facts | {"marked": marked, "cluster": client.get(cluster_path(spec.namespace, spec.name))}


def _read_data_plane(client: Client, spec: EndpointsSpec) -> dict[str, Any]:
    """Return the identity of a data plane, and the Services and member samples that the database has there.

    The result has the identity as ``uid``, an empty ``error``, and ``by_engine``. The engine is not known yet, so
    ``by_engine`` has an entry for each Engine object: the Services for clients as ``own``, the peer Services or links
    as ``peers``, and the ``samples``.
    """
    uid = read_cluster_uid(client)
    by_engine = {
        engine: {
            "engine": engine,
            "own": list(list_client_services(client, database).values()),
            "peers": list_peer_services(client, database, engine.peer_port)
            or list_local_links(client, database, engine.peer_port),
            "samples": read_members(client, database, engine.name, engine.read_member, spec.deadline / 4),
        }
        for engine, database in guess_databases(spec).items()
    }
    return {"error": "", "uid": uid, "by_engine": by_engine}


def _complete_member_list(
    contexts: Contexts, data_planes: Mapping[str, dict[str, Any]], spec: EndpointsSpec, engine: Engine
) -> None:
    """Add an etcd's member list to ``data_planes`` in place, if none of the samples of its members has one.

    The first member whose sample has no error is asked. The facts of its data plane get the list as ``member_list``,
    which is empty if that request fails. Nothing is done if no member has responded, or for a PostgreSQL, whose members
    always return the list.
    """
    answering = [
        (context, sample["pod"])
        for context, entry in data_planes.items()
        for sample in entry.get("samples", [])
        if not sample["error"]
    ]
    if engine is not ETCD or not answering:
        return
    if any(sample["members"] for entry in data_planes.values() for sample in entry.get("samples", [])):
        return
    context, pod = answering[0]
    data_planes[context]["member_list"] = read_member_list(
        contexts.client(context), spec.namespace, pod, spec.deadline / 4
    )


def _find_control_plane_problems(clusters: Mapping[str, Mapping[str, Any]], control: str) -> list[str]:
    """Return a list with one line if the facts of the control plane have an ``error``, or else an empty list.

    The line has the error, and says that the marks are unknown. ``clusters`` has the facts by context. ``control`` is
    the control plane's context, or "" if there is none, which is no problem.
    """
    if not control or not clusters[control]["error"]:
        return []
    return [f"{control}: {clusters[control]['error']}; it is unknown whether contexts are marked as unavailable"]


def _make_endpoint_result(member: rules.ReachableMember, protocols: Mapping[str, str]) -> dict[str, Any]:
    """Return a copy of a member for the result ``endpoints``, with ``reached``, and a ``protocol`` in each address.

    ``reached`` says whether the member was reached. ``protocols`` has the detected protocol of each ``host:port``. Any
    other address gets the protocol that its scheme implies, such as ``tls, as advertised``.
    """
    addresses = [
        {**address, "protocol": get_protocol(protocols, format_host_port(address), address["scheme"])}
        for address in member["addresses"]
    ]
    return {**member, "addresses": addresses, "reached": rules.is_reached(member)}


def _describe_commits(commits: Mapping[str, float]) -> list[str]:
    """Return a list with one line that says how long a commit from each data plane waits for the network.

    ``commits`` has the milliseconds by context. If it is empty, so is the list.
    """
    times = ", ".join(f"from {context} {milliseconds:.1f} ms" for context, milliseconds in commits.items())
    return [f"a commit waits for the network: {times}. Disks and queries add to that"] if commits else []


def _list_skipped_vantages(vantages: Mapping[str, Mapping[str, str]]) -> list[str]:
    """Return a line ``NAME: not tested from there: REASON`` for each vantage whose ``reason`` is not empty."""
    return [
        f"{vantage}: not tested from there: {entry['reason']}" for vantage, entry in vantages.items() if entry["reason"]
    ]


def format_endpoints(
    members: Sequence[rules.ReachableMember], protocols: Mapping[str, str], vantages: Sequence[str]
) -> list[str]:
    """Return the lines of a table with a row for each address of each member, in the order of ``members``.

    Below a header, each row has the context, the member, its role, ``host:port``, the kind of address, the times from
    the vantages that reached it, and the protocol. A member without an address gets one row, with dashes for it.
    ``protocols`` has the protocol of each ``host:port``, and ``vantages`` gives the order of the times.
    """
    rows = [_HEADER]
    for member in members:
        role = "leader" if member["leader"] else "learner" if member["learner"] else "-"
        member_cells = (member["context"], member["member"], role)
        rows += [(*member_cells, *_format_address(address, protocols, vantages)) for address in member["addresses"]]
        if not member["addresses"]:
            rows.append((*member_cells, "-", "-", "-", "-"))
    return format_table(rows)


def _format_address(
    address: Mapping[str, Any], protocols: Mapping[str, str], vantages: Sequence[str]
) -> tuple[str, str, str, str]:
    """Return the table cells of an address: ``host:port``, its kind, the times from the vantages, and its protocol.

    The times are one text such as ``host 1.2 ms, dp1 0.4 ms``, in the order of ``vantages``. Vantages that have not
    reached the address are left out, and the text is ``nowhere`` if none has.
    """
    target = format_host_port(address)
    reached = address["reached"]
    times = [f"{vantage} {reached[vantage]:.1f} ms" for vantage in vantages if reached.get(vantage) is not None]
    protocol = get_protocol(protocols, target, address["scheme"])
    return target, str(address["kind"]), ", ".join(times) or "nowhere", protocol


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(EndpointsSpec, run)


if __name__ == "__main__":
    main()
