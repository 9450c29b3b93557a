# Private to this collection.
"""Describe and interpret the state of the members of a database, and of their Pods.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NotRequired, TypedDict, cast

from ..._findings.finding import Finding, Severity
from ..._kube.certificates import find_first_expiry, find_overdue_time
from ..._kube.ownership import is_being_deleted
from .database import Database
from .quorum import QuorumMember
from .tls import OWN_PREFIX

EVICTED = "it is being evicted, and works until the others can do without it"
VOLUME_FINALIZER = "kubeblocks.multicluster/volume-replacement"  # keeps an ended Pod from getting a successor
_AGENT = "kbagent"  # the container that KubeBlocks adds to the Pods of an engine that has actions


class ListedMember(TypedDict):
    """Describe one entry in the member list of a database."""

    id: str
    name: str
    learner: bool
    peer_urls: list[str]
    client_urls: list[str]
    has_other_urls: NotRequired[bool]  # whether some URLs were left out, because they are not valid


class Space(TypedDict, total=False):
    """Hold the size of a member's data, and the free space and the capacity of its volume, in bytes."""

    size: int
    free: int
    capacity: int


class MemberState(TypedDict):
    """Describe what one member reports about itself and its database.

    All IDs are decimal numbers.
    """

    cluster_id: str
    member_id: str
    leader_id: str  # "0" if there is no leader
    version: str
    linearizable: bool  # whether a read through this member reached the quorum
    members: Sequence[ListedMember]  # the member list; only the leader reports it, because one list is enough
    cluster_version: NotRequired[str]  # the format of the data, which changes when all members have a new version
    alarm: NotRequired[str]  # the first active alarm of an etcd, because of which writes are refused
    size: NotRequired[int]  # the bytes of its data, 0 if unknown
    quota: NotRequired[int]  # the bytes that its data may have, 0 if unknown
    free: NotRequired[int]  # the free bytes in its volume
    capacity: NotRequired[int]  # all bytes in its volume
    role: NotRequired[str]  # its role in words, if "leader" or "follower" is not enough
    expires: NotRequired[float]  # when the first of its certificates expires, in seconds since the epoch
    overdue: NotRequired[float]  # when the first certificate that we have issued has a quarter of its life left
    heard: NotRequired[Sequence[str]]  # the other members that it hears, if it knows that
    # The Report of a member of PostgreSQL. It can have secrets, so ``publish_sample`` leaves it out of results.
    report: NotRequired[object]
    is_unknown: NotRequired[bool]  # it runs, but has not said in time whether it works
    is_held: NotRequired[bool]  # a playbook keeps its server from starting
    is_evicted: NotRequired[bool]  # its Pod is being deleted, and it still answers


class MemberSample(MemberState):
    """Describe one member together with its Pod, whether or not the member has responded."""

    context: str
    pod: str
    phase: str  # the state of the Pod as get_pod_phase gives it, or why the member did not respond
    address: str
    node_address: str
    role_label: NotRequired[str]  # the role that KubeBlocks has written on its Pod, if any
    is_forbidden: NotRequired[bool]  # the credential may not run commands in its Pod
    error: str  # why the member was not asked or did not respond; empty if it responded


def publish_sample(sample: MemberSample) -> dict[str, Any]:
    """Return a copy of a sample without its key ``report``, which can have secrets, for the result of a module."""
    return {name: value for name, value in sample.items() if name != "report"}


def select_members(database: Database, samples: Iterable[MemberSample]) -> tuple[list[MemberSample], list[Finding]]:
    """Separate the samples of real members from those of other Pods that have the labels of a member.

    A real member has a name of the database's Pods, and is in the context of its placement. Returns their samples, and
    a warning for each other Pod. Anybody who may create Pods in a data plane can give them these labels. ``database``
    is the database as the control plane has it. If it has no replicas, its members are unknown, and all samples are
    accepted.
    """
    members = []
    others = []
    for sample in samples:
        context = sample["context"]
        pod = sample["pod"]
        if not database.replicas or (pod in database.pods and database.get_context(pod) in ("", context)):
            members.append(sample)
        else:
            message = f"Pod {pod} has the labels of a member, but {database.key} has no such member there"
            cure = "Find out who created it"
            others.append(Finding("status.foreign_object", context, message, "it is ignored", cure, Severity.WARN))
    return members, others


