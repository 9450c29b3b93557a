"""Check that a PostgreSQL gets larger volumes although clusters are lost meanwhile, while clients write."""

from collections.abc import Iterator

import pytest

from helpers.postgresql import MEMBERS, await_leader, set_options
from helpers.postgresql_changes import (
    change,
    installed,
    kill_site,
    lose_cluster_during_site,
    read_sizes,
    replace_control_plane,
    watching,
)
from helpers.sized_volumes import FIXED
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Iterator[Lab]:
    """Yield a lab with writers and a PostgreSQL on volumes that cannot grow."""
    with installed(empty_lab, storage_class=FIXED) as new_lab:
        yield new_lab


def test_cluster_of_the_primary_is_lost_in_the_middle(lab: Lab) -> None:
    """Check that site can finish if the primary's cluster is lost when the first member has its new volume."""
    set_options(lab, storage="2Gi")
    lost, accept = await_leader(lab), ["postgresql.new_volumes=postgresql/db:2Gi"]
    with watching(lab, MEMBERS.keys() - {lost}):
        lose_cluster_during_site(lab, lost, "give a new volume", "check that", accept=accept)
        change(lab, accept)
    assert read_sizes(lab) == {2}


def test_new_control_plane_goes_on(lab: Lab) -> None:
    set_options(lab, storage="3Gi")
    accept = ["postgresql.new_volumes=postgresql/db:3Gi"]
    with watching(lab):
        kill_site(lab, "give a new volume", "give a new volume", accept=accept)
        replace_control_plane(lab, accept)
    assert read_sizes(lab) == {3}
