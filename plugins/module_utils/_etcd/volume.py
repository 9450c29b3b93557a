# Private to this collection.
"""Read how much room the volume of an etcd member has."""

from __future__ import annotations

import json

from .etcdctl import MemberPod

# These paths are relative to the folder of the addon.
_DATABASE_FILE = "default.etcd/member/snap/db"
_LOG_FOLDER = "default.etcd/member/wal"
_SIZE_SCRIPT = r"""
set -- $(df -Pk "$FOLDER" | tail -n 1) $(du -sk "$FOLDER/$LOG" 2>/dev/null)
echo "{\"free\": $(($4 * 1024)), \"database\": $(stat -c %s "$FOLDER/$DATABASE"), \"log\": $(($7 * 1024))}"
"""


def read_sizes(pod: MemberPod) -> dict[str, int]:
    """Measure a member's volume, and return ``free``, ``database`` and ``log``, all in bytes.

    ``free`` is the free space. ``database`` is the size of etcd's database file, and so of a snapshot. ``log`` is the
    size of the write-ahead log. Raises ApiError.
    """
    sizes: dict[str, int] = json.loads(pod.run_script("df", _SIZE_SCRIPT, DATABASE=_DATABASE_FILE, LOG=_LOG_FOLDER))
    return sizes
