"""Test a failover that fails, a failover that is killed, and the deletion of a database during a mark.

One cluster is dead from the first test on, and returns in the last.
"""

from collections.abc import Iterator
from typing import Any

import pytest

from helpers.dead_cluster import (
    DEAD,
    PARTITION,
    is_status_correct,
    kill_when_marked,
    list_stand_ins,
    retry_unmark,
)
from helpers.failover import (
    MARKS,
    OPERATOR_NAMESPACE,
    PLAIN,
    SHORT_WINDOW,
    await_canary_update,
    can_read,
    count_ready_members,
    get_marks,
    get_phase,
    get_release_marks,
    have_marks,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.labs import inject_faults
from helpers.load_balancers import (
    ETCD,
    LOAD_BALANCER_VARIABLES,
)
from helpers.playbooks import (
    kubectl,
)
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab

BY_PATCH: dict[str, Any] = {"failover_method": "patch", "failover_names": [DEAD]}
DELETE = ("delete", "clusters.apps.kubeblocks.io", "-n", PLAIN["namespace"], PLAIN["name"])
pytestmark = pytest.mark.unhealed


@pytest.fixture(scope="module", autouse=True)
def break_context(lab: Lab) -> Iterator[None]:
    """Cut k8s-2 off for the tests of this file."""
    with inject_faults(lab, PARTITION):
        yield


def test_marks_are_restored_if_the_operator_does_not_work(lab: Lab) -> None:
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_watch_timeout=2))
    assert result.code != 0 and "The previous marks were restored" in result.output, result.output
    assert have_marks(lab) and get_marks(lab) == {} and list_stand_ins(lab) == ""


def test_next_run_completes_a_killed_one(lab: Lab) -> None:
    kill_when_marked(lab, "failover", LOAD_BALANCER_VARIABLES | SHORT_WINDOW | BY_PATCH)
    assert get_marks(lab)[DEAD]["state"] == "marking"
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", **BY_PATCH))
    assert result.code == 0, result.output
    assert get_marks(lab)[DEAD]["state"] == "marked"
    wait_until(lambda: is_status_correct(lab, 1))
    assert await_canary_update(lab)
    check_site_updates_the_release(lab)


def check_site_updates_the_release(lab: Lab) -> None:
    """Check that ``site`` writes the mark into the operator's Helm release after a failover by patch.

    The patch has only changed the Deployments, and has left the Helm release behind.
    """
    assert get_marks(lab)[DEAD]["behind"] == "it was requested"
    assert have_marks(lab, DEAD) and get_release_marks(lab) == []
    site = run_with_short_window(lab, "site")
    assert site.code == 0, site.output
    assert have_marks(lab, DEAD) and get_release_marks(lab) == [DEAD]


def delete_while_marked(lab: Lab) -> None:
    """Mark the dead cluster, and delete the Cluster of the etcd ``plain/plain``.

    Fails unless the deletion is denied until the Cluster has the annotation ``allow-while-marked``.
    """
    marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_names=[DEAD]))
    assert marked.code == 0, marked.output
    with pytest.raises(AssertionError, match=DEAD):
        kubectl(lab, "control", *DELETE, "--wait=false")
    allow = "kubeblocks.multicluster/allow-while-marked=true"
    kubectl(lab, "control", "annotate", *DELETE[1:], allow)
    kubectl(lab, "control", *DELETE, "--timeout=280s")


def test_orphans_are_reported_and_deleted_on_request(lab: Lab) -> None:
    delete_while_marked(lab)
    faults.heal(lab, None, print)
    wait_until(lambda: can_read(lab, DEAD, "etcd-etcd-1", "etcd"))
    reported = run_with_short_window(lab, "failback")
    assert reported.code != 0, reported.output
    assert "[failback.orphans]" in reported.output and "Pod plain/plain-etcd-1" in reported.output, reported.output
    assert "plain/plain was deleted while k8s-2 was marked" in reported.output
    refused = run_with_short_window(lab, "failback", failover_orphans="delete")
    assert refused.code != 0 and "plain/data-plain-etcd-1" in refused.output, refused.output
    assert have_marks(lab, DEAD)
    retry_unmark(lab, failover_orphans="delete", failover_delete_claims=["plain/data-plain-etcd-1"])
    remaining = ("get", "pods,services,pvc", "-n", PLAIN["namespace"], "-o", "name")
    wait_until(lambda: "plain-etcd" not in kubectl(lab, DEAD, *remaining))
    wait_until(lambda: (get_phase(lab, ETCD), count_ready_members(lab, ETCD)) == ("Running", 3))
    config_maps = kubectl(lab, "control", "get", "configmaps", "-n", OPERATOR_NAMESPACE, "-o", "name")
    assert get_marks(lab) == {} and MARKS in config_maps
