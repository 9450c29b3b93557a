"""Prepare the lab of the fault matrix, run playbooks and faults on it, and repair it afterwards.

The lab has four data planes, an etcd with five members, and the *canary*: an etcd with one member, whose changes show
whether the operator works.
"""

import json
import shutil
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.unmark import (
    EMPTY_DISK,
    MEMBER_PROBLEM,
    NOT_ALIVE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import STAND_IN_LABEL
from fault_matrix import ROOT
from fault_matrix.kinds import INTACT
from fault_matrix.outcome import Outcome, parse_output
from helpers import failover
from helpers.etcd_clients import etcdctl
from helpers.labs import make_lab
from helpers.load_balancers import ETCD, LOAD_BALANCER_VARIABLES, client_targets, get_endpoints
from helpers.playbooks import (
    call_module,
    copy_inventory,
    kubectl,
    make_command,
    make_contexts,
    make_environment,
)
from helpers.waiting import poll
from lab import faults, lifecycle
from lab.build.images import archives
from lab.build.oci import REGISTRY
from lab.build.programs import ETCD_VERSION
from lab.build.unpacked import image_command
from lab.cluster import machine
from lab.cluster.api import Api
from lab.cluster.processes import containerd_socket
from lab.settings import LabError, load
from lab.system import run

LAB = make_lab(data_planes=4)
REPLICAS = 5
SITE = {**LOAD_BALANCER_VARIABLES, "etcd_version": ETCD_VERSION, "etcd_replicas": REPLICAS, "failover_samples": 5}
TOOLS_IMAGE = f"{REGISTRY}/apecloud/kubeblocks-tools:1.0.2"
CANARY = failover.CANARY
_TIMEOUT = 240.0
_CHANGE_ANNOTATION = "kubeblocks.multicluster/change"
# Refusals while a returned context recovers: not ALIVE for long enough, or members that do not respond yet.
_TEMPORARY_REFUSALS = {NOT_ALIVE, MEMBER_PROBLEM, EMPTY_DISK}


def log(text: str) -> None:
    """Write a progress message to standard error, with the time of day."""
    sys.stderr.write(f"[{time.strftime('%H:%M:%S')}] {text}\n")


def run_playbook(name: str, inventory: Path, **variables: Any) -> Outcome:
    """Run the named playbook on the lab with these further variables, and return its outcome, also if it fails.

    If it fails without a failed task, ``errors`` has the end of its output. Raises TimeoutExpired after 15 minutes.
    """
    process = start_playbook(name, inventory, **variables)
    output, errors = process.communicate(timeout=900)
    outcome = parse_output(process.returncode, output)
    has_reason = outcome.errors or not outcome.code
    return outcome if has_reason else Outcome(outcome.code, errors=f"{output[-2000:]}{errors[-2000:]}")


def start_playbook(name: str, inventory: Path, **variables: Any) -> subprocess.Popen[str]:
    """Start the named playbook on the lab with these further variables, and return its process.

    The output is JSON, and goes to a pipe. The playbook has its own process group, so that all its processes can be
    killed.
    """
    words = (f"playbooks/{name}.yml", "-e", json.dumps(SITE | variables))
    return subprocess.Popen(
        make_command(LAB, *words, inventory=inventory, long_timeouts=False),
        cwd=ROOT,
        env=make_environment(ANSIBLE_STDOUT_CALLBACK="ansible.builtin.json"),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


def _make_inventory() -> Path:
    """Copy the lab's inventory, give each data plane addresses for load balancers, and return the new path."""

    def set_addresses(hosts: dict[str, Any]) -> None:
        for variables in hosts["data_plane"]["hosts"].values():
            variables["load_balancer_addresses"] = variables["lab_pool"]

    folder = LAB.folder / "balanced"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    return copy_inventory(LAB, folder, set_addresses)


# State of the lab


def get_verdicts(window: float) -> dict[str, str]:
    """Return the verdict of the module context_health_info on each context, by the name of the context.

    ``window`` is the seconds for which the module observes the clusters.
    """
    options = {"contexts": make_contexts(LAB), "window": window, "samples": 5, "probe_image": TOOLS_IMAGE}
    result = call_module("context_health_info", options)
    return {context: str(entry["verdict"]) for context, entry in result.get("verdicts", {}).items()}


def get_intact_address() -> str:
    """Return the client address of the first etcd member, which is in the context that never has a fault."""
    poll(lambda: "etcd-etcd-0" in client_targets(get_endpoints(LAB)), timeout=60)
    return client_targets(get_endpoints(LAB))["etcd-etcd-0"]


def move_leader(context: str) -> str:
    """Make the etcd member in this context the leader, so that the failure of its cluster causes an election.

    Returns the Pod name of the leader. If the move has not succeeded within a minute, that is another member, or "" if
    the members did not answer.
    """
    pod, leader = f"etcd-etcd-{LAB.node(context).index - 1}", ""

    def is_leader() -> bool:
        nonlocal leader
        if leader != pod:
            # A member that has just been reconnected may not respond or not accept the leadership at first.
            with suppress(AssertionError):
                leader = _request_leader(",".join(client_targets(get_endpoints(LAB)).values()), pod)
        return leader == pod

    poll(is_leader, timeout=60)
    return leader


def _request_leader(endpoints: str, pod: str) -> str:
    members = _query_etcd(endpoints, "member", "list", "-w", "json")["members"]
    ids = {member["name"]: int(member["ID"]) for member in members}
    if _get_leaders(endpoints) != {ids[pod]}:
        etcdctl(endpoints, "move-leader", f"{ids[pod]:x}", lab=LAB)
    leaders = _get_leaders(endpoints)
    return ", ".join(name for name, member_id in ids.items() if member_id in leaders)


def _get_leaders(endpoints: str) -> set[int]:
    return {entry["Status"]["leader"] for entry in _query_etcd(endpoints, "endpoint", "status", "-w", "json")}


def _query_etcd(endpoints: str, *words: str) -> Any:
    return json.loads(etcdctl(endpoints, *words, lab=LAB))


def list_problems() -> list[str]:
    """Return a text for each way in which the lab differs from its healthy state before the first fault.

    In that state nothing is marked, the etcd and the canary run, and there are no stand-in Services.
    """
    problems = []
    if marked := {*failover.get_marks(LAB), *list_disabled_contexts()}:
        problems.append(f"{', '.join(sorted(marked))} still marked")
    phase, ready = failover.get_phase(LAB, ETCD), failover.count_ready_members(LAB, ETCD)
    if (phase, ready) != ("Running", REPLICAS):
        problems.append(f"Cluster {phase} with {ready} of {REPLICAS} members ready")
    if (canary := failover.get_phase(LAB, CANARY)) != "Running":
        problems.append(f"canary {canary}")
    if problem := _get_member_problem():
        problems.append(f"etcd not healthy: {problem}")
    if kubectl(LAB, INTACT, "get", "services", "-A", "-l", STAND_IN_LABEL, "-o", "name"):
        problems.append("stand-ins still exist")
    return problems


def _get_member_problem() -> str:
    result = call_module("database_members_info", {"contexts": make_contexts(LAB), **ETCD, "replicas": REPLICAS})
    return "" if result.get("healthy") else str(result.get("msg") or result.get("problems"))


def list_disabled_contexts() -> set[str]:
    """Return the contexts that are disabled in at least one of the operator's Deployments."""
    arguments = failover.get_disabled_arguments(LAB).values()
    return {name for values in arguments for name in ",".join(values).split(",") if name}


def wait_until_healthy(timeout: float = _TIMEOUT) -> list[str]:
    """Wait at most ``timeout`` seconds until the lab has no problems, and return the problems that remain."""
    shown = list[str]()

    def read_problems() -> list[str]:
        try:
            problems = list_problems()
        except (AssertionError, LabError, subprocess.SubprocessError, KeyError) as error:
            problems = [f"cannot read the state: {error}"]
        if problems and problems != shown:
            log(f"waiting: {'; '.join(problems)}")
            shown[:] = problems
        return problems

    return poll(read_problems, lambda problems: not problems, timeout=timeout)


def list_releases() -> list[dict[str, str]]:
    """Return the operator's Helm release as ``helm list`` shows it, or an empty list before the first ``site``."""
    output = failover.run_helm(LAB, "list", "-o", "json", "--filter", "^kubeblocks$")
    releases: list[dict[str, str]] = json.loads(output)
    return releases


def is_release_outdated() -> bool:
    """Return whether the operator's latest Helm revision is not deployed, or has other marks than its Deployments."""
    (release,) = list_releases()
    return release["status"] != "deployed" or set(failover.get_release_marks(LAB)) != list_disabled_contexts()


@dataclass(frozen=True)
class ChangeTimes:
    """Hold after how many seconds the operator has observed and served a change of the canary.

    A time is None if that did not happen.
    """

    observed: float | None  # until the observedGeneration of the canary's Cluster was up to date
    served: float | None  # until the canary's Pod had the change


def change_canary(timeout: float) -> ChangeTimes:
    """Change an annotation of the canary's Pod through its Cluster, and return how soon the operator reacted.

    Waits at most ``timeout`` seconds. There are two times because the controller of Clusters watches only the control
    plane, so it can observe changes while the controllers that serve them do not work.
    """
    control, data_plane = Api(LAB.node("control")), Api(LAB.node(INTACT))
    namespace, name = CANARY["namespace"], CANARY["name"]
    value, began = str(time.time_ns()), time.monotonic()
    patch = [{"op": "add", "path": "/spec/componentSpecs/0/annotations", "value": {_CHANGE_ANNOTATION: value}}]
    words = ("patch", "clusters.apps.kubeblocks.io", "-n", namespace, name, "--type=json", "-p", json.dumps(patch))
    kubectl(LAB, "control", *words)
    observed: float | None = None
    while (seconds := time.monotonic() - began) < timeout:
        cluster = control.get(f"/apis/apps.kubeblocks.io/v1/namespaces/{namespace}/clusters/{name}")
        if observed is None and cluster["status"].get("observedGeneration") == cluster["metadata"]["generation"]:
            observed = seconds
        pod = data_plane.get(f"/api/v1/namespaces/{namespace}/pods/{name}-etcd-0") or {"metadata": {}}
        if observed is not None and pod["metadata"].get("annotations", {}).get(_CHANGE_ANNOTATION) == value:
            return ChangeTimes(observed, seconds)
        time.sleep(0.2)
    return ChangeTimes(observed, None)


# Faults and repair


def fail(*context_faults: tuple[str, str, str]) -> None:
    """Apply faults to the lab, each given as its context, its kind (``how``) and its direction."""
    for context, how, direction in context_faults:
        faults.fail(LAB, faults.Fault(context, how, direction), log)


def heal(context: str | None = None) -> None:
    """Remove the lab's faults in one context, or by default all its faults."""
    faults.heal(LAB, context, log)


def remove_tools_image() -> None:
    """Remove the tools image of KubeBlocks from containerd on the control plane's node."""
    command = [*image_command(containerd_socket(LAB.node("control"))), "rm", "--sync", TOOLS_IMAGE]
    run(command, what="remove the tools image")


def restore_tools_image() -> None:
    """Import the tools image of KubeBlocks again into containerd on the control plane's node."""
    (archive,) = [path for path in archives() if "kubeblocks-tools" in str(path)]
    command = [*image_command(containerd_socket(LAB.node("control"))), "import", "--no-unpack", str(archive)]
    run(command, what="restore the tools image")


def run_failback(
    inventory: Path, window: float, refusals: list[str] | None = None, timeout: float = _TIMEOUT
) -> Outcome:
    """Run ``failback``, repeat it while it refuses because a context still recovers, and return the last outcome.

    ``window`` is the value of ``failover_window``, and no run starts after ``timeout`` seconds. For each temporary
    refusal, a text with its ids is appended to ``refusals``. A failure without any id is repeated too.
    """

    def is_final(outcome: Outcome) -> bool:
        is_temporary = bool(outcome.code) and set(outcome.refusals) <= _TEMPORARY_REFUSALS
        if is_temporary and refusals is not None:
            refusals.append(", ".join(outcome.refusals))
        return not is_temporary

    return poll(lambda: run_playbook("failback", inventory, failover_window=window), is_final, timeout=timeout)


def run_failback_and_repair(inventory: Path, window: float) -> Outcome:
    """Run ``failback`` until it succeeds, and ``repair`` in between if members have lost their data.

    The members in all marked contexts are repaired as soon as ``failback`` asks for that, or when it has failed for
    four minutes. Returns the outcome of the last playbook.
    """
    outcome = Outcome(1)

    def is_decided() -> bool:
        nonlocal outcome
        outcome = run_playbook("failback", inventory, failover_window=window)
        return not outcome.code or "repair_marked" in outcome.errors

    poll(is_decided, timeout=_TIMEOUT)
    if not outcome.code:
        return outcome
    repaired = run_playbook("repair", inventory, repair_marked=sorted(failover.get_marks(LAB)))
    return repaired if repaired.code else run_failback(inventory, window)


def repair(inventory: Path) -> list[str]:
    """Undo what a killed run of the matrix has left in the lab, and return the problems that remain.

    This heals the faults, restores the control plane's DNS and tools image, removes the marks, and updates the
    operator's Helm release.
    """
    heal()
    machine.supervisor(LAB.node("control")).set_running("dns", True)
    restore_tools_image()
    if failover.get_marks(LAB) or list_disabled_contexts():
        log("marks exist: running failback")
        log(f"failback: {run_failback_and_repair(inventory, 10).errors or 'done'}")
    if is_release_outdated():
        log("the operator's Helm release is outdated: running site")
        run_playbook("site", inventory)
    return wait_until_healthy()


def prepare_lab() -> Path:
    """Start the lab and install its databases, or repair an existing lab, and return the path of its inventory.

    If the repair fails, the lab is deleted and created again. Exits if a new lab does not become healthy.
    """
    if load(LAB.name):
        heal()
    lifecycle.up(LAB, log)
    if not list_releases():
        return _install()
    inventory = _make_inventory()
    try:
        problems = repair(inventory)
    except AssertionError as error:
        problems = [str(error).strip()]
    if problems:
        log(f"creating a new lab: {'; '.join(problems)}")
        lifecycle.down(LAB.name, log)
        lifecycle.up(LAB, log)
        return _install()
    return inventory


def _install() -> Path:
    inventory = _make_inventory()
    site = run_playbook("site", inventory)
    if site.code:
        sys.exit(f"bench: site.yml failed:\n{site.errors}")
    for node in LAB.nodes:
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": CANARY["namespace"]}}
        kubectl(LAB, node.name, "apply", "-f", "-", stdin=json.dumps(namespace))
    failover.create_canary(LAB)
    if problems := wait_until_healthy():
        sys.exit(f"bench: the new lab is not healthy: {'; '.join(problems)}")
    return inventory