def find_missing_members(samples: Sequence[MemberSample], expected: int) -> list[str]:
    """Return a line for each member that does not respond or is being evicted, and one if Pods are missing.

    ``expected`` is the number of Pods that should exist. With fewer samples, the last line is like ``2 of 3 Pods
    exist``.
    """
    problems = [f"{sample['context']} {sample['pod']}: {sample['phase']}" for sample in samples if sample["error"]]
    problems += [f"{sample['context']} {sample['pod']}: {EVICTED}" for sample in samples if sample.get("is_evicted")]
    return problems + ([f"{len(samples)} of {expected} Pods exist"] if len(samples) < expected else [])


def discount_strays(samples: Sequence[MemberSample]) -> list[MemberSample]:
    """Return the samples, with ``linearizable`` set to False for each member that has formed its own database.

    The member list of such a member names none of these Pods, so the member has no part in the quorum. This happens on
    a full volume: etcd gets an empty configuration file, and then leads a new database of its own.
    """
    pods = {each["pod"] for each in samples}
    return [
        {**each, "linearizable": False}
        if each["members"] and pods.isdisjoint(listed["name"] for listed in each["members"])
        else each
        for each in samples
    ]


def list_voters(database: Database, samples: Sequence[MemberSample]) -> list[QuorumMember]:
    """Return the members of a database, learners included, in the form that the calculation of the quorum needs.

    Each has ``name``, ``domain`` (its context), ``voter`` and ``healthy``. They come from the first member list that a
    member with a quorum has returned. Without such a list, the Pods of the samples and of the Cluster all count as
    voters. A member is healthy if a linearizable read through it succeeded, and if it has the same cluster ID as the
    source of the list.
    """
    samples = discount_strays(samples)
    source = next((sample for sample in samples if sample["members"] and sample["linearizable"]), None)
    healthy = {
        each["pod"] for each in samples if each["linearizable"] and each["cluster_id"] == (source or each)["cluster_id"]
    }
    contexts = {each["pod"]: each["context"] for each in samples} | {
        pod: database.get_context(pod) for pod in database.pods
    }
    listed = (
        [(each["name"], not each["learner"]) for each in source["members"]]
        if source
        else [(pod, True) for pod in contexts]
    )
    return [
        QuorumMember(name=name, domain=contexts.get(name, ""), voter=is_voter, healthy=name in healthy)
        for name, is_voter in listed
    ]


def make_free_script(folder: str) -> str:
    """Return Bash commands that print ``free BYTES`` and ``capacity BYTES`` for the volume of a folder."""
    report = 'echo "free $((free * 1024))" && echo "capacity $(((used + free) * 1024))"'
    return f'{{ read -r && read -r _ _ used free _ && {report}; }} <<<"$(df -Pk {folder} 2>/dev/null)"\n'


def parse_sizes(output: str) -> Space:
    """Return the sizes in the lines ``free BYTES``, ``capacity BYTES`` and ``size BYTES`` of a script's output.

    A size without such a line is left out.
    """
    return cast(
        "Space",
        {name: int(value) for name, value in re.findall(r"^(free|capacity|size) (\d{1,20})$", output, re.MULTILINE)},
    )


class Expiry(TypedDict, total=False):
    """Hold when certificates expire and when their renewal is overdue, as the same keys of MemberState do."""

    expires: float
    overdue: float


def find_expiry(certificates: str) -> Expiry:
    """Return when the first certificate in a PEM text expires, and when the first renewal is overdue.

    The keys are ``expires`` and ``overdue``, in seconds since the epoch. A renewal is overdue when a quarter of the
    lifetime is left. ``overdue`` counts only certificates that this collection has issued, and is 0 if there are none.
    The result is empty if the text has no readable certificate.
    """
    first = find_first_expiry(certificates)
    return {"expires": first, "overdue": find_overdue_time(certificates, OWN_PREFIX)} if first else {}


