"""A change of a PostgreSQL is interrupted, while clients in each cluster write."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from helpers.etcd_repairs import succeed
from helpers.failover import get_object
from helpers.labs import StartLab, make_lab
from helpers.playbooks import get_control_plane_uid
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    set_options,
)
from helpers.postgresql_changes import (
    change,
    install,
    kill_site,
    lose_cluster_during_site,
    make_resources,
    read_sizes,
    watching,
)
from helpers.sized_volumes import GROWING, sized_volumes
from lab import faults
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(start_lab: StartLab) -> Iterator[Lab]:
    new_lab = start_lab(make_lab())
    with sized_volumes(new_lab):
        install(new_lab, storage_class=GROWING)
        yield new_lab


def has_memory(lab: Lab, memory: str) -> bool:
    pods = [get_object(lab, "pods", pod, NAMESPACE, context) for context, pod in MEMBERS.items()]
    return {pod["spec"]["containers"][0]["resources"]["limits"]["memory"] for pod in pods} == {memory}


def test_site_is_killed_at_each_step(lab: Lab) -> None:
    set_options(lab, resources=make_resources("3Gi"))
    with watching(lab) as effect:
        kill_site(lab, "replace db-", "db-postgresql")
        kill_site(lab, "move the primary")
        change(lab)
    assert effect.pooled == 0 and has_memory(lab, "3Gi")


def test_cluster_of_the_primary_is_lost_in_the_middle(lab: Lab) -> None:
    set_options(lab, resources=make_resources("4Gi"))
    lost = await_leader(lab)
    with watching(lab, MEMBERS.keys() - {lost}):
        assert "run failover now" in lose_cluster_during_site(lab, lost, "replace db-")
        change(lab)
    assert has_memory(lab, "4Gi")


def test_new_control_plane_takes_over_half_a_change(lab: Lab) -> None:
    """Of a database that has been changed twice before."""
    set_options(lab, resources=make_resources("5Gi"), storage="2Gi")
    with watching(lab):
        kill_site(lab, "replace db-", "replace db-")
        lost = get_control_plane_uid(lab)
        faults.fail(lab, faults.Fault("control", "rebuild"), print)
        succeed(lab, "replace_control_plane", control_plane_lost=lost)
    assert has_memory(lab, "5Gi") and read_sizes(lab) == {2}
