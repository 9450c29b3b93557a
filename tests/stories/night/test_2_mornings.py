"""Check that each playbook that status advises after a night of faults works at the first try."""

from __future__ import annotations

import json
import os
import secrets

import pytest

from helpers.drains import evict, list_members, read_uid, without_keepers
from helpers.etcd_repairs import succeed
from helpers.labs import inject_faults
from helpers.nights import Night, follow_status
from helpers.objects import make_token
from helpers.playbooks import kubectl
from helpers.postgresql import MEMBERS, await_leader, await_writes, check_rows, read_status
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab

MINUTES = float(os.environ.get("KUBEBLOCKS_NIGHT_MINUTES", "10"))


@pytest.mark.parametrize("namespace", ["postgresql", "etcd"])
def test_failover_lets_the_operator_create_a_missing_pod(lab: Lab, namespace: str) -> None:
    dead, evicted = sorted(MEMBERS.keys() - {await_leader(lab)})
    (pod,) = (each for each in list_members(evicted) if each.namespace == namespace)
    with without_keepers(lab, evicted, namespace), inject_faults(lab, faults.Fault(dead, "partition")):
        evict(lab, pod)
        wait_until(lambda: not read_uid(lab, pod), "the end of the Pod")
        assert follow_status(lab) == "failover"
        wait_until(lambda: read_uid(lab, pod), "a new Pod")
        await_writes(lab, MEMBERS.keys() - {dead})
    succeed(lab, "failback")
    check_rows(lab)


def test_morning_after_the_tokens_of_two_clusters_have_expired(lab: Lab) -> None:
    """Check a morning on which one cluster is dead, and another one was away earlier for longer than a token lasts.

    ``site`` refuses because of the first cluster, and the operator does not start without a token for the second.
    """
    dead, returned = sorted(MEMBERS.keys() - {await_leader(lab)})
    expired = {f"token-{context}": make_token(-60, 3600) for context in (dead, returned)}
    with inject_faults(lab, faults.Fault(dead, "partition")):
        secret = ("-n", "kb-system", "secret", "kubeblocks-contexts")
        kubectl(lab, "control", "patch", *secret, "-p", json.dumps({"stringData": expired}))
        assert follow_status(lab) == "failover"
    assert follow_status(lab) == "failback"
    check_rows(lab)
    assert read_status(lab)["problems"] == []


@pytest.mark.timeout(60 * MINUTES + 3000)
def test_night(lab: Lab) -> None:
    seed = int(os.environ.get("KUBEBLOCKS_NIGHT_SEED") or secrets.randbelow(10**6))
    print(f"To repeat this night, set KUBEBLOCKS_NIGHT_SEED={seed}")
    night = Night(lab, seed)
    night.run(MINUTES)
    print(f"{len(night.effects)} events, longest pause {max(each.gap for each in night.effects):.1f} s")
    assert follow_status(lab) == "failover"
    faults.heal(lab, None, print)
    assert follow_status(lab) == "failback"
    check_rows(lab)
    assert read_status(lab)["problems"] == []
