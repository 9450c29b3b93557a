"""Test how a new cluster takes over the databases of a lost control plane.

This file comes last, because it makes one data plane hostile.
"""

import json
from pathlib import Path

import pytest

from helpers.etcd_repairs import check_write_and_read, succeed
from helpers.hostile import IMPOSTOR, MARK, attack, check_playbooks
from helpers.killed_runs import kill_run
from helpers.playbooks import SITE, get_control_plane_uid, kubectl, run_playbook
from lab import faults
from lab.settings import Lab

REPLACE = "playbooks/replace_control_plane.yml"
DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
# Where the playbook is killed: a task, and the seconds after its start (empty: when it has ended).
TAKEOVER = "Take over databases that a lost control plane has left"
KILL_POINTS = {"Replace | Detach the data planes from the lost one": "", TAKEOVER: "0.5", f"etcd : {TAKEOVER}": ""}
pytestmark = pytest.mark.unhealed


def list_containers(lab: Lab) -> list[str]:
    """Return for each data plane the IDs of the containers of its etcd Pods, separated by spaces.

    An ID changes if its container restarts or gets another Pod.
    """
    path = "jsonpath={.items[*].status.containerStatuses[*].containerID}"
    return [kubectl(lab, context, "get", "pods", "-n", "etcd", "-o", path) for context in DATA_PLANES]


@pytest.fixture(scope="module", autouse=True)
def _attack(lab: Lab) -> None:
    attack(lab)


@pytest.fixture(scope="module")
def lost(lab: Lab) -> str:
    """Replace the control plane by an empty cluster with its name and address, and provide the lost identity.

    The databases go on. One data plane is hostile.
    """
    uid = get_control_plane_uid(lab)
    faults.fail(lab, faults.Fault("control", "rebuild"), print)
    return uid


def test_playbooks_beside_a_hostile_data_plane(lab: Lab, tmp_path: Path) -> None:
    check_playbooks(lab, ("preflight", "failover", "failback", "drill"), tmp_path)


def test_backup_and_endpoints_do_not_need_it(lab: Lab, lost: str, tmp_path: Path) -> None:
    """Check that ``backup`` and ``endpoints`` work while the new control plane does not know the database.

    They use the copy of its description on which most data planes agree, and so ignore the hostile data plane.
    """
    saved = run_playbook(lab, "playbooks/backup.yml", "-e", f"backup_folder={tmp_path}")
    assert saved.code == 0, saved.output
    (manifest,) = (json.loads(path.read_text()) for path in tmp_path.glob("*.json"))
    shown = run_playbook(lab, "playbooks/endpoints.yml")
    assert shown.code == 0 and "etcd-etcd-2" in shown.output, shown.output
    assert IMPOSTOR not in (manifest["member"], *shown.output.split())


def test_databases_are_taken_over(lab: Lab, lost: str) -> None:
    """Check that a new control plane takes over the etcd without a restart of its members.

    The takeover must also complete if the playbook is killed several times.
    """
    containers = list_containers(lab)
    unconfirmed = run_playbook(lab, REPLACE)
    assert unconfirmed.code != 0 and f"set control_plane_lost to {lost}" in " ".join(unconfirmed.output.split())
    for task, seconds in KILL_POINTS.items():
        kill_run(lab, task, seconds, "-e", f"control_plane_lost={lost}", playbook=REPLACE)
    replaced = run_playbook(lab, REPLACE, "-e", f"control_plane_lost={lost}")
    assert replaced.code == 0, replaced.output
    assert "control ready etcd/etcd Cluster Running" in replaced.joined_output
    assert list_containers(lab) == containers
    check_write_and_read(lab)
    kinds = "pods,configmaps,clusters.apps.kubeblocks.io"
    created = kubectl(lab, "control", "get", kinds, "-n", "etcd", "-o", "json")
    assert MARK not in created and "componentSpecs" in created
    repeated = run_playbook(lab, SITE)
    assert repeated.code == 0 and set(repeated.changed.values()) == {0}, repeated.output


def test_lost_control_plane_returns(lab: Lab, lost: str) -> None:
    """Check that ``site`` refuses a lost control plane that has returned, until it takes over the databases again.

    Its operator has no access any more. It can become the control plane again with the same playbook.
    """
    succeed(lab, "replace_control_plane", control_plane_lost=lost)
    containers, present = list_containers(lab), get_control_plane_uid(lab)
    faults.heal(lab, "control", print)
    assert get_control_plane_uid(lab) == lost
    refused = run_playbook(lab, SITE)
    assert refused.code != 0 and "[identity.other_control_plane]" in refused.output
    replaced = run_playbook(lab, REPLACE, "-e", f"control_plane_lost={present}")
    assert replaced.code == 0, replaced.output
    assert list_containers(lab) == containers
