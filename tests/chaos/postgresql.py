"""What a day does and checks in addition, if its lab has a PostgreSQL."""

from __future__ import annotations

from chaos.plan import CUT, DELETE_POD, DRAIN, FREEZE, State, Step
from fault_matrix.kinds import INTACT
from fault_matrix.rows import Row
from helpers import postgresql, written_rows
from lab.settings import Lab


def put_primary_in_the_way(lab: Lab, state: State, step: Step) -> None:
    """It would otherwise soon be in the cluster that never has a fault, and stay there."""
    if step.action in (CUT, FREEZE, DRAIN, DELETE_POD) and step.context in state.complete:
        postgresql.move_leader(lab, step.context)


def check(lab: Lab, state: State) -> None:
    """Raises AssertionError unless all working clusters write, and all of their rows are there."""
    postgresql.await_writes(lab, state.responding)
    rows = postgresql.read_rows(lab, state.responding)
    written_rows.check_written(rows, postgresql.list_keys(lab))


def count_rows(lab: Lab) -> Row:
    """At the end of a day. Raises AssertionError if a member does not work."""
    postgresql.await_leader(lab)
    rows = postgresql.read_rows(lab)
    return {
        "acknowledged": len(rows),
        "lost": len(postgresql.find_lost_rows(lab, rows)),
        "write_gap": round(written_rows.find_longest_gap([row for row in rows if row.context == INTACT], 0), 2),
    }
