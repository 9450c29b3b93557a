# Private to this collection.
"""Chooses the settings of an etcd, and changes them in its etcd.conf. Pure functions."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from ..._kube.quantities import is_size, parse_size

HEARTBEAT, ELECTION = "heartbeat-interval", "election-timeout"
QUOTA, RETENTION = "quota-backend-bytes", "auto-compaction-retention"
# Writes after which etcd saves a snapshot. An update sets it to one for a moment.
SNAPSHOTS, EACH_WRITE = "snapshot-count", "1"
DEFAULTS = {HEARTBEAT: "100", ELECTION: "1000", QUOTA: "0", RETENTION: "0", SNAPSHOTS: "10000"}  # of etcd 3.6
# The limits of etcd, in milliseconds. It does not start beyond them.
_MAX_ELECTION, _MIN_HEARTBEATS = 50_000, 5
# By etcd's own advice, a heartbeat takes about as long as a round trip, and an election ten times that.
_MARGIN, _STEP = 1.25, 50
_TOO_LONG = 3
_ELECTION_HEARTBEATS = 10
_LINE = re.compile(r'^"?([a-z-]+)"?: *(.*?) *$', re.MULTILINE)
_RETENTION_FORM = re.compile(r"\d+([smh]|)")
_DEFAULT_QUOTA, _SMALLEST_QUOTA = 2**31, 2**26
_LOG_SIZE = 2**29  # etcd keeps five files of its log, and prepares the next ones: 64 MB each
_ADDON_SIZE = 2**29  # the public addon copies 400 programs onto the volume, which take 467 MiB
_USABLE = 0.93  # of a volume is left by its file system
_SMALLEST_VOLUME = "1.5Gi"


@dataclass(frozen=True)
class RequestedSettings:
    """What a person has chosen. ``heartbeat`` and ``election`` in milliseconds, 0 to choose them by the distance.
    ``quota`` as in Kubernetes, such as 4Gi, and ``retention`` as in etcd, such as 30m. Empty to keep them."""

    heartbeat: int = 0
    election: int = 0
    quota: str = ""
    retention: str = ""


def get_round_trip(times: Mapping[str, Sequence[float]]) -> float:
    """The typical round trip from one member to the farthest other one, in milliseconds. 0 if none is known.

    ``times``: member → each measured time. The median counts, because a short disturbance must not restart members."""
    return max((median(tries) for tries in times.values() if tries), default=0.0)


def choose_quota(volume: str) -> int:
    """The quota of a new etcd, 0 for etcd's default. ``volume``: its size, as in Kubernetes.

    If the database reaches its quota, etcd refuses writes. If the volume is full first, all members end. It also has
    the log, the addon's programs, and a second copy of the database while it is defragmented."""
    size = parse_size(volume)
    quota = max((int(_USABLE * size) - _LOG_SIZE - _ADDON_SIZE) // 2, _SMALLEST_QUOTA)
    return 0 if not size or quota >= _DEFAULT_QUOTA else quota


def find_volume_problem(volume: str) -> str:
    """Return why a new etcd cannot have volumes of this size, or an empty string."""
    if not is_size(volume):
        return f"etcd_storage is {volume!r}, which is not a size. Write it like 2Gi"
    if parse_size(volume) < parse_size(_SMALLEST_VOLUME):
        impact = "Its log and the programs of the addon take 1Gi, so backup and restore would have no room"
        return f"etcd_storage is {volume}. {impact}. Use {_SMALLEST_VOLUME} or more"
    return ""


def find_unusable_quota(quota: int, sizes: Mapping[str, Mapping[str, int]]) -> list[str]:
    """Why members could not write with this quota, a line each. ``sizes``: member → size of its ``database`` and
    ``log``, and what is ``free`` in its volume."""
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
    """Members without room for a second copy of a full database, a line each. See ``find_unusable_quota``."""
    quota = quota or _DEFAULT_QUOTA
    return [
        f"when the database of {name} reaches the quota ({quota} bytes), its volume has no room for a second copy. "
        "Then backup and repair cannot work"
        for name, size in sizes.items()
        if 2 * quota > _find_room(size)
    ]


def _find_room(size: Mapping[str, int]) -> int:
    """What the database may use of the volume when the log has its full size."""
    return size["database"] + size["free"] - max(_LOG_SIZE - size["log"], 0)


def choose_settings(current: Mapping[str, str], requested: RequestedSettings, round_trip: float) -> dict[str, str]:
    """The settings that the etcd should have. ``round_trip``: the longest one between two members, in milliseconds."""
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
    """The settings without the temporary value that an interrupted update has left."""
    is_temporary = settings[SNAPSHOTS] == EACH_WRITE
    return {**settings, SNAPSHOTS: DEFAULTS[SNAPSHOTS] if is_temporary else settings[SNAPSHOTS]}


def _choose_heartbeat(current: int, round_trip: float) -> int:
    """The current one stays as long as it is good enough, because a change restarts all members."""
    default = int(DEFAULTS[HEARTBEAT])
    if not round_trip or round_trip <= current <= max(default, _TOO_LONG * round_trip):
        return current
    best = max(default, math.ceil(_MARGIN * round_trip / _STEP) * _STEP)
    return min(best, _MAX_ELECTION // _MIN_HEARTBEATS)


def _choose_election(current: int, heartbeat: int) -> int:
    best = min(_ELECTION_HEARTBEATS * heartbeat, _MAX_ELECTION)
    return current if best <= current <= 2 * best else best


def find_invalid_settings(requested: RequestedSettings, chosen: Mapping[str, str]) -> list[str]:
    """Why etcd would not start with these settings, a line each."""
    heartbeat, election = int(chosen[HEARTBEAT]), int(chosen[ELECTION])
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
    """The settings in an etcd.conf. Those that it does not have are etcd's defaults."""
    found = {name: value.strip("\"'") for name, value in _LINE.findall(configuration)}
    return {name: found.get(name, default) for name, default in DEFAULTS.items()}


def get_quota(settings: Mapping[str, str]) -> int:
    """In bytes."""
    return int(settings[QUOTA]) or _DEFAULT_QUOTA


def change_settings(configuration: str, settings: Mapping[str, str]) -> str:
    """The same etcd.conf with other settings."""
    lines = [line for line in configuration.splitlines() if not _is_setting(line, settings)]
    # etcd expects a text for the retention, and numbers for the others.
    lines += [f'{name}: "{value}"' if name == RETENTION else f"{name}: {value}" for name, value in settings.items()]
    return "\n".join([*lines, ""])


def _is_setting(line: str, settings: Mapping[str, str]) -> bool:
    match = _LINE.match(line)
    return match is not None and match[1] in settings
