"""Break the clusters of a lab for tests, and repair them.

Each fault is saved in ``faults.json`` before it is applied, so that ``heal`` finds it even after an interruption.
"""

import json
import os
import re
import shutil
import signal
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from lab import firewall
from lab.build.store import Log
from lab.cluster import cgroups, machine
from lab.settings import Lab, LabError, Node, write_atomically
from lab.system import run

OBSERVER = "observer"
KINDS = ("api", "data", "partition", "asymmetric", "slow", "freeze", "wipe", "full", "rebuild")
_EXCLUSIVE = {"freeze", "wipe", "full", "rebuild"}
# Mounts a small file system in memory over the volume, copies the data into it, and fills the rest. The shell's working
# directory is still the folder below that mount, so "." is the original data.
_FILL = """
mountpoint -q "$0" && exit
cd "$0" && size=$(du -sk --apparent-size . | cut -f 1) &&
  mount -t tmpfs -o "size=$((2 * size + 1024))k" full "$0" || exit
cp -a . "$0" && ! cat /dev/zero >"$0/.filling"
"""
# Unmounts the full file system, and replaces the content of the folder below with its data. So if the provisioner has
# emptied the volume in the meantime, because its claim was deleted, the folder below is emptied too.
_MAKE_ROOM = """
mountpoint -q "$0" || exit 0
cd "$0" && rm -f .filling && umount --lazy "$0" && find "$0" -mindepth 1 -delete && cp -a . "$0"
"""
_API_FAULTS = {"api", "partition", "asymmetric", "freeze"}


@dataclass(frozen=True)
class Fault:
    """Describe one fault of a cluster of the lab, or of the Ansible host's connection to all clusters."""

    context: str  # the broken cluster, or OBSERVER for the Ansible host
    how: str  # one of KINDS, or OBSERVER
    direction: str = ""  # "in" or "out": the direction in which an asymmetric fault still lets packets pass
    since: float = 0.0  # when the fault began, in seconds since the epoch
    done: bool = False  # False while the fault is being applied, or if that was interrupted

    def __str__(self) -> str:
        text = self.how if not self.direction else f"{self.how} ({self.direction} passes)"
        return text if self.done else f"{text}, unfinished: run lab heal {self.context}"


def active_faults(lab: Lab) -> list[Fault]:
    """Return the faults that are saved for this lab, including those that were not completely applied."""
    try:
        return [Fault(**record) for record in json.loads(_state_file(lab).read_text())]
    except FileNotFoundError:
        return []


def of_context(lab: Lab, context: str) -> list[Fault]:
    """Return the active faults of one context, or those of the Ansible host if ``context`` is ``OBSERVER``."""
    return [fault for fault in active_faults(lab) if fault.context == context]


def blocks_api(lab: Lab, node: Node) -> bool:
    """Return whether an active fault prevents the Ansible host from reaching this node's API server."""
    return bool(of_context(lab, OBSERVER)) or any(fault.how in _API_FAULTS for fault in of_context(lab, node.name))


def fail(lab: Lab, fault: Fault, log: Log) -> bool:
    """Apply a fault to the lab, where it stays until it is healed.

    Returns False if the same fault is already active, and True otherwise. Raises LabError if the context does not
    exist, or if the fault is not possible there, for example because the cluster has no volumes or has a conflicting
    fault.
    """
    node = None if fault.context == OBSERVER else lab.node(fault.context)
    existing = of_context(lab, fault.context)
    if any((known.how, known.direction) == (fault.how, fault.direction) and known.done for known in existing):
        return False
    if node is not None:
        _require_possible(node, fault, existing)
    others = [known for known in active_faults(lab) if (known.context, known.how) != (fault.context, fault.how)]
    fault = replace(fault, since=time.time())
    _save(lab, [*others, fault])
    if node is not None and fault.how == "wipe":
        _wipe(node)
    if node is not None and fault.how == "full":
        _run_for_volumes(node, _FILL)
    if node is not None and fault.how == "rebuild":
        _rebuild(node, log)
    _save(lab, [*others, replace(fault, done=True)])
    enforce(lab)
    log(f"{fault.context}: {replace(fault, done=True)}")
    return True


def _require_possible(node: Node, fault: Fault, existing: list[Fault]) -> None:
    if fault.how in ("wipe", "full") and node.profile != "pods":
        raise LabError(f"{node.name} has no volumes: only labs with the profile pods have them")
    if fault.how == "asymmetric" and fault.direction not in ("in", "out"):
        raise LabError("asymmetric needs --direction in or --direction out: the direction in which packets still pass")
    blocking = [known for known in existing if known.how in _EXCLUSIVE and known.how != fault.how]
    if blocking and fault.how in _EXCLUSIVE:
        raise LabError(f"{node.name} already has the fault {blocking[0]}: run lab heal {node.name} first")


def heal(lab: Lab, context: str | None, log: Log, kept: Collection[Fault] = ()) -> list[Fault]:
    """Remove the faults of one context, or of all contexts if ``context`` is None, and return those faults.

    The faults in ``kept`` stay active. Wiped volumes get their data back, and a rebuilt cluster is replaced by the old
    cluster. If the call is interrupted, repeat it. Raises LabError if the context does not exist.
    """
    if context not in (None, OBSERVER):
        lab.node(context)
    healing = [fault for fault in active_faults(lab) if context in (None, fault.context) and fault not in kept]
    remaining = [fault for fault in active_faults(lab) if fault not in healing]
    _apply(lab, remaining)
    for fault in healing:
        if fault.how == "wipe":
            _restore_volumes(lab.node(fault.context))
        if fault.how == "full":
            _run_for_volumes(lab.node(fault.context), _MAKE_ROOM)
        if fault.how == "rebuild":
            _restore_old_cluster(lab.node(fault.context), log)
    _save(lab, remaining)
    enforce(lab)  # a restarted node has no packet rules yet
    for fault in healing:
        log(f"{fault.context}: {fault.how} healed")
    return healing


