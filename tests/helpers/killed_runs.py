"""Kills runs of ``site.yml`` (-9) after a task or while Helm waits, and checks that the next run completes."""

from __future__ import annotations

from pathlib import Path

from helpers.etcd_repairs import check_write_and_read
from helpers.playbooks import SITE, kubectl, run_playbook
from lab.settings import Lab

CALLBACKS = str(Path(__file__).parent / "callbacks")
# In the order of site.yml: a task, and the seconds after its start (empty: when it has ended).
KILL_POINTS = [
    ("data_plane : Objects | Apply what differs", ""),
    ("control_plane : Objects | Apply what differs", ""),
    ("Record the contexts, and update the operator's credentials", ""),
    ("Apply KubeBlocks' CRDs", ""),
    ("Releases | Lock the Helm releases", ""),
    ("Releases | Install kubeblocks", "5"),
    ("Releases | Install kb-addon-etcd", "0.8"),
    ("Releases | Release the Helm lock", ""),
    ("Pod role | Copy the ClusterRole of database Pods from the control plane", ""),
    ("Create or update each etcd, and wait until it works", "3"),
]


def check_recovery(lab: Lab) -> None:
    """The next run succeeds, all members are one etcd, and another run changes nothing."""
    result = run_playbook(lab, SITE)
    assert result.code == 0, result.output
    check_write_and_read(lab)
    path = "jsonpath={.items[*].metadata.labels.status}"
    statuses = kubectl(lab, "control", "get", "secrets", "-n", "kb-system", "-l", "owner=helm", "-o", path)
    assert set(statuses.split()) == {"deployed"}
    repeated = run_playbook(lab, SITE)
    assert repeated.code == 0, repeated.output
    assert set(repeated.changed.values()) == {0}, repeated.output


def kill_run(lab: Lab, task: str, seconds: str, *words: str, playbook: str = SITE) -> None:
    """Run a playbook and kill it ``seconds`` after the start of a task, or at its end if that is empty. ``words``: more
    of its command line."""
    result = run_playbook(
        lab,
        playbook,
        *words,
        ANSIBLE_CALLBACK_PLUGINS=CALLBACKS,
        ANSIBLE_CALLBACKS_ENABLED="kill_after",
        KILL_TASK=task,
        KILL_SECONDS=seconds,
    )
    assert result.code == -9, f"{task} {seconds}: {result.output}"
