# Private to this collection.
"""Define the finding, which is the one record for all that a check tells a person.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any

from . import catalog
from .commands import Command


class Severity(StrEnum):
    """Say how serious a finding is."""

    FAIL = "fail"  # it stops a run unless it is accepted, and makes status end with an error
    ACT = "act"  # status shows it among its first lines, and does not end with an error
    WARN = "warn"
    INFO = "info"  # it may be true for years


@dataclass(frozen=True)
class Finding:
    """Describe something that was observed, why it matters, and what to do about it.

    The texts are for people, and have no full stop at their ends. Code only looks at the other fields.
    """

    id: str  # one of those in catalog.py
    subject: str  # the context or the database (namespace/name) that the finding is about
    message: str
    impact: str = ""
    remediation: str = ""
    severity: Severity = Severity.FAIL
    # The command that the page and the JSON of status offer. One that deletes data is only named in ``remediation``,
    # together with its conditions.
    command: Command | None = None

    @property
    def acceptable(self) -> bool:
        """Return whether a person can accept this finding by its id.

        The result is also True for a kind of finding that stops no run, and False for an id that the catalog lacks.
        """
        return catalog.get_acceptance(self.id) != catalog.NEVER

    def as_dict(self) -> dict[str, Any]:
        """Return the fields of this finding as plain data, with ``acceptable`` and the whole ``text``."""
        return {
            "id": self.id,
            "subject": self.subject,
            "message": self.message,
            "impact": self.impact,
            "remediation": self.remediation,
            "severity": self.severity.value,
            "command": str(self.command) if self.command else None,
            "acceptable": self.acceptable,
            "text": str(self),
        }

    def __str__(self) -> str:
        if catalog.find_kind(self.id) in catalog.STATUS:  # nobody has to type these ids
            return f"{self.subject}: {self.advice}"
        return f"{self.subject}: {self.advice}. [{self.id}]"

    @property
    def advice(self) -> str:
        """Return the message, the impact and the remedy as one text, without the subject and the id."""
        text = self.message
        for sentence in filter(None, [self.impact[:1].upper() + self.impact[1:], self.remediation]):
            text += f" {sentence}" if text.endswith("?") else f". {sentence}"
        return text


def advise(
    finding_id: str, subject: str, message: str, command: Command, severity: Severity = Severity.WARN
) -> Finding:
    """Return a finding whose whole remedy is to run one command.

    The finding is a warning by default. It has ``command``, the remedy ``Run <command>``, and no impact.
    """
    return Finding(finding_id, subject, message, remediation=f"Run {command}", severity=severity, command=command)


def select_blocking(findings: Iterable[Finding], accept: Iterable[str]) -> list[Finding]:
    """Return the findings that stop a run: each failure whose id is not in ``accept``, or that nobody may accept."""
    accepted = set(accept)  # `accept` could be a string, which would match substrings
    failures = [each for each in findings if each.severity == Severity.FAIL]
    return [each for each in failures if not (each.acceptable and each.id in accepted)]


def join_findings(findings: Iterable[Finding]) -> list[Finding]:
    """Merge the findings that only differ in their subjects, and drop duplicates.

    The subject of a merged finding lists all of them, such as ``k8s-1, k8s-2``.
    """
    subjects: dict[Finding, list[str]] = {}
    for finding in dict.fromkeys(findings):
        subjects.setdefault(replace(finding, subject=""), []).append(finding.subject)
    return [replace(finding, subject=", ".join(names)) for finding, names in subjects.items()]
