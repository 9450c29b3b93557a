# Private to this collection.
"""Make the entries of the record of marks: who marked a context, when and why, and what the context had."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .._findings.finding import Finding
from .._kubeblocks.clusters import get_volume_templates
from .._kubeblocks.marks import Marks, hash_samples
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.marks import MarkState
from .._run import get_author, get_run_id, get_timestamp
from .operator_update import PATCH, UpdateMethod
from .plan import FailoverPlan


def make_marks(
    plan: FailoverPlan, method: UpdateMethod, stand_ins: Sequence[Mapping[str, str]], refusals: Sequence[Finding]
) -> Marks:
    """Return the content of the record of marks, with an entry for each context that will be marked.

    A context that is already marked keeps the author, the time and the evidence of its entry. An entry has the state
    ``MarkState.MARKING`` unless its mark was completed before. It also has the method of the update, the accepted risks
    among ``refusals``, and the stand-in Services of the context's members. Nothing is written. ``stand_ins`` lists all
    of them, each with ``context``, ``service`` and ``address``.
    """
    marks = dict(plan.state.marks)
    accepted = sorted({refusal.id for refusal in refusals if refusal.acceptable})
    for context in plan.marked_after:
        recorded = marks.get(context, {})
        current = _make_entry(plan, context)
        services = _list_services(plan, context)
        marks[context] = {
            **current,
            **({} if context in plan.to_mark else recorded),
            # What existed when the context was first marked may be orphaned later.
            "databases": {**current["databases"], **recorded.get("databases", {})},
            "clusters": {**current["clusters"], **recorded.get("clusters", {})},
            "state": MarkState.MARKED if recorded.get("state") == MarkState.MARKED else MarkState.MARKING,
            "engine": method.name,
            "behind": method.reason if method.name == PATCH else "",
            "accepted": accepted or recorded.get("accepted", []),
            "stand_ins": [stand_in for stand_in in stand_ins if stand_in["service"] in services],
        }
    return marks


def _list_services(plan: FailoverPlan, context: str) -> set[str]:
    """Return the ``namespace/name`` of the Service of each member in a context."""
    databases = plan.health.databases.with_members_in(context)
    return {f"{each.namespace}/{each.get_service(pod)}" for each in databases for pod in each.members_in(context)}


def _make_entry(plan: FailoverPlan, context: str) -> dict[str, Any]:
    """Return a new entry for the record of marks: author, time, reason, evidence, and the context's databases."""
    health = plan.health
    verdict = health.verdicts.get(context)
    clusters = health.databases.clusters or {}
    return {
        "by": get_author(),
        "since": get_timestamp(),
        "run": plan.module.spec.run_id or str(get_run_id()),
        "purpose": plan.module.spec.purpose,
        "why": plan.module.spec.reason,
        "verdict": verdict.verdict if verdict else "",
        "witnesses": list(verdict.observations) if verdict else [],
        "evidence": hash_samples([sample["views"] for sample in health.samples]),
        "previous": plan.state.marked,
        "identity": plan.state.record.get(context, {}),
        # All Clusters in the context are listed separately, because "databases" does not include shards.
        "clusters": {name: clusters[name]["metadata"]["uid"] for name in plan.get_affected_clusters([context])},
        "databases": {
            database.key: _describe_database(plan, database, context)
            for database in health.databases.with_members_in(context)
        },
    }


def _describe_database(plan: FailoverPlan, database: Database, context: str) -> dict[str, Any]:
    """Describe a database for the record of marks: its Pods and volumes in a context, and its member list.

    The keys are ``pods`` and ``claims`` (names), ``members``, ``replicas``, and ``cluster`` with the ``uid`` and
    ``generation`` of the Cluster. The names are derived as KubeBlocks derives them, and are not read from the context.
    """
    databases = plan.health.databases
    pods = database.members_in(context)
    cluster = (databases.clusters or {}).get(f"{database.namespace}/{database.name}") or {"metadata": {}}
    return {
        "pods": pods,
        "claims": [f"{template}-{pod}" for pod in pods for template in get_volume_templates(databases, database)],
        "members": [dict(member) for member in plan.health.members.get(database.key, [])],
        "cluster": {key: cluster["metadata"].get(key) for key in ("uid", "generation")},
        "replicas": database.replicas,
    }
