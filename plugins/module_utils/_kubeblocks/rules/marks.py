# Private to this collection.
"""Compare the record of marks with the contexts that the operator's arguments disable.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity


class MarkState(StrEnum):
    """Name how far the mark of a context has come."""

    MARKING = "marking"  # the mark is about to be written
    MARKED = "marked"  # the operator follows the mark
    UNMARKING = "unmarking"  # the mark is about to be removed


def check_marks(
    name: str,
    recorded: Mapping[str, Mapping[str, Any]],
    disabled: Mapping[str, Sequence[str]],
    names: Mapping[str, str],
) -> list[Finding]:
    """Return a finding that describes each mark, and a warning where the record of marks and the operator disagree.

    ``name`` is the name of the control plane. ``recorded`` maps each context to its entry in the record of marks.
    ``disabled`` maps each Deployment of the operator to the contexts that are disabled in it. ``names`` maps each
    context to its name in the inventory.
    """
    all_disabled = [context for names_of_one in disabled.values() for context in names_of_one]
    contexts = list(dict.fromkeys([*recorded, *all_disabled]))
    findings = [_report_active_mark(names.get(context, context), recorded.get(context, {})) for context in contexts]
    for context in contexts:
        informed = [deployment for deployment, marked in disabled.items() if context in marked]
        if context not in recorded:
            findings.append(_report_unrecorded_mark(name, context))
        elif disabled and not informed and recorded[context].get("state") == MarkState.MARKING:
            findings.append(_report_interrupted_mark(name, context))
        elif disabled and len(informed) < len(disabled):
            findings.append(
                _report_dropped_mark(
                    name, context, [deployment for deployment in disabled if deployment not in informed]
                )
            )
    return findings


def is_replaced(mark: Mapping[str, Any], recorded: Mapping[str, str] | None) -> bool:
    """Return whether the cluster that was marked is gone for good, so that its context belongs to a new cluster.

    A person confirms that by removing the old cluster from the record of contexts. ``mark`` is the context's entry in
    the record of marks, and ``recorded`` is its present entry in the record of contexts, or None. The result is True if
    that entry is missing or has another UID than the mark. It is False if the mark has no UID.
    """
    marked_uid = (mark.get("identity") or {}).get("uid")
    return bool(marked_uid) and (recorded or {}).get("uid") != marked_uid


def _report_active_mark(name: str, entry: Mapping[str, Any]) -> Finding:
    """Return the finding that says since when, by whom and why a context is marked."""
    words = [f"since {entry['since']}"] if entry.get("since") else []
    author = entry.get("by", "")
    words += [f"by {author}"] if author else []
    words += [f"for {entry['purpose']}"] if entry.get("purpose") else []
    words += [f"({entry.get('why') or 'no failover_reason was given'})"] if author else []
    return Finding(
        "mark.active",
        name,
        " ".join(["it has been marked as unavailable", *words]),
        "the operator and site skip it",
        "When the cluster is permanently back, run failback",
        severity=Severity.INFO,
        command=commands.FAILBACK,
    )


def _report_interrupted_mark(name: str, context: str) -> Finding:
    """Return the warning that a failover was interrupted before it gave the mark to the operator."""
    return Finding(
        "mark.interrupted",
        name,
        f"a failover of context {context} was interrupted before it changed the operator",
        "site does not complete it, and the operator cannot start while this context is dead",
        f"Run failover again, or failback with -e failover_names={context} if the cluster is alive",
        severity=Severity.WARN,
        command=commands.FAILOVER,
    )


def _report_dropped_mark(name: str, context: str, deployments: Sequence[str]) -> Finding:
    """Return the warning that these Deployments of the operator lack a mark that is recorded."""
    return Finding(
        "mark.dropped",
        name,
        f"context {context} is recorded as marked, but the mark is missing in {' and '.join(deployments)}",
        "somebody ran Helm without the mark, and the operator cannot start while this context is dead",
        "Run site or failover to restore the mark, or failback if the cluster is alive",
        severity=Severity.WARN,
        command=commands.SITE,
    )


def _report_unrecorded_mark(name: str, context: str) -> Finding:
    """Return the warning that the operator has a mark that the record of marks lacks."""
    return Finding(
        "mark.unrecorded",
        name,
        f"context {context} is marked, but there is no record of the mark",
        "without a record it is unknown which members were there, and changes to their databases are not prevented",
        f"Run failover with -e failover_names={context} to record the mark, or failback to remove it",
        severity=Severity.WARN,
    )
