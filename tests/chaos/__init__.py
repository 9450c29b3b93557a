"""Run "days" of random faults and playbooks on a lab, while a client writes to a database.

A day is a sequence of steps. The same seed gives the same steps.
"""

from pathlib import Path

ROWS = Path(__file__).parent / "rows.jsonl"
