"""Starts, breaks and stops labs for tests."""

from __future__ import annotations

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

StartLab = Callable[[Lab], Lab]  # the fixture start_lab
_RUNNING: list[Lab] = []


def _discard(_text: str) -> None:
    """The default: the lab's messages are not shown."""


def make_lab(**settings: Any) -> Lab:
    """The settings of a lab for one story. Stories that run at the same time get different address ranges."""
    number = int(os.environ.get(RANGE_VARIABLE, "2"))
    return Lab(f"test{number}", range=number, **settings)


@contextmanager
def running(lab: Lab, log: Log = _discard, *, keep: bool = False) -> Iterator[Lab]:
    """A new lab that is deleted at the end. With ``keep``, an existing lab is used and not deleted."""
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
    """Return the labs that this process has started."""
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
    """The kubelets of the data planes restart a container after 10 s at most, and not after up to five minutes."""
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
    """Copy the logs of Pods and nodes of the labs that this process runs. That needs no API server."""
    for node in (node for lab in _RUNNING for node in lab.nodes):
        copy_logs(node.folder / "logs", folder / node.lab / node.name)


def copy_logs(source: Path, target: Path) -> None:
    """Copy the files ``*.log`` below a folder."""
    for parent, _folders, names in os.walk(source):
        for path in (Path(parent, name) for name in names if name.endswith(".log")):
            copy = target / path.relative_to(source)
            with suppress(FileNotFoundError):  # its Pod was just deleted
                if not path.is_symlink():
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(path, copy)


@contextmanager
def inject_faults(lab: Lab, *injected: faults.Fault, log: Log = print) -> Iterator[None]:
    """Faults that last until the ``with`` block ends. A cluster that was replaced before stays the new one."""
    rebuilt = [fault for fault in faults.active_faults(lab) if fault.how == "rebuild"]
    for fault in injected:
        faults.fail(lab, fault, log)
    try:
        yield
    finally:
        faults.heal(lab, None, log, rebuilt)
