# Private to this collection.
"""Update an etcd to another version, one member at a time.

This is not left to the operator, which would restart the next member as soon as the process of the previous one runs.
With a large database, most members could be loading their data at the same time.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from .._kube.client import JSON_PATCH
from .._kube.errors import ApiError, ModuleError
from .._kube.ownership import is_being_deleted
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.definitions import require_version
from .._kubeblocks.roll import Roll, get_pod_path
from .._kubeblocks.rules.members import ListedMember, MemberSample
from .._kubeblocks.rules.roll import RollMember, RollView
from .._kubeblocks.volumes import get_owner_path
from .._module import Module
from .._run_lock import hold_lock
from .._spec.etcd import EtcdSpec
from .._spec.shared import DatabaseSpec
from .configured import ConfiguredEtcd
from .leader import EtcdLeaderMove
from .members import read_member_list
from .rules.members import find_member_problems
from .rules.settings import EACH_WRITE, SNAPSHOTS, read_settings, repair_snapshots
from .rules.versions import find_update_problem, needs_saved_lists
from .running import find_etcd

# The Cluster has this annotation while it is updated. The value is its earlier update strategy, as JSON.
UPDATE_ANNOTATION = "kubeblocks.multicluster/strategy-before-update"
_ANNOTATION_POINTER = f"/metadata/annotations/{UPDATE_ANNOTATION.replace('/', '~1')}"
_ON_DELETE = {"type": "OnDelete"}  # the operator changes no Pod, and uses the new version when it creates one
_GENERATION_ANNOTATION = "kubeblocks.io/generation"  # the generation of the Cluster that the operator has processed
_OPERATOR_SECONDS = 60.0
_LIST_SECONDS = 4.0


def get_component(cluster: Mapping[str, Any]) -> tuple[int, Mapping[str, Any]]:
    """Return the index of the component ``etcd`` in a Cluster's ``componentSpecs``, and that component.

    Raises StopIteration if the Cluster has no such component.
    """
    components = cluster["spec"]["componentSpecs"]
    return next((index, each) for index, each in enumerate(components) if each["name"] == "etcd")


def is_unfinished(cluster: Mapping[str, Any]) -> bool:
    """Check whether a Cluster's annotation shows that an update of etcd has begun and not finished."""
    return UPDATE_ANNOTATION in cluster["metadata"].get("annotations", {})


