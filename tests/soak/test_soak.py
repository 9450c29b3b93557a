"""Create and delete labs and databases many times, to find resources that are not released.

These tests are not part of CI. Run them with ``make soak``.
"""

import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from helpers.lab_resources import find_new_resources, list_all_resources
from helpers.playbooks import kubectl, run_playbook
from helpers.waiting import wait_for
from lab import lifecycle
from lab.settings import Lab

LABS, DATABASES, PARALLEL = 10, 30, 3


def _log(text: str) -> None:
    sys.stderr.write(f"{text}\n")


def test_ten_labs() -> None:
    lab = Lab("tsoak", range=5)
    before = list_all_resources()
    for _ in range(LABS):
        lifecycle.up(lab, _log)
        lifecycle.down(lab.name, _log)
        assert find_new_resources(before) == {}


@pytest.fixture
def lab() -> Iterator[Lab]:
    """Provide a lab with the operator and without databases, and delete it after the test."""
    new_lab = Lab("tsoak", range=5)
    lifecycle.up(new_lab, _log)
    site = run_playbook(new_lab, "playbooks/site.yml", "--skip-tags", "etcd,report")
    assert site.code == 0, site.output
    yield new_lab
    lifecycle.down(new_lab.name, _log)


def _list_volumes(lab: Lab) -> list[str]:
    """Return the names of the volume folders, PersistentVolumes and PersistentVolumeClaims of all clusters."""
    folders = [path.name for node in lab.nodes for path in node.volumes.iterdir()]
    objects = [kubectl(lab, node.name, "get", "pv,pvc", "-A", "-o", "name").split() for node in lab.nodes]
    return [*folders, *(name for names in objects for name in names)]


def _create_database(lab: Lab, name: str) -> None:
    variables = f"target=control role=etcd etcd_name={name} etcd_termination_policy=WipeOut"
    result = run_playbook(lab, "tests/integration/role.yml", "-e", variables)
    assert result.code == 0, result.output


def test_thirty_databases_leave_no_volumes(lab: Lab) -> None:
    names = [f"e{number}" for number in range(DATABASES)]
    for start in range(0, DATABASES, PARALLEL):
        batch = names[start : start + PARALLEL]
        with ThreadPoolExecutor(PARALLEL) as pool:
            list(pool.map(lambda name: _create_database(lab, name), batch))
        assert len(_list_volumes(lab)) == 3 * 3 * len(batch)  # a folder, a volume and a claim for each member
        kubectl(lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", "etcd", *batch)
        wait_for(lambda: _list_volumes(lab), lambda volumes: not volumes)
        _log(f"{start + len(batch)} databases created and deleted, no volumes left")
