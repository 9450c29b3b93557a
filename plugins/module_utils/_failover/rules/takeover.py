# Private to this collection.
"""Which of the databases that a lost control plane has left can be managed by a new one. Pure functions.

The operator would start another member wherever it does not find the one that it expects.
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
    """A Pod or the volume of a member."""

    pod: str
    context: str


def find_renamed_contexts(objects: Objects) -> list[str]:
    """Contexts that had another name in KubeBlocks, a line each. The record of names was in the lost control plane.
    Anybody can annotate a Pod, so other names do not count where members have the present one."""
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
    """Why the Cluster must not be created, a line each. ``database``: as it would be. ``found``: what exists.

    Somebody may have created Pods with the labels of a member. So a member that is in its place counts, and another one
    of its name does not, nor does one with a name that no member can have.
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
    """The object's ownerReferences with the present UIDs. Empty if they are up to date.

    ``owners``: objects of the control plane → UID. A reference to an owner that does not exist stays.
    """
    references = body["metadata"].get("ownerReferences") or []
    updated = [{**each, "uid": owners.get(get_owner(body, each), each["uid"])} for each in references]
    return updated if updated != references else []


def get_owner(body: Mapping[str, Any], reference: Mapping[str, Any]) -> Key:
    return reference["kind"], body["metadata"]["namespace"], reference["name"]


def list_expected_owners(databases: Iterable[Database]) -> set[Key]:
    """What the operator creates for these components of Clusters."""
    return {(kind, database.namespace, database.workload) for database in databases for kind in OWNER_KINDS}


def list_existing_databases(objects: Objects) -> dict[str, list[str]]:
    """Cluster (namespace/name) → contexts with its members. A volume counts as much as a Pod: while the control plane
    was lost, nobody has created Pods again."""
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
    """The copy from which a Cluster is created, or None and the reason.

    ``copies``: context → its copy. ``members``: contexts with members. ``accept``: what a person has accepted.
    ``is_trusted``: whether its namespace is one for databases. Other teams can have theirs in all data planes.
    """
    if not copies:
        return None, "no data plane has a copy of its Cluster. Apply its manifest, then run this again"
    versions, accepted = list_versions(copies), select_accepted(accept, _COPY_RISK)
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
        f"written it there. Check the copies, and add the right one to kubeblocks_accept:{lines}"
    )
