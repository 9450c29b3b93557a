"""Test the settings of etcd for any distance between its members, against etcd's own limits and advice."""

import itertools

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.configuration import make_config_map
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.settings import (
    DEFAULTS,
    ELECTION,
    HEARTBEAT,
    QUOTA,
    RETENTION,
    SNAPSHOTS,
    RequestedSettings,
    change_settings,
    choose_quota,
    choose_settings,
    find_invalid_settings,
    find_tight_quota,
    find_unusable_quota,
    find_volume_problem,
    get_round_trip,
    read_settings,
)

AUTOMATIC = RequestedSettings()
ROUND_TRIPS = [0.0, 0.3, 1.0, 20.0, 80.0, 99.0, 100.0, 101.0, 150.0, 240.0, 400.0, 999.0, 4000.0, 9000.0]


def make_settings(heartbeat: int = 100, election: int = 1000) -> dict[str, str]:
    """Return the default settings of etcd with this heartbeat interval and election timeout, in milliseconds."""
    return {**DEFAULTS, HEARTBEAT: str(heartbeat), ELECTION: str(election)}


def test_automatic_settings_follow_the_distance() -> None:
    for heartbeat, factor, round_trip in itertools.product((100, 150, 500, 2000, 9000), (5, 10, 20), ROUND_TRIPS):
        current = make_settings(heartbeat, min(factor * heartbeat, 50_000))
        chosen = choose_settings(current, AUTOMATIC, round_trip)
        new_heartbeat, election = int(chosen[HEARTBEAT]), int(chosen[ELECTION])
        assert find_invalid_settings(AUTOMATIC, chosen) == []
        assert 5 * new_heartbeat <= election <= 50_000
        if round_trip:
            assert round_trip <= new_heartbeat <= max(100, 3 * round_trip)
            assert election >= min(10 * round_trip, 50_000)
        else:
            assert new_heartbeat == heartbeat
        # Nothing changes again, also not if the next measurement is a little different.
        for next_round_trip in (round_trip, 0.8 * round_trip, 1.2 * round_trip):
            if next_round_trip != round_trip and new_heartbeat == heartbeat:
                continue  # the unchanged heartbeat may have been just good enough
            assert choose_settings(chosen, AUTOMATIC, next_round_trip) == chosen, (current, round_trip)


def test_near_members_keep_the_defaults_of_etcd() -> None:
    for round_trip in (0.0, 0.2, 30.0, 100.0):
        assert choose_settings(make_settings(), AUTOMATIC, round_trip) == make_settings()
    assert choose_settings(make_settings(), AUTOMATIC, 101.0) == make_settings(150, 1500)
    assert choose_settings(make_settings(1000, 10_000), AUTOMATIC, 5.0) == make_settings()


def test_requested_settings() -> None:
    requested = RequestedSettings(heartbeat=300, election=2000, quota="4Gi", retention="30m")
    chosen = {HEARTBEAT: "300", ELECTION: "2000", QUOTA: str(4 * 2**30), RETENTION: "30m"}
    expected = make_settings() | chosen
    assert choose_settings(make_settings(), requested, 5.0) == expected
    assert find_invalid_settings(requested, expected) == []
    assert choose_settings(expected, AUTOMATIC, 0.0) == {**expected, ELECTION: "3000"}
    assert choose_settings(expected, RequestedSettings(quota="0"), 200.0)[QUOTA] == "0"


INVALID = {
    "at least 5 times the heartbeat interval (500 ms)": RequestedSettings(heartbeat=500, election=2499),
    "at least 5 times the heartbeat interval (-1 ms)": RequestedSettings(heartbeat=-1, election=1000),
    "must not be more than 50000 ms": RequestedSettings(election=50_001),
    "the quota '4 GB' is neither": RequestedSettings(quota="4 GB"),
    "the retention 'a day' is neither": RequestedSettings(retention="a day"),
}


