# Private to this collection.
"""Make room in an etcd that has reached its quota."""

from __future__ import annotations

from ..._kube.errors import ApiError, ModuleError
from ..._kube.wait import wait_until
from ..._module import Module
from ..._report import format_size
from ..etcdctl import MemberPod
from ..member_pods import read_status
from ..member_script import MEMBER_FUNCTIONS
from ..rules.settings import get_quota, read_settings
from ..rules.space import has_room_to_defragment, order_for_defragmentation, parse_space
from ..volume import read_sizes
from .observe import Observation

_LONG_SECONDS = 900.0  # to compact, or to defragment one member
_RECOVER_SECONDS = 60.0
_ALREADY_COMPACTED = "required revision has been compacted"
_QUOTA_SCRIPT = f'{MEMBER_FUNCTIONS}space "$LIMIT"; cat "$FOLDER/etcd.conf"'


def free_space(module: Module, observation: Observation) -> list[str]:
    """Compact the history of an etcd, defragment its healthy members one at a time, and clear its alarms.

    The history is deleted up to the latest revision that all these members have. Displays and returns a line for each
    of these members with its size before and after. A member whose volume has no room for a second copy of its database
    is not defragmented. The observation must show a quorum. If a run was killed, the next run repeats everything.
    Raises ApiError, and ModuleError if the database is still full or a member does not come back.
    """
    healthy = {member.pod for member in observation.facts.members if member.is_healthy}
    statuses = {name: status for name, status in observation.statuses.items() if name in healthy}
    revision = min(status.revision for status in statuses.values())
    module.display(f"compact the history up to revision {revision}, which all members have")
    _compact(observation.survivor_pod, revision)
    lines = []
    for name in order_for_defragmentation(statuses):
        pod = observation.pods.reachable[name]
        is_skipped = not _has_room(pod)
        if not is_skipped:
            pod.etcdctl("defrag", timeout=_LONG_SECONDS)
            _await_member(pod)
        size = read_status(pod).size
        quota = _read_quota(pod)
        lines.append(
            f"{name}: {format_size(statuses[name].size)} before, {format_size(size)} of {format_size(quota)} now"
            + (", not defragmented, because its volume has no room for a second copy" if is_skipped else "")
        )
        module.display(lines[-1])
        if quota <= size:
            raise ModuleError(
                f"{pod.client.context}: cannot make enough room in {pod.namespace}/{name}: {lines[-1]}. Delete keys "
                "that are not needed, enlarge its volume, or raise its quota with site and etcd_quota. Then run again."
            )
    observation.survivor_pod.etcdctl("alarm", "disarm")
    return lines


def _has_room(pod: MemberPod) -> bool:
    """Wait up to a minute for room for a second copy of a member's database, and return whether there is room.

    After the history was compacted, the member may still be deleting old revisions.
    """

    def find_missing() -> list[str]:
        return [] if has_room_to_defragment(read_sizes(pod)["free"], read_status(pod).used) else ["room"]

    return not wait_until(find_missing, _RECOVER_SECONDS)


def _read_quota(pod: MemberPod) -> int:
    """Read a member's quota in bytes from its metrics, or else from its etcd.conf."""
    output = pod.run_script("a script that reads the quota", _QUOTA_SCRIPT, LIMIT="5")
    return parse_space(output)[1] or get_quota(read_settings(output))


def _compact(pod: MemberPod, revision: int) -> None:
    """Delete etcd's history before a revision, unless that history is already compacted."""
    try:
        # Without --physical, the old revisions could still be there when the members are defragmented.
        pod.etcdctl("compact", str(revision), "--physical", timeout=_LONG_SECONDS)
    except ApiError as problem:
        if _ALREADY_COMPACTED not in problem.reason:
            raise


def _await_member(pod: MemberPod) -> None:
    """Wait until a defragmented member has caught up, or raise ModuleError after a minute.

    The wait is needed because the next member stops responding while it is defragmented.
    """

    def find_missing() -> list[str]:
        try:
            status = read_status(pod)
        except ApiError as problem:
            return [problem.reason]
        return [] if status.has_caught_up else [status.refusal]

    missing = wait_until(find_missing, _RECOVER_SECONDS)
    if missing:
        raise ModuleError(
            f"{pod.client.context}: {pod.namespace}/{pod.name} does not respond {_RECOVER_SECONDS:.0f} s after it was "
            f"defragmented: {missing[0]}. The other members were not changed. Check its log, then run again."
        )
