"""Test the lists of peers while some peers are disconnected.

Entries of members of the mesh are restored later, and other entries are not.
"""

import itertools

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.members import split_peers

MEMBERS = ("one", "two", "two-b")
ENTRIES = {"one": "1", "two": "2", "two-b": "b", "two.etcd-client.key": "k"}
Case = tuple[dict[str, str], dict[str, str], tuple[str, ...], dict[str, str], dict[str, str]]
# Current entries, kept entries, disconnected peers → expected entries, expected kept entries.
CASES: list[Case] = [
    (ENTRIES, {}, (), ENTRIES, {}),
    (ENTRIES, {}, ("one",), {"two": "2", "two-b": "b", "two.etcd-client.key": "k"}, {"one": "1"}),
    # The files of the peer are removed too, but not those of a peer whose name starts with the same letters.
    (ENTRIES, {}, ("two",), {"one": "1", "two-b": "b"}, {"two": "2", "two.etcd-client.key": "k"}),
    # A peer is connected again.
    ({"two": "2"}, {"one": "1"}, (), {"two": "2", "one": "1"}, {}),
    # The run was killed after the entry was kept and before it was removed.
    ({"one": "1"}, {"one": "1"}, ("one",), {}, {"one": "1"}),
    # Helm has written a newer entry since.
    ({"one": "new"}, {"one": "1"}, (), {"one": "new"}, {}),
    ({"one": "new"}, {"one": "1"}, ("one",), {}, {"one": "new"}),
    # A second peer is disconnected.
    ({"two": "2"}, {"one": "1"}, ("one", "two"), {}, {"one": "1", "two": "2"}),
    # Entries of a cluster that is no longer a member.
    ({"one": "1"}, {"left": "x"}, (), {"one": "1"}, {}),
    ({"one": "1"}, {"left": "x"}, ("left",), {"one": "1"}, {}),
    # Peers that are not in the inventory are not changed.
    ({"other": "x"}, {}, ("one",), {"other": "x"}, {}),
]


@pytest.mark.parametrize("case", CASES)
def test_split_peers(case: Case) -> None:
    current, kept, disconnected, expected, expected_kept = case
    assert split_peers(current, kept, disconnected, MEMBERS) == (expected, expected_kept)


def test_entries_are_restored_when_peers_are_connected_again() -> None:
    for size in range(len(MEMBERS) + 1):
        for disconnected in itertools.combinations(MEMBERS, size):
            current, kept = split_peers(ENTRIES, {}, disconnected, MEMBERS)
            assert split_peers(current, kept, disconnected, MEMBERS) == (current, kept), "a second run changes nothing"
            assert split_peers(ENTRIES, kept, disconnected, MEMBERS) == (current, kept), (
                "killed before the list was written"
            )
            assert current | kept == ENTRIES and not current.keys() & kept.keys()
            assert split_peers(current, kept, (), MEMBERS) == (ENTRIES, {})
