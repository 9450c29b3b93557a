"""Make writers that log every row that a PostgreSQL acknowledges, and check what their logs prove."""

import json
from collections.abc import Collection, Sequence
from itertools import combinations, pairwise, product
from pathlib import Path
from typing import Any, NamedTuple

from lab.build.postgresql import IMAGES

NAMESPACE = "postgresql"
LOCAL, POOL = "db.postgresql.svc:5432", "db.postgresql.svc:6432"
IMPATIENT = "db:5432"  # the same Service as LOCAL. Through this name, the writer cancels slow commits
CANCELLED = "CANCELLED: "  # begins the line of a row that was reported as written although it was cancelled
WRITER_LABEL = "lab.invalid/writer"
WRITER_CA = "/ca/ca.pem"
CREATE_TABLE = "CREATE TABLE IF NOT EXISTS written (key text PRIMARY KEY)"
LIST_KEYS = "SELECT key FROM written"


class Row(NamedTuple):
    """Describe one row that a server has acknowledged to a writer."""

    context: str
    address: str
    key: str
    began: float  # when the attempt began, in seconds since the epoch. All clusters have the same clock
    ended: float  # when the row was acknowledged
    timeline: str  # eight hexadecimal digits, as in the name of a WAL file
    server: str  # the IP address of the member that has acknowledged the row
    failures: int = 0  # the attempts through this address that have failed since its last row


def make_writer(member: str, pause: float = 0.1, *, has_timeouts: bool = False) -> dict[str, Any]:
    """Return the manifest of a Pod that writes rows through the ports 5432 and 6432 of its cluster's proxies.

    The Pod also writes directly to ``member``, the member in its cluster, so that no proxy can hide a second primary.
    ``pause`` is the seconds between two rows. With ``has_timeouts``, one more client cancels each commit that takes two
    seconds.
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
    """Return the acknowledged rows in the log of the writer in this cluster, without the cancelled rows.

    Messages of servers are skipped: libpq itself prints what a server says while a connection is still being set up.
    """
    others = ("FATAL: ", "WARNING: ", "DETAIL: ", "HINT: ", CANCELLED)
    lines = [line for line in log.splitlines() if not line.startswith(others)]
    return [Row(context, *json.loads(line)) for line in lines]


def have_written(rows: Sequence[Row], contexts: Collection[str], since: float) -> bool:
    """Return whether the ports 5432 and 6432 of each of these clusters acknowledged a row sent after ``since``."""
    return {*product(contexts, (LOCAL, POOL))} <= {row[:2] for row in rows if row.began > since}


def find_longest_gap(rows: Sequence[Row], since: float, address: str = LOCAL) -> float:
    """Return the most seconds between two rows that this address acknowledged in any one cluster.

    Only the gaps that end after ``since`` count. Raises ValueError if there is no such pair of rows.
    """
    pairs = pairwise(row for row in rows if row.address == address)
    return max(other.ended - one.ended for one, other in pairs if one.context == other.context and other.ended > since)


def count_failures(rows: Sequence[Row], since: float, address: str) -> int:
    """Return how many attempts through this address failed before the rows acknowledged after ``since``.

    Failures after a writer's last acknowledged row are not known, and do not count.
    """
    return sum(row.failures for row in rows if row.address == address and row.ended > since)


def find_missing_rows(rows: Sequence[Row], keys: str) -> set[str]:
    """Return the keys of the acknowledged rows that are not in ``keys``.

    ``keys`` is the primary's answer to ``LIST_KEYS``, and must have been read after the rows.
    """
    return {row.key for row in rows} - {*keys.split()}


def find_two_primaries(rows: Sequence[Row]) -> list[str]:
    """Return a line for each pair of servers that were primaries at the same time, according to these rows.

    That is so if both wrote on the same timeline, or if one accepted a row that was sent after its successor had
    acknowledged a row. Each line names the timeline and the address of both servers.
    """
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
    """Fail if an acknowledged row is not in ``keys``, or if the rows show two primaries at the same time.

    ``keys`` is a member's answer to ``LIST_KEYS``, and must have been read after the rows.
    """
    lost, doubles = len(find_missing_rows(rows, keys)), find_two_primaries(rows)
    problems = [f"{lost} of {len(rows)} acknowledged rows are lost"] if lost else []
    problems += [f"two primaries: {each}" for each in doubles]
    assert not problems, "; ".join(problems)
