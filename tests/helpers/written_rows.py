"""Clients of a PostgreSQL that record every acknowledged row, and what their records prove."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence
from itertools import combinations, pairwise, product
from pathlib import Path
from typing import Any, NamedTuple

from lab.build.postgresql import IMAGES

NAMESPACE = "postgresql"
LOCAL, POOL = "db.postgresql.svc:5432", "db.postgresql.svc:6432"
IMPATIENT = "db:5432"  # the same as LOCAL. The writer knows by this name that it is to cancel
CANCELLED = "CANCELLED: "  # begins the line of a row that was reported as written after that
WRITER_LABEL = "lab.invalid/writer"
WRITER_CA = "/ca/ca.pem"
CREATE_TABLE = "CREATE TABLE IF NOT EXISTS written (key text PRIMARY KEY)"
LIST_KEYS = "SELECT key FROM written"


class Row(NamedTuple):
    """``began`` and ``ended``: seconds since the epoch. All clusters have the same clock. ``failures``: the attempts
    through this address that have failed since its last row."""

    context: str
    address: str
    key: str
    began: float
    ended: float
    timeline: str
    server: str
    failures: int = 0


def make_writer(member: str, pause: float = 0.1, *, has_timeouts: bool = False) -> dict[str, Any]:
    """A Pod. It also writes directly to the member in its cluster, so that no proxy can hide a second primary.

    ``has_timeouts``: one more client cancels each commit that takes two seconds.
    """
    script = Path(__file__).with_name("postgresql_writer.py").read_text()
    password = {"name": "PGPASSWORD", "valueFrom": {"secretKeyRef": {"name": "db-passwords", "key": "postgres"}}}
    command = ["python3", "-uc", script, str(pause), LOCAL, POOL, f"{member}:5432"]
    if has_timeouts:
        command.append(IMPATIENT)
    verified = [{"name": "PGSSLMODE", "value": "verify-full"}, {"name": "PGSSLROOTCERT", "value": WRITER_CA}]
    container: dict[str, Any] = {"name": "writer", "image": IMAGES[0].reference, "command": command}
    container |= {"env": [password, *verified], "volumeMounts": [{"name": "ca", "mountPath": "/ca"}]}
    spec = {"containers": [container], "restartPolicy": "Never", "terminationGracePeriodSeconds": 0}
    spec |= {"volumes": [{"name": "ca", "configMap": {"name": "db-ca"}}], "tolerations": [{"operator": "Exists"}]}
    metadata = {"namespace": NAMESPACE, "name": "writer", "labels": {WRITER_LABEL: ""}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def parse_rows(context: str, log: str) -> list[Row]:
    """libpq itself prints what a server says while a connection is still being set up."""
    others = ("FATAL: ", "WARNING: ", "DETAIL: ", "HINT: ", CANCELLED)
    lines = [line for line in log.splitlines() if not line.startswith(others)]
    return [Row(context, *json.loads(line)) for line in lines]


def have_written(rows: Sequence[Row], contexts: Collection[str], since: float) -> bool:
    """Whether both proxies of each of these clusters have acknowledged a row that was sent after this time."""
    return {*product(contexts, (LOCAL, POOL))} <= {row[:2] for row in rows if row.began > since}


def find_longest_gap(rows: Sequence[Row], since: float, address: str = LOCAL) -> float:
    """Seconds between two rows that this address acknowledged, in the cluster where it is worst."""
    pairs = pairwise(row for row in rows if row.address == address)
    return max(other.ended - one.ended for one, other in pairs if one.context == other.context and other.ended > since)


def count_failures(rows: Sequence[Row], since: float, address: str) -> int:
    return sum(row.failures for row in rows if row.address == address and row.ended > since)


def find_missing_rows(rows: Sequence[Row], keys: str) -> set[str]:
    """``keys``: the primary's answer to LIST_KEYS, after the rows were read."""
    return {row.key for row in rows} - {*keys.split()}


def find_two_primaries(rows: Sequence[Row]) -> list[str]:
    """Servers that wrote on the same timeline, or accepted a row after a successor had acknowledged one."""
    primaries: dict[tuple[str, str], list[Row]] = {}
    for row in rows:
        primaries.setdefault((row.timeline, row.server), []).append(row)
    return [
        f"{earlier} and {later}"
        for earlier, later in combinations(sorted(primaries), 2)
        if earlier[0] == later[0]
        or max(row.began for row in primaries[earlier]) >= min(row.ended for row in primaries[later])
    ]


def check_written(rows: Sequence[Row], keys: str) -> None:
    lost, doubles = len(find_missing_rows(rows, keys)), find_two_primaries(rows)
    problems = [f"{lost} of {len(rows)} acknowledged rows are lost"] if lost else []
    problems += [f"two primaries: {each}" for each in doubles]
    assert not problems, "; ".join(problems)
