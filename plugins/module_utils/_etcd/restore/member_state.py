# Private to this collection.
"""Find out which data one running member uses, and whether it has a quorum.

No user is needed: with authentication enabled, a user could only log in while there is a quorum. Nor is an answer to
clients needed: an etcd that has started without a quorum answers no client at all, although it has all its data.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from ..etcdctl import MemberPod
from ..member_script import MEMBER_FUNCTIONS
from ..repair.open_log import OPEN_LOG_COMMAND, parse_open_log
from ..rules.backup_source import find_space_problem
from ..rules.etcdctl import find_reason, is_user_missing, parse_output
from ..rules.member_status import MemberStatus, parse_status
from ..rules.members import parse_member_list
from ..volume import read_sizes
from .rules.quorum_loss import MemberCondition

_SECONDS = 20.0
_COPY_SECONDS = 600.0
# How a linearizable read ends without a quorum.
_WITHOUT_QUORUM = ("context deadline exceeded", "no leader", "request timed out")
_NOT_FOR_LEARNERS = "not supported for learner"
_READ_COMMAND = "ask_etcd 5 get kubeblocks.multicluster/nothing"  # long enough for an election
# Prints the member list as this member has it. The peer port gives that list also without a quorum.
_LIST_COMMAND = MEMBER_FUNCTIONS + "member_list 2"
# The file that etcd has open is locked, so a copy is read. The next run deletes what a killed one has left.
_REVISION_SCRIPT = r"""
copy=$FOLDER/kubeblocks-multicluster-copy
trap 'rm -rf "$copy"' EXIT
rm -rf "$copy" && mkdir -m 700 "$copy" || exit
for file in /proc/1/fd/*; do
  [[ $(readlink "$file") != */member/snap/db ]] || cp "$file" "$copy/db" || exit
done
etcdutl snapshot status "$copy/db" --write-out=json
"""


@dataclass(frozen=True)
class RestoredMember:
    """Describe one running member for a restore: whether it has a quorum, and which data it uses."""

    state: MemberCondition
    reason: str  # why the member has no quorum
    cluster_id: str  # the ID of the etcd whose data the member uses
    is_current: bool  # whether that data is still in its place, and has not been replaced
    status: MemberStatus | None  # None if the member does not tell its status
    voters: Collection[str] = ()  # the names of the voters of its etcd, or empty if they are unknown


def read_state(pod: MemberPod) -> RestoredMember:
    """Find out whether the member in a Pod has a quorum, which etcd its data belongs to, and who votes there.

    The result's ``state`` is QUORUM, ALONE (without a quorum), LEARNER or UNCLEAR. No user of etcd is needed. Raises
    ApiError if etcd does not run.
    """
    commands = (OPEN_LOG_COMMAND, "ask_etcd 2 endpoint status", _READ_COMMAND, _LIST_COMMAND)
    results = pod.run_commands("a check of etcd", *commands, timeout=_SECONDS)
    opened, answer, _read, listed = (output for _code, output in results)
    log = parse_open_log(pod, opened)
    if log is None:
        raise pod.make_error("a check of etcd", "etcd does not run")
    status = parse_status(parse_output(answer))
    state, reason = _find_state(*results[2])
    members = parse_member_list(listed).members
    if state == MemberCondition.ALONE:
        entry = next((each for each in members if each["id"] == log.member_id), None)
        if entry is None and status is None:
            state = MemberCondition.UNCLEAR
            reason = "it may still be loading its data"
        elif entry and entry["learner"]:
            state = MemberCondition.LEARNER
    voters = [each["name"] for each in members if not each["learner"]]
    return RestoredMember(state, reason, log.cluster_id, log.is_current, status, voters if all(voters) else ())


def _find_state(code: int, output: str) -> tuple[MemberCondition, str]:
    """Return a member's state and the reason for it, from the exit code and output of a linearizable read.

    The state is QUORUM with the reason "" after a success, LEARNER if a learner refuses, ALONE after a timeout or
    without a leader, and otherwise UNCLEAR. A refusal for lack of a user counts as QUORUM, because etcd checks the user
    only after it has reached the quorum.
    """
    reason = find_reason(output)
    if not code or is_user_missing(reason):
        return MemberCondition.QUORUM, ""
    if _NOT_FOR_LEARNERS in reason:
        return MemberCondition.LEARNER, reason
    return (
        MemberCondition.ALONE if any(part in reason for part in _WITHOUT_QUORUM) else MemberCondition.UNCLEAR
    ), reason


def read_revision(pod: MemberPod) -> int:
    """Read the revision of a member that does not answer clients, from a temporary copy of its database file.

    Raises ApiError, also if the member's volume has no room for that file.
    """
    problem = find_space_problem(read_sizes(pod), copies=1)
    if problem:
        raise pod.make_error("a copy of its data", problem)
    answer = parse_output(pod.run_script("etcdutl snapshot status", _REVISION_SCRIPT, _COPY_SECONDS))
    return int(answer["revision"])
