# Private to this collection.
"""Creates a PostgreSQL, and updates what can be changed: its parameters and its proxies."""

from __future__ import annotations

import secrets
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.exposure import LOAD_BALANCER
from .._kube.objects import Change, collection_path, object_path, plan_changes, restrict_to, summarize_steps
from .._kube.ownership import describe_foreign_object, is_own_object
from .._kube.probe_pod import ProbeError, ProbePod, run_probe
from .._kube.wait import wait_until
from .._kubeblocks.client_services import apply_client_services, make_exposure
from .._kubeblocks.cluster_copies import make_manifest, require_unused_name
from .._kubeblocks.credentials import Credentials, read_credentials
from .._kubeblocks.definitions import wait_for_definition
from .._kubeblocks.marks import list_unmarked, read_unavailable_contexts
from .._kubeblocks.rules.cluster_object import get_placement, parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.placement import check_placement_names
from .._kubeblocks.rules.pod_settings import adapt_pod_settings
from .._kubeblocks.rules.quorum import QuorumState
from .._kubeblocks.store import OpenStore
from .._module import Module, join_results
from .._report import FatalFinding, Finding
from .passwords import make_passwords, read_passwords
from .patroni import read_reports, send
from .pod.election import MEMBERS
from .remains import delete_remains, has_members, make_record, read_setups
from .rules.checks import check_change, check_domains, check_etcd, check_image, check_options, make_image_command
from .rules.objects import (
    ANNOTATION,
    Setup,
    get_setup,
    make_cluster,
    make_definition,
    make_programs,
    make_secret,
    make_volumes,
)
from .rules.proxy import make_external_services, make_proxy
from .rules.settings import POSTGRESQL, make_patch


def make_setup(params: Mapping[str, Any]) -> Setup:
    """As requested. The scope is random: a new database must not find the keys of an earlier one."""
    names = ("etcd", "version", "image", "storage", "storage_class", "resources", "parameters", "failover_seconds")
    return Setup(f"{params['name']}-{secrets.token_hex(4)}", **{name: params[name] for name in names})


def refuse(findings: Sequence[Finding], verb: str) -> None:
    if findings:
        raise ModuleError(
            "\n  ".join([f"cannot {verb} PostgreSQL, and nothing of it was written:", *map(str, findings)])
        )


def plan_new_cluster(module: Module, etcd: Mapping[str, Any] | None, state: QuorumState | None) -> dict[str, Any]:
    """``etcd`` and ``state``: its Cluster and its quorum. Raises ModuleError with all reasons against it."""
    params, control = module.params, module.client()
    contexts, setup = Contexts(params), make_setup(params)
    placement = params["placement"] or (get_placement(etcd) if etcd else contexts.data)[:MEMBERS]
    database = Database(params["namespace"], params["name"], POSTGRESQL, placement, MEMBERS)
    marked = read_unavailable_contexts(control, params["operator_namespace"])
    findings = check_options(database.name, setup) + check_placement_names(placement, contexts.data, marked, POSTGRESQL)
    findings += check_domains(placement, contexts.failure_domains) + check_etcd(setup.etcd, etcd, state, placement)
    refuse(findings, "create")
    cluster = make_cluster(database, setup, etcd or {}, params["termination_policy"])
    if used := [name for name, client in connect_unmarked(module).items() if has_members(client, database)]:
        cure = "If its control plane was lost, run replace_control_plane. Otherwise set another postgresql_name"
        message = f"an earlier database has left Pods or volumes in {', '.join(used)}"
        refuse(
            [FatalFinding("postgresql.orphans", database.key, message, "two primaries could come of them", cure)],
            "create",
        )
    require_unused_name(params, control, cluster)
    if not module.check_mode:
        refuse(_check_image(module, contexts.client(placement[0]), setup), "create")
    return cluster


def _check_image(module: Module, client: Client, setup: Setup) -> list[Finding]:
    params = module.params
    command = make_image_command(setup.version)
    settings = adapt_pod_settings({}, in_control_plane=False, pull_secrets=params["pull_secrets"])
    try:
        output = run_probe(
            client, ProbePod(params["namespace"], setup.image, command, {}, settings), params["wait_timeout"]
        )
    except ProbeError as problem:
        raise ModuleError(
            f"{client.context}: cannot start a Pod with {setup.image}: {problem}. Check postgresql_image. Nothing was "
            "created."
        ) from problem
    return check_image(setup.image, output)


def plan_update(module: Module, cluster: Mapping[str, Any]) -> dict[str, Any]:
    """The existing Cluster with the requested settings and policy, and with the present programs for its next Pods.
    Raises ModuleError for other changes."""
    params, database, existing = module.params, parse_database(cluster, POSTGRESQL), get_setup(cluster)
    if cluster["metadata"].get("deletionTimestamp"):
        raise ModuleError(f"{database.key}: cannot change it: it is being deleted. Wait until it is gone.")
    requested = make_setup(params)
    refuse(
        check_options(database.name, requested) + check_change(database, existing, requested, params["placement"]),
        "change",
    )
    if requested.etcd != existing.etcd:
        module.warn(f"{database.key}: it stays with {existing.etcd}. It cannot move to another etcd.")
    desired = make_manifest(cluster)
    changed = replace(existing, parameters=requested.parameters, failover_seconds=requested.failover_seconds)
    desired["metadata"]["annotations"][ANNOTATION] = str(changed)
    components = [{**each, "volumes": make_volumes(database)} for each in cluster["spec"]["componentSpecs"]]
    spec = {**cluster["spec"], "componentSpecs": components, "terminationPolicy": params["termination_policy"]}
    return desired | {"spec": spec}


