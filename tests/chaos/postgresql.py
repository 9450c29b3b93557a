"""Add the actions and checks that a day has if its lab has a PostgreSQL."""

from chaos.plan import CUT, DELETE_POD, DRAIN, FREEZE, State, Step
from fault_matrix.kinds import INTACT
from fault_matrix.rows import Row
from helpers import postgresql, written_rows
from lab.settings import Lab


def put_primary_in_the_way(lab: Lab, state: State, step: Step) -> None:
    """Move the primary into the cluster that this step will break, if that cluster is healthy and not marked.

    Otherwise the primary would soon be in the cluster that never has a fault, and stay there.
    """
    if step.action in (CUT, FREEZE, DRAIN, DELETE_POD) and step.context in state.complete:
        postgresql.move_leader(lab, step.context)


def check(lab: Lab, state: State) -> None:
    """Raise AssertionError unless all working clusters write to PostgreSQL, and none of their rows is lost.

    Also raises AssertionError if the rows show two primaries at the same time.
    """
    postgresql.await_writes(lab, state.responding)
    rows = postgresql.read_rows(lab, state.responding)
    written_rows.check_written(rows, postgresql.list_keys(lab))


def count_rows(lab: Lab) -> Row:
    """Return the numbers of ``acknowledged`` and ``lost`` rows of PostgreSQL at the end of a day.

    The key ``write_gap`` has the most seconds between two rows in the cluster that never has a fault. Raises
    AssertionError if a member does not work.
    """
    postgresql.await_leader(lab)
    rows = postgresql.read_rows(lab)
    return {
        "acknowledged": len(rows),
        "lost": len(postgresql.find_lost_rows(lab, rows)),
        "write_gap": round(written_rows.find_longest_gap([row for row in rows if row.context == INTACT], 0), 2),
    }