@pytest.mark.parametrize("problem", INVALID)
def test_settings_with_which_etcd_does_not_start(problem: str) -> None:
    chosen = choose_settings(make_settings(), INVALID[problem], 0.0)
    found = find_invalid_settings(INVALID[problem], chosen)
    assert len(found) == 1
    assert problem in found[0]


def test_round_trip_to_the_farthest_member() -> None:
    """Check that the longest round trip ignores a short disturbance, and a member that cannot be reached."""
    assert get_round_trip({"a": [1.0, 1.1, 900.0], "b": [80.0, 81.0, 79.0, 500.0, 80.5], "c": []}) == 80.5
    assert get_round_trip({"a": []}) == get_round_trip({}) == 0


@pytest.mark.parametrize("volume", ["1.5Gi", "2G", "2Gi", "2.5Gi", "4Gi", "5Gi", "1Ti"])
def test_database_is_full_before_its_volume(volume: str) -> None:
    """Check that an etcd reaches its quota before its volume is full.

    The volume has ext4, and also holds six WAL files, the public addon's programs and a second copy of the database.
    """
    units = {"Mi": 2**20, "G": 10**9, "Gi": 2**30, "Ti": 2**40}
    number, unit = volume.rstrip("GMTi"), volume.lstrip("0123456789.")
    quota = choose_quota(volume) or 2 * 2**30
    assert 2 * quota + 6 * 64e6 + 467 * 2**20 <= float(number) * units[unit] * 958 / 1024
    assert find_volume_problem(volume) == ""
    assert quota <= 2 * 2**30
    assert (
        f"quota-backend-bytes: {choose_quota(volume)}\n"
        in make_config_map("db", "one", "x", volume, has_tls=True)["data"]["etcd.conf"]
    )


def test_quota_that_stops_writes() -> None:
    full_log = 2**29
    sizes = {
        "one": {"database": 100, "free": 900, "log": full_log},
        "two": {"database": 200, "free": 2**40, "log": full_log},
    }
    assert find_unusable_quota(1000, sizes) == find_unusable_quota(201, sizes) == []
    assert find_tight_quota(500, sizes) == []
    assert "the database of one reaches the quota (501 bytes)" in find_tight_quota(501, sizes)[0]
    assert "not larger than the database of two (200)" in find_unusable_quota(200, sizes)[0]
    assert len(find_unusable_quota(8, sizes)) == 2
    assert "does not fit into the volume of one (room for 1000)" in find_unusable_quota(1001, sizes)[0]
    assert "the quota (2147483648 bytes)" in find_unusable_quota(0, sizes)[0], "etcd's default"
    sizes["one"]["log"] -= 10  # the log will still grow
    assert "(room for 990)" in find_unusable_quota(991, sizes)[0]
    assert find_unusable_quota(990, sizes) == []


def test_configuration_is_changed_in_place() -> None:
    text = make_config_map("db", "one", "a-token", has_tls=True)["data"]["etcd.conf"]
    assert read_settings(text) == {HEARTBEAT: "100", ELECTION: "1000", QUOTA: "0", RETENTION: "1", SNAPSHOTS: "10000"}
    settings = {HEARTBEAT: "300", ELECTION: "3000", QUOTA: "5", RETENTION: "30m", SNAPSHOTS: "1"}
    changed = change_settings(text, settings)
    assert read_settings(changed) == settings
    others = [line for line in text.splitlines() if line.split(":")[0] not in settings]
    assert changed.splitlines()[: len(others)] == others
    assert f'{RETENTION}: "30m"' in changed.splitlines()
    assert read_settings("  heartbeat-interval: 7\n") == DEFAULTS


@pytest.mark.parametrize(("volume", "words"), [("1Gi", "Use 1.5Gi or more"), ("2GB", "not a size"), ("", "not a size")])
def test_volume_of_a_new_etcd(volume: str, words: str) -> None:
    assert words in find_volume_problem(volume)