@dataclass(frozen=True)
class EtcdUpdate(ConfiguredEtcd):
    """Carry out the steps that update a running etcd to another version."""

    def read_versions(self) -> tuple[list[str], list[str]]:
        """Return two lists for the members that respond: their versions of etcd, and the versions of their data.

        The version of the data is etcd's cluster version, or "" if a member does not report that. The other members are
        left out, without an error.
        """
        samples = [sample for sample in self.read_samples()[0] if sample["version"]]
        return [sample["version"] for sample in samples], [sample.get("cluster_version", "") for sample in samples]

    def save_member_lists(self, timeout: float) -> None:
        """Make each member save a snapshot with the member list, which etcd 3.6 needs from older versions of 3.5.

        The members are restarted with a setting that demands a snapshot after each write. That setting is then removed
        from the ConfigMaps again. ``timeout`` is the seconds for each wait. Nothing is done with fewer than three
        members. Raises ApiError and ModuleError.
        """
        if self.would_stop_writes():  # so small an etcd has too few members for the problem
            return
        source = self.read_source()
        settings = repair_snapshots(read_settings(source)) if source else self.read_common_settings()
        temporary = {**settings, SNAPSHOTS: EACH_WRITE}
        try:
            self.write(temporary, copies_only=not source)
            self.restart(temporary, timeout)
        finally:
            self.write(settings, copies_only=not source)

    def start(self, version: str) -> None:
        """Write the new version into the Cluster, with the strategy ``OnDelete`` so that no member restarts yet.

        The earlier strategy is saved in an annotation. Waits until the operator has processed the change, and raises
        ModuleError if that takes more than a minute.
        """
        cluster = self.control.get(self._cluster_path, missing_ok=False)
        index, component = get_component(cluster)
        changes = [
            *_make_test(index, component),
            {"op": "add", "path": f"/spec/componentSpecs/{index}/serviceVersion", "value": version},
            {"op": "add", "path": f"/spec/componentSpecs/{index}/instanceUpdateStrategy", "value": _ON_DELETE},
        ]
        if not is_unfinished(cluster):
            before = json.dumps(component.get("instanceUpdateStrategy"))
            changes.append({"op": "add", "path": _ANNOTATION_POINTER, "value": before})
        generation = self.control.patch(self._cluster_path, changes, JSON_PATCH)["metadata"]["generation"]
        subject = f"{self.database.key}: update to {version}"
        find_missing = partial(self._find_unprocessed, generation)
        missing = wait_until(find_missing, _OPERATOR_SECONDS, self.module.display, subject=subject)
        if missing:
            raise ModuleError(
                f"{subject}: {'; '.join(missing)} after {_OPERATOR_SECONDS:.0f} s. No member was restarted. Check the "
                "operator's log and the status of the Cluster, then run again."
            )

    def _find_unprocessed(self, generation: int) -> list[str]:
        """Return a line if the operator has not yet processed this generation of the Cluster in its Component."""
        component = self.control.get(get_owner_path(self.database, "Component"), missing_ok=False)
        metadata = component["metadata"]
        observed = component.get("status", {}).get("observedGeneration")
        is_processed = int(metadata.get("annotations", {}).get(_GENERATION_ANNOTATION, 0)) >= generation
        return [] if is_processed and observed == metadata["generation"] else ["the operator has not processed it"]

    def replace_members(self, timeout: float) -> list[str]:
        """Delete the Pods that have other images than the InstanceSet, one after the other, with the leader last.

        The operator creates each Pod again. Returns the names of the replaced Pods. Raises ApiError, and ModuleError if
        a member does not work again within ``timeout`` seconds.
        """
        if self.would_stop_writes():
            self.module.display(f"{self.database.key}: no writes are possible while a member restarts")
        workload = self.control.get(get_owner_path(self.database, "InstanceSet"), missing_ok=False)
        module = self.module.with_spec(replace(self.module.spec, wait_timeout=int(timeout)))
        roll = _ImageRoll(module, self, _get_images(workload["spec"]["template"]["spec"]))
        roll.run()
        return roll.replaced

    def find_former_members(self, name: str) -> list[str]:
        """Return a line if the member list of the Pod ``name`` has IDs that the leader's list does not have.

        etcd 3.5 may have kept removed members in a list that only 3.6 uses. The list is empty if there are no such IDs,
        and also if that member or the leader does not show its member list.
        """
        leaders = [sample["members"] for sample in self.read_samples()[0] if sample["members"]]
        known = {member["id"] for members in leaders for member in members}
        former = [member["id"] for member in self._read_list(name) if known and member["id"] not in known]
        return [f"it lists former members: {', '.join(f'{int(each):x}' for each in former)}"] if former else []

    def _read_list(self, name: str) -> Sequence[ListedMember]:
        """Return the member list as the Pod ``name`` has it, or an empty list if that member does not respond."""
        return read_member_list(
            self.clients[self.database.get_context(name)], self.database.namespace, name, _LIST_SECONDS
        )

    def _await_list(self, name: str, timeout: float) -> Sequence[ListedMember]:
        """Wait until the Pod ``name`` shows its member list and return it, or raise ModuleError at the timeout."""
        listed = list[ListedMember]()

        def find_missing() -> list[str]:
            listed[:] = self._read_list(name)
            return [] if listed else ["its member list"]

        self.await_member(name, find_missing, timeout)
        return listed

    def publish_names(self, timeout: float) -> None:
        """Restart the members whose client URLs are missing from the member list of any member.

        A member publishes its name and addresses when it starts. Members that still had etcd 3.5 at that time do not
        know them after their own update. ``timeout`` is the seconds for each wait. Raises ModuleError.
        """
        members = [member for name in self.database.pods for member in self._await_list(name, timeout)]
        unknown = {member["id"] for member in members if not member["client_urls"]}
        samples, _problems = self.read_samples()
        for name in self.sort_for_restart([sample["pod"] for sample in samples if sample["member_id"] in unknown]):
            self.await_member(name, self.find_problems, timeout)
            self.module.display(f"{self.database.key}: restart {name}, because others do not know its address")
            self.get_pod(name).restart_etcd()
            self.await_member(name, self.find_problems, timeout)

    def finish(self) -> None:
        """Give the Cluster its earlier update strategy back, and remove the annotation of the update."""
        cluster = self.control.get(self._cluster_path, missing_ok=False)
        index, component = get_component(cluster)
        strategy = f"/spec/componentSpecs/{index}/instanceUpdateStrategy"
        before = json.loads(cluster["metadata"]["annotations"][UPDATE_ANNOTATION])
        changes = [
            *_make_test(index, component),
            {"op": "replace", "path": strategy, "value": before} if before else {"op": "remove", "path": strategy},
            {"op": "remove", "path": _ANNOTATION_POINTER},
        ]
        self.control.patch(self._cluster_path, changes, JSON_PATCH)

    @property
    def _cluster_path(self) -> str:
        """Return the API path of the etcd's Cluster."""
        return cluster_path(self.database.namespace, self.database.name)