def forget_replaced_clusters(lab: Lab) -> None:
    """Make each cluster that the fault ``rebuild`` has created permanent.

    The data of the old cluster is deleted and the fault is no longer active, so ``heal`` does not restore the old
    cluster.
    """
    rebuilt = [fault for fault in active_faults(lab) if fault.how == "rebuild" and fault.done]
    for fault in rebuilt:
        shutil.rmtree(_old_data(lab.node(fault.context)), ignore_errors=True)
    _save(lab, [fault for fault in active_faults(lab) if fault not in rebuilt])


def enforce(lab: Lab) -> None:
    """Make the packet rules, delay programs and frozen cgroups of the lab match its saved faults."""
    _apply(lab, active_faults(lab))


def _apply(lab: Lab, faults: list[Fault]) -> None:
    for node in lab.nodes:
        own_faults = [fault for fault in faults if fault.context == node.name]
        kinds = {fault.how for fault in own_faults}
        if "freeze" not in kinds:
            cgroups.thaw(node.cgroup)
            supervisord = machine.supervisor(node)
            if supervisord.alive():
                supervisord.set_running("delay", "slow" in kinds)
        firewall.set_node_rules(node, firewall.node_rules([(fault.how, fault.direction) for fault in own_faults]))
        if "freeze" in kinds:
            cgroups.freeze(node.cgroup)
    firewall.set_host_isolated(lab, any(fault.context == OBSERVER for fault in faults))


def _state_file(lab: Lab) -> Path:
    return lab.folder / "faults.json"


def _save(lab: Lab, faults: list[Fault]) -> None:
    write_atomically(_state_file(lab), json.dumps([asdict(fault) for fault in faults], indent=1))


# Volumes of the members


def _wipe(node: Node) -> None:
    """Empty all volumes of the node, and keep their content aside until the fault is healed."""
    cgroups.freeze(f"{node.cgroup}/kubepods")
    for volume in _volumes(node):
        backup = node.data / "wiped" / volume.name
        if backup.exists():
            continue  # an earlier, interrupted wipe has emptied this volume
        partial = backup.with_name(f".{backup.name}")
        partial.mkdir(parents=True, exist_ok=True)
        for entry in volume.iterdir():
            entry.rename(partial / entry.name)
        partial.rename(backup)
    _kill_volume_users(node)


def _restore_volumes(node: Node) -> None:
    backups = node.data / "wiped"
    cgroups.freeze(f"{node.cgroup}/kubepods")
    for backup in backups.iterdir() if backups.is_dir() else ():
        volume = node.volumes / backup.name.removeprefix(".")
        if not volume.is_dir():
            shutil.rmtree(backup)  # the database was deleted in the meantime
            continue
        for entry in volume.iterdir():
            if not backup.name.startswith("."):
                shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        for entry in backup.iterdir():
            entry.rename(volume / entry.name)
        backup.rmdir()
    _kill_volume_users(node)


def _run_for_volumes(node: Node, script: str) -> None:
    """Run a shell script for each volume in the node's mount namespace, while the node's Pods are frozen.

    The script gets the folder of the volume as ``$0``. The containers that use a volume restart afterwards.
    """
    enter = ["nsenter", "--mount", f"--target={machine.supervisor(node).get_pid()}"]
    cgroups.freeze(f"{node.cgroup}/kubepods")
    try:
        for volume in _volumes(node):
            run([*enter, "sh", "-c", script, str(volume)], what=f"change the size of {volume}")
    finally:
        _kill_volume_users(node)


def _volumes(node: Node) -> list[Path]:
    return [path for path in node.volumes.iterdir() if path.is_dir()] if node.volumes.is_dir() else []


def _kill_volume_users(node: Node) -> None:
    """Kill the processes that have a volume mounted, and thaw the Pods of the node.

    The killed containers restart and read the changed data.
    """
    pattern = re.compile(re.escape(str(node.volumes)) + r"/| - tmpfs full ")
    for pid in cgroups.processes(f"{node.cgroup}/kubepods"):
        with suppress(OSError):
            if pattern.search(Path(f"/proc/{pid}/mountinfo").read_text()):
                os.kill(pid, signal.SIGKILL)
    cgroups.thaw(f"{node.cgroup}/kubepods")


# A new cluster with the old name and address


def _old_data(node: Node) -> Path:
    return node.data.with_name("data-before-rebuild")


def _rebuild(node: Node, log: Log) -> None:
    machine.stop(node)
    if not _old_data(node).exists():
        node.data.rename(_old_data(node))
    machine.start(node)
    machine.prepare(node, log)
    machine.import_images(node)


def _restore_old_cluster(node: Node, log: Log) -> None:
    if _old_data(node).exists():
        machine.stop(node)
        if node.data.exists():
            shutil.rmtree(node.data)
        _old_data(node).rename(node.data)
    machine.start(node)
    machine.prepare(node, log)
    machine.import_images(node)
