"""A change of a PostgreSQL is interrupted, while clients in each cluster write."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from helpers.failover import get_object
from helpers.labs import StartLab, make_lab
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    query,
    set_options,
)
from helpers.postgresql_changes import (
    change,
    installed,
    kill_site,
    lose_cluster_during_site,
    make_resources,
    read_sizes,
    replace_control_plane,
    watching,
)
from helpers.sized_volumes import GROWING
from lab.build.postgresql import IMAGES, OLDER_IMAGE
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(start_lab: StartLab) -> Iterator[Lab]:
    with installed(start_lab(make_lab()), storage_class=GROWING, image=OLDER_IMAGE.reference) as new_lab:
        yield new_lab


def request_all(lab: Lab, number: int) -> Callable[[], None]:
    """Other memory, image, limit and size. Returns what checks that they are in effect."""
    image, version = ((IMAGES[0], "18.6"), (OLDER_IMAGE, "18.4"))[number % 2]
    options = {"image": image.reference, "parameters": {"max_connections": 150 + number}, "storage": f"{number}Gi"}
    set_options(lab, resources=make_resources(f"{number + 1}Gi"), **options)

    def check() -> None:
        pods = [get_object(lab, "pods", pod, NAMESPACE, context) for context, pod in MEMBERS.items()]
        assert {pod["spec"]["containers"][0]["resources"]["limits"]["memory"] for pod in pods} == {f"{number + 1}Gi"}
        statement = "SELECT left(version(), 15), current_setting('max_connections')"
        assert {query(lab, context, statement) for context in MEMBERS} == {f"PostgreSQL {version}|{150 + number}"}
        assert read_sizes(lab) == {number}

    return check


def test_site_is_killed_at_each_step(lab: Lab) -> None:
    check = request_all(lab, 2)
    with watching(lab):
        kill_site(lab, "enlarge the volume")
        kill_site(lab, "replace db-", "db-postgresql")
        kill_site(lab, "move the primary")
        change(lab)
    check()


def test_cluster_of_the_primary_is_lost_in_the_middle(lab: Lab) -> None:
    check, lost = request_all(lab, 3), await_leader(lab)
    with watching(lab, MEMBERS.keys() - {lost}):
        assert "run failover now" in lose_cluster_during_site(lab, lost, "replace db-")
        change(lab)
    check()


def test_new_control_plane_takes_over_half_a_change(lab: Lab) -> None:
    """Of a database that has been changed twice before."""
    check = request_all(lab, 4)
    with watching(lab):
        kill_site(lab, "replace db-", "replace db-")
        replace_control_plane(lab)
    check()
