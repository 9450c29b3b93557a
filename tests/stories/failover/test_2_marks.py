"""Test ``failover`` with clusters that were marked by hand, or that are only partly dead."""

import time

import pytest

from helpers.dead_cluster import (
    DEAD,
    PARTITION,
    fail_back,
    is_status_correct,
)
from helpers.failover import (
    PLAIN,
    count_ready_members,
    get_phase,
    have_marks,
    is_healthy,
    retry_while_uncertain,
    run_with_short_window,
    upgrade_manually,
)
from helpers.labs import inject_faults
from helpers.load_balancers import (
    ETCD,
)
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab


def test_manual_mark_without_stand_ins(lab: Lab) -> None:
    """Check that ``status`` reports a mark that was set by hand, and that ``failover`` completes that mark.

    Without a stand-in Service, KubeBlocks keeps reporting ``Running`` for the database with load balancers.
    """
    with inject_faults(lab, PARTITION):
        upgrade_manually(lab, DEAD)
        wait_until(lambda: (get_phase(lab, PLAIN), count_ready_members(lab, PLAIN)) == ("Updating", 2))
        time.sleep(15)  # the status of the other database changed within seconds
        assert get_phase(lab, ETCD) == "Running"
        assert "mark.unrecorded" in run_with_short_window(lab, "status").output
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_names=[DEAD]))
        assert marked.code == 0, marked.output
        wait_until(lambda: is_status_correct(lab, 1))
        assert "mark.unrecorded" not in run_with_short_window(lab, "status").output
    fail_back(lab)


# Fault → what failover prints if the context is named.
NOT_DEAD = {
    "api": "its API server does not respond, but other members reach its members, which still vote",
    "data": "[failover.not_dead]",
}


@pytest.mark.parametrize("how", NOT_DEAD)
def test_partly_available_context_is_not_marked_automatically(lab: Lab, how: str) -> None:
    """Check that ``failover`` does not by itself mark a cluster of which only the API server or the data fails.

    The cluster can be marked by name if only its API server does not respond.
    """
    with inject_faults(lab, faults.Fault(DEAD, how)):
        automatic = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert automatic.code == 0 and automatic.changed == {"control": 0}, automatic.output
        assert have_marks(lab)
        named = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", "--check", failover_names=[DEAD]))
        assert NOT_DEAD[how] in named.output, named.output
        assert (named.code == 0) is (how == "api")
    wait_until(lambda: is_healthy(lab, ETCD) and is_healthy(lab, PLAIN))
