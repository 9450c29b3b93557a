# Private to this collection.
"""Compute the metrics that the guard serves to Prometheus.

They describe all three members as this guard hears them, and this member's volume, backups and certificates. So each
cluster alone can tell that another cluster is gone. docs/reference/metrics.md lists the metrics.
"""

from __future__ import annotations

import json
import math
import re
import shutil
import ssl
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

from . import places, tls
from .election import health
from .election.election import STANDBYS, State, is_winner

CONTENT_TYPE = "text/plain; version=0.0.4"
Sample = tuple[str, float]  # its name with its labels, and its value
# The two times in a certificate, in DER. Python only decodes certificates that it has verified.
_VALIDITY = re.compile(rb"\x30[\x1e\x20\x22](?:\x17\x0d\d{12}|\x18\x0f\d{14})Z(?:\x17\x0d|\x18\x0f)(\d{12}|\d{14})Z")
_AGES = {"base": "base_backup", "wal": "archived_wal", "tested": "restore_test"}


def describe_archiving() -> dict[str, Any]:
    """Return the state of this member's backups and WAL archiving, from the notes that its programs leave.

    ``ages`` has the seconds, by the clock of this Pod, since the last base backup (``base``), archived WAL file
    (``wal``), restore test (``tested``) and listing of the archive (``survey``), and the age of the oldest WAL file
    that is not archived yet (``waiting``). ``has_hole`` is from the last listing. ``archive-error`` and
    ``backup-error`` say why the last attempts have failed, and ``dropped`` names a WAL file that was given up. Keys for
    which nothing is known are missing.
    """
    times = dict[str, float]()
    notes = dict[str, Any]()
    with suppress(OSError):
        survey = json.loads(places.SURVEY.read_text())
        times = {name: seconds for name, seconds in survey["times"].items() if seconds}
        times["survey"] = places.SURVEY.stat().st_mtime
        notes["has_hole"] = survey["has_hole"]
    with suppress(OSError):
        times["wal"] = max(times.get("wal", 0), places.ARCHIVED.stat().st_mtime)
    for path in places.ARCHIVE_STATUS.glob("*.ready"):
        with suppress(OSError):  # it has just been archived
            times["waiting"] = min(times.get("waiting", time.time()), path.stat().st_mtime)
    for path in (places.ARCHIVE_ERROR, places.BACKUP_ERROR, places.DROPPED):
        with suppress(OSError):
            notes[path.name] = path.read_text()
    return {**notes, "ages": {name: time.time() - seconds for name, seconds in times.items()}}


def measure_members(own: State, others: Sequence[State]) -> Iterator[Sample]:
    """Yield the metrics of the database: whether it can write, which members work, and their waits and lags.

    Each metric is a pair of its name with its labels, and its value. ``others`` are the states of the members that this
    guard hears, and a member that is not heard counts as not working. The waits, in seconds, and the lags, in bytes,
    are left out if there is no elected primary.
    """
    primary = max(filter(is_winner, [own, *others]), key=lambda each: each.number, default=None)
    standbys = [each for each in (own, *others) if each.role in STANDBYS]
    streaming = [each for each in standbys if primary and each.is_serving and each.number == primary.number]
    working = [each.name for each in (primary, *streaming) if each]
    yield "writable", bool(primary and health.is_writable(primary) and streaming)
    for name in places.list_siblings(own.name):
        yield f'member_working{{member="{name}"}}', name in working
    if primary:
        yield "commit_wait_seconds", primary.progress.waiting
        yield "wal_stall_seconds", primary.progress.stalled
        for each in standbys:
            yield f'member_lag_bytes{{member="{each.name}"}}', max(0, primary.position.lsn - each.position.lsn)


def parse_expiry(certificate: str) -> float:
    """Return when a certificate in PEM expires, in seconds since the epoch."""
    digits = _VALIDITY.findall(ssl.PEM_cert_to_DER_cert(certificate))[0].decode()
    return datetime.strptime(f"20{digits}Z"[-15:], "%Y%m%d%H%M%S%z").timestamp()


def measure_container(*, has_backups: bool) -> Iterator[Sample]:
    """Yield the metrics of this member's volume, its certificates and, if it has backups, its archive.

    Each metric is a pair of its name and its value, in bytes or seconds. An age that is unknown is left out, but the
    age of the base backup is infinite if the archive was listed and has none. Raises OSError while a Secret is being
    replaced.
    """
    space = shutil.disk_usage(places.VOLUME)
    yield "volume_free_bytes", space.free
    yield "volume_size_bytes", space.used + space.free
    yield "certificate_remaining_seconds", min(map(parse_expiry, tls.read_all_certificates())) - time.time()
    if has_backups:
        archiving = describe_archiving()
        ages = ({"base": math.inf} if "survey" in archiving["ages"] else {}) | archiving["ages"]
        yield "wal_waiting_seconds", ages.get("waiting", 0)
        yield "archive_has_hole", bool(archiving.get("has_hole") or places.DROPPED.name in archiving)
        yield from ((f"{name}_age_seconds", ages[key]) for key, name in _AGES.items() if key in ages)


def format_samples(samples: Sequence[Sample]) -> str:
    """Return the samples in the text format of Prometheus, with ``kubeblocks_postgresql_`` before each name."""
    return "".join(f"kubeblocks_postgresql_{name} {float(value)}\n" for name, value in samples)
