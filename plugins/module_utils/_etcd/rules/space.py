# Private to this collection.
"""Check how much of its quota an etcd uses, and plan its defragmentation.

An etcd that has reached its quota accepts no more writes. The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from ..._findings import commands
from ..._findings.finding import Finding, Severity
from ..._kubeblocks.rules.members import MemberSample
from ..._report import format_size
from .member_status import MemberStatus

_METRIC = re.compile(r"^etcd_(mvcc_db_total_size_in_bytes|server_quota_backend_bytes) (\S+)$", re.MULTILINE)
_WARN_FROM = 0.8  # part of the quota
_LOG_FILE = 2**26  # etcd writes the next file of its log in advance


def parse_space(text: str) -> tuple[int, int]:
    """Return the size of the database and its quota in bytes from a member's metrics, with 0 if unknown."""
    values = {name: int(float(value)) for name, value in _METRIC.findall(text.replace("\r", ""))}
    return values.get("mvcc_db_total_size_in_bytes", 0), values.get("server_quota_backend_bytes", 0)


def find_space_problems(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a warning for each member of the etcd ``key`` whose database uses at least 80 % of its quota.

    Each warning is a Finding. Members whose size or quota is unknown are skipped.
    """
    findings = []
    for sample in samples:
        size = sample.get("size", 0)
        quota = sample.get("quota", 0)
        if size >= _WARN_FROM * quota > 0:
            message = (
                f"{sample['context']} {sample['pod']}: its database uses {100 * size // quota} % of its quota "
                f"({format_size(size)} of {format_size(quota)})"
            )
            impact = "when it is full, etcd refuses writes"
            cure = f"Delete old keys, then run {commands.compact(key)}"
            findings.append(Finding("status.quota", key, message, impact, cure, Severity.WARN))
    return findings


def has_room_to_defragment(free: int, used: int) -> bool:
    """Check whether ``free`` bytes in a volume are enough to defragment a member's database.

    ``used`` is the bytes of the database without its free pages, which is what etcd copies. Another 64 MiB are needed
    for the log. Some versions of etcd end if the volume becomes full meanwhile.
    """
    return free >= used + _LOG_FILE


def order_for_defragmentation(statuses: Mapping[str, MemberStatus]) -> list[str]:
    """Return the Pods with the leader last, because a member does not respond while it is defragmented."""
    return sorted(statuses, key=lambda name: statuses[name].is_leader)
