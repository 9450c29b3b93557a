# Private to this collection.
"""How much of its quota an etcd uses. At the end of the quota it accepts no more writes. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from ..._kubeblocks.rules.members import MemberSample
from ..._report import format_size
from .member_status import MemberStatus

_METRIC = re.compile(r"^etcd_(mvcc_db_total_size_in_bytes|server_quota_backend_bytes) (\S+)$", re.MULTILINE)
_WARN_FROM = 0.8  # part of the quota
_LOG_FILE = 2**26  # etcd writes the next file of its log in advance


def parse_space(text: str) -> tuple[int, int]:
    """Size and quota in bytes, from lines of a member's metrics. 0 for what is unknown."""
    values = {name: int(float(value)) for name, value in _METRIC.findall(text.replace("\r", ""))}
    return values.get("mvcc_db_total_size_in_bytes", 0), values.get("server_quota_backend_bytes", 0)


def find_space_problems(samples: Sequence[MemberSample]) -> list[str]:
    """Members whose database is almost full, a line each."""
    return [
        f"{sample['context']} {sample['pod']}: its database uses {100 * size // quota} % of its quota "
        f"({format_size(size)} of {format_size(quota)}). When it is full, etcd refuses writes. Delete old keys, then "
        "run repair with repair_compact"
        for sample in samples
        if (size := sample.get("size", 0)) >= _WARN_FROM * (quota := sample.get("quota", 0)) > 0
    ]


def has_room_to_defragment(free: int, used: int) -> bool:
    """``free``: bytes in the volume. ``used``: by the database without free pages, which etcd copies. Some versions of
    etcd end if the volume is full then."""
    return free >= used + _LOG_FILE


def order_for_defragmentation(statuses: Mapping[str, MemberStatus]) -> list[str]:
    """The leader last, because a member does not respond while it is defragmented."""
    return sorted(statuses, key=lambda name: statuses[name].is_leader)
