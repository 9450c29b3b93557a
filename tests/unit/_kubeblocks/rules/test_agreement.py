"""Test for all small cases when something that data planes return may be written to other clusters."""

from itertools import product

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.agreement import (
    choose_version,
    list_versions,
)

CONTEXTS = ("k8s-1", "k8s-2", "k8s-3", "k8s-4")


@pytest.mark.parametrize("expected", [1, 2, 3, 4])
def test_one_data_plane_never_decides(expected: int) -> None:
    """Check that a version is only chosen if at least two data planes, and a majority of all, have it.

    The version ``a`` is right. Whatever one hostile data plane has, only ``a`` can be chosen.
    """
    for contents in product("ab ", repeat=expected):
        own = {context: content for context, content in zip(CONTEXTS, contents, strict=False) if content != " "}
        versions = list_versions(own)
        chosen = choose_version(versions, expected, ())
        common = [
            content for content in "ab" if contents.count(content) >= 2 and 2 * contents.count(content) > expected
        ]
        assert ([chosen.content] if chosen else []) == common
        if contents.count("b") <= 1:
            assert chosen is None or chosen.content == "a"


def test_version_that_a_person_accepts() -> None:
    versions = list_versions({"k8s-1": {"x": 1, "y": 2}, "k8s-2": {"y": 2, "x": 1}, "k8s-3": {"x": 2}})
    assert [version.contexts for version in versions] == [("k8s-1", "k8s-2"), ("k8s-3",)]
    assert choose_version(versions, 3, [versions[1].id]) == versions[1]
    assert choose_version(versions, 3, ["another"]) == versions[0]
