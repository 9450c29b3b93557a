"""Test the table that shows the days of ``make chaos``."""

from typing import Any

from chaos import ROWS, table
from fault_matrix import rows
from fault_matrix.table import PAGE


def make_day(**changed: Any) -> rows.Row:
    """Return the row of a day without problems, with these changes."""
    steps = [{"step": step, "seconds": 1.0} for step in ("cut k8s-3", "failover twice", "heal k8s-3", "failback")]
    return {
        "date": "2026-01-02",
        "commit": "aaaa",
        "versions": {"etcd": "3.6.5"},
        "machine": "x86_64, 2 cores, 24 GB",
        "load": 1.4,
        "seed": 5,
        "number": 2,
        "steps": steps,
        "acknowledged": 900,
        "lost": 0,
        "write_gap": 2.14,
        "duration": 290.0,
        "problem": "",
        "cause": "",
        **changed,
    }


def test_line_of_a_day() -> None:
    """Check that the line of a day leaves out the last steps, which only restore the initial state."""
    text = table.format_table([make_day()])
    assert text.endswith("| 5 | cut k8s-3, failover twice | 5 | 2.1 s | 900, 0 | as in the beginning |")


def test_day_with_postgresql_shows_its_figures() -> None:
    days = [make_day(), make_day(postgresql={"acknowledged": 70, "lost": 1, "write_gap": 4.5})]
    assert table.format_table(table.select_days(days, has_postgresql=True)).count("| 4.5 s | 70, 1 |") == 1
    assert table.select_days(days, has_postgresql=False) == days[:1]


def test_failed_day() -> None:
    days = [make_day(problem="heal: no"), make_day(problem="heal: no", cause="fixed")]
    lines = table.format_table(days).splitlines()
    assert [line.rpartition("0 | ")[2] for line in lines[-2:]] == ["failed: not examined yet |", "failed: fixed |"]


def test_page_has_the_current_days() -> None:
    page = PAGE.read_text()
    assert page == table.replace_table(page, rows.read(ROWS))
