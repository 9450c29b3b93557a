# Private to this collection.
"""Choose and check the settings of an etcd, and read and change them in the text of its etcd.conf.

The functions are pure.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from ..._kube.quantities import is_size, parse_size

HEARTBEAT = "heartbeat-interval"
ELECTION = "election-timeout"
QUOTA = "quota-backend-bytes"
RETENTION = "auto-compaction-retention"
# The number of writes after which etcd saves a snapshot. An update sets it to one for a moment.
SNAPSHOTS = "snapshot-count"
EACH_WRITE = "1"
DEFAULTS = {HEARTBEAT: "100", ELECTION: "1000", QUOTA: "0", RETENTION: "0", SNAPSHOTS: "10000"}  # of etcd 3.6
# The limits of etcd, in milliseconds. It does not start beyond them.
_MAX_ELECTION = 50_000
_MIN_HEARTBEATS = 5
# By etcd's own advice, a heartbeat takes about as long as a round trip, and an election ten times that.
_MARGIN = 1.25
_STEP = 50
_TOO_LONG = 3
_ELECTION_HEARTBEATS = 10
_LINE = re.compile(r'^"?([a-z-]+)"?: *(.*?) *$', re.MULTILINE)
_RETENTION_FORM = re.compile(r"\d+([smh]|)")
_DEFAULT_QUOTA = 2**31
_SMALLEST_QUOTA = 2**26
_LOG_SIZE = 2**29  # etcd keeps five files of its log, and prepares the next ones: 64 MB each
_ADDON_SIZE = 2**29  # the public addon copies 400 programs onto the volume, which take 467 MiB
_USABLE = 0.93  # the share of a volume that its file system leaves for files
_SMALLEST_VOLUME = "1.5Gi"


@dataclass(frozen=True)
class RequestedSettings:
    """Hold the settings of an etcd that a person has chosen."""

    heartbeat: int = 0  # in milliseconds, or 0 to choose it by the round trip between the members
    election: int = 0  # in milliseconds, or 0 to choose it by the heartbeat
    quota: str = ""  # a size as in Kubernetes, such as 4Gi, or empty to keep the quota
    retention: str = ""  # a time as in etcd, such as 30m, or empty to keep the retention


def get_round_trip(times: Mapping[str, Sequence[float]]) -> float:
    """Return the typical round trip from one member to the farthest other member, in milliseconds.

    ``times`` has all measured times for each other member. Their median counts, because a short disturbance must not
    restart members. The result is 0 if nothing was measured.
    """
    return max((median(tries) for tries in times.values() if tries), default=0.0)


def choose_quota(volume: str) -> int:
    """Return the quota in bytes that fits a new etcd's volume, or 0 for etcd's default of 2 GiB.

    ``volume`` is a size such as ``2Gi``. The quota is half of what is left of 93 % of it after 1 GiB, and at least 64
    MiB. The default is used if it fits, or if the size is unknown.

    If the database reaches its quota, etcd refuses writes. If the volume is full first, all members end. The volume
    also holds the log, the addon's programs, and a second copy of the database while that is defragmented.
    """
    size = parse_size(volume)
    quota = max((int(_USABLE * size) - _LOG_SIZE - _ADDON_SIZE) // 2, _SMALLEST_QUOTA)
    return 0 if not size or quota >= _DEFAULT_QUOTA else quota


def find_volume_problem(volume: str) -> str:
    """Return why a new etcd cannot have volumes of this size, or "" if ``volume`` is a valid size of at least 1.5Gi."""
    if not is_size(volume):
        return f"etcd_storage is {volume!r}, which is not a size. Write it like 2Gi"
    if parse_size(volume) < parse_size(_SMALLEST_VOLUME):
        impact = "Its log and the programs of the addon take 1Gi, so backup and restore would have no room"
        return f"etcd_storage is {volume}. {impact}. Use {_SMALLEST_VOLUME} or more"
    return ""


def find_unusable_quota(quota: int, sizes: Mapping[str, Mapping[str, int]]) -> list[str]:
    """Return a line for each member whose database has already reached this quota, or whose volume is too small.

    ``quota`` is in bytes, and 0 means etcd's default. ``sizes`` has, for each member, the bytes of its ``database`` and
    its ``log``, and those that are ``free`` in its volume.
    """
    quota = quota or _DEFAULT_QUOTA
    problems = []
    for name, size in sizes.items():
        largest = _find_room(size)
        if quota <= size["database"]:
            problems.append(f"the quota ({quota} bytes) is not larger than the database of {name} ({size['database']})")
        elif quota > largest:
            problems.append(f"the quota ({quota} bytes) does not fit into the volume of {name} (room for {largest})")
    return problems


def find_tight_quota(quota: int, sizes: Mapping[str, Mapping[str, int]]) -> list[str]:
    """Return a line for each member whose volume has no room for two copies of a database as large as the quota.

    ``quota`` is in bytes, and 0 means etcd's default. ``sizes`` has, for each member, the bytes of its ``database`` and
    its ``log``, and those that are ``free`` in its volume.
    """
    quota = quota or _DEFAULT_QUOTA
    return [
        f"when the database of {name} reaches the quota ({quota} bytes), its volume has no room for a second copy. "
        "Then backup and repair cannot work"
        for name, size in sizes.items()
        if 2 * quota > _find_room(size)
    ]


def _find_room(size: Mapping[str, int]) -> int:
    """Return the bytes of a member's volume that the database may use when the log has its full size.

    That is ``database`` plus ``free`` in ``size``, less what its ``log`` still lacks of 512 MiB.
    """
    return size["database"] + size["free"] - max(_LOG_SIZE - size["log"], 0)


def choose_settings(current: Mapping[str, str], requested: RequestedSettings, round_trip: float) -> dict[str, str]:
    """Return the settings that an etcd should have, by their names in etcd.conf.

    Requested values come first. Otherwise the heartbeat and the election timeout follow ``round_trip``, the longest
    round trip between two members in milliseconds, and the quota and the retention stay. The temporary value of an
    update is removed. ``find_invalid_settings`` checks the result.
    """
    heartbeat = requested.heartbeat or _choose_heartbeat(int(current[HEARTBEAT]), round_trip)
    election = requested.election or _choose_election(int(current[ELECTION]), heartbeat)
    return {
        HEARTBEAT: str(heartbeat),
        ELECTION: str(election),
        QUOTA: str(parse_size(requested.quota)) if is_size(requested.quota) else current[QUOTA],
        RETENTION: requested.retention or current[RETENTION],
        SNAPSHOTS: repair_snapshots(current)[SNAPSHOTS],
    }


def repair_snapshots(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the settings with the default ``snapshot-count`` if an interrupted update has left it at 1."""
    is_temporary = settings[SNAPSHOTS] == EACH_WRITE
    return {**settings, SNAPSHOTS: DEFAULTS[SNAPSHOTS] if is_temporary else settings[SNAPSHOTS]}


