# Private to this collection.
"""Enlarge the volumes of a PostgreSQL, and take a member's data away only when both others have all of it."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from http import HTTPStatus
from typing import Any

from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import collection_path
from .._kube.probe_pod import PROBE_PREFIX, ProbeError, ProbePod, run_probe
from .._kube.quantities import parse_size
from .._kube.wait import wait_until
from .._kubeblocks.cluster_copies import save_copies
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.roll import get_pod_path
from .._kubeblocks.rules.cluster_object import make_claim
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.roll import RollMember
from .._kubeblocks.volumes import LOST_NODE_CURE, await_volume, get_capacity, get_claim_path, is_smaller
from .._module import Module
from .._spec.shared import DatabaseName
from .patroni import find_own_transactions, hold, release
from .roll import MemberRoll, is_doomed
from .rules.changes import (
    Members,
    ObservedMember,
    choose_earlier_reports,
    find_data_obstacle,
    is_stopped,
    may_have_run,
    offer_one_copy,
)
from .rules.members import Report
from .rules.objects import make_temporary_volume
from .rules.setup import ANNOTATION, Setup
from .trial import make_probe_settings

_STORAGE_CLASSES = "/apis/storage.k8s.io/v1/storageclasses"
_VOLUMES = "/api/v1/persistentvolumes"
_LIMITS = "Check the ResourceQuota and the LimitRange there, or lower postgresql_storage"
_TRIED_CLAIM = re.compile(f"{PROBE_PREFIX}.*-tmp")  # not the claim of a restore test, whose volume has had data
_STOP_SECONDS = 120.0
_CATCH_UP_SECONDS = 30.0
_RELEASE_SECONDS = 60.0


class Holds:
    """Keep the servers of members stopped, and remember which of them this run must let start again."""

    def __init__(self, roll: MemberRoll) -> None:
        self._roll = roll
        self._held: dict[str, str] = {}  # member → UID of the Pod in which it is kept stopped

    def stop(self, members: Members, pods: Collection[str]) -> list[str]:
        """Tell those of ``pods`` to stop that are not stopped in the reading ``members``, and return their names."""
        running = [pod for pod in pods if not is_stopped(members, pod)]
        for pod in pods:
            member = members.by_pod[pod]
            if not member.has_container:
                continue
            self._held[pod] = member.uid
            if pod in running:
                with suppress(ApiError):  # its container may just be restarting
                    hold(self._roll.get_client(pod), self._roll.database.namespace, pod)
        return running

    def release(self) -> list[str]:
        """Try once to let the members start again, and return the names of those that are still kept stopped."""
        self._held = {pod: uid for pod, uid in self._held.items() if not self._try_release(pod, uid)}
        return list(self._held)

    def _try_release(self, pod: str, held_uid: str) -> bool:
        """Try to let a member start again, and return whether its hold has ended, as it also does with its Pod."""
        uid = held_uid
        try:
            uid = _read_pod(self._roll, pod).uid
            if uid:
                release(self._roll.get_client(pod), self._roll.database.namespace, pod)
        except ApiError:
            return uid != held_uid
        return True


def _read_pod(roll: MemberRoll, pod: str) -> ObservedMember:
    """Read only the Pod of a member, and return the member without its claim and its report. Raises ApiError."""
    return ObservedMember(pod, roll.get_client(pod).get(get_pod_path(roll.database, pod)))


@contextmanager
def stopped(roll: MemberRoll, pods: Collection[str]) -> Iterator[Holds]:
    """Stop the servers of these members, and keep them stopped until the block ends.

    A member whose container does not run cannot be kept stopped. If it starts, the block can stop it with the yielded
    object. A member whose Pod is being deleted stays stopped afterwards. If a member cannot be released again, as while
    its container restarts, that is tried for a minute and then causes a warning. Raises ApiError, and ModuleError if a
    member does not stop in time.
    """
    holds = Holds(roll)

    def find_running() -> list[str]:
        """Tell the members that still run to stop, and return a line for each, and for each unreachable cluster."""
        members = roll.read()
        running = holds.stop(members, pods)
        return [*members.unreachable, *(f"{pod} has not stopped" for pod in running)]

    try:
        if running := wait_until(find_running, _STOP_SECONDS, pause=0.5):
            raise ModuleError(f"{roll.database.key}: {'; '.join(running)}. No data was deleted. Run again later.")
        yield holds
    finally:
        for pod in wait_until(holds.release, _RELEASE_SECONDS):
            roll.module.warn(
                f"{pod}: cannot start its server again, because its container does not answer. It stays stopped even "
                f"if that restarts, so {roll.database.key} may not survive another failure. Run repair."
            )


@contextmanager
def without_own_commits(roll: MemberRoll, pod: str) -> Iterator[None]:
    """Keep a member stopped during a block in which its data may be deleted without losing a commit.

    The block only begins when both other members have all that this member had. The primary alone is enough if a person
    has accepted that. Raises ApiError, and ModuleError if the member may have the only copy of a commit.

    A member whose container does not run can still start during the block. So the block must delete the data in a way
    that fails if the member has started.
    """
    _await_others(roll, pod)  # before anything stops
    with stopped(roll, [pod]) as holds:
        seen = roll.members.by_pod[pod]

        def keep_stopped(members: Members) -> str:
            nonlocal seen
            has_run = may_have_run(seen, members.by_pod[pod])
            seen = members.by_pod[pod]
            return "it runs again" if holds.stop(members, [pod]) or has_run else ""

        _await_others(roll, pod, keep_stopped)
        _require_shared_history(roll, pod)
        yield


def _require_shared_history(roll: MemberRoll, pod: str) -> None:
    """Raise ModuleError if this member has transactions that the primary lacks, unless a person has given them up.

    By the rules of the election, none of them was acknowledged. This does not rely on that. A WAL that cannot be read
    counts as having such transactions, also if the member's container has only exited for a moment. Nothing is checked
    if there is no primary, or if the member has no Pod that has started, as when its node or its volume is lost. Nor is
    an exited member checked whose claim is already deleted, as by a run that was killed after this check.
    """
    member = roll.members.by_pod[pod]
    primary = roll.members.primary
    if not (primary and primary.report):
        return
    if member.is_kept_stopped:
        position = find_own_transactions(roll.get_client(pod), roll.database.namespace, pod, primary.report)
    else:
        position = "unknown" if member.has_exited and not is_doomed(member) else ""
    risk = f"postgresql.own_wal={pod}.{position}"
    if position and risk not in roll.module.spec.accept:
        evidence = "its WAL cannot be read, so it may have" if position == "unknown" else "it has"
        reason = f"{evidence} transactions that {primary.pod} lacks"
        raise ModuleError(
            f"{pod}: will not delete its data, because {reason}. A former primary usually has some that it never "
            f"acknowledged. If your applications miss no rows, accept [{risk}]. Otherwise save its volume first."
        )


def _await_others(
    roll: MemberRoll,
    pod: str,
    keep_stopped: Callable[[Members], str] = lambda _members: "",
    last_report: Report | None = None,
) -> None:
    """Wait until the other members have all commits of the member ``pod``, or raise ModuleError.

    The members are read again and again for up to 30 seconds. ``keep_stopped`` gets each reading. It may stop the
    member again if that has started, and returns a reason to wait in that case, or else an empty string.
    ``last_report`` is the report of a member whose Pod has ended since. Its vote still counts, because the risk
    ``postgresql.one_copy`` that a person has accepted may rest on it.
    """
    earlier: dict[str, Report] | None = roll.read().reports
    accepted = roll.module.spec.accept
    remembered = {pod: last_report} if last_report else {}

    def find_missing() -> list[str]:
        nonlocal earlier
        members = roll.read()
        if reason := keep_stopped(members):
            earlier = None  # a member that runs can confirm commits, which the earlier positions would not cover
            return [reason]
        if earlier is None:
            earlier = roll.read().reports
            return ["it has only just stopped"]
        obstacle = find_data_obstacle(pod, earlier, remembered | members.reports, accepted)
        earlier = choose_earlier_reports(earlier, members.reports)
        return [obstacle] if obstacle else list(members.unreachable)

    if missing := wait_until(find_missing, _CATCH_UP_SECONDS, pause=0.5):
        risk = offer_one_copy(pod, roll.members.reports)
        offer = f" If the third is broken or lost, save a pg_dump of the primary, and accept [{risk}]." if risk else ""
        raise ModuleError(
            f"{pod}: will not delete its data, because {missing[0]}. It may have the only copy of a commit. Run "
            f"status, and run again when both other members work.{offer}"
        )


def give_new_volume(roll: MemberRoll, member: RollMember) -> None:
    """Replace the volume and the Pod of a member, once the other members have all its commits.

    An API server deletes a claim whether or not its member runs, and a container can start at any time. So the Pod is
    ended first, and the others are checked once more when the member cannot confirm any further commit. If that check
    fails, the member gets a new Pod with its old volume.

    The member is added to ``roll.replaced``. Raises ApiError, and ModuleError if it may not lose its data.
    """
    pod = member.pod
    roll.module.display(f"{roll.database.key}: give a new volume to {roll.describe(member)}")
    if _read_pod(roll, pod).body is None:
        roll.volumes.request_pods()
    await_volume(roll.module, pod, partial(_find_missing_pod, roll, pod), LOST_NODE_CURE)
    with without_own_commits(roll, pod):
        checked = roll.members.by_pod[pod]
        if not checked.has_exited and may_have_run(checked, _read_pod(roll, pod)):  # its WAL was not checked
            raise ModuleError(f"{pod}: will not delete its data, because its Pod has only just started. Run again.")
        with roll.volumes.ended(pod, checked.uid):
            if not is_doomed(checked):  # otherwise the volume has gone with the Pod
                _await_others(roll, pod, partial(_find_confirmations, pod), checked.report)
            # A Pod that is given up could still run, and vote a second time.
            roll.volumes.replace(pod, force=False, ended_uid=checked.uid)
    roll.replaced.append(pod)


def _find_confirmations(pod: str, members: Members) -> str:
    """Return a reason to wait if a member whose Pod has ended still confirms commits, or else an empty string.

    That can happen if somebody has forced the deletion of the Pod while its node still runs it.
    """
    return "it still confirms commits" if members.is_confirming(pod) else ""


def _find_missing_pod(roll: MemberRoll, pod: str) -> list[str]:
    """Return a list with one line unless the member has a Pod that is not being deleted."""
    member = _read_pod(roll, pod)
    if member.uid:
        return []
    return ["its Pod has not ended" if member.body else "it has no Pod"]


@dataclass(frozen=True)
class Growth:
    """List the members whose volumes are too small, by the way in which they get larger ones."""

    in_place: list[str]  # The members whose volumes can grow.
    new: list[str]  # The members that need new volumes.


def plan_growth(clients: Mapping[str, Client], database: Database, members: Members, size: str) -> Growth:
    """Return the members whose volumes are smaller than ``size``, and which of those can grow in place.

    In the result, ``in_place`` has the names of those that can, and ``new`` has those that need new volumes. A volume
    can grow if its StorageClass allows that, and its claim is bound and not being deleted. A member without a claim is
    left out. Raises ApiError.
    """
    growth = Growth([], [])
    for pod, member in members.by_pod.items():
        if member.claim is None or not (is_smaller(member.claim, size) or _is_growing(member.claim, size)):
            continue
        name = member.claim["spec"].get("storageClassName")
        storage_class = clients[database.get_context(pod)].get(f"{_STORAGE_CLASSES}/{name}") if name else None
        can_grow = (storage_class or {}).get("allowVolumeExpansion") and not is_doomed(member)
        (growth.in_place if can_grow and get_capacity(member.claim) else growth.new).append(pod)
    return growth


def _is_growing(claim: Mapping[str, Any], size: str) -> bool:
    """Return whether a claim is bound to a volume that is still smaller than ``size``."""
    return 0 < get_capacity(claim) < parse_size(size)


def _make_request(size: str) -> dict[str, Any]:
    """Return the patch with which a PersistentVolumeClaim asks for this size."""
    return {"spec": {"resources": {"requests": {"storage": size}}}}


def check_growth(clients: Mapping[str, Client], database: Database, pods: Collection[str], size: str) -> list[Finding]:
    """Return a refusal for each of these members whose cluster would not let its claim grow to ``size``.

    Each cluster is asked with a dry run, because the size cannot be taken back once the first claim has grown. Any
    ApiError becomes a refusal, even that of a cluster that does not respond.
    """
    findings = list[Finding]()
    for pod in pods:
        try:
            clients[database.get_context(pod)].patch(get_claim_path(database, pod), _make_request(size), dry_run=True)
        except ApiError as problem:
            message = f"{database.get_context(pod)} does not let its volume grow to {size}: {problem.reason}"
            findings.append(Finding("postgresql.volume", pod, message, "the volumes would differ", _LIMITS))
    return findings


def check_claims(clients: Mapping[str, Client], database: Database, setup: Setup) -> list[Finding]:
    """Return a refusal for each cluster that would forbid the volume claim of a new database, as a quota can.

    Each cluster is asked with a dry run, because the size cannot be lowered afterwards. Other errors, such as a missing
    permission, are ignored.
    """
    findings = list[Finding]()
    path = collection_path("v1", "PersistentVolumeClaim", database.namespace)
    claim = {"metadata": {"generateName": "data-"}, "spec": make_claim(setup.storage, setup.storage_class)["spec"]}
    for context in database.placement:
        try:
            clients[context].create(path, claim, dry_run=True)
        except ApiError as problem:
            if problem.status == HTTPStatus.FORBIDDEN and "cannot create resource" not in problem.reason:
                message = f"it refuses a volume of {setup.storage}: {problem.reason}"
                findings.append(Finding("postgresql.volume", context, message, "it would not start", _LIMITS))
    return findings


def require_claim(module: Module, client: Client, database: Database, setup: Setup) -> None:
    """Raise ModuleError unless a temporary Pod in this cluster gets a volume of the size in the setup.

    This tests for room before a member gives up its old volume, and displays that. The volume is given back at once,
    and this waits until a retained volume is free for other claims again.
    """
    volumes = {"volumes": [make_temporary_volume("tmp", setup)]}
    probe = ProbePod(database.namespace, setup.image, ["true"], {}, make_probe_settings(setup) | volumes)
    module.display(f"{database.key}: check that {client.context} has room for a volume of {setup.storage}")
    try:
        run_probe(client, probe, module.spec.wait_timeout)
    except ProbeError as problem:
        raise ModuleError(
            f"{client.context}: cannot get a volume of {setup.storage}: the Pod that asks for one does not start "
            f"({problem}). The old volume was kept. Check the quota and the events in {database.namespace}."
        ) from problem
    await_volume(module, database.key, lambda: _free_tried_volumes(client, database.namespace))


def _free_tried_volumes(client: Client, namespace: str) -> list[str]:
    """Free the retained volumes that ``require_claim`` has used, and return a line for each that is not free yet.

    A retained volume would otherwise stay unused for ever, and it may be the only one of its size.
    """
    missing = []
    for volume in client.list(_VOLUMES):
        name = volume["metadata"]["name"]
        claim = volume["spec"].get("claimRef") or {}
        is_tried = claim.get("namespace") == namespace and _TRIED_CLAIM.fullmatch(claim.get("name", ""))
        if is_tried and volume["spec"].get("persistentVolumeReclaimPolicy") == "Retain":
            missing.append(f"the volume {name} is not free again")
            # An Available volume was made for a claim that has got another volume meanwhile.
            if volume["status"].get("phase") in ("Released", "Available"):
                _free_volume(client, volume["metadata"])
    return missing


def _free_volume(client: Client, metadata: Mapping[str, Any]) -> None:
    """Remove the ``claimRef`` of a PersistentVolume, unless the volume has changed or gone since it was read."""
    patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "spec": {"claimRef": None}}
    try:
        client.patch(f"{_VOLUMES}/{metadata['name']}", patch)
    except ApiError as problem:
        if problem.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
            raise


class GrowthRoll(MemberRoll):
    """Enlarge the volumes of a PostgreSQL, and replace those that cannot grow one after the other."""

    def find_reason(self, member: ObservedMember) -> str:
        """Return a reason if the member's claim asks for less than the setup says, or else an empty string."""
        return f"it gets {self.setup.storage}" if is_smaller(member.claim, self.setup.storage) else ""

    def replace(self, member: RollMember) -> None:
        """Delete the volume and the Pod of a member once the others have all its commits, so that it gets a larger one.

        From the second member on, a temporary Pod first checks again that its cluster can provide such a volume. Raises
        ApiError, and ModuleError if it cannot, or if the member may not lose its data.
        """
        if self.replaced:  # clusters may share their storage, or a quota
            require_claim(self.module, self.get_client(member.pod), self.database, self.setup)
        give_new_volume(self, member)

    def grow(self, growth: Growth, size: str) -> None:
        """Save the new size in the setup of the Cluster, and enlarge or replace the volumes in ``growth``.

        This must come before all other changes, because the operator applies none meanwhile, and the WAL must not
        outgrow a volume. Raises ApiError and ModuleError.
        """
        module = self.module
        database = self.database
        self.setup = replace(self.setup, storage=size)
        for pod in growth.new:
            require_claim(module, self.get_client(pod), database, self.setup)
        # A new control plane makes the Cluster from this.
        annotations = {ANNOTATION: str(self.setup)}
        self.control.patch(cluster_path(database.namespace, database.name), {"metadata": {"annotations": annotations}})
        save_copies(module, DatabaseName.parse(self.database.key))
        if growth.in_place:
            self._grow_in_place(growth.in_place)
        if growth.new:
            self.volumes.request_pods()
            self.run()

    def _grow_in_place(self, pods: Collection[str]) -> None:
        """Ask the operator and the claims of these members for the new size, and wait until the volumes have it."""
        self.volumes.request(self.setup.storage)  # first, or the operator would take the request back
        for pod in pods:
            self.get_client(pod).patch(get_claim_path(self.database, pod), _make_request(self.setup.storage))
        cure = (
            "Check the events of its claim. If that only grows without a Pod, delete the Pod of one replica at a time"
        )
        await_volume(self.module, self.database.key, lambda: self._list_growing(pods), cure)

    def _list_growing(self, pods: Collection[str]) -> list[str]:
        """Return a line for each of these members whose volume has not reached the new size yet."""
        claims = {pod: self.get_client(pod).get(get_claim_path(self.database, pod)) for pod in pods}
        growing = [pod for pod, claim in claims.items() if claim and _is_growing(claim, self.setup.storage)]
        return [f"the volume of {pod} has not grown to {self.setup.storage}" for pod in growing]
