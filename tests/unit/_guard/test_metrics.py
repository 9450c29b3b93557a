"""Test the metrics that a guard gives to Prometheus."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import metrics
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    PRIMARY,
    STANDBY,
    Position,
    Progress,
    State,
    Vote,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates

FIRST = State("db-0", Vote(2, "db-0"), PRIMARY, Position(2, 900), is_serving=True)
SECOND = FIRST._replace(name="db-1", role=STANDBY, position=Position(2, 800))
THIRD = SECOND._replace(name="db-2")


@pytest.mark.parametrize(
    ("states", "is_writable", "working"),
    [
        ([SECOND, FIRST, THIRD], True, "012"),
        ([SECOND, FIRST], True, "01"),
        ([FIRST], False, "0"),
        ([SECOND, THIRD], False, ""),
        ([FIRST._replace(is_serving=False), SECOND], False, "01"),
        ([FIRST._replace(progress=Progress(stalled=10)), SECOND], False, "01"),
        ([FIRST._replace(progress=Progress(waiting=10)), SECOND], False, "01"),
        ([FIRST, SECOND._replace(is_serving=False), THIRD._replace(vote=Vote(3, "db-2"))], False, "0"),
    ],
    ids=[
        "all",
        "one lost",
        "primary alone",
        "no primary",
        "read-only",
        "disk hangs",
        "commits wait",
        "no replica follows",
    ],
)
def test_members(states: list[State], is_writable: bool, working: str) -> None:
    samples = dict(metrics.measure_members(states[0], states[1:]))
    assert samples["writable"] == is_writable
    assert "".join(each for each in "012" if samples[f'member_working{{member="db-{each}"}}']) == working


def test_lag() -> None:
    assert dict(metrics.measure_members(SECOND, [FIRST]))['member_lag_bytes{member="db-1"}'] == 100


@pytest.mark.parametrize("days", [1, 36500], ids=["two digits for the year", "four digits"])
def test_expiry(days: int) -> None:
    (certificate,) = (text.decode() for text in certificates.create_ca("ca", days).values() if b"CERTIFICATE" in text)
    assert metrics.parse_expiry(certificate) == certificates.find_first_expiry(certificate)
