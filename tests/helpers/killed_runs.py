"""Kill runs of ``site.yml`` after a task or while Helm waits, and check that the next run completes."""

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
    """Check that site succeeds after a killed run, and that a further run of site changes nothing.

    After the first of these runs, all members must be one etcd, and all Helm releases of the operator's namespace must
    be deployed.
    """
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
    """Run a playbook, and kill it with SIGKILL so many seconds after the start of a task.

    If ``seconds`` is empty, the playbook is killed when the task has ended. ``task`` is the end of the task's name, and
    ``words`` are further arguments of ansible-playbook. Fails if the run was not killed.
    """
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
