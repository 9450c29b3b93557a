#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Let the Prometheus of each data plane collect the metrics of the databases, and give it alerting rules."""

from __future__ import annotations

DOCUMENTATION = r"""
module: database_metrics
short_description: Let Prometheus see the databases
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Runs an exporter beside each member of a PostgreSQL.
  - Creates PodMonitors and a PrometheusRule in each data plane that has their CRDs, and returns the same as plain
    files.
  - Creates that PrometheusRule in the control plane too if it has the CRD, for the alert about the operator's tokens.
  - Data planes that are marked as unavailable are skipped. No member is restarted.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.database_metrics
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Let Prometheus see a PostgreSQL and its etcd
  kubeblocks.multicluster.database_metrics:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    databases: [etcd/etcd, postgresql/db]
    namespaces: [etcd, postgresql]
    image: quay.io/prometheuscommunity/postgres-exporter:v0.17.1
"""

RETURN = r"""
objects:
  description: The objects that were written or deleted, with C(kind), C(namespace) and C(name).
  returned: success
  type: list
  elements: dict
files:
  description: The content of a file of C(rules), and of one with C(scrape) settings.
  returned: success
  type: dict
without_operator:
  description: The data planes that lack the CRDs of the Prometheus Operator.
  returned: success
  type: list
  elements: str
"""

from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.agents import read_overdue_time
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.collect import NAMESPACE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    ENGINES,
    POSTGRESQL,
    list_databases,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import release_series
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    Change,
    Removal,
    Writes,
    await_deployment,
    object_path,
    plan_changes,
    summarize_steps,
    write_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import (
    FIELD_MANAGER,
    is_own_object,
    require_own_objects,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import (
    list_clusters,
    split_databases,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import connect_unmarked
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import prometheus
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.tls import read_expiry
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.exporter import list_exporters
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MetricsSpec

_SOURCES = [source for engine in ENGINES for source in engine.metrics]
Body = dict[str, Any]


def run(module: Module[MetricsSpec]) -> dict[str, Any]:
    """Write the exporters, NetworkPolicies and Prometheus objects to each data plane that is not marked.

    The control plane gets the rules too. If the option ``enabled`` is false, these objects are deleted instead. Returns
    ``changed``, ``objects``, the contents of ``files`` for a plain Prometheus, and as ``without_operator`` the data
    planes that lack the CRDs of the Prometheus Operator. Raises ModuleError if an object belongs to somebody else, or
    if an exporter does not start.
    """
    spec = module.spec
    control = module.client()
    clients = connect_unmarked(module)
    if spec.enabled:
        control.series.require(control.context, release_series.METRICS)
    clusters = {key: each for key, each in list_clusters(control).items() if key in spec.databases}
    overdue = _read_overdue_times(module, clients) if spec.enabled else {}
    rules = prometheus.make_rules(spec.alerts, spec.runbook_url, overdue)
    rule_object = prometheus.make_rule_object(spec.operator_namespace, rules, spec.labels)
    monitors = prometheus.make_monitors(spec.operator_namespace, _SOURCES, spec.namespaces, spec.labels)
    of_operator = [*monitors, rule_object]
    lacking = [name for name, client in clients.items() if not _has_operator(client, of_operator)]
    exporters = {name: _list_exporters(name, clusters, spec.image) for name in clients}
    plan = _plan_writes if spec.enabled else _plan_removals
    steps = Writes()
    for name, client in clients.items():
        bodies = _list_policies(name, clusters, spec.prometheus_namespace) + exporters[name]
        steps += [(client, step) for step in plan(client, bodies + ([] if name in lacking else of_operator))]
    if _has_operator(control, [rule_object]):
        steps += [(control, step) for step in plan(control, [rule_object])]
    if not module.check_mode:
        write_steps(steps)
        if spec.enabled:
            for name, bodies in exporters.items():
                for body in bodies:
                    await_deployment(clients[name], body, spec.wait_timeout, module.display)
    files = {"rules": rules, "scrape": prometheus.make_scrape_configs(_SOURCES, spec.namespaces)}
    return summarize_steps([step for _client, step in steps]) | {"files": files, "without_operator": lacking}


def _read_overdue_times(module: Module[MetricsSpec], clients: Mapping[str, Client]) -> dict[str, float]:
    """Read when the first certificate of each database, and of the mesh, has only a quarter of its life left.

    The keys are ``namespace/name`` and ``the mesh``. The times are in seconds since the epoch, or 0 without a
    certificate. All databases in the option ``namespaces`` count, so that a run for one of them keeps the alerts of the
    others. ``clients`` has the data planes whose mesh certificates count, besides those of the control plane.
    """
    control = module.client()
    contexts = Contexts(module.spec)
    databases = [each for each in list_databases(control).supported if each.namespace in module.spec.namespaces]
    times = {each.key: read_expiry(control, each).get("overdue", 0) for each in databases}
    meshed = [client for client in (control, *clients.values()) if contexts[client.context].mesh]
    of_mesh = [read_overdue_time(client, NAMESPACE) for client in meshed]
    return times | {"the mesh": min(filter(None, of_mesh), default=0)}


def _has_operator(client: Client, bodies: Sequence[Body]) -> bool:
    """Return whether the cluster has the CRDs of the Prometheus Operator for the kinds of these objects."""
    return {body["kind"] for body in bodies} <= client.read_kinds(prometheus.API_VERSION)


def _list_exporters(context: str, clusters: Mapping[str, Body], image: str) -> list[Body]:
    """Return the body of an exporter's Deployment for each member that a PostgreSQL has in the data plane ``context``.

    ``clusters`` are Cluster objects by ``namespace/name``. An etcd gets no exporter. No cluster is asked.
    """
    databases = split_databases(clusters, (POSTGRESQL.definition,)).supported
    return [body for database in databases for body in list_exporters(clusters[database.key], context, image)]


def _list_policies(context: str, clusters: Mapping[str, Body], namespace: str) -> list[Body]:
    """Return the bodies of the NetworkPolicies that let Prometheus reach the metrics in the data plane ``context``.

    ``clusters`` are Cluster objects by ``namespace/name``, of which only those with a member in that data plane count.
    ``namespace`` is the namespace of Prometheus. No cluster is asked.
    """
    return [
        prometheus.make_policy(database, source, namespace)
        for engine in ENGINES
        for database in split_databases(clusters, (engine.definition,)).supported
        for source in engine.metrics
        if source.number and database.members_in(context)
    ]


def _plan_writes(client: Client, bodies: Sequence[Body]) -> Sequence[Change | Removal]:
    """Return a change for each of these objects that is missing or differs in the cluster.

    Raises ModuleError if an existing object belongs to somebody else.
    """
    observed = [client.get(object_path(body)) for body in bodies]
    require_own_objects(client.context, observed)
    return plan_changes(observed, bodies, FIELD_MANAGER)


def _plan_removals(client: Client, bodies: Sequence[Body]) -> Sequence[Change | Removal]:
    """Return a removal for each of these objects that exists in the cluster and belongs to this collection.

    An object that the credential may not read is skipped, so that users who never enable metrics need no rights for
    them.
    """
    removals = []
    for body in bodies:
        try:
            observed = client.get(object_path(body))
        except ApiError as problem:
            if problem.status != 403:
                raise
        else:
            removals += [Removal(observed)] if observed and is_own_object(observed) else []
    return removals


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MetricsSpec, run)


if __name__ == "__main__":
    main()
