"""Test that a real mesh sends no requests to a dead peer once it is marked, even before its backends expire."""

import json
import time
from typing import Any

from helpers.failover import (
    SHORT_WINDOW,
    get_marks,
    get_object,
    retry_until_unmarked,
    retry_while_uncertain,
    run_helm,
)
from helpers.labs import inject_faults
from helpers.mesh import KUBE_SYSTEM, await_mesh_info, get_mesh_info, list_contexts, run_in_agent
from helpers.mesh_requests import NAMESPACE, SERVICE, send_requests
from helpers.playbooks import PlaybookResult, kubectl, run_playbook
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab

DEAD, CLIENT = "k8s-3", "k8s-1"
PEER_LISTS = ("cilium-clustermesh", "cilium-kvstoremesh")


def run(lab: Lab, playbook: str, *words: str, **variables: Any) -> PlaybookResult:
    """Run a playbook with a short failover window and these variables, and return its result, also if it fails.

    The playbook is named without its folder and suffix, such as ``site``.
    """
    return run_playbook(lab, f"playbooks/{playbook}.yml", "-e", json.dumps(SHORT_WINDOW | variables), *words)


def get_backends(lab: Lab, context: str) -> set[str]:
    """Return the IP addresses to which Cilium's agent in this cluster sends requests for the global Service.

    The set is empty if the agent does not know the Service.
    """
    address = kubectl(lab, context, "get", "service", "-n", NAMESPACE, SERVICE, "-o", "jsonpath={.spec.clusterIP}")
    for service in run_in_agent(lab, context, "cilium-dbg", "service", "list"):
        realized = service["status"]["realized"]
        if realized["frontend-address"]["ip"] == address:
            return {backend["ip"] for backend in realized.get("backend-addresses") or []}
    return set()


def get_peers(lab: Lab, context: str) -> set[str]:
    """Return the names of the peers in Cilium's two lists in this cluster, and fail if those lists differ."""
    lists = [set(get_object(lab, "secrets", name, KUBE_SYSTEM, context).get("data") or {}) for name in PEER_LISTS]
    assert lists[0] == lists[1]
    return lists[0]


def get_release_peers(lab: Lab, context: str) -> set[str]:
    """Return the names of the peers in the values of Cilium's Helm release in this cluster."""
    values = run_helm(lab, "get", "values", "cilium", "-o", "json", context=context, namespace=KUBE_SYSTEM)
    return {entry["name"] for entry in json.loads(values)["clustermesh"]["config"]["clusters"]}


def is_synced(lab: Lab) -> bool:
    """Return whether all clusters of the mesh are connected to each other and synchronized.

    Probes do not count, because Cilium repeats those that have failed only minutes later.
    """
    return all(link["connected"] and link["synced"] for link in get_mesh_info(lab)["links"])


def test_dead_peer_is_disconnected_and_reconnected(lab: Lab) -> None:
    """Check that ``failover`` removes a dead peer from the mesh, and that ``failback`` adds it again.

    While the peer is marked, ``site`` updates Cilium's Helm releases without it. ``failback`` updates them again.
    """
    others = [name for name in list_contexts(lab) if name != DEAD]
    dead_network = lab.node(DEAD).pod_network.removesuffix("0.0/16")

    def has_dead_backends(context: str) -> bool:
        return any(address.startswith(dead_network) for address in get_backends(lab, context))

    with send_requests(lab, CLIENT, seconds=5) as requests:  # a long timeout, for a busy machine
        wait_until(lambda: all(len(get_backends(lab, name)) == len(list_contexts(lab)) for name in others))
        before = {name: get_backends(lab, name) for name in others}
        assert all(has_dead_backends(name) for name in others)
        with inject_faults(lab, faults.Fault(DEAD, "partition")):
            failed_at = time.time()
            checked = retry_while_uncertain(lambda: run(lab, "failover", "--check", "--diff"))
            assert checked.code == 0, checked.output
            assert all(f"Secret {name}" in checked.output for name in PEER_LISTS), checked.output
            assert all(DEAD in get_peers(lab, name) for name in others), "check mode must not change the lists"
            marked = retry_while_uncertain(lambda: run(lab, "failover"))
            assert marked.code == 0, marked.output
            assert all(get_peers(lab, name) == set(others) - {name} for name in others)
            wait_until(lambda: not any(has_dead_backends(name) for name in others))
            removed_at = time.time()
            time.sleep(25)
            requests.read()
            assert requests.get_failure_rate(failed_at, removed_at) > 0, "no request was sent to the dead peer"
            assert requests.get_failure_rate(removed_at + 10, removed_at + 20) == 0
            repeated = run(lab, "failover", failover_names=[DEAD])
            assert repeated.code == 0 and repeated.changed == {"control": 0}, repeated.output
            await_mesh_info(lab, lambda result: result["marked"] == [DEAD] and result["healthy"])
            site = run(lab, "site")
            assert site.code == 0, site.output
            assert all(DEAD not in get_release_peers(lab, name) for name in others)
        retry_until_unmarked(lambda: run(lab, "failback"))
        assert get_marks(lab) == {}
        assert all(get_peers(lab, name) == set(list_contexts(lab)) - {name} for name in list_contexts(lab))
        assert all(DEAD in get_release_peers(lab, name) for name in others)
        wait_until(lambda: is_synced(lab))
        wait_until(lambda: {name: get_backends(lab, name) for name in others} == before)
        wait_until(lambda: requests.get_backends(time.time() - 10) == set(list_contexts(lab)))
    unchanged = run(lab, "site")
    assert unchanged.code == 0 and set(unchanged.changed.values()) == {0}, unchanged.output
