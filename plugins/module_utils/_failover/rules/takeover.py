# Private to this collection.
"""Decide which databases of a lost control plane can be managed by a new control plane.

The checks are needed because the operator would start another member wherever it does not find the member that it
expects. The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ..._kubeblocks.rules.agreement import choose_version, list_versions, select_accepted
from ..._kubeblocks.rules.database import OWNER_KINDS, PLACEMENT_ANNOTATION, Database
from .orphans import CLAIM_KIND, get_pod_name

_MEMBER_KINDS = ("Pod", CLAIM_KIND)
_COPY_RISK = "takeover.copy"
Key = tuple[str, str, str]  # kind, namespace and name
Objects = Mapping[str, Sequence[Mapping[str, Any]]]  # context → its objects of KubeBlocks, with kind and metadata


class FoundMember(NamedTuple):
    """Name a member whose Pod or volume exists, and the context in which it was found."""

    pod: str
    context: str


def find_renamed_contexts(objects: Objects) -> list[str]:
    """Return a message for each context whose members are annotated with another name of that context.

    The annotations of Pods and volumes are the only source, because the record of names was in the lost control plane.
    Anybody can annotate a Pod, so other names do not count in a context in which a member has the present name.
    """
    names = {
        (context, recorded)
        for context, bodies in objects.items()
        for body in bodies
        if (recorded := (body["metadata"].get("annotations") or {}).get(PLACEMENT_ANNOTATION))
        and body["kind"] in _MEMBER_KINDS
    }
    return [
        f"{context} was called {name} in KubeBlocks. Set kubeblocks_name to {name} for its host"
        for context, name in sorted(names)
        if (context, context) not in names
    ]


def find_members(database: Database, objects: Objects) -> list[FoundMember]:
    """Return the members of a database that have a Pod or a volume among the objects, sorted by name.

    Each is a pair of its Pod's name and the context in which it was found. ``objects`` is keyed by context.
    """
    members = {
        FoundMember(get_pod_name(body), context)
        for context, bodies in objects.items()
        for body in bodies
        if body["kind"] in _MEMBER_KINDS
        and body["metadata"]["namespace"] == database.namespace
        and database.labels.items() <= (body["metadata"].get("labels") or {}).items()
    }
    return sorted(members)


def find_misfits(database: Database, found: Sequence[FoundMember]) -> list[str]:
    """Return a line for each reason why a Cluster must not be created for existing members, or an empty list.

    ``database`` describes the Cluster that would be created, and ``found`` lists the members that exist. A member must
    not be in another context than the placement says, or be superfluous, and more than half of the members must exist.

    Somebody may have created Pods with the labels of a member. So if a member is in its place, another Pod of its name
    is ignored. So is a Pod with a name that no member can have.
    """
    fitting = {pod for pod, context in found if pod in database.pods and database.get_context(pod) == context}
    lines = [
        f"{pod} is in {context}, and would be "
        + (f"in {database.get_context(pod)}" if pod in database.pods else "superfluous")
        for pod, context in found
        if pod not in fitting and re.fullmatch(rf"{re.escape(database.workload)}-\d+", pod)
    ]
    if not lines and 2 * len(fitting) <= database.replicas:
        lines.append(
            f"only {len(fitting)} of {database.replicas} members exist. The others would be empty, and could form an "
            "etcd of their own. Repair their clusters, or restore a backup into a new database"
        )
    return list(dict.fromkeys(lines))


def update_owners(body: Mapping[str, Any], owners: Mapping[Key, str]) -> list[dict[str, Any]]:
    """Return the ``ownerReferences`` of an object with the present UIDs, or an empty list if none changes.

    ``owners`` maps objects of the control plane to their UIDs. A reference to an owner that does not exist stays as it
    is. The object itself is not changed.
    """
    references = body["metadata"].get("ownerReferences") or []
    updated = [{**each, "uid": owners.get(get_owner(body, each), each["uid"])} for each in references]
    return updated if updated != references else []


def get_owner(body: Mapping[str, Any], reference: Mapping[str, Any]) -> Key:
    """Return the kind, namespace and name of the owner that one of an object's owner references names."""
    return reference["kind"], body["metadata"]["namespace"], reference["name"]


def list_expected_owners(databases: Iterable[Database]) -> set[Key]:
    """Return the kind, namespace and name of each Component and InstanceSet that these databases should have."""
    return {(kind, database.namespace, database.workload) for database in databases for kind in OWNER_KINDS}


def list_existing_databases(objects: Objects) -> dict[str, list[str]]:
    """Return the contexts that have a Pod or a volume of each Cluster, by its ``namespace/name``.

    A volume counts as much as a Pod, because the operator has not created Pods again while the control plane was lost.
    """
    databases: dict[str, set[str]] = {}
    for context, bodies in objects.items():
        for body in bodies:
            metadata = body["metadata"]
            name = (metadata.get("labels") or {}).get("app.kubernetes.io/instance")
            if body["kind"] in _MEMBER_KINDS and name:
                databases.setdefault(f"{metadata['namespace']}/{name}", set()).add(context)
    return {key: sorted(contexts) for key, contexts in sorted(databases.items())}


def choose_copy(
    copies: Mapping[str, Any], members: Collection[str], accept: Iterable[str], *, is_trusted: bool
) -> tuple[Any | None, str]:
    """Choose the copy of a Cluster from which a new control plane creates that Cluster again.

    Returns the copy and "", or None and the reason why no copy can be used. ``copies`` maps each context to its copy,
    ``members`` lists the contexts that have members, and ``accept`` has the risks that a person has accepted.

    A copy is chosen if a person has accepted it. Otherwise most data planes must have it, and ``is_trusted`` must say
    that its namespace is one of those for databases, because other teams can write to their own namespaces in all data
    planes. A person accepts a copy as ``takeover.copy=ID``, and the reason lists these ids.
    """
    if not copies:
        return None, "no data plane has a copy of its Cluster. Apply its manifest, then run this again"
    versions = list_versions(copies)
    accepted = select_accepted(accept, _COPY_RISK)
    chosen = choose_version(versions, len({*copies, *members}), accepted)
    if chosen and (is_trusted or chosen.id in accepted):
        return chosen.content, ""
    lines = "".join(
        f"\n  {_COPY_RISK}={version.id}, in {', '.join(version.contexts)}: {json.dumps(version.content)}"
        for version in versions
    )
    doubt = "that most of its data planes do not have" if is_trusted else "outside of kubeblocks_database_namespaces"
    return None, (
        f"its Cluster is not created from a copy {doubt}, because somebody could have "
        f"written it there. Check the copies, and add the right one to kubeblocks_accept_once:{lines}"
    )
