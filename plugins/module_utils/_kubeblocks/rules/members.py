# Private to this collection.
"""What an engine reports about the members of a database, and the state of their Pods. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NotRequired, TypedDict, cast

from ..._kube.certificates import find_first_expiry, find_overdue_time
from .database import Database
from .quorum import Member
from .tls import OWN_PREFIX

EVICTED = "it is being evicted, and works until the others can do without it"
_AGENT = "kbagent"  # the container that KubeBlocks adds to the Pods of an engine that has actions


class ListedMember(TypedDict):
    """An entry of the member list. ``has_other_urls``: whether some were left out, because they are no URLs."""

    id: str
    name: str
    learner: bool
    peer_urls: list[str]
    client_urls: list[str]
    has_other_urls: NotRequired[bool]


class Space(TypedDict, total=False):
    """Bytes of a database, and free ones and all in its volume."""

    size: int
    free: int
    capacity: int


class MemberState(TypedDict):
    """What a member knows. ``leader_id``: 0 if there is none. ``linearizable``: whether a read through this member
    reached the quorum. ``members``: the member list, from the leader only, because one is enough. ``cluster_version``:
    the format of the data, which only changes when all members have a new version. ``alarm``: the first active one,
    because of which writes are refused. ``size`` and ``quota``: of its database in bytes, 0 if unknown. ``free`` and
    ``capacity``: bytes in its volume. ``role``: in words, if leader or follower is
    not enough. ``details``: for its engine. ``expires``: when the first of its certificates does, in seconds since the
    epoch. ``overdue``: when the first of those that we have issued has a quarter of its life left.
    All IDs are decimal numbers."""

    cluster_id: str
    member_id: str
    leader_id: str
    version: str
    linearizable: bool
    members: Sequence[ListedMember]
    cluster_version: NotRequired[str]
    alarm: NotRequired[str]
    size: NotRequired[int]
    quota: NotRequired[int]
    free: NotRequired[int]
    capacity: NotRequired[int]
    role: NotRequired[str]
    expires: NotRequired[float]
    overdue: NotRequired[float]
    details: NotRequired[Mapping[str, Any]]
    is_unknown: NotRequired[bool]  # it runs, but has not said in time whether it works
    is_evicted: NotRequired[bool]  # its Pod is being deleted, and it still answers


class MemberSample(MemberState):
    """The state of one member and its Pod. ``phase``: of the Pod. ``error``: why it was not asked or did not
    respond."""

    context: str
    pod: str
    phase: str
    address: str
    node_address: str
    error: str


def select_members(database: Database, samples: Iterable[MemberSample]) -> tuple[list[MemberSample], list[str]]:
    """The samples of members, and a line for each other Pod: somebody who may create Pods in a data plane can give them
    the labels of a member. ``database``: as the control plane has it. Without replicas, nothing is known."""
    members, others = list[MemberSample](), list[str]()
    for sample in samples:
        context, pod = sample["context"], sample["pod"]
        if not database.replicas or (pod in database.pods and database.get_context(pod) in ("", context)):
            members.append(sample)
        else:
            others.append(
                f"{context} {pod}: this Pod has the labels of a member, but {database.key} has no such member there. "
                "It is ignored. Find out who created it"
            )
    return members, others


def find_missing_members(samples: Sequence[MemberSample], expected: int) -> list[str]:
    """Return a line for each member that does not respond, has no Pod, or is about to lose its Pod."""
    problems = [f"{sample['context']} {sample['pod']}: {sample['phase']}" for sample in samples if sample["error"]]
    problems += [f"{sample['context']} {sample['pod']}: {EVICTED}" for sample in samples if sample.get("is_evicted")]
    return problems + ([f"{len(samples)} of {expected} Pods exist"] if len(samples) < expected else [])


def discount_strays(samples: Sequence[MemberSample]) -> list[MemberSample]:
    """A Pod whose member list has none of these Pods has no part in the quorum. On a full volume, etcd gets an empty
    configuration file, and then leads a new database of its own."""
    pods = {each["pod"] for each in samples}
    return [
        {**each, "linearizable": False}
        if each["members"] and pods.isdisjoint(listed["name"] for listed in each["members"])
        else each
        for each in samples
    ]


def list_voters(database: Database, samples: Sequence[MemberSample]) -> list[Member]:
    """The members for calculating the quorum: those of the member list, or of the Cluster if nobody returned one."""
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
        Member(name=name, domain=contexts.get(name, ""), voter=is_voter, healthy=name in healthy)
        for name, is_voter in listed
    ]


def make_free_script(folder: str) -> str:
    """Bash commands that print the free space of a volume, and its capacity."""
    report = 'echo "free $((free * 1024))" && echo "capacity $(((used + free) * 1024))"'
    return f'{{ read -r && read -r _ _ used free _ && {report}; }} <<<"$(df -Pk {folder} 2>/dev/null)"\n'


def parse_sizes(output: str) -> Space:
    """From the lines ``free BYTES``, ``capacity BYTES`` and ``size BYTES`` of a script."""
    return cast(
        "Space",
        {name: int(value) for name, value in re.findall(r"^(free|capacity|size) (\d{1,20})$", output, re.MULTILINE)},
    )


class Expiry(TypedDict, total=False):
    """Two times of a MemberState."""

    expires: float
    overdue: float


def find_expiry(certificates: str) -> Expiry:
    """Return the times of the certificates in this text. It is empty if there are none."""
    first = find_first_expiry(certificates)
    return {"expires": first, "overdue": find_overdue_time(certificates, OWN_PREFIX)} if first else {}


def parse_expiry(output: str) -> Expiry:
    """Return the times of the certificates in the line ``certificates PEM…`` of a script."""
    return find_expiry(" ".join(re.findall(r"^certificates (.*)$", output, re.MULTILINE)))


class MemberView(TypedDict):
    """What one member observed: ``api`` (context → whether its API server responds), ``peers`` and ``active`` (member →
    whether it is reachable, by our check and by its own view), ``reads`` (whether a linearizable read succeeded),
    ``voters`` and ``learners`` (names in the member list), ``listed`` (name → ``id`` and ``peer_url``) and
    ``by_quorum`` (whether the quorum returned that list, and not this member alone)."""

    api: dict[str, bool]
    peers: dict[str, bool]
    active: dict[str, bool]
    reads: bool
    voters: list[str]
    learners: list[str]
    listed: dict[str, dict[str, str]]
    by_quorum: bool
    cluster_id: str


def is_evicted(pod: Mapping[str, Any], container: str) -> bool:
    """Check whether this Pod is being deleted, while a hook preStop may keep this container working for minutes."""
    if not pod["metadata"].get("deletionTimestamp"):
        return False
    statuses, containers = pod["status"].get("containerStatuses", []), pod["spec"]["containers"]
    is_running = any(each["name"] == container and "running" in each.get("state", {}) for each in statuses)
    has_hook = any(each["name"] == container and "preStop" in each.get("lifecycle", {}) for each in containers)
    return is_running and has_hook


def can_be_asked(pod: Mapping[str, Any], container: str) -> bool:
    """Check whether the member in this Pod may be working, so that a command in this container is worth a try."""
    return get_pod_phase(pod, container) == "Running" or is_evicted(pod, container)


def get_pod_phase(pod: Mapping[str, Any], container: str) -> str:
    """Why a Pod is waiting, in one word, or Running if the container runs."""
    if pod["metadata"].get("deletionTimestamp"):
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
