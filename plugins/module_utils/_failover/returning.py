# Private to this collection.
"""Connect clusters again, and describe a marked cluster that has returned for ``rules/unmark.py``."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from .._contexts import Contexts
from .._engines import list_tls_copies
from .._health.observe import is_stable
from .._health.rules.verdict import HOST
from .._kube.client import Client
from .._kube.cluster_info import read_cluster_uid
from .._kube.errors import ApiError, ModuleError
from .._kube.parallel import query_all
from .._kubeblocks.context_record import read_record
from .._kubeblocks.links import read_objects, update_remote_links
from .._kubeblocks.marks import list_unmarked
from .._kubeblocks.operator import find_missing_operator_permissions
from .._kubeblocks.rules.links import Link
from .._kubeblocks.rules.operator import token_key
from .._kubeblocks.tls import update_copies
from .._module import Module
from .._postgresql.links import read_links
from .._postgresql.rotation import update_returned
from .._spec.failover import FailoverSpec
from .member_states import read_member_states
from .plan import FailoverPlan, make_control_plane_client
from .rules.orphans import CLAIM_KIND, Orphan
from .rules.unmark import ReturningContext


def reconnect(
    module: Module[FailoverSpec], control: Client, clients: Mapping[str, Client], returning: Collection[str]
) -> bool:
    """Update the certificates, passwords and links that members in returning clusters need to catch up.

    Certificates may have expired while a cluster was marked, and passwords or the addresses of load balancers may have
    changed. Links are also updated in the unmarked clusters. A cluster that does not respond, or is not the recorded
    one, is skipped. Returns whether anything was out of date.
    """
    namespace = module.spec.operator_namespace
    names = {*returning, *list_unmarked(module.spec, control)} if returning else set()
    verified = _select_recorded(module, control, {name: each for name, each in clients.items() if name in names})
    returned = [each for name, each in verified.items() if name in returning]
    if not returned:
        return False
    is_changed = update_copies(module, returned, list_tls_copies(control, namespace))
    is_changed |= _update_links(module, verified, read_links(control, namespace))
    is_changed |= update_returned(module, returned)
    return is_changed


def connect_survivors(module: Module[FailoverSpec]) -> bool:
    """Update the links between the unmarked clusters before a failover, and return whether any was out of date.

    If a load balancer got another address before a cluster died, the other members have no majority until they know
    that address. ``site`` cannot correct it, because it does not run until the dead cluster is marked. A cluster that
    does not respond, or is not the recorded one, is skipped, and an error for one database is only a warning. Check
    mode writes nothing, and a simulation returns False at once.
    """
    control = make_control_plane_client(module)
    contexts = Contexts(module.spec)
    if module.spec.simulate or not (links := read_links(control, module.spec.operator_namespace)):
        return False
    clients = {name: contexts.client(name) for name in list_unmarked(module.spec, control)}
    return _update_links(module, _select_recorded(module, control, clients), links)


def _update_links(module: Module, verified: Mapping[str, Client], by_database: Mapping[str, Sequence[Link]]) -> bool:
    """Update the links of each database in the given clusters, and return whether any link was out of date.

    ``verified`` maps the contexts that are known to be the recorded clusters to their clients, and ``by_database`` has
    the links that should exist. Check mode writes nothing. An error for one database is only a warning.
    """
    is_changed = False
    for key, links in by_database.items():
        try:
            is_changed |= bool(update_remote_links(module, verified, links, read_objects(verified, links)))
        except (ApiError, ModuleError) as problem:  # its members are checked later
            module.warn(f"{key}: {problem}")
    return is_changed


def _select_recorded(module: Module, control: Client, clients: Mapping[str, Client]) -> dict[str, Client]:
    """Return the clients of the contexts that respond and lead to the cluster that was recorded for them.

    The other contexts are no error here, because later checks refuse them.
    """
    record = read_record(control, module.spec.operator_namespace) or {}
    uids = query_all(clients, lambda name: read_cluster_uid(clients[name]), 2 * module.spec.request_timeout)[0]
    return {name: client for name, client in clients.items() if uids.get(name, "") == record.get(name, {}).get("uid")}


def describe_returning(
    plan: FailoverPlan, context: str, orphans: Sequence[Orphan], new_token: str | None, *, all_answered: bool
) -> ReturningContext:
    """Collect the facts about a marked context that ``check_unmark`` needs to decide on its return.

    They come from the health report, from the Pods and volumes of the context's members, and from a test of the
    operator's credential. ``all_answered`` says whether all other contexts responded when the orphans were listed.
    ``new_token`` is the token that is about to replace the one in the operator's Secret, if any.
    """
    verdict = plan.health.verdicts[context]
    spec = plan.module.spec
    samples = plan.health.samples
    # Only this host and the control plane count, because other clusters are often not allowed to reach this API server.
    managers = (HOST, plan.control_plane.context)
    views = [
        view[context]["api"]
        for sample in samples
        for vantage, view in sample["views"].items()
        if vantage in managers and context in view
    ]
    members, voters = read_member_states(plan, context)
    return ReturningContext(
        identity=plan.state.get_identity_when_marked(context),
        verdict=verdict.verdict,
        is_stable=is_stable(verdict, spec.window, spec.samples),
        # Check mode creates no Pod in the control plane. The result lists that as unverified.
        has_control_plane_view=plan.module.check_mode or _is_seen_by_control_plane(plan, context),
        credential_problem=_find_credential_problem(plan, context, new_token),
        orphans=[str(orphan) for orphan in orphans],
        claims=[orphan.key for orphan in orphans if orphan.kind == CLAIM_KIND],
        members=members,
        voters=voters,
        all_contexts_answered=all_answered,
        is_reachable=True in views and False not in views,
    )


def _is_seen_by_control_plane(plan: FailoverPlan, context: str) -> bool:
    """Return whether a Pod of the control plane answered in most samples, and always reached the context's API."""
    samples = [sample for sample in plan.health.samples if sample["has_control_plane_view"]]
    views = [sample["views"][plan.control_plane.context] for sample in samples]
    return all(context in view and view[context]["api"] for view in views) and 2 * len(views) > len(plan.health.samples)


def _find_credential_problem(plan: FailoverPlan, context: str, new_token: str | None) -> str:
    """Return why the operator's own token does not work in the context, or "" if it has all needed permissions.

    The API server of the context is asked with ``new_token``, or else with the token in the operator's Secret. A
    missing token and a failed request are returned as reasons too.
    """
    token = new_token or plan.state.secret.get(token_key(context), "")
    if not token:
        return "its Secret has no token for this context"
    operator = plan.clients[context].with_token(token)
    try:
        missing = find_missing_operator_permissions(operator, plan.control_plane.series)
    except ApiError as problem:
        return problem.reason
    return f"it may not {missing[0]}" if missing else ""
