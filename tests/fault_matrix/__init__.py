"""Measure the fault matrix: break a lab in many ways while a client writes to a database, and note the results."""

from pathlib import Path

ROOT = Path(__file__).parent.parent.parent
