"""Test what a keeper decides, for all states of a member.

tests/integration/test_keepers.py has real API servers.
"""

import json
from itertools import product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keeper_pod import (
    SAVED,
    Body,
    Seen,
    Step,
    choose_step,
    choose_wait,
    make_saved,
    parse_saved,
)

MEMBER = "db-postgresql-0"


def make_object(uid: str, *, is_deleted: bool = False, phase: str = "Running", **spec: Any) -> Body:
    """Return an object with this UID that serves as the Pod or the PersistentVolumeClaim of the member."""
    metadata = {"name": MEMBER, "uid": uid} | ({"deletionTimestamp": "now"} if is_deleted else {})
    return {"metadata": metadata, "spec": spec, "status": {"phase": phase}}


CLAIMS = {"none": None, "same": make_object("claim"), "other": make_object("new claim")}
CLAIMS["deleted"] = make_object("claim", is_deleted=True)
PODS: dict[str, Body | None] = {"none": None, "new": make_object("new Pod"), "changed": make_object("Pod", image="2")}
PODS |= {phase: make_object("Pod", phase=phase) for phase in ("Pending", "Running", "Unknown", "Failed", "Succeeded")}
PODS |= {f"deleted, {phase}": make_object("Pod", is_deleted=True, phase=phase) for phase in ("Running", "Failed")}
STEPS = {
    (claim, pod, is_saved, is_paused): choose_step(
        Seen(
            CLAIMS[claim],
            PODS[pod],
            make_saved(make_object("claim"), make_object("Pod")) if is_saved else None,
            is_paused,
        )
    )
    for claim, pod, is_saved, is_paused in product(CLAIMS, PODS, (True, False), (True, False))
}


def select(step: Step) -> set[tuple[str, str, bool, bool]]:
    """Return the states in which the keeper chooses this step.

    A state has a key of ``CLAIMS``, a key of ``PODS``, whether a Pod is saved, and whether the keeper is paused.
    """
    return {state for state, chosen in STEPS.items() if chosen is step}


def test_pod_is_only_created_for_the_claim_that_it_had() -> None:
    assert select(Step.CREATE) == {("same", "none", True, False)}


def test_pod_is_only_deleted_when_it_has_ended_and_can_be_created_again() -> None:
    assert select(Step.DELETE) == {("same", "Failed", True, False), ("same", "Succeeded", True, False)}


def test_each_new_or_changed_pod_is_saved() -> None:
    living = [name for name in PODS if name != "none" and not name.startswith("deleted")]
    known = set(product(["same"], {*living} - {"new", "changed"}, [True], (True, False)))
    assert select(Step.SAVE) == set(product(("same", "other"), living, (True, False), (True, False))) - known


def test_saved_pod_has_nothing_of_its_run() -> None:
    pod = make_object("Pod", nodeName="old", activeDeadlineSeconds=1, priority=5, containers=["kept"])
    pod["metadata"] |= {"labels": {"kubeblocks.io/role": "leader", "team": "a"}, "resourceVersion": "7"}
    pod["metadata"]["ownerReferences"] = [{"uid": "owner", "blockOwnerDeletion": True}]
    metadata = {"name": MEMBER, "labels": {"team": "a"}, "annotations": {}, "ownerReferences": [{"uid": "owner"}]}
    expected = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": ["kept"]}}
    assert make_saved(make_object("claim"), pod).pod == expected


OTHER_POD = json.dumps({"claim_uid": "", "pod_uid": "", "pod": {"metadata": {"name": "other"}}})


@pytest.mark.parametrize("text", ["", "[]", "{}", "null", OTHER_POD, OTHER_POD.replace('{"name": "other"}', "1")])
def test_invalid_record_counts_as_none(text: str) -> None:
    assert parse_saved({MEMBER + SAVED: text}, MEMBER) is None


def test_keeper_gives_way_to_an_operator_that_deletes_its_pods() -> None:
    assert [choose_wait(attempts) for attempts in (0, 2, 3, 4, 10_000)] == [15, 15, 30, 60, 900]
