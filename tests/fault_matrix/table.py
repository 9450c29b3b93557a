"""Make the tables of the fault matrix in docs/reference/fault-tables.md from the measured rows.

The functions are pure, except for ``update``.
"""

import statistics
import textwrap
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path

from fault_matrix import ROOT
from fault_matrix.kinds import DEFAULT, FALSE_VERDICTS, KINDS, POSTGRESQL_KINDS, SHORT, Kind
from fault_matrix.rows import FAULT, POSTGRESQL, VERDICT, Row, get_percentile

PAGE = ROOT / "docs" / "reference" / "fault-tables.md"
BEGIN, END = "<!-- rows: made by make fault-matrix -->", "<!-- end of rows -->"
POSTGRESQL_BEGIN, POSTGRESQL_END = "<!-- PostgreSQL: made by make fault-matrix -->", "<!-- end of PostgreSQL -->"
_NONE = "-"


def replace_tables(text: str, rows: Sequence[Row]) -> str:
    """Return the text of the page with new tables for etcd and for PostgreSQL, made from these rows."""
    text = replace_section(text, BEGIN, END, format_tables([row for row in rows if row["kind"] != POSTGRESQL]))
    section = format_postgresql([row for row in rows if row["kind"] == POSTGRESQL])
    return replace_section(text, POSTGRESQL_BEGIN, POSTGRESQL_END, section)


def replace_section(text: str, begin: str, end: str, section: str) -> str:
    """Return the text with ``section`` in place of whatever stands between the markers ``begin`` and ``end``."""
    before, rest = text.split(begin)
    return f"{before}{begin}\n\n{section}\n\n{end}{rest.split(end)[1]}"


def format_tables(rows: Sequence[Row]) -> str:
    """Return the Markdown for etcd's rows: their origin, the table of faults, and the table of false verdicts."""
    if not rows:
        return "Nothing was measured yet."
    faults, verdicts = ([row for row in rows if row["kind"] == kind] for kind in (FAULT, VERDICT))
    return "\n\n".join([describe_origin(rows), _format_faults(faults), _format_verdicts(verdicts)])


def format_postgresql(rows: Sequence[Row]) -> str:
    """Return the Markdown for PostgreSQL's rows: their origin, and a table with a line for each measured fault."""
    if not rows:
        return "Nothing was measured yet."
    header = (
        "fault",
        "verdict",
        "what `failover` did",
        "new primaries",
        "write gap",
        "acknowledged, lost",
        "well again",
        "after the repair",
    )
    by_kind = {kind: [row for row in rows if row["fault"] == kind.name] for kind in POSTGRESQL_KINDS}
    lines = [_format_postgresql_fault(kind, matching) for kind, matching in by_kind.items() if matching]
    return f"{describe_origin(rows)}\n\n{format_markdown([header, *lines])}"


def _format_postgresql_fault(kind: Kind, rows: Sequence[Row]) -> Sequence[str]:
    return (
        f"**{kind.name}**: {kind.description}",
        _count_values(row["verdict"] for row in rows),
        _count_values("; ".join(row["actions"]) for row in rows),
        ", ".join(str(row["primaries"] - 1) for row in rows),
        ", ".join(f"{row['write_gap']:.1f} s" for row in rows),
        _format_writes(rows),
        _format_median([row["recovery"] for row in rows]),
        _count_values(row["state"] for row in rows),
    )


def _format_writes(rows: Sequence[Row]) -> str:
    return f"{sum(row['acknowledged'] for row in rows)}, {sum(row['lost'] for row in rows)}"


def describe_origin(rows: Sequence[Row]) -> str:
    """Return a paragraph that gives the number of these rows and their dates, commits, machines and versions.

    Dates, commits and the load are given as ranges. There must be at least one row.
    """
    dates = [row["date"] for row in rows]
    commits = list(dict.fromkeys(row["commit"] for row in rows))
    first, last = min(dates), max(dates)
    period = first if first == last else f"{first} to {last}"
    commit_range = f"commit {commits[0]}" if len(commits) == 1 else f"commits {commits[0]} to {commits[-1]}"
    machines = ", and ".join(dict.fromkeys(row["machine"] for row in rows))
    versions = "; ".join(dict.fromkeys(_describe_versions(row) for row in rows))
    loads = [row["load"] for row in rows]
    load = f"load {min(loads):.0f} to {max(loads):.0f} at the end of a row"
    count = "1 row" if len(rows) == 1 else f"{len(rows)} rows"
    paragraph = f"{count}. {period}, {commit_range}. {machines}, {load}. {versions}."
    return textwrap.fill(paragraph, 120, break_on_hyphens=False)


