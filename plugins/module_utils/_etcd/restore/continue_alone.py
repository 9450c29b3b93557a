# Private to this collection.
"""Continue an etcd that has lost its quorum from the one member that has the latest data."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Sequence
from typing import Any

from ..._findings.finding import Finding
from ..._kube.errors import ApiError, ModuleError
from ..._kube.wait import wait_until
from ..._kubeblocks.restores import Restore, get_finished, is_interrupted, read_restore, write_restore
from ..._run import get_author, get_timestamp
from ..etcdctl import MemberPod
from ..repair.given_up import set_old_data_aside
from . import member_data
from .database import START_SECONDS, RestoredDatabase
from .member_state import read_state
from .rules.progress import CLEAN, FINISHED, PREPARE, choose_step
from .rules.quorum_loss import MemberCondition, Voter, check_restore, choose_survivor, find_lost
from .view import MembersView

_CLEAR_SECONDS = 60.0  # for an API server that does not respond for a moment


def continue_alone(target: RestoredDatabase) -> dict[str, Any]:
    """Make the member with the latest data a new etcd of its own, and give up the other members.

    The option ``give_up`` must name exactly the lost members. Without it, this first waits for them to return. If the
    etcd has a quorum, at most an interrupted run is completed. It holds the Lease, and writes the record of restores.

    Returns ``changed``, the ``source`` member as ``pod (context)``, its ``revision``, the lost Pods as ``given_up``,
    and a ``summary``. Raises ModuleError if the restore is refused, and then gives nothing up. Later failures raise
    ApiError or ModuleError. Check mode neither waits nor changes anything.
    """
    if not target.module.spec.give_up:
        _wait_for_members(target)
    with target.locked():
        restore = read_restore(target.control_plane, target.namespace, target.key, target.uid)
        view = _await_source(target, restore) if restore and is_interrupted(restore) else target.read_view()
        working = [voter for voter in view.voters if voter.state == MemberCondition.QUORUM]
        finished = get_finished(restore)
        if working and _is_known(restore, working[0], target.module.spec.give_up):
            return _finish(target, view, working, restore)
        former = finished["given_up"] if finished else ()
        findings = check_restore(target.key, view.voters, target.module.spec.give_up, former)
        survivor = choose_survivor(view.voters)
        if findings or survivor is None:
            raise ModuleError(_format_refusal(target.key, survivor, findings))
        summary = _describe(target, survivor)
        target.module.display(summary)
        if not target.module.check_mode:
            _restore(target, survivor, view, finished)
            set_old_data_aside(target.module, target.control_plane, target.clients)
        return _make_result(summary, survivor, find_lost(view.voters), changed=True)


def _await_source(target: RestoredDatabase, interrupted: Restore) -> MembersView:
    """Wait until the source member of an interrupted restore runs, and return the last view of the members.

    That run may have restarted the member, and Kubernetes may pause before the start. If the run has left the member
    without data, its own data is put back. A timeout is no error. The wait lasts up to five minutes. In check mode, or
    if the option ``give_up`` names the source, the members are only read once.
    """
    source = interrupted["source"]
    if target.module.check_mode or source in target.module.spec.give_up:
        return target.read_view()
    views = list[MembersView]()

    def find_missing() -> list[str]:
        views.append(target.read_view())
        waiting = [
            voter for voter in views[-1].voters if not voter.cluster_id or voter.state == MemberCondition.UNCLEAR
        ]
        missing = [f"{voter}: {voter.reason}" for voter in waiting if voter.pod == source]
        if missing and (pod := views[-1].pods.get(source)):
            target.require_identity([pod])
            try:
                member_data.undo_half_replacement(pod, interrupted["cluster_id"])
            except ApiError as problem:  # its Pod may just be restarting
                missing.append(f"{source}: {problem.reason}")
        return missing

    wait_until(find_missing, START_SECONDS, target.module.display, subject=f"{target.key}: waiting for {source}")
    return views[-1]


def _is_known(restore: Restore | None, working: Voter, give_up: Collection[str]) -> bool:
    """Check whether an etcd with a quorum is already what this run was asked to make.

    That is so if the last ``restore`` has made the etcd of ``working``, a member with a quorum. It is also so if that
    restore has already given up all Pods in ``give_up``, and so if ``give_up`` is empty.
    """
    if restore and restore.get("new_id") == working.cluster_id:
        return True
    return {*give_up} <= {*(restore.get("given_up", {}) if restore else ())}


def _wait_for_members(target: RestoredDatabase) -> None:
    """Wait until any member has a quorum again, or ``wait_timeout`` is over, which is no error.

    Lost members often return by themselves, with all data. A person who names them in ``give_up`` skips this wait.
    Check mode asks only once.
    """

    def missing() -> list[str]:
        voters = target.read_view().voters
        has_quorum = any(voter.state == MemberCondition.QUORUM for voter in voters)
        return [] if has_quorum else [f"{voter}: {voter.reason}" for voter in voters if voter.reason] or ["no quorum"]

    timeout = 0 if target.module.check_mode else target.module.spec.wait_timeout
    wait_until(missing, timeout, target.module.display, subject=f"{target.key}: waiting for its members", pause=5)


def _finish(
    target: RestoredDatabase, view: MembersView, working: Sequence[Voter], restore: Restore | None
) -> dict[str, Any]:
    """Complete what an interrupted run has left in an etcd that has a quorum, and return the module's result.

    In any case, this updates the keepers, sets aside the old data of given-up members, and displays that nothing has to
    be restored. ``working`` has the members with a quorum, and the first is the ``source`` in the result. ``given_up``
    has the given-up members that are not repaired yet.
    """
    was_interrupted = is_interrupted(restore)
    if restore and was_interrupted and not target.module.check_mode:
        _settle(target, view, working, restore)
    target.update_keepers(view.responding)
    aside = set_old_data_aside(target.module, target.control_plane, target.clients)
    summary = f"{target.key} has a quorum, so nothing has to be restored"
    target.module.display(summary)
    # The result names the members that are not repaired yet, so that the rest of an interrupted playbook is done, too.
    finished = get_finished(read_restore(target.control_plane, target.namespace, target.key, target.uid))
    given_up = finished["given_up"] if finished else ()
    return _make_result(summary, working[0], sorted(given_up), changed=bool(was_interrupted or aside))


def _settle(target: RestoredDatabase, view: MembersView, working: Sequence[Voter], restore: Restore) -> None:
    """Find out which etcd goes on after an interrupted run, and write that into the record of restores.

    If the source member runs, its volume is cleaned too. If the source is lost and the old etcd has a quorum, the
    source is recorded as given up. If the source is lost and another etcd has a quorum, nothing is written. ``working``
    has the members with a quorum. Raises ModuleError if both the old and the restored etcd run.
    """
    source = restore["source"]
    # The source may still be loading its data.
    running = [voter for voter in view.voters if voter in working or (voter.pod == source and voter.cluster_id)]
    if len({voter.cluster_id for voter in running}) > 1:
        lines = "\n".join(f"  {int(voter.cluster_id):x}: {voter}" for voter in running)
        raise ModuleError(
            f"{target.key}: the former etcd and the restored one accept writes. Nothing was changed. Find out which "
            f"one has the right data, and run repair with its ID in repair_cluster_id:\n{lines}"
        )
    if any(voter.pod == source and voter.state != MemberCondition.LOST for voter in view.voters):
        _complete(target, restore, view.pods[source])
    elif working[0].cluster_id == restore.get("cluster_id"):
        # The lost members have returned, and the source is lost now. It may have restored data that nobody needs.
        before = restore.pop("before", None)
        given_up = {**(before["given_up"] if before else {}), source: target.database.get_context(source)}
        settled: Restore = {**restore, "finished": True, "given_up": given_up, "new_id": working[0].cluster_id}
        write_restore(target.control_plane, target.namespace, target.key, settled)


def _restore(target: RestoredDatabase, survivor: Voter, view: MembersView, before: Restore | None) -> None:
    """Write the record of restores, and restart the survivor as a new etcd with a copy of its own data.

    Each step is derived from the survivor's volume, so that an interrupted run is continued. ``before`` is the last
    restore, if some of its members are not repaired yet. Raises ModuleError if the lost members return in time, and the
    old etcd goes on.
    """
    pod = view.pods[survivor.pod]
    timeout = target.module.spec.timeout
    target.require_identity([pod])
    others = [name for name in target.database.pods if name != survivor.pod]
    restore: Restore = {
        "uid": target.uid,
        "by": get_author(),
        "since": get_timestamp(),
        "source": survivor.pod,
        "revision": survivor.revision,
        "token": f"{target.database.name}-{secrets.token_hex(8)}",
        "finished": False,
        "given_up": {name: target.database.get_context(name) for name in others},
        "cluster_id": survivor.cluster_id,
        "voters": len(target.database.pods) - len(before["given_up"] if before else ()),
    }
    if before:
        restore["before"] = before
    write_restore(target.control_plane, target.namespace, target.key, restore)
    target.update_keepers(view.responding)  # now, because a run that is killed later may leave a second etcd
    # An earlier run may have put restored data in place that etcd has never used. What it has written since is missing.
    member_data.undo_unused_replacement(pod, survivor.cluster_id)
    has_quorum = False  # as the view has just shown
    while (step := choose_step(member_data.read_progress(pod), has_quorum=has_quorum)) != FINISHED:
        target.module.display(f"{target.key}: {step} the data of {survivor}")
        if step == PREPARE:
            target.require_space(pod)
            member_data.copy_own_data(pod, timeout)
            member_data.prepare(pod, restore["token"], timeout, is_alone=True)
        elif step == CLEAN:
            member_data.clean_volume(pod)
        else:
            member_data.replace_data(pod, is_alone=True)
            target.await_quorum([pod], is_alone=True)
        has_quorum = _has_quorum(target, pod)
    if not _complete(target, restore, pod):
        target.update_keepers(view.responding)
        raise ModuleError(f"{target.key}: not restored, because the lost members have returned. It has a quorum again.")


def _has_quorum(target: RestoredDatabase, pod: MemberPod) -> bool:
    """Check whether a member has a quorum, and raise ModuleError if that is still not clear after a minute.

    An unclear answer is not enough, because data may only be replaced without a quorum.
    """
    states = list[str]()

    def find_missing() -> list[str]:
        try:
            member = read_state(pod)
        except ApiError as problem:
            return [problem.reason]
        states.append(member.state)
        return [member.reason] if member.state == MemberCondition.UNCLEAR else []

    subject = f"{target.key}: checking whether {pod.name} has a quorum"
    if missing := wait_until(find_missing, _CLEAR_SECONDS, target.module.display, subject=subject):
        raise ModuleError(
            f"{target.key}: cannot restore it now: it is not clear whether {pod.name} has a quorum: {missing[0]}. "
            "Run again later. The run continues from here."
        )
    return states[-1] == MemberCondition.QUORUM


def _complete(target: RestoredDatabase, restore: Restore, pod: MemberPod) -> bool:
    """End a restore in the volume of its source ``pod`` and in the record, and return whether the new etcd is in use.

    The working files are deleted. If the member runs with another cluster ID than before, the restore is recorded as
    finished. Otherwise the lost members have returned in time: the member keeps its own data, and the record of
    restores gets its earlier content back, so that this restore gives up nobody.
    """
    cluster_id = read_state(pod).cluster_id
    is_new = cluster_id != restore.get("cluster_id")
    if not is_new:
        member_data.undo_unused_replacement(pod, cluster_id)
    member_data.clean_volume(pod)
    before = restore.pop("before", None)
    finished: Restore = {**restore, "finished": True, "new_id": cluster_id}
    write_restore(target.control_plane, target.namespace, target.key, finished if is_new else before)
    return is_new


def _format_refusal(key: str, survivor: Voter | None, findings: Collection[Finding]) -> str:
    """Return the error message that says why an etcd is not restored, and which member has the latest data."""
    latest = f" {survivor} has all writes up to revision {survivor.revision}." if survivor else ""
    lines = "\n".join(f"  {finding}" for finding in findings)
    return f"{key}: not restored, and nothing was changed.{latest}\n{lines}"


def _describe(target: RestoredDatabase, survivor: Voter) -> str:
    """Return the message that says from which member and revision the etcd continues."""
    verb = "would continue" if target.module.check_mode else "continues"
    return (
        f"{target.key} {verb} from {survivor}, with all writes up to revision {survivor.revision}. Later ones are lost"
    )


def _make_result(summary: str, source: Voter, given_up: Collection[str], *, changed: bool) -> dict[str, Any]:
    """Return the module's result for an etcd that is continued from the member ``source``.

    The keys are ``changed``, ``source`` as ``pod (context)``, its ``revision``, the list ``given_up``, and ``summary``.
    """
    return {
        "changed": changed,
        "source": str(source),
        "revision": source.revision,
        "given_up": list(given_up),
        "summary": summary,
    }