class _ImageRoll(Roll):
    """Replace the Pods of an etcd that have old images, one after the other.

    ``images`` has the image of each container in the Pods that the operator creates now.
    """

    def __init__(self, module: Module, etcd: EtcdUpdate, images: Mapping[str, str]) -> None:
        super().__init__(module, etcd.database, etcd.clients)
        self._etcd = etcd
        self._images = images
        self._asked = set[str]()

    def observe(self) -> RollView:
        """Read the Pods and the members, and return which need a new Pod and what is wrong with the etcd.

        It also counts as a problem if the member that was replaced last lists members that were removed. An ApiError is
        not raised, but gives a view without members that has the error in ``unreachable``.
        """
        try:  # the Pods are read first, so that no sample comes from a Pod that is older than these
            bodies = {pod: self.get_client(pod).get(get_pod_path(self.database, pod)) for pod in self.database.pods}
            samples, unreachable = self._etcd.read_samples()
            problems = find_member_problems(samples, self.database.replicas)
            if self.replaced and not problems:
                problems = self._etcd.find_former_members(self.replaced[-1])
        except ApiError as problem:
            return RollView([], unreachable=[str(problem)])
        by_pod = {each["pod"]: each for each in samples}
        members = [self._describe(pod, body, by_pod.get(pod)) for pod, body in bodies.items()]
        return RollView(members, problems, unreachable=unreachable)

    def _describe(self, pod: str, body: Mapping[str, Any] | None, sample: MemberSample | None) -> RollMember:
        """Describe one member for the roll: whether it has old images, is healthy, is down, and leads.

        A member only counts as down if its container does not run, because one that does not answer may be the leader.
        Without a Pod or a sample, or while the Pod is being deleted, the result has only the name of the Pod.
        """
        if body is None or sample is None or is_being_deleted(body):
            return RollMember(pod)
        # A service mesh may have added a container.
        reason = "" if _get_images(body["spec"]).items() >= self._images.items() else "another version"
        is_leader = sample["member_id"] == sample["leader_id"]
        is_down = bool(sample["error"]) and not sample.get("is_unknown")
        return RollMember(pod, body["metadata"]["uid"], reason, sample["linearizable"], is_down, is_leader)

    def move_leader(self, member: RollMember) -> None:
        """Move the leadership away from a member at the first call for it, and delete its Pod at the next call.

        The target is the first other member. An ApiError of the move is ignored, as when etcd requires a user. A leader
        that is stopped then hands over by itself. The Pod of the only member of an etcd is deleted at the first call.
        """
        others = [pod for pod in self.database.pods if pod != member.pod]
        if member.pod in self._asked or not others:
            self.replace(member)
            return
        self._asked.add(member.pod)
        move = EtcdLeaderMove(self.clients, self.database, requested=others[0])
        with suppress(ApiError):
            move.apply(move.choose())


