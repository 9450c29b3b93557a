# Private to this collection.
"""Evaluate the answers of the mesh's connectivity test, and format them as a table or as JUnit XML.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from xml.etree import ElementTree

from ..._report import format_table
from ..connectivity_pod import ALL_CLUSTERS, NOT_TRIED

# Check → its title, and the unit of its value.
CHECKS = {
    "dns": ("name of its Service", ""),
    "pod": ("Pod to Pod", ""),
    "service": ("Service of one Pod", ""),
    "packet": ("packet of full size", "bytes"),
    "round_trip": ("round trip", "ms"),
    "throughput": ("throughput", "Mbit/s"),
    "global": ("Service of all Pods", "clusters"),
}


@dataclass(frozen=True)
class Result:
    """Describe the outcome of one check from a source cluster to a target."""

    source: str
    target: str
    check: str
    ok: bool
    value: float | None  # in the unit of the check, or None if nothing was measured
    reason: str

    def __str__(self) -> str:
        return f"{self.source} -> {self.target}: {CHECKS[self.check][0]}: {self.reason}"


def make_results(asked: Mapping[str, Sequence[Mapping[str, Any]]], answers: Mapping[str, Any]) -> list[Result]:
    """Pair the questions of each cluster with its answers, and return a Result for every question.

    ``asked`` maps each source cluster to its questions. ``answers`` maps it to the answers in the same order, or to a
    text that says why there are none. If any answer of a cluster is missing, all its questions count as failed.
    """
    results = []
    for source, questions in asked.items():
        replies = answers.get(source, "it was not queried")
        if not isinstance(replies, list) or len(replies) != len(questions):
            reason = replies if isinstance(replies, str) else "it did not answer every question"
            replies = [{"ok": False, "value": None, "reason": reason} for _question in questions]
        results += [
            Result(source, question["target"], question["check"], answer["ok"], answer["value"], answer["reason"])
            for question, answer in zip(questions, replies, strict=True)
        ]
    return results


def format_results(results: Sequence[Result]) -> list[str]:
    """Return the lines of a table with a row for each source and a column for each target, and then the failures."""
    sources = sorted({result.source for result in results})
    targets = (*sources, ALL_CLUSTERS)
    rows = [("CONNECTIVITY", *targets)]
    for source in sources:
        own = [result for result in results if result.source == source]
        rows.append((source, *(_format_cell([each for each in own if each.target == target]) for target in targets)))
    return format_table(rows) + list_failures(results)


def list_failures(results: Sequence[Result]) -> list[str]:
    """Return a line of text for each failed check, except for those that were skipped.

    A line is ``source -> target: check: reason``. If all checks of a source have failed for the same reason, as when it
    could not be queried, the source gets only the line ``source: reason``.
    """
    lines = list[str]()
    for source in sorted({result.source for result in results}):
        own = [result for result in results if result.source == source]
        reasons = {"" if result.ok else result.reason for result in own}
        is_unreachable = len(own) > 1 and len(reasons) == 1 and "" not in reasons
        failed = [result for result in own if not result.ok and result.reason != NOT_TRIED]
        lines += [f"{source}: {own[0].reason}"] if is_unreachable else map(str, failed)
    return lines


def _format_cell(results: Sequence[Result]) -> str:
    """Return the table cell for one source and target: the measured values, ``FAILED``, or ``-`` without checks.

    One failed check makes it ``FAILED``. The values have their units, as in ``1500 bytes, 0.4 ms``.
    """
    if not results:
        return "-"
    if not all(result.ok for result in results):
        return "FAILED"
    return ", ".join(f"{result.value:g} {CHECKS[result.check][1]}" for result in results if result.value is not None)


def render_junit(results: Sequence[Result]) -> str:
    """Return the results as JUnit XML, with a test case for each check in the class ``source -> target``."""
    failed = sum(1 for result in results if not result.ok)
    suite = ElementTree.Element(
        "testsuite", name="mesh_connectivity", tests=str(len(results)), failures=str(failed), errors="0"
    )
    for result in results:
        name, unit = CHECKS[result.check]
        case = ElementTree.SubElement(suite, "testcase", classname=f"{result.source} -> {result.target}", name=name)
        if not result.ok:
            ElementTree.SubElement(case, "failure", message=result.reason)
        elif result.value is not None:
            ElementTree.SubElement(case, "system-out").text = f"{result.value:g} {unit}"
    ElementTree.indent(suite)
    return ElementTree.tostring(suite, encoding="unicode", xml_declaration=True) + "\n"
