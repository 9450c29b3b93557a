"""Start, break and stop labs for tests."""

import json
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from lab import faults, inventory, lifecycle
from lab.build.store import Log
from lab.cluster import machine
from lab.cluster.api import Api
from lab.settings import RANGE_VARIABLE, Lab

StartLab = Callable[[Lab], Lab]  # the type of the fixture start_lab
_RUNNING: list[Lab] = []


def _discard(_text: str) -> None:
    """Ignore a message of the lab."""


def make_lab(**settings: Any) -> Lab:
    """Return the settings of a lab for one story, without starting the lab.

    The address range and the name come from an environment variable, so that stories that run at the same time get
    different ones.
    """
    number = int(os.environ.get(RANGE_VARIABLE, "2"))
    return Lab(f"test{number}", range=number, **settings)


@contextmanager
def running(lab: Lab, log: Log = _discard, *, keep: bool = False) -> Iterator[Lab]:
    """Start a new lab for the block, and delete it at the end.

    An existing lab of this name is deleted first. With ``keep``, an existing lab is used instead, and nothing is
    deleted.
    """
    if not keep:
        lifecycle.down(lab.name, log)
    _RUNNING.append(lab)
    try:
        lifecycle.up(lab, log)
        yield lab
    finally:
        _RUNNING.remove(lab)
        if not keep:
            lifecycle.down(lab.name, log)


def list_running_labs() -> list[Lab]:
    """Return the labs that this process has started and still uses."""
    return [*dict.fromkeys(_RUNNING)]


def list_databases(lab: Lab) -> list[str]:
    """Return namespace/name of each Cluster of KubeBlocks 1.0 that is not being deleted."""
    clusters = Api(lab.node("control"), timeout=60).get("/apis/apps.kubeblocks.io/v1/clusters") or {"items": []}
    listed = [cluster["metadata"] for cluster in clusters["items"]]
    return [f"{each['namespace']}/{each['name']}" for each in listed if "deletionTimestamp" not in each]


def reset_inventory(lab: Lab) -> None:
    """Give the lab the inventory of a new one, without what earlier tests have added."""
    shutil.rmtree(lab.inventory)
    inventory.write(lab)


def shorten_restart_pauses(lab: Lab) -> None:
    """Let the kubelets of the data planes restart a container after 10 s at most, instead of five minutes.

    The kubelets are restarted for this.
    """
    for node in lab.nodes[1:]:
        path = node.folder / "etc" / "kubelet.yaml"
        settings = json.loads(path.read_text())
        settings["featureGates"] = {"KubeletCrashLoopBackOffMax": True}
        settings["crashLoopBackOff"] = {"maxContainerRestartPeriod": "10s"}
        path.write_text(json.dumps(settings))
        for is_running in (False, True):
            machine.supervisor(node).set_running("kubelet", is_running)


@contextmanager
def without_program(lab: Lab, context: str, program: str) -> Iterator[None]:
    """Stop a program of this cluster's node, such as ``kubelet`` or ``dns``, until the block ends."""
    supervisor = machine.supervisor(lab.node(context))
    supervisor.set_running(program, False)
    try:
        yield
    finally:
        supervisor.set_running(program, True)


def save_logs(folder: Path) -> None:
    """Copy the logs of the Pods and nodes of this process's labs to ``LAB/NODE`` below this folder.

    This needs no API server.
    """
    for node in (node for lab in _RUNNING for node in lab.nodes):
        copy_logs(node.folder / "logs", folder / node.lab / node.name)


def copy_logs(source: Path, target: Path) -> None:
    """Copy the files ``*.log`` below ``source`` to the same places below ``target``, except symbolic links."""
    for parent, _folders, names in os.walk(source):
        for path in (Path(parent, name) for name in names if name.endswith(".log")):
            copy = target / path.relative_to(source)
            with suppress(FileNotFoundError):  # its Pod was just deleted
                if not path.is_symlink():
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(path, copy)


@contextmanager
def inject_faults(lab: Lab, *injected: faults.Fault, log: Log = print) -> Iterator[None]:
    """Cause these faults for the block, and then heal all faults of the lab, also those from before the block.

    A cluster that was replaced before the block stays the new one.
    """
    rebuilt = [fault for fault in faults.active_faults(lab) if fault.how == "rebuild"]
    for fault in injected:
        faults.fail(lab, fault, log)
    try:
        yield
    finally:
        faults.heal(lab, None, log, rebuilt)
