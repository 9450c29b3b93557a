"""Test how the output of the script that runs in the members' Pods is parsed and merged."""

import json
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import parse_member_view
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.member_probe import (
    get_context_views,
    merge_member_views,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import MemberView

DATABASE = Database("etcd", "one", "etcd", ("k8s-1", "k8s-2", "k8s-3"), 5)
MEMBERS = [
    {"id": 0x8E9E05C52164694D, "name": "one-etcd-0", "peerURLs": ["http://192.0.2.0:2380"], "clientURLs": ["http://0"]},
    {"id": 0x91BC3C398FB3C146, "name": "one-etcd-1", "peerURLs": ["http://192.0.2.1:2380"], "clientURLs": ["http://1"]},
    {"id": 0xFD422379FDA50E48, "name": "one-etcd-9", "peerURLs": ["http://192.0.2.9:2380"], "isLearner": True},
]


def make_list_line(view: str, *members: Any) -> str:
    """Return the line of the script's output that begins with the word ``view`` and has this member list."""
    return f"{view} X-Etcd-Cluster-Id: 11 {json.dumps(members)}"


OUTPUT = f"""\
{make_list_line("own", MEMBERS[0])}
{make_list_line("quorum", *MEMBERS)}
api control yes
api k8s-2 no
peer one-etcd-1 no
peer one-etcd-9 yes
read yes
etcd_network_active_peers{{Local="8e9e05c52164694d",Remote="91bc3c398fb3c146"}} 1
etcd_network_active_peers{{Local="8e9e05c52164694d",Remote="0000000000000001"}} 1
unknown line
api
"""
EMPTY_VIEW: MemberView = {
    "api": {},
    "peers": {},
    "active": {},
    "reads": False,
    "voters": [],
    "learners": [],
    "listed": {},
    "by_quorum": False,
    "cluster_id": "",
}


def test_parse_output() -> None:
    assert parse_member_view(OUTPUT) == {
        "api": {"control": True, "k8s-2": False},
        "peers": {"one-etcd-1": False, "one-etcd-9": True},
        "active": {"one-etcd-1": True},
        "reads": True,
        "voters": ["one-etcd-0", "one-etcd-1"],
        "learners": ["one-etcd-9"],
        "listed": {
            "one-etcd-0": {"id": "8e9e05c52164694d", "peer_url": "http://192.0.2.0:2380"},
            "one-etcd-1": {"id": "91bc3c398fb3c146", "peer_url": "http://192.0.2.1:2380"},
            "one-etcd-9": {"id": "fd422379fda50e48", "peer_url": "http://192.0.2.9:2380"},
        },
        "by_quorum": True,
        "cluster_id": "17",
    }
    assert parse_member_view("") == parse_member_view("read no\n") == EMPTY_VIEW


def test_own_member_list_without_a_quorum() -> None:
    view = parse_member_view(f"{make_list_line('own', MEMBERS[0])}\nread no\n")
    assert (view["voters"], view["by_quorum"]) == (["one-etcd-0"], False)


@pytest.mark.parametrize("members", [{}, ["name"], [{"name": "one-etcd-0"}], [{"id": "x"}]])
def test_invalid_member_lists(members: Any) -> None:
    line = f"quorum X-Etcd-Cluster-Id: 11 {json.dumps(members)}"
    assert parse_member_view(line) == parse_member_view(line[:-1]) == parse_member_view("quorum ") == EMPTY_VIEW


# Name → reachable members, whether a linearizable read succeeded; expected ``data`` of k8s-1, k8s-2 and k8s-3.
PEERS: dict[str, tuple[dict[str, bool], bool, list[bool | None]]] = {
    "all": ({"one-etcd-0": True, "one-etcd-1": True, "one-etcd-2": True}, True, [True, True, True]),
    "one of two members in a cluster": ({"one-etcd-1": False, "one-etcd-4": True}, True, [None, True, None]),
    "the last of two members in a cluster is unreachable": (
        {"one-etcd-1": True, "one-etcd-4": False},
        False,
        [None, True, None],
    ),
    "one is unreachable": ({"one-etcd-0": True, "one-etcd-1": False}, True, [True, False, None]),
    "the only other one is unreachable": ({"one-etcd-1": False}, True, [None, False, None]),
    "isolated": ({"one-etcd-0": False, "one-etcd-1": False}, False, [None, None, None]),
    "unknown member": ({"stray": True}, True, [None, None, None]),
    "no quorum, but one is reachable": ({"one-etcd-0": True, "one-etcd-1": False}, False, [True, False, None]),
}


@pytest.mark.parametrize("name", PEERS)
def test_context_views_of_a_member(name: str) -> None:
    peers, reads, expected = PEERS[name]
    view: MemberView = {
        **EMPTY_VIEW,
        "api": {"k8s-2": True},
        "peers": peers,
        "active": dict.fromkeys(peers, True),
        "reads": reads,
    }
    contexts = get_context_views(view, DATABASE)
    assert [contexts[each]["data"] if each in contexts else None for each in DATABASE.placement] == expected
    assert contexts["k8s-2"]["api"] is True
    assert set(contexts) <= set(DATABASE.placement)


def test_unstarted_member_counts_as_a_voter() -> None:
    added = {"id": 0x1122334455667788, "peerURLs": ["http://192.0.2.7:2380"]}
    text = make_list_line("quorum", *MEMBERS, added)
    members = merge_member_views({"one-etcd-0": parse_member_view(text)}, DATABASE)
    unstarted = [member for member in members if member["name"].startswith("unstarted")]
    assert [(member["voter"], member["healthy"], member["domain"]) for member in unstarted] == [(True, False, "")]


def make_view(*voters: str, reads: bool = True, by_quorum: bool = False, cluster_id: str = "1") -> MemberView:
    """Return what a member reports of an etcd with these voters, and with ``one-etcd-2`` as a learner."""
    listed = {name: {"id": name[-1], "peer_url": f"http://{name}:2380"} for name in (*voters, "one-etcd-2")}
    return {
        **EMPTY_VIEW,
        "voters": list(voters),
        "learners": ["one-etcd-2"],
        "reads": reads,
        "listed": listed,
        "by_quorum": by_quorum,
        "cluster_id": cluster_id,
    }


def test_merge_member_views() -> None:
    views = {
        "one-etcd-0": make_view("one-etcd-0", reads=False),
        "one-etcd-1": make_view("one-etcd-0", "one-etcd-1", "one-etcd-9"),
    }
    assert {
        member["name"]: (member["domain"], member["voter"], member["healthy"])
        for member in merge_member_views(views, DATABASE)
    } == {
        "one-etcd-0": ("k8s-1", True, False),
        "one-etcd-1": ("k8s-2", True, True),
        "one-etcd-9": ("", True, False),
        "one-etcd-2": ("k8s-3", False, False),
    }
    assert merge_member_views(views, DATABASE)[0]["peer_url"] == "http://one-etcd-0:2380"
    assert not any(member["by_quorum"] for member in merge_member_views(views, DATABASE))
    views["one-etcd-2"] = make_view("one-etcd-4", reads=False, by_quorum=True)
    assert [(member["name"], member["by_quorum"]) for member in merge_member_views(views, DATABASE)] == [
        ("one-etcd-4", True),
        ("one-etcd-2", True),
    ]
    assert merge_member_views({}, DATABASE) == []


def test_member_of_another_etcd_is_not_healthy() -> None:
    """Check that a member of a deleted database is not taken for the current member of the same name."""
    views = {
        "one-etcd-0": make_view("one-etcd-0", "one-etcd-1", by_quorum=True),
        "one-etcd-1": make_view("one-etcd-1", cluster_id="2"),
    }
    assert [member["healthy"] for member in merge_member_views(views, DATABASE)] == [True, False, False]


@pytest.mark.parametrize("first", ["one-etcd-0", "one-etcd-1"])
def test_two_etcds_with_a_quorum(first: str) -> None:
    """Check that no member counts as healthy if two different etcds have a quorum.

    One etcd was restored from the remaining member, and then the other members returned with the old quorum.
    """
    restored = {"one-etcd-0": make_view("one-etcd-0", by_quorum=True, cluster_id="2")}
    old = {
        name: make_view("one-etcd-0", "one-etcd-1", "one-etcd-3", by_quorum=True)
        for name in ("one-etcd-1", "one-etcd-3")
    }
    members = merge_member_views(restored | old if first in restored else old | restored, DATABASE)
    assert members and not any(member["healthy"] or member["by_quorum"] for member in members)
