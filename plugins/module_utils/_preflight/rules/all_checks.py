# Private to this collection.
"""Run all checks of preflight on the collected facts.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kube import exposure, release_series
from ..._kubeblocks.rules import marks
from ..._kubeblocks.rules.context_record import (
    check_control_plane,
    check_duplicate_clusters,
    check_marked_control_plane,
    check_recorded_clusters,
    find_control_plane_data_plane,
    get_operator_endpoints,
    list_possible_control_planes,
)
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.engine import EngineRules
from ..._kubeblocks.rules.former_members import check_taken_names, find_former_clusters
from ..._kubeblocks.rules.placement import (
    check_dropped_contexts,
    check_placement_change,
    check_placement_names,
    check_replicas_change,
)
from ..._kubeblocks.rules.pod_settings import changes_members, check_pod_metadata, make_pod_settings
from ..._kubeblocks.rules.tokens import check_operator_tokens, check_renewal_permission, check_token_renewal
from ..._spec.checks import PlannedDatabase, PreflightSpec
from ..._spec.shared import ClientsSpec, ContextSpec
from . import versions
from .cluster import (
    check_absent_crds,
    check_class_copies,
    check_completeness,
    check_excess_permissions,
    check_namespaces,
    check_nodes,
    check_operator_account,
    check_orphans,
    check_permissions,
    check_pod_role,
    check_provisioner,
    check_pull_secrets,
    check_reachability,
    check_replaced_entries,
    check_server,
    check_storage_classes,
    check_tools,
)
from .context_facts import ContextFacts
from .dependents import check_coordinator, check_dependent
from .expiry import check_cas, check_clocks, check_credentials
from .failure_domains import assign_domains, check_subnets, check_ties, find_ties
from .networks import (
    check_addresses,
    check_ipv6,
    check_load_balancer_class,
    check_metallb,
    check_other_load_balancers,
    check_pools,
    has_balanced_members,
)
from .operator_values import check_operator_values
from .releases import check_installed_operators, check_releases
from .scheduling import check_pods, check_sum


def run_all_checks(
    spec: PreflightSpec,
    facts: Mapping[str, ContextFacts],
    tool_problems: Sequence[Mapping[str, str]],
    engines: Mapping[str, EngineRules],
) -> list[Finding]:
    """Check the options of preflight and the facts of all contexts, and return the findings sorted by severity.

    ``facts`` is keyed by the name of the host, and ``engines`` by the name of the engine. ``tool_problems`` are the
    problems with helm, charts and CRDs on the Ansible host. Within one check, the findings have the order of the
    inventory.
    """
    contexts = {context.name: context for context in spec.contexts}
    findings = check_tools(tool_problems) + check_pod_metadata("inventory", spec)
    findings += _check_identities(contexts, facts)
    endpoints = get_operator_endpoints(contexts, facts)
    own_data_plane = find_control_plane_data_plane(contexts, facts)
    marked = [context for context_facts in facts.values() for context in context_facts.get("marked", [])]
    findings += check_marked_control_plane(
        own_data_plane, contexts[own_data_plane].context if own_data_plane else "", marked
    )
    names = {context.context: name for name, context in contexts.items()}
    findings += _check_taken_names(names, _get_control_plane(contexts, facts))
    for name, context_facts in facts.items():
        findings += _check_context(contexts[name], context_facts, spec, endpoints)
        findings += (
            marks.check_marks(name, context_facts["marks"], context_facts["disabled_contexts"], names)
            if "disabled_contexts" in context_facts
            else []
        )
    findings += _check_crds(contexts, facts, spec) + _check_line(facts, spec)
    findings += _check_all_contexts(contexts, facts, spec)
    findings += _check_load_balancers(contexts, facts, spec) + _check_sums(contexts, facts, spec.databases)
    return sort_by_severity(findings + _check_failure_domains(contexts, facts, spec, engines))


def _check_identities(contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts]) -> list[Finding]:
    """Return findings for contexts that lead to the wrong cluster.

    The identities are compared with each other, with the record of contexts, and with the control plane that each data
    plane names in its annotation. Contexts with an error or without a known identity are skipped.
    """
    answered = {name: observed for name, observed in facts.items() if not observed["error"] and observed["uid"]}
    planes = {name: context.plane for name, context in contexts.items()}
    may_be_control_plane = list_possible_control_planes(contexts.values())
    findings = check_duplicate_clusters(
        {name: observed["uid"] for name, observed in answered.items()}, planes, may_be_control_plane
    )
    control = next(name for name, plane in planes.items() if plane == "control")
    record = answered.get(control, {}).get("record")
    observed = {name: {"context": contexts[name].context, "uid": entry["uid"]} for name, entry in answered.items()}
    findings += check_recorded_clusters(observed, record or {}, contexts[control].context, may_be_control_plane)
    named_uids = {
        name: entry.get("named_control_plane", "") for name, entry in answered.items() if planes[name] == "data"
    }
    control_uid = answered.get(control, {}).get("uid", "")
    return findings + check_control_plane(control_uid, named_uids, recorded=record is not None)


def _check_taken_names(names: Mapping[str, str], control: Mapping[str, Any]) -> list[Finding]:
    """Return findings if a database that has no Cluster yet has the name of one with members in a marked context.

    Those are former members of a deleted database. ``names`` maps each context to its host, and ``control`` has the
    facts of the control plane.
    """
    marks = control.get("marks", {})
    missing = [database for database, cluster in control.get("clusters", {}).items() if cluster is None]
    return check_taken_names(names, find_former_clusters(marks, {}, list(marks)), missing)


def _get_control_plane(contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts]) -> ContextFacts:
    """Return the facts of the control plane, which are empty if it did not respond."""
    control_planes = (
        context_facts
        for name, context_facts in facts.items()
        if contexts[name].plane == "control" and not context_facts["error"]
    )
    return next(control_planes, ContextFacts())


def _check_line(facts: Mapping[str, ContextFacts], spec: PreflightSpec) -> list[Finding]:
    """Return failures if the requested release series lacks a needed feature, or a cluster has another series.

    The features that ``spec`` can need are TLS, PostgreSQL, settings for the Pods of members, metrics and a new control
    plane.
    """
    requested = {
        release_series.TLS: any(each.tls for each in spec.databases if not each.etcd),
        release_series.POSTGRESQL: any(each.etcd for each in spec.databases),
        release_series.POD_SETTINGS: changes_members(make_pod_settings(spec)),
        release_series.METRICS: any(each.metrics for each in spec.databases),
        release_series.TAKEOVER: spec.take_over,
    }
    features = [*filter(requested.get, requested)]
    installed = {name: each.get("line", "") for name, each in facts.items()}
    return versions.check_line(release_series.find_series(spec.kubeblocks_version), features, installed)


def _check_crds(
    contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts], spec: PreflightSpec
) -> list[Finding]:
    """Return a failure for each data plane whose CRDs of KubeBlocks do not fit the requested version.

    Before 1.1, a data plane must have none. From 1.1 on, it must have the same as the control plane, which is only
    checked with ``spec.experimental``. Skipped are the control plane's own cluster, any that may be it while its
    identity is unknown, and those whose CRDs were not read.
    """
    control = _get_control_plane(contexts, facts)
    own_data_plane = find_control_plane_data_plane(contexts, facts)
    may_be_control_plane = list_possible_control_planes(contexts.values())
    skipped = {own_data_plane} if control.get("uid") else set(may_be_control_plane)
    findings = []
    for name, context_facts in facts.items():
        crds = context_facts.get("crds")
        if contexts[name].plane != "data" or crds is None or name in skipped:
            continue
        if not versions.crds_belong_on_data_planes(spec.kubeblocks_version):
            findings += check_absent_crds(name, list(crds))
        elif spec.experimental:  # otherwise the version itself is refused
            findings += versions.check_equal_crds(name, crds, control.get("crds", {}))
    return findings


def _check_context(
    context: ContextSpec,
    facts: ContextFacts,
    spec: PreflightSpec,
    endpoints: Mapping[str, Mapping[str, str]],
) -> list[Finding]:
    """Run the checks that concern a single context, and return their findings.

    The checks cover permissions, the renewal of tokens, namespaces, nodes, Pods, pull Secrets, installed operators and
    Helm releases, and in a data plane also its address, storage and IPv6. A skipped context gets no findings, and a
    context with an ``error`` only those about that error and its kubeconfig. ``endpoints`` says how the operator
    reaches each data plane.
    """
    name = context.name
    if "skipped" in facts:
        return []
    findings = check_replaced_entries(name, facts.get("replaced_entries", {}), is_reachable=not facts["error"])
    if facts["error"]:
        return [check_reachability(name, facts["error"]), *findings]
    findings += check_permissions(name, facts["denied"])
    findings += check_operator_account(name, facts.get("operator")) + check_excess_permissions(
        name, facts.get("operator")
    )
    findings += check_renewal_permission(name, facts.get("operator"))
    findings += check_token_renewal(name, facts.get("seconds_since_renewal"), facts.get("tokens", {}))
    findings += check_namespaces(name, facts.get("namespaces", {})) + check_completeness(name, facts.get("unseen", []))
    findings += check_nodes(name, facts.get("boot_ids"))
    if context.plane == "data":
        findings += check_server(name, endpoints[context.context]["server"]) if context.context in endpoints else []
        findings += _check_storage_of_databases(context, facts, spec.databases)
        findings += check_ipv6(name, facts.get("primary_addresses", []), context.pools or [])
    findings += check_pods(name, facts, [entry["server"] for entry in endpoints.values()])
    findings += check_pull_secrets(name, facts.get("missing_secrets", []))
    release = (spec.operator_namespace, spec.operator_release)
    version = spec.kubeblocks_version
    findings += check_installed_operators(name, facts.get("installed_operators", []), release, version)
    return findings + check_releases(name, facts.get("releases", []))


def _check_sums(
    contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts], databases: Sequence[PlannedDatabase]
) -> list[Finding]:
    """Return findings for data planes whose nodes or quotas have no room for the Pods of all databases together.

    The number of members in each data plane follows from the placements. A data plane whose Pods were not tried in a
    dry run gets no findings.
    """
    data = {each.context: name for name, each in contexts.items() if each.plane == "data"}
    control = _get_control_plane(contexts, facts)
    placed = dict[str, Database]()
    for each in databases:
        default = placed[each.etcd].placement if each.etcd in placed else list(data)
        database = Database(
            each.namespace, each.name, each.engine, _get_placement(each, control, default), each.replicas
        )
        placed[f"{database.namespace}/{database.name}"] = database
    return [
        finding
        for context, name in data.items()
        if name in facts
        for finding in check_sum(
            name, facts[name], {key: len(each.members_in(context)) for key, each in placed.items()}
        )
    ]


def _check_storage_of_databases(
    context: ContextSpec, facts: ContextFacts, databases: Sequence[PlannedDatabase]
) -> list[Finding]:
    """Return findings if a data plane lacks a usable StorageClass for a database, or a copy's name is taken.

    For a planned copy, its original is checked. A PostgreSQL is skipped if its requested placement leaves out this data
    plane, but an etcd never is. There are no findings if the StorageClasses were not read.
    """
    if "default_classes" not in facts:
        return []
    placed = [each for each in databases if not each.etcd or context.context in (each.placement or [context.context])]
    foreign = {*facts["storage_classes"]} - {*facts.get("copied_classes", [])}
    findings = check_class_copies(context.name, context.storage_classes or {}, foreign)
    for engine, storage_class in dict.fromkeys((each.engine, each.storage_class) for each in placed):
        original = str((context.storage_classes or {}).get(storage_class, storage_class))
        findings += _check_storage(context.name, facts, original, engine)
    return findings


def _check_storage(name: str, facts: ContextFacts, storage_class: str, engine: str) -> list[Finding]:
    """Return findings if the named StorageClass, or else the default one, is missing or cannot create volumes.

    Several default classes get a warning if none is named. ``name`` is the host that the findings name, and ``engine``
    begins the name of the variable that they suggest.
    """
    findings = check_storage_classes(name, facts["default_classes"], storage_class, facts["storage_classes"], engine)
    chosen = storage_class or next(iter(facts["default_classes"]), "")
    provisioner = facts["provisioners"].get(chosen)
    return findings + (check_provisioner(name, chosen, provisioner, facts["drivers"], engine) if provisioner else [])


def _check_all_contexts(
    contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts], spec: PreflightSpec
) -> list[Finding]:
    """Return the findings of the checks that compare several contexts with each other or with the requested settings.

    The checks cover versions, networks, clocks, the expiry of CAs, credentials and tokens, the operator's values, the
    ClusterRole of database Pods and the objects of deleted databases. Contexts with an error or without a known
    identity are skipped.
    """
    answered = {
        name: context_facts
        for name, context_facts in facts.items()
        if not context_facts["error"] and context_facts["uid"]
    }
    control = _get_control_plane(contexts, facts)
    data = {name: context_facts for name, context_facts in answered.items() if contexts[name].plane == "data"}
    clusters = control.get("clusters", {})
    findings = versions.check_kubeblocks_version(spec.kubeblocks_version, experimental=spec.experimental)
    findings += versions.check_kubernetes_versions(
        {name: context_facts["version"] for name, context_facts in answered.items()}
    )
    for cluster in filter(None, clusters.values()):
        findings += versions.check_instance_api(spec.kubeblocks_version, cluster["instance_api"])
    clusters_once = {
        context_facts["uid"]: name for name, context_facts in reversed(answered.items())
    }  # the first name of each cluster
    findings += check_addresses(
        {name: context_facts for name, context_facts in answered.items() if name in clusters_once.values()},
        has_routes=not has_balanced_members(spec.databases),
    )
    findings += check_clocks(_select_known(answered, "clock_offset"))
    findings += check_cas(_select_known(answered, "authority_left"))
    findings += check_credentials(_select_known(answered, "credential_left"))
    findings += check_operator_tokens(control.get("tokens", {}), control.get("marked", []))
    data_planes = [context.context for context in contexts.values() if context.plane == "data"]
    findings += check_operator_values(spec.operator_values, data_planes)
    deleted = [database for database, cluster in clusters.items() if not cluster and not spec.take_over]
    if len(data) == len([context for context in contexts.values() if context.plane == "data"]):
        deleted = [database for database in deleted if not _has_only_services(database, data.values())]
    for name, context_facts in data.items():
        findings += check_pod_role(name, context_facts.get("pod_role"), control.get("pod_role"))
        if context_facts.get("named_control_plane") not in (None, "", control.get("uid")):
            continue  # these members belong to another control plane, so nobody may delete them
        for database in deleted:
            findings += check_orphans(name, context_facts.get("orphans", {}).get(database, []), database)
    return findings


def _has_only_services(database: str, facts: Iterable[ContextFacts]) -> bool:
    """Return whether a deleted database has left nothing but Services in the data planes, which site can delete.

    The result is also True if the database has left nothing. ``database`` is ``namespace/name``.
    """
    objects = [item for context_facts in facts for item in context_facts.get("orphans", {}).get(database, [])]
    return all(item.startswith("Service ") for item in objects)


def _check_load_balancers(
    contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts], spec: PreflightSpec
) -> list[Finding]:
    """Return the findings of all checks of load balancers, for the members and the clients of each etcd.

    They report addresses that members would share or that are on the internet, address pools that are invalid or
    overlap, a class with which MetalLB would ignore the members, and other controllers or a kube-proxy that would
    disturb MetalLB. ``contexts`` and ``facts`` are keyed by the name of the host.
    """
    etcds = [each for each in spec.databases if not each.etcd]
    findings = list[Finding]()
    for each in etcds:
        findings += [found for found in _check_exposures(contexts, facts, each, spec.accept) if found not in findings]
    peer_exposure = exposure.LOAD_BALANCER if has_balanced_members(etcds) else ""
    ranges = {name: context.pools or [] for name, context in contexts.items()}
    findings += check_pools(
        ranges,
        {
            name: context_facts
            for name, context_facts in facts.items()
            if not context_facts["error"] and "skipped" not in context_facts
        },
    )
    findings += check_load_balancer_class(ranges, peer_exposure, spec.load_balancer_class)
    for name, context_facts in facts.items():
        requested = (peer_exposure, contexts[name].clients.exposure)
        findings += check_other_load_balancers(
            name,
            ranges[name],
            context_facts,
            spec.load_balancer_class,
            uses_load_balancers=contexts[name].plane == "data" and exposure.LOAD_BALANCER in requested,
        )
        findings += check_metallb(name, ranges[name], context_facts)
    return findings


def _check_exposures(
    contexts: Mapping[str, ContextSpec], facts: Mapping[str, ContextFacts], etcd: PlannedDatabase, accept: Sequence[str]
) -> list[Finding]:
    """Return findings about the load balancers between the members of one etcd, and about those for its clients.

    The findings cover shared addresses, a missing subnet, addresses on the internet, and clouds that the inventory does
    not name. ``accept`` has the ids of accepted findings, and only suppresses the note about the closed client port.
    """
    findings = []
    peers = ClientsSpec(
        exposure=etcd.peer_exposure, clouds=etcd.peer_clouds, scope=etcd.peer_scope, annotations=etcd.peer_annotations
    )
    exposures = {"peers": peers} | {f"{name}, clients": each.clients for name, each in contexts.items()}
    data = [context for context in contexts.values() if context.plane == "data"]
    has_shared_contexts = etcd.replicas > len(etcd.placement or data)
    for owner, settings in exposures.items():
        if settings.exposure == exposure.LOAD_BALANCER:
            arguments = (settings.clouds, settings.scope, settings.annotations)
            findings += exposure.check_load_balancers(
                owner, *arguments, several=owner == "peers" or has_shared_contexts, has_tls=etcd.tls
            )
    if peers.exposure == exposure.LOAD_BALANCER and exposure.CLIENT_PORT_ON_INTERNET not in accept:
        findings += exposure.check_client_port(peers.scope)
    placement = _get_placement(etcd, _get_control_plane(contexts, facts), [context.context for context in data])
    for context in data:
        if context.context in placement[: etcd.replicas] and not context.pools:
            by_role = {"etcd_peer": peers, "endpoints": context.clients}
            findings += dict.fromkeys(_check_clouds(context.name, facts.get(context.name, ContextFacts()), by_role))
    return findings


def _get_existing(database: PlannedDatabase, control: Mapping[str, Any]) -> Any:
    """Return the summary of a database's Cluster from the facts of the control plane, or None if there is none.

    The summary has ``placement``, and by component ``replicas`` and ``instance_api``.
    """
    return control.get("clusters", {}).get(f"{database.namespace}/{database.name}")


def _get_placement(database: PlannedDatabase, control: Mapping[str, Any], data_planes: Sequence[str]) -> Sequence[str]:
    """Return the placement of a database: the requested one, else that of its Cluster, else ``data_planes``."""
    return database.placement or (_get_existing(database, control) or {}).get("placement") or data_planes


def _check_clouds(name: str, facts: ContextFacts, settings: Mapping[str, ClientsSpec]) -> list[Finding]:
    """Return findings if the cloud of a data plane may put load balancers on the internet that should be internal.

    ``settings`` maps a prefix of variables, such as ``etcd_peer``, to how those variables expose the members. There are
    no findings if the cluster has address pools of Cilium, or a MetalLB that this collection did not install.
    """
    if facts.get("cilium_pools") or facts.get("metallb_namespaces"):
        return []  # Cilium or MetalLB creates the load balancers, and not the cloud
    providers = facts.get("providers", [])
    return [
        finding
        for prefix, entry in settings.items()
        if entry.exposure == exposure.LOAD_BALANCER
        for finding in exposure.check_clouds(name, providers, (entry.clouds, entry.scope, entry.annotations), prefix)
    ]


def _select_known(answered: Mapping[str, Mapping[str, Any]], key: str) -> dict[str, float]:
    """Map the name of each host to its fact ``key``, and leave out the hosts in which that fact is missing or None."""
    return {name: facts[key] for name, facts in answered.items() if facts.get(key) is not None}


def _check_failure_domains(
    contexts: Mapping[str, ContextSpec],
    facts: Mapping[str, ContextFacts],
    spec: PreflightSpec,
    engines: Mapping[str, EngineRules],
) -> list[Finding]:
    """Return findings about data planes that can fail together, and about the placement of each database.

    Data planes that share a machine, a zone or a storage system get a warning, and count as one failure domain. With
    these domains, each placement must be possible, safe and unchanged. The findings also cover API servers in one
    subnet, and contexts that the operator uses but the inventory has dropped.
    """
    data = {entry.context: entry for entry in contexts.values() if entry.plane == "data"}
    facts_by_context = {
        context: {**facts[entry.name], "uids": [facts[entry.name].get("uid") or ""]}
        for context, entry in data.items()
        if entry.name in facts
    }
    declared = {context: entry.failure_domain for context, entry in data.items() if entry.failure_domain}
    ties = find_ties(facts_by_context)
    servers = {
        context: server
        for context, entry in data.items()
        if (server := facts.get(entry.name, ContextFacts()).get("server"))
    }
    domains = assign_domains(list(data), ties, declared)
    findings = check_ties(ties, declared) + check_subnets(servers)
    control = _get_control_plane(contexts, facts)
    findings += check_dropped_contexts(control.get("operator_contexts", []), list(data), control.get("placements", {}))
    complete = [context for context, each in facts_by_context.items() if each.get("boot_ids")]
    return findings + _check_placements(spec.databases, engines, control, domains, complete)


def _check_placements(
    databases: Sequence[PlannedDatabase],
    engines: Mapping[str, EngineRules],
    control: ContextFacts,
    domains: Mapping[str, str],
    complete: Collection[str],
) -> list[Finding]:
    """Return findings on whether the placement and the size of each database are possible, safe and unchanged.

    A PostgreSQL also gets a finding if its coordinator is unknown. ``domains`` maps every data plane to its failure
    domain. ``complete`` lists the data planes whose nodes are known. An etcd with any other data plane in its placement
    gets only failures, and no warnings or notes about its safety.
    """
    placements = {f"{each.namespace}/{each.name}": _get_placement(each, control, list(domains)) for each in databases}
    findings = list[Finding]()
    impossible = set[str]()
    for (key, placement), database in zip(placements.items(), databases, strict=True):
        engine = engines[database.engine]
        existing = _get_existing(database, control)
        marked = [] if existing else control.get("marked", [])
        if database.etcd:
            findings += check_coordinator(database, placements, control)
            default = placements.get(database.etcd, list(domains))
            found = [] if database.etcd in impossible else check_dependent(database, engine, control, default, domains)
        elif found := check_placement_names(placement, list(domains), marked) + engine.check_replicas(
            database.replicas
        ):
            impossible.add(key)
        else:
            # A placement is reported as safe only if the facts of all its data planes are complete.
            checked = engine.check_placement(database.replicas, placement, list(domains), domains)
            found = _check_cluster_change(database, existing, placement, engine.name)
            found += [each for each in checked if {*placement} <= {*complete} or each.severity == Severity.FAIL]
        has_siblings = sum(each.engine == engine.name for each in databases) > 1
        findings += [replace(each, subject=key) if has_siblings else each for each in found]
    return findings


def _check_cluster_change(
    database: PlannedDatabase, existing: Mapping[str, Any] | None, placement: Sequence[str], component: str
) -> list[Finding]:
    """Return findings if the requested placement or number of members differs from that of the existing Cluster.

    ``existing`` is the summary of the Cluster, and with None there are no findings. ``component`` names the component
    whose replicas are compared.
    """
    if not existing:
        return []
    findings = check_placement_change(existing["placement"], placement)
    return findings + check_replicas_change(existing.get("replicas", {}).get(component), database.replicas)


def sort_by_severity(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings with failures first, then warnings, then notes, and otherwise in the given order.

    A finding with the severity ``act``, which only ``status`` uses, raises KeyError.
    """
    order = {Severity.FAIL: 0, Severity.WARN: 1, Severity.INFO: 2}
    return sorted(findings, key=lambda finding: order[finding.severity])
