"""Observe the etcd and the operator in the lab of a day, and compare them with the expected state."""

import json
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import STAND_IN_LABEL
from chaos.plan import State
from helpers.etcd_clients import etcdctl
from helpers.failover import (
    OPERATOR_DEPLOYMENTS,
    count_ready_members,
    get_disabled_arguments,
    get_marks,
    get_object,
    get_phase,
)
from helpers.load_balancers import ETCD, await_endpoints, client_targets
from helpers.playbooks import kubectl
from helpers.waiting import poll
from lab.settings import Lab

CLUSTERS = "apps.kubeblocks.io/v1/clusters"
# The test annotation, which a user sets for the members' Pods. KubeBlocks changes an annotation of a Pod but never
# removes it, so the change is undone with the value ORIGINAL.
ANNOTATION, VALUE, ORIGINAL = "kubeblocks.multicluster/change", "by a user", "none"
COMPONENT = "/spec/componentSpecs/0"
TIMEOUT = 300.0  # seconds until members and the operator have recovered from a step


@dataclass(frozen=True)
class Testbed:
    """Describe the lab on which days run, with its inventory and the members of its etcd."""

    lab: Lab
    inventory: Path
    variables: Mapping[str, Any]  # the variables that every playbook gets
    contexts: Mapping[str, str]  # Pod of etcd → its context
    addresses: Mapping[str, str]  # Pod of etcd → its client address
    has_postgresql: bool = False

    @property
    def members(self) -> dict[str, int]:
        """Return the number of etcd members in each context, in the order of the contexts' names."""
        names = list(self.contexts.values())
        return {name: names.count(name) for name in sorted({*names})}

    def list_pods(self, contexts: Collection[str]) -> list[str]:
        """Return the names of the etcd Pods that are in these contexts."""
        return [pod for pod, context in self.contexts.items() if context in contexts]


def open_testbed(lab: Lab, inventory: Path, variables: Mapping[str, Any]) -> Testbed:
    """Wait until the lab is healthy and all members of etcd respond to clients, and return its ``Testbed``.

    Also sets the annotation that days change to its original value, and waits until all Pods have that. Raises
    AssertionError if the lab does not get there.
    """
    info = await_endpoints(lab, lambda result: result["problems"] == [])
    contexts = {endpoint["member"]: endpoint["context"] for endpoint in info["endpoints"]}
    expected = ("Running", len(contexts), dict[str, Any]())
    state = wait_until_equal(lambda: (get_phase(lab, ETCD), count_ready_members(lab, ETCD), get_marks(lab)), expected)
    assert state == expected, f"expected phase, ready members and marks {expected}, observed {state}"
    testbed = Testbed(lab, inventory, variables, dict(sorted(contexts.items())), client_targets(info))
    annotate(lab, ORIGINAL)
    annotations = wait_until_equal(lambda: read_annotations(testbed), dict.fromkeys(testbed.contexts, ORIGINAL))
    assert {*annotations.values()} == {ORIGINAL}, annotations
    return testbed


def annotate(lab: Lab, value: str) -> None:
    """Set the test annotation for the etcd Pods to this value in the Cluster, as a user would."""
    patch_cluster(lab, {"op": "add", "path": f"{COMPONENT}/annotations", "value": {ANNOTATION: value}})


def patch_cluster(lab: Lab, change: dict[str, Any]) -> None:
    """Apply one JSON Patch operation to the Cluster of the etcd, and raise AssertionError if that is refused."""
    words = ("patch", "clusters.apps.kubeblocks.io", "-n", ETCD["namespace"], ETCD["name"], "--type=json", "-p")
    kubectl(lab, "control", *words, json.dumps([change]))


def wait_until_equal(read: Callable[[], Any], expected: Any, timeout: float = TIMEOUT) -> Any:
    """Call ``read`` until it returns ``expected`` or ``timeout`` seconds are over, and return the last value.

    The text of an AssertionError from ``read`` counts as a value too, because a member or an API server may respond
    late.
    """

    def read_or_error() -> Any:
        try:
            return read()
        except AssertionError as error:
            return str(error)

    return poll(read_or_error, lambda value: value == expected, timeout=timeout)


# Checks after each step. Each returns the difference, empty if there is none.


def compare_marks(testbed: Testbed, state: State) -> str:
    """Compare the record of marks and the contexts that the operator has disabled with the expected state.

    Returns a description of the difference, or "" if there is none.
    """
    disabled = [",".join(sorted(state.disabled))] if state.disabled else []
    expected = {"record": sorted(state.marked), **dict.fromkeys(OPERATOR_DEPLOYMENTS, disabled)}
    observed = {"record": sorted(get_marks(testbed.lab)), **get_disabled_arguments(testbed.lab)}
    return "" if observed == expected else f"marks: expected {expected}, observed {observed}"


