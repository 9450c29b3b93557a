# Private to this collection.
"""Format the result of preflight as lines of text.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._findings.finding import Finding, Severity


def list_skipped_vantages(vantages: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return a line ``<host>: not checked from inside: <reason>`` for each cluster whose network was not tested.

    ``vantages`` maps each host to the result of its test, and only the ``method`` ``not_checked`` counts. A cluster
    whose Pod was tried and gave no answer gets no line.
    """
    return [
        f"{name}: not checked from inside: {vantage['reason']}"
        for name, vantage in vantages.items()
        if vantage["method"] == "not_checked"
    ]


def format_findings(findings: Sequence[Finding], blocking_findings: Sequence[Finding]) -> list[str]:
    """Return the lines of a table with the severity, subject, id and message of each finding.

    A failure that is not among ``blocking_findings`` is shown as ``accepted``. The table has no header. Without
    findings, the only line is ``preflight: no findings``.
    """
    if not findings:
        return ["preflight: no findings"]
    rows = [
        (
            "accepted" if finding.severity == Severity.FAIL and finding not in blocking_findings else finding.severity,
            finding.subject,
            finding.id,
            finding.message,
        )
        for finding in findings
    ]
    widths = [max(len(row[column]) for row in rows) for column in range(3)]
    return [
        "  ".join([*(cell.ljust(width) for cell, width in zip(row[:3], widths, strict=True)), row[3]]).rstrip()
        for row in rows
    ]