def apply_cluster(module: Module, change: Change, open_store: OpenStore) -> dict[str, Any]:
    """Write the Cluster, and before it all that its members and clients need."""
    params, control, clients = module.params, module.client(), connect_unmarked(module)
    database, setup = parse_database(change.desired, POSTGRESQL), get_setup(change.desired)
    key, namespace = f"{database.namespace}/{database.name}", params["operator_namespace"]
    store = open_store(setup.etcd)
    if store is None:
        raise ModuleError(f"{database.key}: its etcd {setup.etcd} does not exist. Run site with this etcd_name.")
    if change.observed is None:
        delete_remains(module, control, open_store, lambda other: other == key)
    passwords = read_passwords(control, clients, database) if change.observed else make_passwords()
    secret, user = make_secret(database, passwords), Credentials(setup.scope, passwords["etcd"])
    record = make_record(namespace, read_setups(control, namespace) | {key: setup})
    definition = make_definition(setup)  # KubeBlocks would not use it any more after a change
    steps = _plan(control, [record, secret, *([] if control.get(object_path(definition)) else [definition])])
    for context, client in clients.items():
        proxy = make_proxy(change.desired, context, params["proxy_image"], params["pull_secrets"])
        steps += _plan(client, [secret, make_programs(database), *proxy] if database.members_in(context) else proxy)
    last, has_user = plan_changes([change.observed], [change.desired]), store.has_user(user)
    if not module.check_mode:
        for client, step in steps:
            client.apply(object_path(step.desired), step.desired)
        if not has_user:
            store.add_user(read_credentials(params["credentials_secret"]), user, setup.prefix)
        if last:
            wait_for_definition(module, control, setup.definition, params["wait_timeout"])
            control.apply(object_path(change.desired), change.desired)
    return join_results(summarize_steps([*(step for _client, step in steps), *last]), {"changed": not has_user})


def connect_unmarked(module: Module) -> dict[str, Client]:
    """Clients for the data planes that are not marked."""
    contexts = Contexts(module.params)
    return {name: contexts.client(name) for name in list_unmarked(module.params, module.client())}


def _plan(client: Client, desired: Sequence[dict[str, Any]]) -> list[tuple[Client, Change]]:
    observed = [client.get(object_path(body)) for body in desired]
    if foreign := [body for body in observed if body and not is_own_object(body)]:
        raise ModuleError("\n".join(describe_foreign_object(client.context, body) for body in foreign))
    return [(client, change) for change in plan_changes(observed, desired)]


def apply_settings(module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any]) -> dict[str, Any] | None:
    """Patroni's dynamic configuration, which reaches all members through etcd. None if no member returns it."""
    database = parse_database(cluster, POSTGRESQL)
    report = next((each for each in read_reports(clients, database).values() if each.settings), None)
    if report is None:
        return None
    patch = make_patch(report.settings, get_setup(cluster).settings)
    if patch and not module.check_mode:
        send(clients[database.get_context(report.pod)], database.namespace, report.pod, "PATCH config", patch)
    return {"changed": bool(patch), "diff": {"before": restrict_to(report.settings, patch), "after": patch}}


def open_to_clients(module: Module, client: Client, database: Database) -> dict[str, Any]:
    """Wait for the proxy of one data plane, and update its Service for clients outside."""
    params, name = module.params, f"{database.name}-proxy"

    def find_missing() -> list[str]:
        body = client.get(f"{collection_path('apps/v1', 'Deployment', database.namespace)}/{name}", missing_ok=False)
        counts = {body["status"].get(key) for key in ("replicas", "updatedReplicas", "readyReplicas")}
        is_ready = (
            counts == {body["spec"]["replicas"]}
            and body["status"]["observedGeneration"] == body["metadata"]["generation"]
        )
        return [] if is_ready else [f"{client.context}: Deployment {database.namespace}/{name} is not ready"]

    if not module.check_mode and (missing := wait_until(find_missing, params["wait_timeout"], module.display)):
        raise ModuleError(f"{missing[0]} after {params['wait_timeout']} s. Check its Pods, then run again.")
    of_etcd = Contexts(params)[client.context]["clients"]
    options = {**of_etcd, "exposure": params["client_exposure"] or of_etcd["exposure"], "wait": True, "wait_sleep": 1.0}
    local = replace(module, params={**params, **options, "context": client.context})
    exposure = make_exposure(local.params, several=of_etcd["exposure"] == LOAD_BALANCER)
    return apply_client_services(local, client, database, make_external_services(database, client.context, exposure))
