# Private to this collection.
"""Check what is requested of a PostgreSQL, and write its Kubernetes objects."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding, select_blocking
from .._guard.election.election import MEMBERS
from .._guard.places import API_PORT
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.nodes import count_usable_nodes
from .._kube.objects import (
    Change,
    Removal,
    Writes,
    await_deployment,
    object_path,
    plan_changes,
    summarize_steps,
    write_steps,
)
from .._kube.ownership import is_own_object, require_own_objects
from .._kubeblocks.cluster_copies import require_unused_name
from .._kubeblocks.coordinator import OpenCoordinator
from .._kubeblocks.credentials import Credentials, read_credentials
from .._kubeblocks.definitions import wait_for_definition
from .._kubeblocks.marks import connect_unmarked, read_unavailable_contexts
from .._kubeblocks.members import has_members
from .._kubeblocks.pod_annotations import remove_pod_annotations
from .._kubeblocks.rules.cluster_object import get_member_service, get_placement, parse_database
from .._kubeblocks.rules.database import UNIQUE_KEY, Database
from .._kubeblocks.rules.links import SUFFIX
from .._kubeblocks.rules.placement import check_placement_names
from .._kubeblocks.rules.pod_settings import check_pod_metadata
from .._kubeblocks.rules.quorum import QuorumState
from .._kubeblocks.rules.tls import TRUSTED, Files
from .._kubeblocks.tls import Renewal, plan_writes, read_files
from .._module import Module, join_results
from .._spec.postgresql import PostgresqlSpec
from .._spec.shared import DatabaseSpec
from .backups import check_store, open_pod, read_key, read_store_settings
from .links import connect_members
from .members import read_cluster_uids
from .passwords import make_passwords, read_passwords
from .remains import delete_remains, extend_record
from .restore import choose_source
from .rules import roles
from .rules.accounts import ACCOUNTS
from .rules.backups import check_backup_options, is_requested, record_store
from .rules.checks import (
    check_domains,
    check_etcd,
    check_etcd_version,
    check_home,
    check_options,
    check_quantities,
    get_etcd_version,
)
from .rules.objects import Rendering, make_secret, make_store_secret, render
from .rules.pools import check_pools
from .rules.proxy import make_budget, make_proxy
from .rules.settings import ETCD_PORT, POSTGRESQL
from .rules.setup import Setup, get_setup, select_settings
from .rules.slots import find_refused_slots, has_logical_slots
from .rules.tls import list_copies, list_names
from .trial import try_in_new_pod
from .volumes import check_claims

Steps = list[tuple[Client, Change]]


def make_setup(spec: PostgresqlSpec, etcd: Mapping[str, Any] | None, placement: Sequence[str]) -> Setup:
    """Return the setup of a new PostgreSQL from the module's options.

    The scope is random, so that the database does not find the keys of an earlier one in the coordinator. ``etcd`` is
    the Cluster of the coordinator, whose kind of network the members use too. If it is None, the setup has no etcd
    hosts, and only serves for checks. ``placement`` only orders the etcd hosts: those in its data planes come first.
    """
    scope = f"{spec.name}-{secrets.token_hex(4)}"
    setup = _add_needs(Setup(scope, etcd_hosts=[], mesh={}, **_select_options(spec)), spec)
    if etcd is None:
        return setup
    coordinator = parse_database(etcd, "etcd")
    annotations = get_member_service(etcd, "etcd").get("annotations") or {}
    first_pods = [pod for context in placement for pod in coordinator.members_in(context)[:1]]
    pods = dict.fromkeys([*first_pods, *coordinator.pods])
    contexts = {pod: coordinator.get_context(pod) for pod in pods} if coordinator.has_unique_services else {}
    hosts = [f"{pod}{SUFFIX if contexts else ''}.{coordinator.namespace}.svc:{ETCD_PORT}" for pod in pods]
    mesh = {name: value for name, value in annotations.items() if name != UNIQUE_KEY}
    return replace(setup, etcd_hosts=hosts, mesh=mesh, etcd_contexts=contexts)


def _select_options(spec: PostgresqlSpec) -> dict[str, Any]:
    """Return the fields of a setup that come directly from the module's options.

    The result is by field name. It also has ``backup_image``, which is empty unless the options ask for backups.
    """
    image = spec.backup.image if is_requested(spec.backup) else ""
    return select_settings(spec) | {"backup_image": image}


def _add_needs(setup: Setup, spec: PostgresqlSpec) -> Setup:
    """Return the setup with the extensions, locales, logical slots and number of users that the inventory needs.

    An extension of ``setup`` is only removed if the inventory says that it is absent, and ``is_logical`` is never
    turned off. What merely leaves the inventory still exists in the server.
    """
    databases = roles.select(spec.databases).values()
    entries = [each for database in databases for each in roles.list_extensions(database)]
    present, absent = ({str(each.get("name")) for each in entries if each["state"] == state} for state in roles.STATES)
    extensions = sorted(present | ({*setup.extensions} - absent))
    locales = sorted({each[option] for each in databases for option in ("lc_collate", "lc_ctype")} - {""})
    is_logical = setup.is_logical or has_logical_slots(spec.slots)
    user_count = len(roles.select(spec.users).keys() - {*ACCOUNTS})
    return replace(setup, extensions=extensions, locales=locales, is_logical=is_logical, user_count=user_count)


def _check_entries(spec: PostgresqlSpec, setup: Setup) -> list[Finding]:
    """Return a refusal for each mistake in the users, SQL databases, slots and new passwords of the inventory."""
    users = spec.users
    databases = spec.databases
    problems = [
        *roles.find_refused_entries(users, databases),
        *roles.find_refused_renewals(users, spec.new_passwords),
    ]
    problems += find_refused_slots(spec.slots, databases, setup.all_parameters)
    return [Finding("postgresql.option", spec.name, *texts) for texts in problems]


def check_request(module: Module[PostgresqlSpec], setup: Setup) -> list[Finding]:
    """Return the findings about the requested options that can be seen without asking any cluster.

    If a size or a resource is invalid, only that is returned, because the other checks calculate with them. The key
    file for the backups is read on the Ansible host. The list has refusals and risks, whether or not these are
    accepted.
    """
    name = module.spec.name
    backup = module.spec.backup
    if unreadable := check_quantities(name, setup):
        return unreadable
    of_backups = check_backup_options(name, backup, read_key(backup), setup) if setup.backup_image else []
    key = f"{module.spec.namespace}/{name}"
    of_pools = check_pools(key, setup.pool_size, setup.user_count, setup.all_parameters)
    of_pods = check_pod_metadata(key, module.spec)
    return check_options(name, setup) + _check_entries(module.spec, setup) + of_backups + of_pools + of_pods


def refuse(module: Module[DatabaseSpec], findings: Sequence[Finding], verb: str) -> None:
    """Raise ModuleError with all findings that block the run, if there are any.

    A risk does not block if its id is in the option ``accept``. ``verb`` completes the message, as in ``cannot create
    postgresql/db``.
    """
    if blocking := select_blocking(findings, module.spec.accept):
        key = module.spec.key
        raise ModuleError("\n  ".join([f"cannot {verb} {key}, and nothing of it was written:", *map(str, blocking)]))


def plan_new_cluster(
    module: Module[PostgresqlSpec], etcd: Mapping[str, Any] | None, state: QuorumState | None
) -> tuple[Rendering, str]:
    """Check that a new PostgreSQL can be created, and return its objects and the settings of its store.

    ``etcd`` and ``state`` are the Cluster and the quorum of the coordinator, or None if that does not exist. Temporary
    Pods try the store, the image and the parameters, except in check mode. The settings are empty without backups.
    Raises ModuleError with the reasons against the database.
    """
    spec = module.spec
    control = module.client()
    contexts = Contexts(module.spec)
    placement = spec.placement or (get_placement(etcd) if etcd else contexts.data)[:MEMBERS]
    setup = make_setup(spec, etcd, placement)
    database = Database(spec.namespace, spec.name, POSTGRESQL, placement, MEMBERS)
    marked = read_unavailable_contexts(control, spec.operator_namespace)
    findings = check_request(module, setup) + check_placement_names(placement, contexts.data, marked, POSTGRESQL)
    findings += check_domains(placement, contexts.failure_domains) + check_etcd(setup.etcd, etcd, state, placement)
    refuse(module, findings + check_home(database.key, setup.primary, placement), "create")
    refuse(module, check_claims(contexts.clients(), database, setup), "create")
    if used := [name for name, client in connect_unmarked(module).items() if has_members(client, database)]:
        cure = "If its control plane was lost, run replace_control_plane. Otherwise choose another name"
        message = f"an earlier database has left Pods or volumes in {', '.join(used)}"
        impact = "two primaries could come of them"
        refuse(module, [Finding("postgresql.orphans", database.key, message, impact, cure)], "create")
    require_unused_name(spec, control, render(database, setup, spec.termination_policy).cluster)
    setup = replace(setup, cluster_uids=read_cluster_uids(module, database))
    setup, settings = plan_store(module, database, setup, "create")
    if not module.check_mode:
        setup, findings = try_in_new_pod(module, contexts.client(placement[0]), database, setup)
        refuse(module, findings + check_etcd_version(setup, get_etcd_version(etcd)), "create")
    return render(database, setup, spec.termination_policy), settings


def plan_store(module: Module[PostgresqlSpec], database: Database, setup: Setup, verb: str) -> tuple[Setup, str]:
    """Check the store of a database that has no data yet, and choose the backup to restore, if any.

    Returns the setup with that choice, and the settings of the store, which are empty without backups. ``verb`` is for
    the message of a refusal. Raises ModuleError if the store is unusable, if no backup fits, or if an empty database
    would get the name of earlier backups and that risk is not accepted.
    """
    settings, findings = read_store_settings(module, database, setup)
    refuse(module, findings, verb)
    if settings:
        setup = record_store(setup, module.spec.backup)
    clients = connect_unmarked(module)
    is_empty = not module.spec.restore
    if not is_empty:
        with open_pod(module, Contexts(module.spec).client(database.placement[0]), setup, settings) as pod:
            setup = replace(setup, restore=choose_source(module, clients, pod))
    if settings and not module.check_mode:
        refuse(module, check_store(module, clients, database, setup, settings, is_empty=is_empty), verb)
    return setup, settings


def create(
    module: Module[DatabaseSpec], rendering: Rendering, settings: str, open_coordinator: OpenCoordinator
) -> dict[str, Any]:
    """Write the links, certificates and other objects of a new PostgreSQL, and return a module result.

    The remains of an earlier database of this name are deleted first. ``settings`` are those of the store, and
    ``open_coordinator`` opens the coordinator. This does not wait for the members, and check mode writes nothing.
    Raises ApiError and ModuleError.
    """
    key = module.spec.key
    delete_remains(module, module.client(), open_coordinator, lambda other: other == key)
    clients = connect_unmarked(module)
    database = parse_database(rendering.cluster, POSTGRESQL)
    control = module.client()
    record = extend_record(control, module.spec.operator_namespace, database, get_setup(rendering.cluster))
    if not module.check_mode:  # first, so that a run that ends here leaves no load balancer behind for ever
        write_steps(plan_objects(control, [record]))
    connected = connect_members(module, clients, rendering.cluster)
    renewal = make_renewal(module, clients, rendering.cluster, bool)
    signed = renewal.create()
    return join_results(
        connected, signed, write_objects(module, None, rendering, renewal.files, settings, open_coordinator)
    )


def make_renewal(
    module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any], lock: Callable[[], object]
) -> Renewal:
    """Return the ``Renewal`` that issues and renews the certificate of this PostgreSQL.

    Nothing is issued until its ``create`` or ``update`` is called. When the trusted CAs change, it also replaces the
    proxies, because HAProxy only reads them when it starts. ``lock`` takes the Lease.
    """
    database = parse_database(cluster, POSTGRESQL)
    load_trust = partial(_replace_proxies, module, clients, cluster)
    names = list_names(database)
    copies = list_copies(cluster)[:1]
    return Renewal(module, clients, database, names, copies, API_PORT, False, load_trust, lock)


def _replace_proxies(
    module: Module, clients: Mapping[str, Client], cluster: Mapping[str, Any], files: Files, _is_down: bool
) -> None:
    """Update the proxies in all these data planes, so that they trust the CAs in ``files``.

    This waits until the proxies of one data plane are ready before it goes on to the next. ``_is_down`` is ignored.
    """
    for client in clients.values():
        update_proxy(module, client, parse_database(cluster, POSTGRESQL), get_setup(cluster), files)


def update_proxy(module: Module, client: Client, database: Database, setup: Setup, files: Files) -> dict[str, Any]:
    """Write the proxies of one data plane, wait until they are ready, and update their PodDisruptionBudget.

    ``files`` are the certificates of the database. Returns a module result with ``changed`` and ``objects``. Check mode
    writes and awaits nothing. Raises ApiError, and ModuleError if the proxies are not ready in time.
    """
    objects = make_proxy(database, setup, client.context, files[TRUSTED])
    steps = plan_objects(client, objects)
    if not module.check_mode:
        write_steps(steps)
        await_deployment(client, objects[-1], module.spec.wait_timeout, module.display)
    budget = _plan_budget(client, objects[-1])
    if not module.check_mode:
        write_steps(budget)
    return summarize_steps([step for _client, step in [*steps, *budget]])


def _plan_budget(client: Client, proxies: dict[str, Any]) -> Writes:
    """Plan the PodDisruptionBudget that keeps both Pods of the Deployment ``proxies`` from being evicted together.

    There is no budget if only one node can run the proxies. The first proxy could not start again then, and so that
    node could never be drained. In that case, the removal of our existing budget is planned. Returns the writes, each
    with its client, which are none if the Deployment does not exist yet.
    """
    deployment = client.get(object_path(proxies))
    if deployment is None:  # in check mode
        return []
    budget = make_budget(deployment)
    if count_usable_nodes(client.list("/api/v1/nodes"), proxies["spec"]["template"]["spec"]) > 1:
        return [*plan_objects(client, [budget])]
    observed = client.get(object_path(budget))
    return [(client, Removal(observed))] if observed and is_own_object(observed) else []


def _plan_etcd_client(control: Client, clients: Mapping[str, Client], cluster: Mapping[str, Any]) -> Steps:
    """Plan the Secret with the client certificate for the coordinator, in each data plane with a member.

    Returns the writes that are needed, each with its client. The certificate is renewed together with those of the
    etcd.
    """
    copy = list_copies(cluster)[1]
    namespace, _slash, name = copy.source.partition("/")
    secret = copy.make_secret(read_files(control, Database(namespace, name, "etcd")))
    with_members = [client for context, client in clients.items() if copy.database.members_in(context)]
    return [(client, step) for client in with_members for step in plan_writes(client, [secret])]


def write_objects(
    module: Module,
    observed: dict[str, Any] | None,
    rendering: Rendering,
    files: Files | None,
    settings: str,
    open_coordinator: OpenCoordinator,
    *,
    lock: Callable[[], object] = bool,
) -> dict[str, Any]:
    """Write the Cluster of a PostgreSQL, and before it all that its members need, and return a module result.

    The members need the ComponentDefinition, Secrets, ConfigMaps and a user in the coordinator. The record of setups is
    updated too. Of the proxies, only missing objects are created, because existing proxies are changed last.

    ``observed`` is the existing Cluster, or None for a new database, which gets new passwords. ``files`` are the
    certificates, or None for those in the control plane. ``settings`` are those of the store, or empty to leave them as
    they are. ``lock`` is called before anything is written, and check mode writes nothing. Raises ApiError and
    ModuleError, the latter also if the coordinator does not exist.
    """
    spec = module.spec
    control = module.client()
    clients = connect_unmarked(module)
    database = parse_database(rendering.cluster, POSTGRESQL)
    setup = get_setup(rendering.cluster)
    coordinator = open_coordinator(setup.etcd)
    namespace = spec.operator_namespace
    if coordinator is None:
        raise ModuleError(
            f"{database.key}: its etcd {setup.etcd} does not exist. Add it to the inventory, and run site."
        )
    passwords = read_passwords(control, clients, database) if observed else make_passwords()
    trusted = (files or read_files(control, database))[TRUSTED]
    secret = make_secret(database, passwords)
    user = Credentials(setup.scope, passwords["etcd"])
    record = extend_record(control, namespace, database, setup)
    # The control plane has both Secrets too, so that failback can give them to a cluster that is marked now.
    shared = [secret, *([make_store_secret(database, settings)] if settings else [])]
    steps = plan_objects(control, [record, *shared, *list_missing(control, [rendering.definition])])
    of_members = [*shared, *rendering.config_maps]
    steps += _plan_etcd_client(control, clients, rendering.cluster)
    for context, client in clients.items():
        steps += plan_objects(client, of_members) if database.members_in(context) else []
        proxy = make_proxy(database, setup, context, trusted)
        steps += [step for step in plan_objects(client, proxy) if not step[1].observed]
    last = plan_changes([observed], [rendering.cluster])
    has_user = coordinator.has_user(user)
    if (steps or last or not has_user) and not module.check_mode:
        lock()
        write_steps(steps)
        if not has_user:
            coordinator.add_user(read_credentials(spec.credentials_secret), user, setup.prefix)
        if last:
            wait_for_definition(module, control, database.definition, spec.wait_timeout)
            if observed:
                removed = get_setup(observed).pod_annotations.keys() - setup.pod_annotations.keys()
                remove_pod_annotations(module, database, removed)
            # A patch replaces the list of components, with all that the setup no longer has.
            (control.patch if observed else control.apply)(object_path(rendering.cluster), rendering.cluster)
    return join_results(summarize_steps([*(step for _client, step in steps), *last]), {"changed": not has_user})


def list_missing(client: Client, bodies: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return those of the manifests ``bodies`` whose objects do not exist in the cluster, whatever their content.

    This serves to write a ComponentDefinition only if it is missing. KubeBlocks would not use a definition any more
    after a change, and the API server adds defaults to it.
    """
    return [body for body in bodies if client.get(object_path(body)) is None]


