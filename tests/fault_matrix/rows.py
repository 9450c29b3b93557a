"""Read and write the measured rows of the fault matrix, which a file holds as one JSON object per line.

Each row names the commit that it was measured with. A change of the rules for verdicts or marks must remove the rows of
the affected faults in the same commit.
"""

import json
import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from fault_matrix import ROOT

ROWS = ROOT / "tests" / "fault_matrix" / "rows.jsonl"
FAULT, VERDICT, POSTGRESQL = "fault", "verdict", "postgresql"  # kinds of rows

HEALTHY = "healthy"  # the beginning of the state of a lab that has recovered
Row = dict[str, Any]


def read(path: Path = ROWS) -> list[Row]:
    """Return the measured rows in a file with one JSON object per line, or an empty list if there is no file."""
    return [json.loads(line) for line in path.read_text().splitlines() if line] if path.exists() else []


def append(row: Row, path: Path = ROWS) -> None:
    """Append a measured row to the file, as one line of JSON."""
    with path.open("a") as file:
        file.write(json.dumps(row, ensure_ascii=False) + "\n")


def find_failure(row: Row) -> str:
    """Return why a measured row must end the run with an error, or "" if it need not.

    The reasons are a lost write that had been acknowledged, and a lab that has not become healthy again.
    """
    if row["kind"] == VERDICT:
        return ""
    if row["lost"]:
        return f"{row['lost']} acknowledged writes were lost after {row['fault']}"
    return "" if row["state"].startswith(HEALTHY) else f"the lab is not healthy after {row['fault']}: {row['state']}"


def list_missing(
    rows: Iterable[Row], required: Mapping[tuple[str, float], int], kind: str = FAULT
) -> list[tuple[str, float]]:
    """Return a pair of fault name and window for each row of this kind that must still be measured.

    ``required`` has the number of rows for each such pair. The pairs with the fewest rows come first.
    """
    existing = Counter((row["fault"], row["window"]) for row in rows if row["kind"] == kind)
    missing = [(number, key) for key, count in required.items() for number in range(existing[key], count)]
    return [key for _, key in sorted(missing, key=lambda entry: entry[0])]


def get_percentile(values: Sequence[float], share: float) -> float:
    """Return the smallest of the values that at least this share (0 to 1) of all values does not exceed."""
    ordered = sorted(values)
    return ordered[max(0, math.ceil(share * len(ordered)) - 1)]