def compare_histories(testbed: Testbed, state: State) -> str:
    """Check that all responding etcd members have the same hash of their keys up to the latest revision.

    The hash covers all revisions of the keys. Returns a description of the problem, or "" if there is none.
    """
    pods = testbed.list_pods(state.responding)

    def read() -> list[tuple[int, int]] | AssertionError:
        try:
            return read_hashes([testbed.addresses[pod] for pod in pods], testbed.lab)
        except AssertionError as error:
            return error

    def is_comparable(hashes: list[tuple[int, int]] | AssertionError) -> bool:
        """Return whether all members have answered, and have last compacted at the same revision.

        The hash depends on the revision of the last compaction, which the members execute one after the other.
        """
        return isinstance(hashes, list) and len({compacted for _, compacted in hashes}) == 1

    hashes = poll(read, is_comparable, timeout=TIMEOUT)
    if isinstance(hashes, AssertionError) or not is_comparable(hashes):
        return f"history: {', '.join(pods)} must respond, but after {TIMEOUT:.0f} s: {hashes}"
    return "" if len(set(hashes)) == 1 else f"history: {', '.join(pods)} must be equal, but their hashes are {hashes}"


def read_hashes(addresses: Collection[str], lab: Lab | None = None) -> list[tuple[int, int]]:
    """Return for each etcd member the hash of its keys and the revision of its last compaction.

    All hashes are taken at the latest revision that any member at these addresses has. Raises AssertionError if a
    member does not answer.
    """
    endpoints = ",".join(addresses)
    status = json.loads(etcdctl(endpoints, "endpoint", "status", "-w", "json", lab=lab))
    revision = max(entry["Status"]["header"]["revision"] for entry in status)
    entries = json.loads(etcdctl(endpoints, "endpoint", "hashkv", f"--rev={revision}", "-w", "json", lab=lab))
    assert len(entries) == len(addresses), entries
    return [(entry["HashKV"]["hash"], entry["HashKV"].get("compact_revision", 0)) for entry in entries]


# The state before the first step and after the last one


def read_first_state(testbed: Testbed) -> dict[str, Any]:
    """Wait for the etcd's Cluster to be ``Running``, and return ``read_state`` for the beginning of a day.

    KubeBlocks may still be working on the last change when a day begins.
    """
    wait_until_equal(lambda: get_phase(testbed.lab, ETCD), "Running")
    return read_state(testbed)


def read_state(testbed: Testbed) -> dict[str, Any]:
    """Return everything in the lab that a day changes, so that its beginning and its end can be compared.

    The dictionary has the marks, the disabled contexts, the phase and spec of the etcd's Cluster, the number of ready
    members, the members' IDs and annotations, the stand-in Services, and the contexts with an unschedulable node.
    """
    lab, addresses = testbed.lab, ",".join(testbed.addresses.values())
    members = json.loads(etcdctl(addresses, "member", "list", "-w", "json", lab=lab))["members"]
    words = ("get", "services", "-A", "-l", STAND_IN_LABEL, "-o", "name")
    return {
        "marks": get_marks(lab),
        "disabled contexts": get_disabled_arguments(lab),
        "phase": get_phase(lab, ETCD),
        "ready members": count_ready_members(lab, ETCD),
        "Cluster": get_object(lab, CLUSTERS, ETCD["name"], ETCD["namespace"])["spec"],
        "members": {member["name"]: member["ID"] for member in members},
        "annotations": read_annotations(testbed),
        "stand-ins": [name for context in testbed.members for name in kubectl(lab, context, *words).split()],
        "unschedulable": [context for context in testbed.members if is_unschedulable(lab, context)],
    }


def read_annotations(testbed: Testbed) -> dict[str, str | None]:
    """Return the value of the test annotation on each etcd Pod, by the Pod's name, or None where it is missing."""
    pods = {
        pod: get_object(testbed.lab, "pods", pod, ETCD["namespace"], context)
        for pod, context in testbed.contexts.items()
    }
    return {name: pod["metadata"].get("annotations", {}).get(ANNOTATION) for name, pod in pods.items()}


def is_unschedulable(lab: Lab, context: str) -> bool:
    """Return whether a node of this cluster is cordoned, as it is after a drain."""
    return "true" in kubectl(lab, context, "get", "nodes", "-o", "jsonpath={.items[*].spec.unschedulable}")


def compare_with_beginning(testbed: Testbed, beginning: Mapping[str, Any]) -> str:
    """Wait until the lab is in the same state as at the beginning of the day, and return "" then.

    ``beginning`` is a result of ``read_state``. After five minutes, returns a description of the parts that differ.
    """
    end = wait_until_equal(lambda: read_state(testbed), beginning)
    if end == beginning:
        return ""
    with suppress(AttributeError):  # the last read has given the text of an error instead of a state
        end = {key: value for key, value in end.items() if value != beginning[key]}
        beginning = {key: beginning[key] for key in end}
    return f"end of the day: expected {beginning}, observed {end}"
