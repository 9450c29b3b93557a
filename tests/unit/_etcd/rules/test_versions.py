"""Test which versions of etcd can follow each other, against etcd's own rules."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.versions import (
    find_update_problem,
    needs_saved_lists,
    parse_version,
)

VERSIONS = ["3.4.33", "3.5.6", "3.5.15", "3.5.26", "3.6.1", "v3.6.5", "3.7.0"]


@pytest.mark.parametrize("current", VERSIONS)
def test_one_minor_version_at_a_time(current: str) -> None:
    minors = [int(version.removeprefix("v").split(".")[1]) for version in VERSIONS]
    minor = minors[VERSIONS.index(current)]
    for requested, new_minor in zip(VERSIONS, minors, strict=True):
        assert (find_update_problem(3 * [current], requested) == "") is (new_minor in (minor, minor + 1)), requested


def test_other_major_version() -> None:
    assert "one minor version at a time" in find_update_problem(["3.6.5"], "4.0.0")


@pytest.mark.parametrize(
    ("running", "requested", "expected"),
    [
        (["3.5.15"] * 3, "3.6.5", True),
        (["3.5.6", "3.5.26"], "3.6.1", True),
        (["3.5.25"], "v3.6", True),
        (["3.5.26"] * 3, "3.6.5", False),
        (["3.5.6"] * 3, "3.5.15", False),
        (["3.6.1"] * 3, "3.6.5", False),
        (["3.6.5"] * 3, "3.7.0", False),
        (["3.5.15"], "unknown", False),
    ],
)
def test_member_lists_are_saved(running: list[str], requested: str, expected: bool) -> None:
    assert needs_saved_lists(running, requested) is expected


def test_names_that_are_no_versions() -> None:
    assert parse_version("latest") is None
    assert find_update_problem(["3.5.15"], "latest") == find_update_problem([], "3.6.5") == ""
