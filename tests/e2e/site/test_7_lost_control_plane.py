"""A new cluster takes over the databases of a lost control plane. This comes last, because the lab has another control
plane then."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from helpers.hostile import IMPOSTOR, MARK, attack
from helpers.killed_runs import kill_run
from helpers.playbooks import kubectl, run_playbook
from lab import faults
from lab.demo import write_and_read
from lab.settings import Lab

SITE, REPLACE = "playbooks/site.yml", "playbooks/replace_control_plane.yml"
DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
# Where the playbook is killed: a task, and the seconds after its start (empty: when it has ended).
TAKEOVER = "Take over databases that a lost control plane has left"
KILL_POINTS = {"Replace | Detach the data planes from the lost one": "", TAKEOVER: "0.5", f"etcd : {TAKEOVER}": ""}


def get_uid(lab: Lab) -> str:
    return kubectl(lab, "control", "get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}")


def list_containers(lab: Lab) -> list[str]:
    """Each container of the members. It changes if the container restarts or gets another Pod."""
    path = "jsonpath={.items[*].status.containerStatuses[*].containerID}"
    return [kubectl(lab, context, "get", "pods", "-n", "etcd", "-o", path) for context in DATA_PLANES]


@pytest.fixture(scope="module")
def lost(pods_lab: Lab) -> str:
    """The UID of the lost control plane. Its databases go on, and an empty cluster has its name and address. One data
    plane is hostile."""
    site = run_playbook(pods_lab, SITE)
    assert site.code == 0, site.output
    attack(pods_lab)
    uid = get_uid(pods_lab)
    faults.fail(pods_lab, faults.Fault("control", "rebuild"), print)
    return uid


def test_backup_and_endpoints_do_not_need_it(pods_lab: Lab, lost: str, tmp_path: Path) -> None:
    """The new control plane does not know the database. Most data planes have the same copy of it."""
    saved = run_playbook(pods_lab, "playbooks/backup.yml", "-e", f"backup_folder={tmp_path}")
    assert saved.code == 0, saved.output
    (manifest,) = (json.loads(path.read_text()) for path in tmp_path.glob("*.json"))
    shown = run_playbook(pods_lab, "playbooks/endpoints.yml")
    assert shown.code == 0 and "etcd-etcd-2" in shown.output, shown.output
    assert IMPOSTOR not in (manifest["member"], *shown.output.split())


def test_databases_are_taken_over(pods_lab: Lab, lost: str) -> None:
    """Also if the run is killed several times."""
    containers = list_containers(pods_lab)
    unconfirmed = run_playbook(pods_lab, REPLACE)
    assert unconfirmed.code != 0 and f"set control_plane_lost to {lost}" in " ".join(unconfirmed.output.split())
    for task, seconds in KILL_POINTS.items():
        kill_run(pods_lab, task, seconds, "-e", f"control_plane_lost={lost}", playbook=REPLACE)
    replaced = run_playbook(pods_lab, REPLACE, "-e", f"control_plane_lost={lost}")
    assert replaced.code == 0, replaced.output
    assert "control ready - Cluster Running" in replaced.joined_output
    assert list_containers(pods_lab) == containers
    assert write_and_read(pods_lab)
    kinds = "pods,configmaps,clusters.apps.kubeblocks.io"
    created = kubectl(pods_lab, "control", "get", kinds, "-n", "etcd", "-o", "json")
    assert MARK not in created and "componentSpecs" in created
    repeated = run_playbook(pods_lab, SITE)
    assert repeated.code == 0 and set(repeated.changed.values()) == {0}, repeated.output


@pytest.mark.longer
def test_lost_control_plane_returns(pods_lab: Lab, lost: str) -> None:
    """Its operator has no access any more. It can become the control plane again in the same way."""
    taken = run_playbook(pods_lab, REPLACE, "-e", f"control_plane_lost={lost}")  # make longer skips the test above
    assert taken.code == 0, taken.output
    containers, present = list_containers(pods_lab), get_uid(pods_lab)
    faults.heal(pods_lab, "control", print)
    assert get_uid(pods_lab) == lost
    refused = run_playbook(pods_lab, SITE)
    assert refused.code != 0 and "[identity.other_control_plane]" in refused.output
    replaced = run_playbook(pods_lab, REPLACE, "-e", f"control_plane_lost={present}")
    assert replaced.code == 0, replaced.output
    assert list_containers(pods_lab) == containers
