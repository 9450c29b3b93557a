"""Make the tables of days in docs/reference/fault-tables.md.

The functions are pure, except for ``update``.
"""

from collections.abc import Sequence
from pathlib import Path

from fault_matrix.rows import Row
from fault_matrix.table import PAGE, describe_origin, format_markdown, replace_section

BEGIN, END = "<!-- days: made by make chaos -->", "<!-- end of days -->"
POSTGRESQL_BEGIN, POSTGRESQL_END = "<!-- days of PostgreSQL: made by make chaos -->", "<!-- end of these days -->"
_HEADER = ("seed", "steps", "minutes", "longest write gap", "writes acknowledged, lost", "result")


def replace_table(text: str, rows: Sequence[Row]) -> str:
    """Return the text of the page with new tables for these days: one without and one with a PostgreSQL."""
    text = replace_section(text, BEGIN, END, format_table(select_days(rows, has_postgresql=False)))
    return replace_section(text, POSTGRESQL_BEGIN, POSTGRESQL_END, format_table(select_days(rows, has_postgresql=True)))


def select_days(rows: Sequence[Row], *, has_postgresql: bool) -> list[Row]:
    """Return the rows of the days that ran on a lab with a PostgreSQL, or of those that ran without one."""
    return [row for row in rows if ("postgresql" in row) == has_postgresql]


def format_table(rows: Sequence[Row]) -> str:
    """Return a Markdown table with a line for each day, after a paragraph that says when and where they ran."""
    if not rows:
        return "No day was run yet."
    return f"{describe_origin(rows)}\n\n{format_markdown([_HEADER, *map(_format_day, rows)])}"


def _format_day(row: Row) -> Sequence[str]:
    steps = [entry["step"] for entry in row["steps"][: row["number"]]]
    writes = row.get("postgresql", row)  # empty if such a day has failed
    return (
        str(row["seed"]),
        ", ".join(steps),
        f"{row['duration'] / 60:.0f}",
        f"{writes['write_gap']:.1f} s" if writes else "-",
        f"{writes['acknowledged']}, {writes['lost']}" if writes else "-",
        f"failed: {row['cause'] or 'not examined yet'}" if row["problem"] else "as in the beginning",
    )


def update(rows: Sequence[Row], page: Path = PAGE) -> None:
    """Rewrite the tables of days in the file of the page from these rows."""
    page.write_text(replace_table(page.read_text(), rows))