def _make_test(index: int, component: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return a list with one JSON Patch ``test``, which fails unless this component's name is still at ``index``."""
    return [{"op": "test", "path": f"/spec/componentSpecs/{index}/name", "value": component["name"]}]


def _get_images(pod_spec: Mapping[str, Any]) -> dict[str, str]:
    """Return the image of each container in a Pod spec, by the container's name."""
    return {container["name"]: container["image"] for container in pod_spec["containers"]}


def update_version(module: Module[EtcdSpec]) -> dict[str, Any]:
    """Update the etcd of the module's options to the requested version, or continue an interrupted update.

    The members get new Pods one at a time, under the Lease. Returns ``changed``, ``version`` ("" if the etcd does not
    exist yet), the ``updated`` Pods and, after a change, ``diff``. Check mode only checks whether the update is
    possible, and ``updated`` is then empty. Raises ApiError, and ModuleError if the update is not possible or a member
    does not work again.
    """
    spec = module.spec
    client = module.client()
    cluster = client.get(cluster_path(spec.namespace, spec.name))
    if cluster is None or not any(each["name"] == "etcd" for each in cluster["spec"].get("componentSpecs") or []):
        return {"changed": False, "version": "", "updated": []}
    component = get_component(cluster)[1]
    current = component.get("serviceVersion", "")
    version = spec.version or current
    is_continued = is_unfinished(cluster)
    if version == current and not is_continued:
        return {"changed": False, "version": version, "updated": []}
    etcd = _require_etcd(module, component, version)
    versions, formats = etcd.read_versions()
    if version != current:
        require_version(client, component["componentDef"], version)
        if problem := find_update_problem(formats, version):
            raise ModuleError(
                f"{etcd.database.key}: etcd cannot have version {version}: {problem}. Choose another one."
            )
    # If a new version does not start, the others still have the old one, and the update can be undone.
    problems = [] if is_continued or version in versions else etcd.find_problems()
    if problems:
        raise ModuleError(
            f"{etcd.database.key}: cannot update etcd to {version}: {'; '.join(problems)}. Nothing was changed. Run "
            "status, and repair the etcd first."
        )
    if not module.check_mode:
        with hold_lock(module, client, spec.operator_namespace, [spec.operator_release]):
            module.display(f"{etcd.database.key}: update from {', '.join(sorted({*versions}))} to {version}")
            if needs_saved_lists(versions, version) and not (is_continued and needs_saved_lists(versions, current)):
                etcd.save_member_lists(spec.wait_timeout)
            updated = _update(etcd, version, spec.wait_timeout)
    return {
        "changed": True,
        "version": version,
        "updated": [] if module.check_mode else updated,
        "diff": {"before": {"version": current}, "after": {"version": version}},
    }


def _require_etcd(module: Module[DatabaseSpec], component: Mapping[str, Any], version: str) -> EtcdUpdate:
    """Return the etcd to update, or raise ModuleError if it is stopped or one of its clusters cannot be used.

    ``component`` is the Cluster's component ``etcd``, and ``version`` is only for the message. A cluster cannot be used
    if it is marked or not in the inventory. An etcd that does not exist yet is refused too.
    """
    etcd, obstacle = find_etcd(module, EtcdUpdate)
    if component.get("stop"):
        etcd = None
        obstacle = "it is stopped"
    if etcd is None:
        name = module.spec.key
        raise ModuleError(f"{name}: cannot update etcd to {version}: {obstacle}. Run again when all its members work.")
    return etcd


def _update(etcd: EtcdUpdate, version: str, timeout: float) -> list[str]:
    """Set the version in the Cluster, replace the Pods, end the update, and return the replaced Pods.

    Before the end, it also restarts the members whose client URLs other members do not know. ``timeout`` is the seconds
    for each wait. Raises ApiError and ModuleError.
    """
    etcd.start(version)
    updated = etcd.replace_members(timeout)
    etcd.publish_names(timeout)
    etcd.finish()
    return updated
