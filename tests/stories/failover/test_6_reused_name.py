"""Test the failback of a cluster with a former member, whose database was deleted and created again."""

from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest

from helpers.failover import (
    create_etcd,
    create_plain_etcd,
    get_leader,
    get_marks,
    have_marks,
    is_healthy,
    retry_until_output,
    retry_until_unmarked,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.labs import inject_faults
from helpers.load_balancers import ETCD
from helpers.playbooks import call_module, kubectl, make_contexts
from helpers.waiting import wait_until
from lab import faults
from lab.build.images import PYTHON
from lab.settings import Lab

MARKED = "k8s-2"
REUSED = {"namespace": "again", "name": "again"}
CLAIM = "again/data-again-etcd-1"
# Variables for a new database with the same name on the remaining clusters.
NEW_DATABASE: dict[str, Any] = {
    "etcd_namespace": REUSED["namespace"],
    "etcd_name": REUSED["name"],
    "etcd_placement": ["k8s-1", "k8s-3"],
    "kubeblocks_network": "mesh",
    "etcd_tls": False,  # the old etcd has no TLS, and its members must be able to talk to the new one
    "endpoints_client_exposure": "none",
}
TWO_DATA_PLANES = ["placement.domains", "placement.fragile"]
pytestmark = pytest.mark.unhealed


def etcdctl(lab: Lab, context: str, pod: str, *words: str) -> str:
    """Run etcdctl in this Pod of the old or the new etcd ``again/again``, and return its output."""
    prefix = ("exec", "-n", REUSED["namespace"], pod, "-c", "etcd", "--", "etcdctl", "--command-timeout=30s")
    return kubectl(lab, context, *prefix, *words)


def delete_remaining_objects(lab: Lab, context: str) -> None:
    """Delete the Services and ConfigMaps that KubeBlocks has left of ``again/again`` in this data plane.

    Preflight would report them. Their finalizers are removed first.
    """
    selector = ("-n", REUSED["namespace"], "-l", f"app.kubernetes.io/instance={REUSED['name']}", "-o", "name")
    for name in kubectl(lab, context, "get", "services,configmaps", *selector).split():
        kubectl(lab, context, "patch", "-n", REUSED["namespace"], name, "-p", '{"metadata": {"finalizers": null}}')
        kubectl(lab, context, "delete", "-n", REUSED["namespace"], name, "--ignore-not-found")


def restart_leader(lab: Lab) -> None:
    """End the container of the leader of ``again/again``, without waiting for its next start."""
    leader = get_leader(lab, REUSED)
    command = ("exec", "-n", REUSED["namespace"], leader["pod"], "-c", "etcd", "--", "bash", "-c", "kill 1")
    kubectl(lab, leader["context"], *command)


@pytest.fixture(scope="module", autouse=True)
def delete_while_marked(lab: Lab) -> Iterator[None]:
    """Create the etcd ``again/again`` with its keepers, and delete it while k8s-2 is cut off and marked.

    The cluster stays cut off until the fixture ``returned`` reconnects it, or until the tests of this file end.
    """
    create_plain_etcd(lab, REUSED)
    access = {"context": "control", "kubeconfig": str(lab.kubeconfig), "contexts": make_contexts(lab)}
    kept = call_module("database_keepers", {**access, "databases": ["again/again"], "image": PYTHON.reference})
    assert not kept.get("failed"), kept
    etcdctl(lab, MARKED, "again-etcd-1", "put", "old", "data")
    with inject_faults(lab, faults.Fault(MARKED, "partition")):
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0 and have_marks(lab, MARKED), marked.output
        cluster = ("clusters.apps.kubeblocks.io", "-n", REUSED["namespace"], REUSED["name"])
        kubectl(lab, "control", "annotate", *cluster, "kubeblocks.multicluster/allow-while-marked=true")
        kubectl(lab, "control", "delete", *cluster, "--timeout=280s")
        for context in NEW_DATABASE["etcd_placement"]:
            delete_remaining_objects(lab, context)
        yield


def test_reused_name_is_refused(lab: Lab) -> None:
    preflight = run_with_short_window(lab, "preflight", **NEW_DATABASE, kubeblocks_accept=TWO_DATA_PLANES)
    assert preflight.code != 0 and "[mark.name_taken]" in preflight.output, preflight.output
    with pytest.raises(AssertionError, match=f"{MARKED}: cannot create Cluster again/again while marked"):
        create_etcd(lab, REUSED, placement=NEW_DATABASE["etcd_placement"])


@pytest.fixture(scope="module")
def returned(lab: Lab) -> None:
    """Create ``again/again`` again, and then reconnect k8s-2, which still has a member of the old database."""
    accept = [*TWO_DATA_PLANES, "mark.name_taken"]
    site = run_with_short_window(lab, "site", **NEW_DATABASE, kubeblocks_accept_once=accept)
    assert site.code == 0, site.output
    etcdctl(lab, "k8s-1", "again-etcd-0", "put", "new", "data")
    faults.heal(lab, None, print)
    wait_until(lambda: etcdctl(lab, MARKED, "again-etcd-1", "get", "old", "--consistency=s") == "old\ndata\n")


@pytest.mark.usefixtures("returned")
def test_old_members_do_not_affect_new_database(lab: Lab) -> None:
    for number in range(4):
        restart_leader(lab)
        wait_until(lambda: is_healthy(lab, REUSED))
        etcdctl(lab, "k8s-1", "again-etcd-0", "put", f"after {number}", "an election")
    for pod, context in (("again-etcd-0", "k8s-1"), ("again-etcd-1", "k8s-3"), ("again-etcd-2", "k8s-1")):
        keys = etcdctl(lab, context, pod, "get", "", "--prefix", "--keys-only").split("\n")
        assert {key for key in keys if key} == {"new", *(f"after {number}" for number in range(4))}


@pytest.mark.usefixtures("returned")
def test_old_members_are_reported(lab: Lab) -> None:
    for playbook in ("status", "preflight", "failover"):
        run = partial(run_with_short_window, lab, playbook, failover_names=[MARKED])
        result = retry_until_output(run, "mark.former_members")
        assert result.code == 0 and "again/again-etcd-1" in result.output, result.output


@pytest.mark.usefixtures("returned")
def test_failback_stops_old_members_and_keeps_their_volumes(lab: Lab) -> None:
    refused = run_with_short_window(lab, "failback")
    assert refused.code != 0 and f"stopped {MARKED} again/again-etcd-1" in refused.output, refused.output
    running = ("get", "pods,deployments", "-n", REUSED["namespace"], "-o", "name")
    wait_until(lambda: kubectl(lab, MARKED, *running) == "")
    retry_until_unmarked(
        lambda: run_with_short_window(lab, "failback", failover_orphans="delete", failover_delete_claims=[CLAIM]),
    )
    assert have_marks(lab) and get_marks(lab) == {} and is_healthy(lab, ETCD) and is_healthy(lab, REUSED)
    assert "new" in etcdctl(lab, "k8s-3", "again-etcd-1", "get", "new")
