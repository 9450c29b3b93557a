# Private to this collection.
"""Query every context for the facts that preflight checks, without changing any object."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, cast

from .._cluster_mesh.collect import NAMESPACE, is_managed, make_mesh_config
from .._cluster_mesh.rules.helm_values import CERTGEN
from .._contexts import Contexts
from .._helm.releases import RenderedCharts, render_charts
from .._kube.client import Client
from .._kube.cluster_info import get_api_endpoint, read_cluster_identity, read_in_cluster_endpoint, read_version
from .._kube.crd_source import CrdSourceError, get_crd_version, read_crds
from .._kube.credentials import create_token, find_missing_permissions, is_allowed, read_expiry, service_account_path
from .._kube.errors import ApiError, CredentialError, ModuleError
from .._kube.exposure import LOAD_BALANCER
from .._kube.kubeconfig import ClientConfig, find_replaced_entries, make_client_config
from .._kube.parallel import query_all
from .._kube.rbac import ALL_PERMISSIONS, Permission, deduplicate, get_chart_permissions
from .._kube.release_series import find_series
from .._kubeblocks.operator import find_missing_operator_permissions
from .._kubeblocks.permissions import (
    EXCESSIVE_PERMISSIONS,
    get_budget_permissions,
    get_control_plane_permissions,
    get_data_plane_permissions,
    get_dependent_permissions,
    get_link_permissions,
    get_load_balancer_check_permissions,
    get_load_balancer_permissions,
    get_mesh_permissions,
    get_renewal_permission,
    get_storage_class_permissions,
)
from .._kubeblocks.rules.marks import is_replaced
from .._kubeblocks.rules.operator import get_pull_secrets
from .._kubeblocks.rules.pod_settings import make_pod_settings
from .._spec.checks import PreflightSpec
from .._spec.shared import ContextSpec
from .facts import FactScope, read_control_plane, read_data_plane
from .rules.context_facts import ContextFacts
from .rules.networks import has_balanced_members
from .rules.versions import crds_belong_on_data_planes

_DOWNLOAD_SECONDS = 15.0
_OPERATOR_TOKEN_SECONDS = 600  # the shortest lifetime that API servers grant


@dataclass(frozen=True)
class ContextQuestions:
    """Describe what preflight asks one context."""

    plane: str  # "control" or "data"
    # Returns the permissions that the credential needs. It is only called if the credential may not do everything.
    get_permissions: Callable[[], Sequence[Permission]]
    scope: FactScope  # which facts to read
    supplied_account: str = ""  # the operator's ServiceAccount, if the user manages it
    server: str = ""  # the address that the operator will use, if it is not that of the kubeconfig
    may_be_control_plane: bool = False  # whether this data plane may be the control plane's own cluster


def query_context(config: ClientConfig, questions: ContextQuestions) -> ContextFacts:
    """Read the ContextFacts of one context for preflight, from its kubeconfig and from its cluster.

    They cover identity, version, missing permissions, expiry, clock, and the objects that ``questions`` asks for in a
    control plane or a data plane. No object is changed.

    If the context is unusable or its first requests fail, the result has only ``error`` and ``replaced_entries``. A
    later failure raises ApiError, and an invalid record of contexts raises ModuleError.
    """
    return {**_query_cluster(config, questions), "replaced_entries": find_replaced_entries(config)}


def _query_cluster(config: ClientConfig, questions: ContextQuestions) -> ContextFacts:
    """Read the facts of the cluster that a context leads to, and return them as ContextFacts.

    If the context is unusable, has no valid credential or does not answer the first requests, the result has only
    ``error``. A later failure raises ApiError, and an invalid record raises ModuleError. If the credential may not read
    the identity, ``uid`` is "" and most facts are missing. A short-lived token is requested if the user manages the
    operator's ServiceAccount.
    """
    try:
        client = Client(config)
    except ApiError as problem:
        kind = "missing" if problem.verb == "find" else "unusable"
        return {"error": {"kind": kind, "message": f"cannot {problem.verb} {problem.target}: {problem.reason}"}}
    forbidden: list[str] = []
    facts: dict[str, Any] = {"error": None, "uid": "", "server": client.server, "version": ""}
    try:
        facts |= _unless_forbidden(lambda: read_cluster_identity(client), forbidden)
        facts |= _unless_forbidden(lambda: {"version": read_version(client)}, forbidden)
    except CredentialError as problem:
        return {"error": {"kind": "credential", "message": f"cannot {problem.verb} {problem.target}: {problem.reason}"}}
    except ApiError as problem:
        return {"error": {"kind": "no_answer", "message": problem.reason}}
    missing = find_missing_permissions(client, questions.get_permissions)
    facts["denied"] = [str(right) for right in missing] or forbidden
    if facts["uid"]:
        read_facts = read_control_plane if questions.plane == "control" else read_data_plane
        facts |= read_facts(client, questions.scope)
        facts["api_endpoint"] = get_api_endpoint(client, questions.server)
    if questions.may_be_control_plane and not missing:
        facts["in_cluster_endpoint"] = read_in_cluster_endpoint(client)
    if questions.supplied_account and not any(right.resource == "serviceaccounts" for right in missing):
        facts["operator"] = _query_operator_account(client, questions.scope, questions.supplied_account)
    return cast("ContextFacts", {**facts, **read_expiry(client), "clock_offset": client.clock_offset})


def _unless_forbidden(read: Callable[[], dict[str, Any]], forbidden: list[str]) -> dict[str, Any]:
    """Return the result of ``read``, or add the missing permission to ``forbidden`` and return no facts.

    Only after HTTP 403 for a known user is a text such as ``get namespaces kube-system`` added, and an empty dictionary
    returned. Any other ApiError is raised.
    """
    try:
        return read()
    except ApiError as problem:
        if problem.status != 403 or isinstance(problem, CredentialError):
            raise
        forbidden.append(f"{problem.verb} {problem.target}")
        return {}


def _query_operator_account(client: Client, scope: FactScope, account: str) -> dict[str, Any]:
    """Check the permissions of the operator's ServiceAccount that the user manages, with a short-lived token.

    The result has ``account``, ``exists``, the missing permissions in ``denied``, the needless ones in ``excess``, and
    ``denied_renewal``, which is the missing permission to renew its tokens or "".
    """
    namespace = scope.namespace
    result: dict[str, Any] = {
        "account": f"{namespace}/{account}",
        "exists": True,
        "denied": [],
        "excess": [],
        "denied_renewal": "",
    }
    if client.get(service_account_path(namespace, account)) is None:
        return {**result, "exists": False}
    operator = client.with_token(create_token(client, namespace, account, _OPERATOR_TOKEN_SECONDS))
    if is_allowed(operator, ALL_PERMISSIONS):
        return {**result, "excess": ["do everything"]}
    missing = find_missing_operator_permissions(operator, scope.series)
    excess = [str(right) for right in EXCESSIVE_PERMISSIONS if is_allowed(operator, right)]
    renewal = get_renewal_permission(namespace, account)
    return {
        **result,
        "denied": [str(right) for right in missing],
        "excess": excess,
        "denied_renewal": "" if is_allowed(operator, renewal) else str(renewal),
    }


def find_crd_problems(source: str, facts: Mapping[str, ContextFacts]) -> list[dict[str, str]]:
    """Try to read the CRDs of KubeBlocks from ``source``, and return a list with one problem if that fails.

    ``source`` is a file, a directory or a URL. The problem has ``kind`` (``crds``), ``what`` (the source),
    ``message`` and ``cure``. Nothing is parsed or downloaded if ``source`` is empty, or if the ``facts`` of the hosts
    show that the control plane has not responded or already has this version of the CRDs.
    """
    applied = [context_facts["crd_version"] for context_facts in facts.values() if "crd_version" in context_facts]
    try:
        if source and applied and get_crd_version(source) not in applied:
            read_crds(source, _DOWNLOAD_SECONDS)
    except CrdSourceError as problem:
        return [{"kind": "crds", "what": source, "message": problem.message, "cure": problem.cure}]
    return []


def render_all_charts(spec: PreflightSpec) -> dict[str, RenderedCharts]:
    """Render the charts in the options of preflight with helm, and return them under ``control`` and ``data``.

    ``data`` is only there if a context has address pools, and so has load balancers to configure. Each value is a
    RenderedCharts. A failure of helm is not raised, but listed in its ``problems``.
    """
    namespaces = {"control": spec.operator_namespace}
    if any(context.pools for context in spec.contexts):
        namespaces["data"] = spec.load_balancer_namespace
    charts = {plane: [chart for chart in spec.charts if chart.get("plane", "control") == plane] for plane in namespaces}
    return {plane: render_charts(spec.helm_binary, charts[plane], namespaces[plane]) for plane in namespaces}


def query_all_contexts(spec: PreflightSpec, rendered: Mapping[str, RenderedCharts]) -> dict[str, ContextFacts]:
    """Query all contexts at once, and return their facts by the name of the host, in the order of the inventory.

    ``rendered`` is the result of ``render_all_charts``. A context that fails or misses the deadline has an ``error`` in
    place of its facts.
    """
    contexts = Contexts(spec, by="name")

    def query(name: str) -> ContextFacts:
        return query_context(
            make_client_config(contexts[name], contexts.timeout), _make_questions(contexts[name], spec, rendered)
        )

    answers, problems = query_all(contexts, query, spec.deadline)
    with_bad_record = [contexts.control] if isinstance(problems.get(contexts.control), ModuleError) else []
    failed: dict[str, ContextFacts] = {
        name: {"error": {"kind": "record" if name in with_bad_record else "no_answer", "message": str(problem)}}
        for name, problem in problems.items()
    }
    return {name: {**answers, **failed}[name] for name in contexts}


def skip_marked(contexts: Sequence[ContextSpec], facts_by_name: Mapping[str, ContextFacts]) -> dict[str, ContextFacts]:
    """Return the facts by the name of the host, with those of each marked data plane replaced by a note ``skipped``.

    The marks come from the facts of the control plane. Two kinds of marked data plane keep their facts: one that may be
    the control plane's own cluster, which must not be marked, and a responding new cluster in place of one that is gone
    for good, which has to be prepared before the mark can be removed.
    """
    control = next((facts for facts in facts_by_name.values() if "marked" in facts), ContextFacts())
    marked = control.get("marked", [])
    marks = control.get("marks", {})
    record = control.get("record") or {}
    replaced = [context for context in marks if record and is_replaced(marks[context], record.get(context))]
    skipped: ContextFacts = {"error": None, "uid": "", "skipped": "it is marked as unavailable"}
    data_planes = {context.name for context in contexts if context.plane == "data" and not context.may_be_control_plane}
    return {
        context.name: skipped
        if context.context in marked
        and context.name in data_planes
        and (context.context not in replaced or facts_by_name[context.name]["error"])
        else facts_by_name[context.name]
        for context in contexts
    }


def _make_questions(
    context: ContextSpec, spec: PreflightSpec, rendered: Mapping[str, RenderedCharts]
) -> ContextQuestions:
    """Decide from the options of preflight which facts to read and which permissions to check in one context.

    ``rendered`` has the rendered charts under ``control`` and ``data``. The result has a function that lists the needed
    permissions, including those to install these charts. No request is sent.
    """
    namespace = spec.operator_namespace
    manages_access = spec.manage_access
    databases = [database.namespace for database in spec.databases]
    dependents = [database.namespace for database in spec.databases if database.etcd]
    may_be_control_plane = bool(context.may_be_control_plane)
    scope = _make_scope(context, spec, rendered["control"])

    def on_control_plane() -> list[Permission]:
        needed = get_control_plane_permissions(namespace, databases, scope.series)
        needed += _get_mesh_permissions(context, spec) + get_dependent_permissions(dependents, in_data_plane=False)
        return deduplicate(needed + get_chart_permissions(rendered["control"].objects(), namespace))

    def on_data_plane() -> list[Permission]:
        needed = get_data_plane_permissions(
            databases,
            namespace,
            manage_access=manages_access,
            may_be_control_plane=may_be_control_plane,
            series=scope.series,
        )
        needed += _get_mesh_permissions(context, spec) + get_dependent_permissions(dependents, in_data_plane=True)
        for each in spec.databases:
            if each.replicas > len(each.placement or Contexts(spec).data):
                needed += get_budget_permissions([each.namespace])
        needed += get_storage_class_permissions() if context.storage_classes else []
        if dependents and has_balanced_members(spec.databases):
            needed += get_link_permissions(databases)
        if _has_load_balancers(context, spec):
            needed += get_load_balancer_check_permissions()
        if not context.pools:
            return deduplicate(needed)
        return deduplicate(
            needed + get_load_balancer_permissions(rendered["data"].objects(), spec.load_balancer_namespace)
        )

    if context.plane == "control":
        return ContextQuestions("control", on_control_plane, scope)
    account = "" if manages_access else spec.service_account
    return ContextQuestions("data", on_data_plane, scope, account, context.server or "", may_be_control_plane)


def _make_scope(context: ContextSpec, spec: PreflightSpec, charts: RenderedCharts) -> FactScope:
    """Decide from the options of preflight which facts to read in one context.

    The result names the operator's objects, the databases, the pull Secrets and the settings of Pods, and says whether
    to look at load balancers and at the content of CRDs. ``charts`` are those of the control plane.
    """
    of_operator = get_pull_secrets(spec.operator_values) if context.plane == "control" else []
    has_cilium = bool(make_mesh_config(context).id) and is_managed(context)
    installed = {
        spec.load_balancer_namespace: context.pools,
        NAMESPACE: has_cilium and spec.pull_secrets,
    }
    return FactScope(
        spec.operator_namespace,
        spec.secret,
        spec.databases,
        release=spec.operator_release,
        pull_secrets=of_operator or spec.pull_secrets,
        crd_content=crds_belong_on_data_planes(spec.kubeblocks_version),
        load_balancers=_has_load_balancers(context, spec),
        charts=charts,
        member_image=spec.round_trip_image or FactScope.member_image,
        pod_settings=make_pod_settings(spec),
        chart_namespaces=[name for name, is_used in installed.items() if is_used],
        series=find_series(spec.kubeblocks_version),
    )


def _has_load_balancers(context: ContextSpec, spec: PreflightSpec) -> bool:
    """Return whether a context has address pools, or needs load balancers for clients or for members."""
    is_for_clients = context.clients.exposure == LOAD_BALANCER
    return bool(context.pools) or is_for_clients or has_balanced_members(spec.databases)


def _get_mesh_permissions(context: ContextSpec, spec: PreflightSpec) -> list[Permission]:
    """Return the permissions that a context needs for the mesh, or an empty list if it is not part of the mesh."""
    if not make_mesh_config(context).id:
        return []
    return get_mesh_permissions(NAMESPACE, manage=is_managed(context), with_job=spec.mesh_certificates == CERTGEN)
