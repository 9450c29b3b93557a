# Private to this collection.
"""Who becomes the primary after etcd was restored. Pure functions."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping

from ..._kubeblocks.rules.engine import Hold
from ..._kubeblocks.rules.quorum import quorum
from .members import RESTORED, Report, list_siblings
from .objects import Setup
from .settings import MEMBERS

# Patroni obeys the leader key, also an old one, and the others then drop their newer commits. No member has this name.
# So none is promoted, and none follows a former primary that still runs, which a pause alone would allow.
NOBODY = "nobody-after-restore"
ALONE = "postgresql.alone"  # a risk


def make_hold(setup: Setup, *, is_paused: bool = True) -> Hold:
    settings = setup.settings | {RESTORED: True, "pause": is_paused}
    return Hold(setup.prefix, {f"{setup.prefix}config": json.dumps(settings), f"{setup.prefix}leader": NOBODY})


def choose_primary(earlier: Mapping[str, Report], reports: Mapping[str, Report], alone: Collection[str] = ()) -> str:
    """The member that has all acknowledged commits. Empty if that is not certain yet. ``earlier``: a moment ago.
    ``alone``: one that a person has chosen although it may lack some.

    Two of three members have each commit, so one of any two has it. Patroni would only compare their positions. But a
    former primary can have more WAL than its successor, which nobody has acknowledged.
    """
    settled = [each for pod, each in reports.items() if _is_settled(each) and earlier.get(pod) == each]
    are_enough = len(settled) >= quorum(MEMBERS) or any(each.pod in alone for each in settled)
    if not are_enough or len({each.system_id for each in settled}) > 1:
        return ""
    return max(settled, key=lambda each: (each.timeline, each.position)).pod


def _is_settled(report: Report) -> bool:
    """Whether it uses the restored etcd, and gets no more commits."""
    is_held = RESTORED in report.settings and not report.settings.get("pause")
    has_data = report.state == "running" and report.timeline > 0 and report.position > 0
    return is_held and has_data and not (report.is_primary or report.is_streaming)


def make_release(setup: Setup, primary: str) -> dict[str, str]:
    """The keys with which this member is promoted, and commits only together with another one."""
    replicas = [pod for pod in list_siblings(primary) if pod != primary]
    sync = {"leader": primary, "quorum": len(replicas) - 1, "sync_standby": ",".join(replicas)}
    values = {"sync": json.dumps(sync), "leader": primary}
    return {f"{setup.prefix}{key}": value for key, value in values.items()}
