# Private to this collection.
"""Find out what ``uninstall`` may delete without writing to any cluster, and keep a journal of what it has begun.

The journal is a file on this host, because ``uninstall`` deletes the records in the control plane on its way.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from .._backup.folder import Folder
from .._contexts import Contexts
from .._coordinators import select_dependents
from .._failover.orphans import list_kubeblocks_objects
from .._failover.rules.orphans import CLAIM_KIND
from .._failover.rules.takeover import list_existing_databases
from .._failover.takeover import list_objects
from .._kube.cluster_info import read_cluster_uid
from .._kube.errors import ModuleError, get_reason, is_access_problem
from .._kube.ownership import FIELD_MANAGER
from .._kube.parallel import query_all
from .._kubeblocks.cluster_copies import list_copies
from .._kubeblocks.clusters import list_clusters
from .._kubeblocks.context_record import get_control_plane_uid, read_record
from .._kubeblocks.operator import get_operator_contexts, list_operator_deployments
from .._kubeblocks.rules.database import PLACEMENT_ANNOTATION
from .._kubeblocks.rules.formats import select_known
from .._module import Module
from .._postgresql.rules.setup import get_setup
from .._report import shorten_list
from .._spec.operations import UninstallSpec
from .remover import Remover
from .rules.objects import describe_object
from .rules.plan import (
    ADOPTED_OPERATOR,
    DATABASES,
    Seen,
    choose_owner,
    find_database_refusals,
    find_foreign_users,
    find_wrong_clusters,
    select_credible,
)

_UNMANAGED = "see docs/how-to/uninstall.md#databases-that-the-control-plane-does-not-know"


@dataclass(frozen=True)
class Plan:
    """Hold the clusters in which ``uninstall`` may delete, and the databases that it deletes there."""

    control: Remover | None  # None if the control plane does not respond, or is not to be changed
    data: Mapping[str, Remover]  # by host: the data planes that respond and belong to this control plane
    unreachable: Mapping[str, str]  # host → why it did not respond
    uids: dict[str, str]  # host → the UID of its cluster
    databases: Sequence[str] = ()  # namespace/name of the databases to delete, each before its coordinator
    remaining: Collection[str] = ()  # namespace/name of the other Clusters


def find_clusters(module: Module[UninstallSpec], journal: Journal) -> tuple[Plan, Journal]:
    """Verify which clusters of the inventory belong to this control plane, and return their plan and the journal.

    The plan has no databases yet, and lists the clusters that do not respond in ``unreachable``. A data plane of which
    nothing shows that it belongs here is left out with a warning. The journal is the given one, or an empty one if that
    belongs to another control plane. The module's option ``contexts`` is replaced, so that each client afterwards only
    writes to the cluster that was verified.

    Raises ModuleError if a context leads to a wrong cluster, if access is denied, or if too few clusters confirm the
    control plane.
    """
    hosts = Contexts(module.spec, by="name")
    namespace = module.spec.operator_namespace

    def query(name: str) -> Seen:
        client = hosts.client(name)
        return Seen(read_cluster_uid(client), get_control_plane_uid(client.get(f"/api/v1/namespaces/{namespace}")))

    seen, problems = query_all(hosts, query, 2 * hosts.timeout)
    record = (read_record(hosts.client(hosts.control), namespace) if hosts.control in seen else None) or {}
    recorded = {name: record[entry.context]["uid"] for name, entry in hosts.items() if entry.context in record}
    if hosts.control not in journal.uids or (record and journal.uids[hosts.control] != seen[hosts.control].uid):
        journal = Journal()
    known = journal.uids | recorded
    owner = choose_owner(hosts.control, seen, known)
    refusals = find_wrong_clusters(owner, seen, known)
    refusals += [str(problem) for problem in problems.values() if is_access_problem(problem)]
    verified = [name for name in hosts.data if name in seen and (seen[name].owner or name in known)]
    if record and not (verified or module.spec.only_data_planes) and journal.uids.get(hosts.control) != owner:
        refusals.append("no data plane confirms that this is its control plane. Run again when one responds")
    refuse(refusals)
    for name in sorted(seen.keys() - {hosts.control, *verified}):
        module.warn(f"{name} is left as it is: nothing shows that it is, or was, a data plane of this control plane.")
    uids = known | {name: seen[name].uid for name in verified} | {hosts.control: owner}
    entries = [replace(hosts[name], pinned_uid=uids[name]) for name in (hosts.control, *verified)]
    module.spec = replace(module.spec, contexts=entries)
    pinned = Contexts(module.spec, by="name")
    control = Remover(module, pinned.client(hosts.control)) if hosts.control in seen else None
    data = {name: Remover(module, pinned.client(name)) for name in verified}
    return Plan(control, data, {name: get_reason(problem) for name, problem in problems.items()}, uids), journal


def add_databases(module: Module[UninstallSpec], plan: Plan, journal: Journal) -> Plan:
    """Return the plan with the databases to delete: those that are named, and those that an earlier run began.

    A database whose Cluster exists must be named in this run, because it may have been created again since the last
    run. Raises ModuleError with all refusals, for example if a database is protected, is another one's coordinator, or
    would lose its operator.
    """
    spec = module.spec
    level = module.spec.level
    managed = list_clusters(plan.control.client) if plan.control else {}
    earlier = [key for key in journal.databases if key not in managed and plan.control]
    versions = _read_copies(plan, {*managed, *earlier})
    copies = {key: each[0] for key, each in versions.items()}
    clusters = managed | copies
    coordinators = _find_coordinators(managed) | _find_copied_coordinators(module, versions)
    own = {key: body for key, body in managed.items() if _is_of_site(body)} | _select_own_copies(module, copies)
    of_tenants = {key: coordinators.pop(key) for key in copies if key in coordinators and key not in own}
    refusals = find_database_refusals(level, spec.databases, own, managed.keys() - own.keys(), coordinators)
    refusals += find_foreign_users(spec.databases, of_tenants, spec.accept)
    if refusals and plan.control and copies:
        refusals.append(f"only the data planes know {shorten_list([*copies])}: {_UNMANAGED}")
    if earlier and level == DATABASES and not spec.databases:
        refusals = []  # this run only finishes the last one
    unknown = [] if plan.control else [key for key in spec.databases if key not in (*clusters, *journal.databases)]
    refusals += [f"{key} has no copy in the data planes. Run again when the control plane responds" for key in unknown]
    release = (spec.operator_namespace, spec.operator_release)
    if (
        level != DATABASES
        and plan.control
        and ADOPTED_OPERATOR not in spec.accept
        and plan.control.has_earlier_release(*release)
    ):
        refusals.append(
            f"the operator was there before site. To remove it all the same: "
            f"-e kubeblocks_accept_once={ADOPTED_OPERATOR}"
        )
    refuse(refusals)
    keys = sorted({*spec.databases, *earlier}, key=lambda key: (key not in coordinators, key))
    return replace(plan, databases=keys, remaining=clusters.keys() - {*keys})


def add_unused_databases(module: Module, plan: Plan) -> Plan:
    """Return the plan for cleaning only data planes that the operator no longer uses.

    Such data planes may have proxies and Services of any database, so the plan names all databases, and leaves the
    control plane out. If the control plane does not respond, the plan has no data planes either. Raises ModuleError if
    the operator still uses one of the clusters, or if one has Pods or volumes of members. Check mode does not refuse a
    data plane that the operator still uses.
    """
    if plan.control is None:
        return replace(plan, data={})  # the operator may still use these data planes
    control = plan.control.client
    namespace = module.spec.operator_namespace
    record = read_record(control, namespace) or {}
    used = [name for body in list_operator_deployments(control, namespace) for name in get_operator_contexts(body)]
    uids = {control.config.uid, *(record[name]["uid"] for name in used if name in record and not module.check_mode)}
    refusals = []
    for name, remover in plan.data.items():
        members = [body for body in list_kubeblocks_objects(remover.client) if body["kind"] in ("Pod", CLAIM_KIND)]
        if plan.uids[name] in uids:
            refusals.append(
                f"{name}: the operator still uses this cluster. Remove it from data_plane, and run all of site"
            )
        elif members:
            refusals.append(
                f"{name} has {shorten_list([*map(describe_object, members)])}. Delete them if nobody needs this data"
            )
    refuse(refusals)
    return replace(plan, control=None, databases=list(list_clusters(control)))


def _is_of_site(cluster: Mapping[str, Any]) -> bool:
    """Return whether ``site`` has created a Cluster, which is taken to be so if it has written the placement."""
    entries = cluster["metadata"].get("managedFields") or []
    return any(each["manager"] == FIELD_MANAGER and PLACEMENT_ANNOTATION in json.dumps(each) for each in entries)


def _read_copies(plan: Plan, known: Collection[str]) -> dict[str, list[dict[str, Any]]]:
    """Return the credible copies that the plan's data planes have of each Cluster that is not in ``known``.

    The result maps ``namespace/name`` to a list of manifests: the one that most data planes have, or else all versions.
    If the control plane responds, the copies of databases without members are ignored.
    """
    clients = {name: remover.client for name, remover in plan.data.items()}
    found = {name: list_copies(client) for name, client in clients.items()}
    keys = {key for copies in found.values() for key in copies if key not in known}
    if keys and plan.control:  # a Cluster that was deleted with kubectl leaves its copies
        keys &= list_existing_databases(list_objects(clients)).keys()
    return {
        key: select_credible({name: copies[key] for name, copies in found.items() if key in copies})
        for key in sorted(keys)
    }


def _select_own_copies(
    module: Module[UninstallSpec], copies: Mapping[str, dict[str, Any]]
) -> dict[str, dict[str, Any]]:
    """Return the copies of Clusters that the user has named, or that are in a namespace for databases.

    ``copies`` and the result map ``namespace/name`` to a manifest. Each of the others only causes a warning, because
    nobody is asked to delete what may belong to another team.
    """
    own = {}
    for key, copy in copies.items():
        if key in module.spec.databases or key.partition("/")[0] in module.spec.namespaces:
            own[key] = copy
        else:
            module.warn(f"{key} is left as it is, because it is outside of kubeblocks_database_namespaces.")
    return own


def _find_coordinators(clusters: Mapping[str, Mapping[str, Any]]) -> dict[str, str]:
    """Map each PostgreSQL among these Clusters to the etcd that is its coordinator, both as ``namespace/name``."""
    return {
        "{namespace}/{name}".format(**body["metadata"]): get_setup(body).etcd for body in select_dependents(clusters)
    }


def _find_copied_coordinators(
    module: Module[UninstallSpec], versions: Mapping[str, Sequence[Mapping[str, Any]]]
) -> dict[str, str]:
    """Map each Cluster to the coordinator that its copies name, both as ``namespace/name``.

    ``versions`` has the copies of each Cluster. If they name different coordinators, an etcd that is about to be
    deleted counts. An invalid copy is skipped with a warning, and a Cluster without a coordinator is left out.
    """
    coordinators: dict[str, str] = {}
    for key, copy in ((key, copy) for key, copies in versions.items() for copy in copies):
        try:
            if coordinators.get(key) not in module.spec.databases:
                coordinators |= _find_coordinators({key: copy})
        except ModuleError, ValueError, LookupError, TypeError, AttributeError, RecursionError:
            module.warn(f"{key}: its copy does not say which etcd it uses. Find out who has written it.")
    return coordinators


def refuse(reasons: Sequence[str]) -> None:
    """Raise ModuleError that lists the reasons why nothing was deleted, unless there are no reasons."""
    if reasons:
        raise ModuleError("\n  ".join(["Nothing was deleted:", *reasons]))


@dataclass
class Journal:
    """Hold what a later run of ``uninstall`` needs to finish the work of an earlier run."""

    uids: dict[str, str] = field(default_factory=dict)  # host → the UID of its cluster
    databases: list[str] = field(default_factory=list)  # the databases that a person has named for deletion
    left: list[str] = field(default_factory=list)  # the hosts in which those databases may still be


def read_journal(path: Path) -> Journal:
    """Read the journal of ``uninstall`` from a file, or return an empty journal if the file does not exist.

    Raises ModuleError if the file has no valid journal.
    """
    try:
        values = dict(json.loads(Folder(str(path.parent)).read(path.name) or "{}"))
        return Journal(**select_known(Journal, values))
    except (ValueError, TypeError) as problem:
        raise ModuleError(f"cannot read {path}: {problem}. Delete it, and name all databases again.") from problem


def write_journal(path: Path, journal: Journal) -> None:
    """Write the journal of ``uninstall`` to a file on this host, as JSON."""
    Folder(str(path.parent)).write(path.name, json.dumps(asdict(journal), indent=1).encode())
