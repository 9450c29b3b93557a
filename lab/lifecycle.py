"""Start and delete a lab, as ``lab up`` and ``lab down`` do.

Both can be interrupted and repeated.
"""

import fcntl
import shutil
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace

from lab import faults, firewall, inventory
from lab.build.everything import build_everything, build_without_pods
from lab.build.store import Log
from lab.cluster import cgroups, machine, network, pki
from lab.cluster.processes import Process
from lab.cluster.supervisor import Supervisor
from lab.settings import ROUTES, STATE_ROOT, Lab, LabError, all_labs, load
from lab.system import raise_limits, require_root

# The machine counts as slow if the first API server needs more than these seconds to become ready. Usually it needs 3.
_SLOW_START = 20.0


@contextmanager
def locked(name: str) -> Iterator[None]:
    """Lock the lab of this name during the block, so that only one command changes it at a time.

    Waits while another command holds the lock. Raises LabError if the user is not root.
    """
    require_root()
    STATE_ROOT.mkdir(parents=True, exist_ok=True)
    with (STATE_ROOT / f".{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def up(lab: Lab, log: Log, *, for_demo: bool = False) -> bool:
    """Build what the lab needs, start its clusters, and wait until they are ready.

    Also writes the kubeconfig and the inventory. Active faults stay, and a cluster whose API server they block is not
    awaited. ``for_demo`` leaves out the builds that ``make demo`` does not use.

    Returns True if a process was started, and False if everything was running already. Raises LabError if the lab
    exists with other settings, if another lab has its address range, or if a cluster does not become ready.
    """
    require_root()
    if lab.profile == "pods":
        build_everything(log, lab.network, lab.kubernetes, lab.kubeblocks, for_demo=for_demo)
    else:
        build_without_pods(log, lab.kubernetes)
    for setting in raise_limits():
        log(f"kernel limit raised: {setting}")
    with locked(lab.name):
        _check_existing_labs(lab)
        lab.save()
        for node in lab.nodes:
            pki.create(node)
        network.create_bridge(lab)
        for node in lab.nodes:
            network.connect(node, lab.nodes, lab.bridge, lab.host_address)
        started = _start_nodes(lab, log)
        if lab.profile == "pods" and lab.network == ROUTES:
            started.append(_start_service_mirror(lab))
        faults.enforce(lab)
        inventory.write(lab)
        log("processes started" if any(started) else "everything runs already")
        _wait_until_ready(lab, log)
    return any(started)


def _check_existing_labs(lab: Lab) -> None:
    """Raise LabError if the lab exists with other settings, or if another lab uses its address range."""
    existing = load(lab.name)
    if existing is not None and replace(existing, data_planes=lab.data_planes) != lab:
        identity = "separate identities" if existing.own_identity else "a shared identity"
        raise LabError(
            f"lab {lab.name!r} exists with range {existing.range}, profile {existing.profile!r}, "
            f"network {existing.network!r}, Kubernetes {existing.kubernetes}, "
            f"KubeBlocks {existing.kubeblocks} and {identity}: "
            f"run lab --name {lab.name} down first"
        )
    if existing is not None and existing.data_planes > lab.data_planes:
        raise LabError(
            f"lab {lab.name!r} has {existing.data_planes} data planes, not {lab.data_planes}: "
            f"run lab --name {lab.name} down first"
        )
    for other in all_labs():
        if other.name != lab.name and other.range == lab.range:
            raise LabError(
                f"lab {other.name!r} uses address range {lab.range}: give this one another with --range, "
                f"or run lab --name {other.name} down"
            )


def _start_nodes(lab: Lab, log: Log) -> list[bool]:
    """Start the nodes at once, or one after another if the first node shows that this machine is slow.

    Returns for each node whether it had to be started. Several API servers that start at the same time on a slow
    machine exceed their own time limits.
    """
    started, is_slow = [], False
    for node in lab.nodes:
        started.append(machine.start(node))
        if not started[-1] or faults.blocks_api(lab, node):
            continue
        if is_slow:
            machine.prepare(node, log)
        elif node is lab.nodes[0]:
            began = time.monotonic()
            machine.wait_for_api(node, log)
            is_slow = time.monotonic() - began > _SLOW_START
    return started


def mesh_supervisor(lab: Lab) -> Supervisor:
    """Return the supervisord that runs ``lab.service_mirror``, the lab's stand-in for global Services."""
    return Supervisor(lab.folder / "mesh", lab.mesh_namespace, lab.mesh_cgroup)


def _start_service_mirror(lab: Lab) -> bool:
    link = f"{lab.bridge}-mesh"
    network.create_namespace(lab.mesh_namespace, link, lab.bridge, lab.mesh_address)
    supervisord = mesh_supervisor(lab)
    if supervisord.alive():
        states = supervisord.states() or {}
        if set(states) == {"mesh"}:
            return False
    cgroups.kill(lab.mesh_cgroup)
    command = (sys.executable, "-m", "lab.service_mirror", lab.name)
    supervisord.start([Process("mesh", command)], {}, {"HOME": "/root"})
    return True


def _wait_until_ready(lab: Lab, log: Log) -> None:
    started = time.monotonic()
    reachable = [node for node in lab.nodes if not faults.blocks_api(lab, node)]
    with ThreadPoolExecutor(len(lab.nodes)) as pool:
        list(pool.map(lambda node: machine.prepare(node, log), reachable))
        log(f"{len(reachable)} clusters ready after {time.monotonic() - started:.0f} s")
        list(pool.map(machine.import_images, reachable))


def down(name: str, log: Log) -> bool:
    """Stop the lab of this name, and delete all its data.

    Returns False if there is no such lab, and True otherwise.
    """
    with locked(name):
        lab = load(name)
        if lab is None:
            log(f"there is no lab {name!r}")
            return False
        firewall.remove_host_rules(lab)
        cgroups.kill(lab.mesh_cgroup)
        for node in lab.nodes:
            machine.stop(node)
        cgroups.remove(f"kubeblocks-lab/{lab.name}")
        network.disconnect(lab.mesh_namespace, f"{lab.bridge}-mesh")
        for node in lab.nodes:
            network.disconnect(node.namespace, node.uplink)
        network.remove_bridge(lab)
        # lab.json is deleted last, so that an interrupted down can be repeated.
        for path in lab.folder.iterdir():
            if path.name != "lab.json":
                shutil.rmtree(path) if path.is_dir() else path.unlink()
        shutil.rmtree(lab.folder)
        network.unmount_namespaces()
    log(f"lab {name!r} is down")
    return True