def parse_expiry(output: str) -> Expiry:
    """Return when the first certificate in a script's output ``expires``, and when the first renewal is ``overdue``.

    The certificates are in lines of the form ``certificates PEM…``. Both times are seconds since the epoch, and
    ``overdue`` is 0 if this collection has issued none of them. The result is empty without a readable certificate.
    """
    return find_expiry(" ".join(re.findall(r"^certificates (.*)$", output, re.MULTILINE)))


class MemberView(TypedDict):
    """Describe what one member observed when it probed the API servers and the other members."""

    api: dict[str, bool]  # context → whether its API server responds
    peers: dict[str, bool]  # member → whether our probe reaches it
    active: dict[str, bool]  # member → whether the observing member itself regards it as reachable
    reads: bool  # whether a linearizable read succeeded
    voters: list[str]  # the names of the voters in the member list
    learners: list[str]  # the names of the learners in the member list
    listed: dict[str, dict[str, str]]  # name in the member list → ``id`` and ``peer_url``
    by_quorum: bool  # whether the quorum returned the member list, and not this member alone
    cluster_id: str


def is_evicted(pod: Mapping[str, Any], container: str) -> bool:
    """Return whether a Pod is being deleted while this container still runs and has a preStop hook.

    The hook may keep the container working for minutes.
    """
    if not is_being_deleted(pod):
        return False
    statuses = pod["status"].get("containerStatuses", [])
    containers = pod["spec"]["containers"]
    is_running = any(each["name"] == container and "running" in each.get("state", {}) for each in statuses)
    has_hook = any(each["name"] == container and "preStop" in each.get("lifecycle", {}) for each in containers)
    return is_running and has_hook


def can_be_asked(pod: Mapping[str, Any], container: str) -> bool:
    """Return whether a command in this container of a Pod is worth a try, because the member may be working.

    That is so if ``get_pod_phase`` says "Running", or if the Pod is being deleted while the container still runs and
    has a preStop hook.
    """
    return get_pod_phase(pod, container) == "Running" or is_evicted(pod, container)


def has_finalizer(metadata: Mapping[str, Any]) -> bool:
    """Return whether a Pod has the finalizer that a playbook sets while it replaces the member's volume."""
    return VOLUME_FINALIZER in (metadata.get("finalizers") or [])


def is_ended_by_playbook(metadata: Mapping[str, Any]) -> bool:
    """Return whether a Pod is deleted and counts as ended, and the finalizer of a playbook keeps it from going.

    A node sets the grace period of a Pod to 0 when it has ended all its containers. So does the API server for a Pod
    that has no node, and for a forced deletion, after which the containers may still run.
    """
    return has_finalizer(metadata) and metadata.get("deletionGracePeriodSeconds") == 0


def get_pod_phase(pod: Mapping[str, Any], container: str) -> str:
    """Return "Running" if this container of a Pod runs, or else a short reason why it does not.

    Examples are "Pending" and "CrashLoopBackOff". A Pod that is being deleted is "Terminating", unless only a playbook
    keeps it from going. If the container runs but the agent of KubeBlocks is waiting, the result is the agent's reason.
    """
    if is_ended_by_playbook(pod["metadata"]):
        return "stopped by a playbook"
    if is_being_deleted(pod):
        return "Terminating"
    status = pod["status"]
    states = {entry["name"]: entry.get("state", {}) for entry in status.get("containerStatuses", [])}
    is_running = "running" in states.get(container, {})
    for entry in [*status.get("initContainerStatuses", []), *status.get("containerStatuses", [])]:
        waiting = entry.get("state", {}).get("waiting")
        # A member that runs can be asked, whatever the sidecar of a service mesh does.
        counts = not is_running or entry["name"] == _AGENT
        if counts and waiting and waiting.get("reason") not in (None, "PodInitializing"):
            return str(waiting["reason"])
    if is_running:
        return "Running"
    terminated = states.get(container, {}).get("terminated")
    if terminated:
        return str(terminated.get("reason") or "Terminated")
    return "PodInitializing" if states else str(status.get("phase", "Unknown"))