def plan_objects(client: Client, desired: Sequence[dict[str, Any]]) -> Steps:
    """Return the writes that would give a cluster the desired objects, each as the client and the change.

    Nothing is written. Raises ApiError, and ModuleError if an object exists that this collection has not created.
    """
    observed = [client.get(object_path(body)) for body in desired]
    require_own_objects(client.context, observed)
    return [(client, change) for change in plan_changes(observed, desired)]


def prepare_takeover(
    control: Client, clients: Mapping[str, Client], cluster: Mapping[str, Any], operator_namespace: str
) -> dict[str, Any]:
    """Write what a new control plane needs for the saved copy of a Cluster, and return the Cluster to create.

    The ComponentDefinition, the ConfigMaps and the spec of the Cluster are as this version of the collection renders
    them. The record of setups is extended too. No Pod changes. Raises ApiError and ModuleError.
    """
    database = parse_database(cluster, POSTGRESQL)
    rendering = render(database, get_setup(cluster), cluster["spec"]["terminationPolicy"])
    record = extend_record(control, operator_namespace, database, get_setup(cluster))
    write_steps(plan_objects(control, [record, *list_missing(control, [rendering.definition])]))
    for context in database.placement:
        write_steps(plan_objects(clients[context], rendering.config_maps))
    return {**cluster, "spec": rendering.cluster["spec"]}


def replace_options(existing: Setup, spec: PostgresqlSpec) -> Setup:
    """Return an existing setup with the options that the module requests, except that it keeps its coordinator.

    The extensions, locales, logical slots and number of users follow the inventory too. Nothing is checked here, so
    even an option that must never change, such as the version, is taken over.
    """
    options: dict[str, Any] = _select_options(spec) | {"etcd": existing.etcd}
    return _add_needs(replace(existing, **options), spec)
