"""Test the problems of etcd members and the phases of their Pods, with tables of cases and against a model."""

import itertools
import json
from collections.abc import Sequence
from typing import Any, cast

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import (
    choose_new_role_label,
    find_alarms,
    find_member_problems,
    parse_member,
    parse_member_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import (
    VOLUME_FINALIZER,
    ListedMember,
    MemberSample,
    MemberState,
    find_missing_members,
    get_pod_phase,
)


def make_member_list(*ids: int, learners: Sequence[int] = ()) -> list[ListedMember]:
    """Return a member list of etcd with these IDs, of which those in ``learners`` do not vote."""
    return [
        {
            "id": str(number),
            "name": f"etcd-{number}",
            "learner": number in learners,
            "peer_urls": [f"http://192.0.2.{number}:2380"],
            "client_urls": [f"http://192.0.2.{number}:2379"],
        }
        for number in ids
    ]


def make_sample(number: int, **changes: Any) -> MemberSample:
    """Return the sample of a healthy member, with these changes.

    Member 1 is the leader, and only its sample has the list of the three members.
    """
    healthy: MemberSample = {
        "context": f"k8s-{number}",
        "pod": f"etcd-{number}",
        "phase": "Running",
        "address": f"192.0.2.{number}",
        "node_address": f"198.51.100.{number}",
        "cluster_id": "77",
        "member_id": str(number),
        "leader_id": "1",
        "version": "3.6.5",
        "linearizable": True,
        "members": make_member_list(1, 2, 3) if number == 1 else [],
        "error": "",
    }
    return cast(MemberSample, {**healthy, **changes})


def make_unavailable_sample(number: int, phase: str = "Pending") -> MemberSample:
    """Return the sample of a member that gives no status because its Pod is in this phase."""
    no_status = {"cluster_id": "", "member_id": "", "leader_id": "0", "linearizable": False, "members": []}
    return make_sample(number, phase=phase, error=phase, **no_status)


def make_three_samples(**changes: Any) -> list[MemberSample]:
    """Return the samples of three healthy members, with these changes in the first sample."""
    return [make_sample(1, **changes), make_sample(2), make_sample(3)]


# Name → samples, replicas, expected problems.
CASES: dict[str, tuple[list[MemberSample], int, list[str]]] = {
    "one etcd": (make_three_samples(), 3, []),
    "one member": ([make_sample(1, members=make_member_list(1))], 1, []),
    "no Pods": ([], 3, ["0 of 3 Pods exist"]),
    "no replicas": ([], 0, []),
    "a Pod and its member are missing": (
        [make_sample(1, members=make_member_list(1, 2)), make_sample(2)],
        3,
        ["2 of 3 Pods exist", "the member list has 2 voters instead of 3"],
    ),
    "a Pod of the member list is missing": (make_three_samples()[:2], 3, ["2 of 3 Pods exist"]),
    "one Pod is pending": ([make_sample(1), make_sample(2), make_unavailable_sample(3)], 3, ["k8s-3 etcd-3: Pending"]),
    "no Pod runs": (
        [make_unavailable_sample(1), make_unavailable_sample(2, "CrashLoopBackOff"), make_unavailable_sample(3)],
        3,
        ["k8s-1 etcd-1: Pending", "k8s-2 etcd-2: CrashLoopBackOff", "k8s-3 etcd-3: Pending"],
    ),
    "one member without a quorum": (
        [make_sample(1), make_sample(2, linearizable=False), make_sample(3)],
        3,
        ["k8s-2 etcd-2: no linearizable read"],
    ),
    "two clusters": (
        [make_sample(1), make_sample(2), make_sample(3, cluster_id="88")],
        3,
        ["2 different cluster IDs: 4d, 58"],
    ),
    "no leader": ([make_sample(number, leader_id="0") for number in (1, 2, 3)], 3, ["no leader"]),
    "one member without a leader": (
        [make_sample(1), make_sample(2), make_sample(3, leader_id="0")],
        3,
        ["no leader is known to etcd-3"],
    ),
    "two leaders": ([make_sample(1), make_sample(2), make_sample(3, leader_id="3")], 3, ["2 different leaders: 1, 3"]),
    "no member list": (make_three_samples(members=[]), 3, ["no member returned the member list"]),
    "too few voters": (
        make_three_samples(members=make_member_list(1, 2, 3, learners=[3])),
        3,
        ["the member list has 2 voters instead of 3"],
    ),
    "too many voters": (
        make_three_samples(members=make_member_list(1, 2, 3, 4)),
        3,
        ["the member list has 4 voters instead of 3"],
    ),
    "a learner is not a voter": (
        [*make_three_samples(members=make_member_list(1, 2, 3, 4, learners=[4])), make_sample(4)],
        3,
        [],
    ),
    "a Pod that is not in the member list answers": (
        make_three_samples(members=make_member_list(1, 2, 9)),
        3,
        ["not in the member list: etcd-3"],
    ),
    "an additional Pod": ([*make_three_samples(), make_sample(4)], 3, ["not in the member list: etcd-4"]),
    "only the first member list is used": (
        [make_sample(1), make_sample(2, members=make_member_list(1, 2)), make_sample(3)],
        3,
        [],
    ),
}

RUNNING = {"name": "etcd", "state": {"running": {"startedAt": "now"}}}


def make_waiting_status(reason: str | None, name: str = "etcd") -> dict[str, Any]:
    """Return the status of a container that waits for this reason, or without a reason if it is None."""
    return {"name": name, "state": {"waiting": {"reason": reason} if reason else {"message": "?"}}}


# Name → status of a Pod, expected phase.
PHASES: dict[str, tuple[dict[str, Any], str]] = {
    "running": ({"phase": "Running", "containerStatuses": [RUNNING]}, "Running"),
    "not scheduled": ({"phase": "Pending"}, "Pending"),
    "empty status": ({}, "Unknown"),
    "image cannot be pulled": (
        {"phase": "Pending", "containerStatuses": [make_waiting_status("ErrImagePull")]},
        "ErrImagePull",
    ),
    "container crashes": (
        {"phase": "Running", "containerStatuses": [make_waiting_status("CrashLoopBackOff")]},
        "CrashLoopBackOff",
    ),
    "init container crashes": (
        {
            "phase": "Pending",
            "initContainerStatuses": [make_waiting_status("CrashLoopBackOff", "init")],
            "containerStatuses": [make_waiting_status("PodInitializing")],
        },
        "CrashLoopBackOff",
    ),
    "init container runs": (
        {
            "phase": "Pending",
            "initContainerStatuses": [{"name": "init", "state": {"running": {}}}],
            "containerStatuses": [make_waiting_status("PodInitializing")],
        },
        "PodInitializing",
    ),
    "container waits without a reason": (
        {"phase": "Pending", "containerStatuses": [make_waiting_status(None)]},
        "PodInitializing",
    ),
    "the agent waits": (
        {"phase": "Running", "containerStatuses": [RUNNING, make_waiting_status("ErrImagePull", "kbagent")]},
        "ErrImagePull",
    ),
    "a sidecar waits": (
        {"phase": "Running", "containerStatuses": [RUNNING, make_waiting_status("ErrImagePull", "side")]},
        "Running",
    ),
    "another container runs": (
        {"phase": "Running", "containerStatuses": [{"name": "side", "state": {"running": {}}}]},
        "PodInitializing",
    ),
    "evicted": ({"phase": "Failed", "containerStatuses": []}, "Failed"),
}


@pytest.mark.parametrize("name", CASES)
def test_member_problems(name: str) -> None:
    samples, replicas, expected = CASES[name]
    assert find_member_problems(samples, replicas) == expected


def test_duplicate_member_ids() -> None:
    """Check that two Pods with the same member ID are reported.

    After a disk was copied, three Pods answer, but they are only two of the three voters.
    """
    assert find_member_problems([make_sample(1), make_sample(2), make_sample(3, member_id="2")], 3) == [
        "several Pods have the same member ID: was a disk copied?"
    ]


def is_healthy(samples: Sequence[MemberSample], replicas: int) -> bool:
    """Return whether the model finds an etcd healthy.

    That needs the expected number of voters, all of which have a quorum and agree about the cluster ID and the leader.
    """
    if any(each["error"] for each in samples) or len({each["pod"] for each in samples}) < replicas:
        return False
    views = {(each["cluster_id"], each["leader_id"]) for each in samples}
    members: Sequence[ListedMember] = next((each["members"] for each in samples if each["members"]), [])
    voters = {member["id"] for member in members if not member["learner"]}
    ids = {each["member_id"] for each in samples}
    agree = len(views) == 1 and "0" not in {each["leader_id"] for each in samples}
    are_listed = len(voters) == replicas and ids <= {member["id"] for member in members}
    return agree and are_listed and all(each["linearizable"] for each in samples)


def test_member_problems_against_a_model() -> None:
    variants: list[dict[str, Any]] = [
        {},
        {"cluster_id": "88"},
        {"leader_id": "2"},
        {"leader_id": "0"},
        {"linearizable": False},
        {"members": []},
        {"members": make_member_list(1, 2)},
        {"members": make_member_list(1, 2, 3, learners=[2])},
        {"members": make_member_list(1, 2, 4)},
    ]
    counts = {True: 0, False: 0}
    for count, replicas in itertools.product(range(1, 4), range(1, 4)):
        for changes in itertools.product([*variants, None], repeat=count):
            samples = [
                make_unavailable_sample(number) if change is None else make_sample(number, **change)
                for number, change in enumerate(changes, start=1)
            ]
            expected = is_healthy(samples, replicas)
            counts[expected] += 1
            assert (find_member_problems(samples, replicas) == []) is expected, (replicas, changes)
    assert min(counts.values()) > 5


@pytest.mark.parametrize("name", PHASES)
def test_pod_phases(name: str) -> None:
    status, expected = PHASES[name]
    assert get_pod_phase({"metadata": {"name": "etcd-0"}, "status": status}, "etcd") == expected


def test_phase_of_a_deleted_pod() -> None:
    pod = {"metadata": {"deletionTimestamp": "now"}, "status": PHASES["running"][0]}
    assert get_pod_phase(pod, "etcd") == "Terminating"


@pytest.mark.parametrize(
    ("finalizers", "seconds", "expected"),
    [
        ([VOLUME_FINALIZER], 0, "stopped by a playbook"),
        ([VOLUME_FINALIZER], 600, "Terminating"),  # its containers may still run
        (["example.org/other"], 0, "Terminating"),
    ],
)
def test_phase_of_a_pod_with_a_finalizer(finalizers: list[str], seconds: int, expected: str) -> None:
    metadata = {"deletionTimestamp": "now", "deletionGracePeriodSeconds": seconds, "finalizers": finalizers}
    assert get_pod_phase({"metadata": metadata, "status": PHASES["running"][0]}, "etcd") == expected


def test_phase_of_a_terminated_container() -> None:
    terminated = {"name": "etcd", "state": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}
    pod = {"metadata": {}, "status": {"phase": "Running", "containerStatuses": [terminated]}}
    assert get_pod_phase(pod, "etcd") == "OOMKilled"


def make_output(leader: str, *, reads: bool) -> str:
    """Return what the script that reads a member's state prints in the container of member ``1f``.

    ``leader`` is the hexadecimal ID of the leader, and ``reads`` says whether the read succeeded.
    """
    members = [
        {"id": 0x1F, "peerURLs": ["http://a:2380"], "name": "etcd-0", "clientURLs": ["http://b:2379"]},
        {"id": 2},
    ]
    return f"""\
{{"etcdserver":"3.6.5","etcdcluster":"3.6.0"}}
"raft.status": {{"id":"1f","lead":"{leader}"}},
{"read yes" if reads else ""}
X-Etcd-Cluster-Id: 2f {json.dumps(members)}
"""


def test_member_state() -> None:
    state: MemberState = {
        "cluster_id": "47",
        "member_id": "31",
        "leader_id": "31",
        "version": "3.6.5",
        "cluster_version": "3.6.0",
        "alarm": "",
        "linearizable": True,
        "members": [
            {
                "id": "31",
                "name": "etcd-0",
                "learner": False,
                "peer_urls": ["http://a:2380"],
                "client_urls": ["http://b:2379"],
            },
            {"id": "2", "name": "", "learner": False, "peer_urls": [], "client_urls": []},
        ],
    }
    assert parse_member_state(make_output("2", reads=True)) == {**state, "leader_id": "2", "members": []}
    without_quorum: MemberState = {**state, "linearizable": False, "members": []}
    assert parse_member_state(make_output("1f", reads=False)) == without_quorum
    assert parse_member_state(make_output("0", reads=False)) == {**without_quorum, "leader_id": "0"}
    assert parse_member_state(make_output("1f", reads=True)) == state
    full = make_output("1f", reads=True) + '\n{"health":"false","reason":"ALARM NOSPACE"}\n'
    assert parse_member_state(full) == {**state, "alarm": "NOSPACE"}


def test_alarms() -> None:
    """Check that an alarm is reported once, although each member reports the alarms of all members."""
    assert find_alarms("db/one", make_three_samples()) == []
    (line,) = find_alarms("db/one", [*make_three_samples(alarm="NOSPACE"), make_sample(2, alarm="NOSPACE")])
    assert line.advice.startswith("alarm NOSPACE is active")


def test_member_list_of_a_hostile_client() -> None:
    """Check that invalid names and URLs in the member list are left out, since any client can change the URLs.

    What is left out is never written to a file or a script.
    """
    urls = ["http://a:2380?|;1e COMMAND;#", "http://b:2380"]
    entry = {"id": 1, "name": "a\nforce-new-cluster: true", "peerURLs": urls, "clientURLs": urls[:1]}
    assert parse_member(entry) == {
        "id": "1",
        "name": "",
        "learner": False,
        "peer_urls": ["http://b:2380"],
        "client_urls": [],
        "has_other_urls": True,
    }


@pytest.mark.parametrize("missing", ["etcdserver", "raft.status", "X-Etcd-Cluster-Id"])
def test_member_that_does_not_respond(missing: str) -> None:
    lines = make_output("1f", reads=True).splitlines()
    assert parse_member_state("\n".join(line for line in lines if missing not in line)) is None


def test_missing_members() -> None:
    pending: Any = {"context": "k8s-1", "pod": "etcd-0", "phase": "Pending", "error": "Pending"}
    assert find_missing_members([pending], 1) == ["k8s-1 etcd-0: Pending"]
    assert find_missing_members([pending | {"error": ""}], 2) == ["1 of 2 Pods exist"]


@pytest.mark.parametrize(
    ("number", "changes", "role"),
    [
        (1, {}, "leader"),
        (2, {}, "follower"),
        (2, {"role_label": "leader"}, "follower"),
        (2, {"role_label": "follower"}, ""),
        (1, {"linearizable": False}, ""),  # it is cut off, and only believes that it still leads
        (2, {"linearizable": False}, ""),
        (2, {"leader_id": "0"}, ""),
    ],
)
def test_role_label(number: int, changes: dict[str, Any], role: str) -> None:
    assert choose_new_role_label(make_sample(number, **changes)) == role