def _choose_heartbeat(current: int, round_trip: float) -> int:
    """Return a heartbeat interval that fits the round trip, both in milliseconds.

    The ``current`` interval stays if the round trip is 0, which means unknown. Because a change restarts all members,
    it also stays if it is at least one round trip, and at most three round trips or 100 ms. A new interval is 1.25
    round trips, rounded up to a multiple of 50, and from 100 to 10000.
    """
    default = int(DEFAULTS[HEARTBEAT])
    if not round_trip or round_trip <= current <= max(default, _TOO_LONG * round_trip):
        return current
    best = max(default, math.ceil(_MARGIN * round_trip / _STEP) * _STEP)
    return min(best, _MAX_ELECTION // _MIN_HEARTBEATS)


def _choose_election(current: int, heartbeat: int) -> int:
    """Return an election timeout of ten heartbeats, or the current one if it is one to two times that long.

    All times are in milliseconds, and the ten heartbeats are cut to etcd's limit of 50000.
    """
    best = min(_ELECTION_HEARTBEATS * heartbeat, _MAX_ELECTION)
    return current if best <= current <= 2 * best else best


def find_invalid_settings(requested: RequestedSettings, chosen: Mapping[str, str]) -> list[str]:
    """Return a line for each chosen timeout, and each requested quota or retention, that etcd would refuse.

    The election timeout in ``chosen`` must be at least five heartbeats, and at most 50000 ms. The quota must be a size
    such as ``4Gi``, and the retention a number of hours or a time such as ``30m``.
    """
    heartbeat = int(chosen[HEARTBEAT])
    election = int(chosen[ELECTION])
    problems = []
    if heartbeat < 1 or election < _MIN_HEARTBEATS * heartbeat:
        problems.append(
            f"the election timeout ({election} ms) must be at least {_MIN_HEARTBEATS} times the heartbeat interval "
            f"({heartbeat} ms)"
        )
    if election > _MAX_ELECTION:
        problems.append(f"the election timeout ({election} ms) must not be more than {_MAX_ELECTION} ms")
    if requested.quota and not is_size(requested.quota):
        problems.append(f"the quota {requested.quota!r} is neither a number of bytes nor a size such as 4Gi")
    if requested.retention and not _RETENTION_FORM.fullmatch(requested.retention):
        problems.append(f"the retention {requested.retention!r} is neither a number of hours nor a time such as 30m")
    return problems


def read_settings(configuration: str) -> dict[str, str]:
    """Parse the settings that this collection manages from the text of an etcd.conf.

    The keys are ``heartbeat-interval``, ``election-timeout``, ``quota-backend-bytes``, ``auto-compaction-retention``
    and ``snapshot-count``. A setting that the text lacks gets etcd's default.
    """
    found = {name: value.strip("\"'") for name, value in _LINE.findall(configuration)}
    return {name: found.get(name, default) for name, default in DEFAULTS.items()}


def get_quota(settings: Mapping[str, str]) -> int:
    """Return the quota in these settings in bytes, with etcd's default of 2 GiB in place of 0."""
    return int(settings[QUOTA]) or _DEFAULT_QUOTA


def change_settings(configuration: str, settings: Mapping[str, str]) -> str:
    """Return the text of an etcd.conf with these settings at its end, in place of their earlier lines."""
    lines = [line for line in configuration.splitlines() if not _is_setting(line, settings)]
    # etcd expects a text for the retention, and numbers for the others.
    lines += [f'{name}: "{value}"' if name == RETENTION else f"{name}: {value}" for name, value in settings.items()]
    return "\n".join([*lines, ""])


def _is_setting(line: str, settings: Mapping[str, str]) -> bool:
    """Check whether a line of etcd.conf sets one of these settings."""
    match = _LINE.match(line)
    return match is not None and match[1] in settings
