"""Who leads after etcd was restored, against a model of logs and timelines."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations, permutations, product
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import RESTORED, Report
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.resume import choose_primary

PODS = [f"db-postgresql-{number}" for number in range(3)]
HELD = Report("", system_id="7", timeline=1, position=1, settings={RESTORED: True, "pause": False})
Log = tuple[int, ...]  # the timeline of each record


def list_histories() -> Iterator[tuple[list[Log], Log]]:
    """The logs of three members after up to two promotions, and what was acknowledged. Each primary may write
    more than one replica confirms, and the third member may follow it or stay behind."""
    turns = list(product(permutations(range(3)), (1, 4), (0, 2, 9), (False, True)))
    for history in product(turns[::5], turns, turns[::7]):
        logs: list[Log] = [(), (), ()]
        acknowledged: Log = ()
        for timeline, ((primary, replica, third), confirmed, unconfirmed, follows) in enumerate(history, 1):
            if logs[primary][: len(acknowledged)] != acknowledged:
                break  # Patroni does not promote it
            acknowledged = logs[replica] = logs[primary] + (timeline,) * confirmed
            logs[primary] = acknowledged + (timeline,) * unconfirmed
            logs[third] = acknowledged[:-1] if follows else logs[third]
        yield logs, acknowledged


def test_chosen_member_has_all_acknowledged_commits() -> None:
    chosen_count = 0
    for logs, acknowledged in list_histories():
        known = {
            pod: replace(HELD, pod=pod, timeline=max(log, default=0), position=len(log))
            for pod, log in zip(PODS, logs, strict=True)
        }
        for pods in (each for size in (1, 2, 3) for each in combinations(PODS, size)):
            reports = {pod: known[pod] for pod in pods}
            if chosen := choose_primary(reports, reports):
                assert logs[PODS.index(chosen)][: len(acknowledged)] == acknowledged, (logs, pods)
                chosen_count += 1
    assert chosen_count > 10_000


UNSETTLED: dict[str, dict[str, Any]] = {
    "starts": {"state": "starting"},
    "no timeline": {"timeline": 0},
    "no data": {"position": 0},
    "primary": {"is_primary": True},
    "streams": {"is_streaming": True},
    "old etcd": {"settings": {"ttl": 20}},
    "paused": {"settings": {RESTORED: True, "pause": True}},
    "other database": {"system_id": "8"},
}


@pytest.mark.parametrize("case", UNSETTLED)
def test_member_that_does_not_count(case: str) -> None:
    reports = {pod: replace(HELD, pod=pod) for pod in PODS[:2]}
    changed = reports | {PODS[1]: replace(reports[PODS[1]], **UNSETTLED[case])}
    assert choose_primary(reports, reports) == PODS[0]
    assert choose_primary(changed, changed) == choose_primary(changed, reports) == ""


def test_one_member_only_by_its_name() -> None:
    reports = {PODS[0]: replace(HELD, pod=PODS[0])}
    assert [choose_primary(reports, reports, alone) for alone in ((), PODS[1:], PODS[:1])] == ["", "", PODS[0]]