def _describe_versions(row: Row) -> str:
    return ", ".join(f"{name} {version}" for name, version in row["versions"].items())


def _format_faults(rows: Sequence[Row]) -> str:
    header = (
        "fault",
        f"rows ({SHORT:.0f} s + {DEFAULT:.0f} s)",
        "verdict",
        "what the playbooks did",
        "leader",
        "change observed, served",
        "write gap p50 / p95 / max",
        "acknowledged, lost",
        "well again",
        "after the repair",
    )
    lines = [_format_fault(kind, [row for row in rows if row["fault"] == kind.name]) for kind in KINDS]
    return format_markdown([header, *lines])


def _format_fault(kind: Kind, rows: Sequence[Row]) -> Sequence[str]:
    counts = Counter(row["window"] for row in rows)
    name = f"**{kind.name}**: {kind.description}"
    if not rows:
        return (name, "0", *[_NONE] * 8)
    return (
        name,
        f"{counts[SHORT]} + {counts[DEFAULT]}",
        _count_values(row["verdict"] for row in rows),
        _count_values("; ".join(row["actions"]) for row in rows),
        _format_median([row["seconds"].get("leader") for row in rows]),
        _format_medians([row["observed"] for row in rows], [row["served"] for row in rows]),
        _format_percentiles([row["write_gap"] for row in rows]),
        _format_writes(rows),
        _format_median([row["recovery"] for row in rows]),
        _count_values(row["state"] for row in rows),
    )


def _count_values(values: Iterable[str]) -> str:
    """Return a text that lists each value once, with its count if there are different values."""
    counts = Counter(values)
    return " / ".join(f"{value} ({count})" if len(counts) > 1 else value for value, count in counts.most_common())


def _format_median(values: Sequence[float | None]) -> str:
    known = [value for value in values if value is not None]
    return f"{statistics.median(known):.0f} s" if known else _NONE


def _format_medians(first: Sequence[float | None], second: Sequence[float | None]) -> str:
    medians = _format_median(first), _format_median(second)
    return _NONE if set(medians) == {_NONE} else ", ".join(medians)


def _format_percentiles(values: Sequence[float | None]) -> str:
    known = [value for value in values if value is not None]
    return " / ".join(f"{get_percentile(known, share):.1f}" for share in (0.5, 0.95, 1)) + " s" if known else _NONE


def _format_verdicts(rows: Sequence[Row]) -> str:
    header = ("fault", "false verdicts", "times", "verdicts on all contexts", "false")
    lines = []
    for fault, false_verdicts in FALSE_VERDICTS.items():
        matching = [row for row in rows if row["fault"] == fault]
        counts = Counter(verdict for row in matching for verdict in row["verdicts"].values())
        false_count = sum(counts[verdict] for verdict in false_verdicts)
        verdicts = ", ".join(f"{verdict} {count}" for verdict, count in counts.most_common()) or _NONE
        cells = (" or ".join(false_verdicts), str(len(matching)), verdicts, str(false_count) if matching else _NONE)
        lines.append((fault, *cells))
    return format_markdown([header, *lines])


def format_markdown(lines: Sequence[Sequence[str]]) -> str:
    """Return a Markdown table of these lines of cells, of which the first line is the header."""
    rows = [f"| {' | '.join(' '.join(cell.split()).replace('|', '/') for cell in line)} |" for line in lines]
    return "\n".join([rows[0], "|" + "---|" * len(lines[0]), *rows[1:]])


def update(rows: Sequence[Row], page: Path = PAGE) -> None:
    """Rewrite the tables of the fault matrix in the file of the page from these rows."""
    page.write_text(replace_tables(page.read_text(), rows))
