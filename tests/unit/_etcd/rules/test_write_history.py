"""Test the evaluation of numbered test writes: outcomes, gaps, missing values and the summary.

The tests use tables of cases, and compare random histories with a model.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.write_history import (
    ACKNOWLEDGED,
    REFUSED,
    UNKNOWN,
    Attempt,
    Gaps,
    StoredValue,
    count_by_endpoint,
    evaluate_writes,
    get_outcomes,
    make_value,
    measure_gaps,
)

A, R, U = ACKNOWLEDGED, REFUSED, UNKNOWN
REASONS = {A: "", R: "no", U: "no response"}


def make_attempts(*entries: tuple[int, float, float, str]) -> list[Attempt]:
    """Return attempts that go through three endpoints in turn.

    Each entry has the number that was written, the start and end of the attempt in seconds, and its outcome.
    """
    return [
        Attempt(number, f"e{position % 3}", began, ended, outcome, REASONS[outcome])
        for position, (number, began, ended, outcome) in enumerate(entries)
    ]


def make_steady_entries(count: int, first: int = 0) -> list[tuple[int, float, float, str]]:
    """Return entries for ``make_attempts`` with ``count`` numbers, one per second, each acknowledged after 0.5 s."""
    return [(number, number, number + 0.5, A) for number in range(first, first + count)]


# Outcomes

# Name → outcomes of the attempts for one number, outcome of the number.
OUTCOMES: dict[str, tuple[str, str]] = {
    "acknowledged": ("A", A),
    "refused": ("R", R),
    "no response": ("U", UNKNOWN),
    "refused, then acknowledged": ("RA", A),
    "no response, then acknowledged": ("UA", A),
    "no response, then refused": ("UR", U),
    "refused, then no response": ("RU", U),
    "always refused": ("RRR", R),
    "refused, no response, then refused": ("RUR", U),
}
BY_LETTER = {"A": A, "R": R, "U": U}


@pytest.mark.parametrize("name", OUTCOMES)
def test_outcomes(name: str) -> None:
    letters, expected = OUTCOMES[name]
    attempts = make_attempts(
        *((7, position, position + 1, BY_LETTER[letter]) for position, letter in enumerate(letters))
    )
    assert get_outcomes(attempts) == {7: expected}
    history = evaluate_writes(attempts, 10, {})
    assert history.counts == {A: 0, R: 0, U: 0} | {expected: 1}
    assert (history.attempts, history.retried) == (len(letters), int(len(letters) > 1))


# Gaps

# Name → attempts, end of the run, expected gaps.
GAPS: dict[str, tuple[list[Attempt], float, Gaps]] = {
    "no attempts": ([], 5, Gaps()),
    "one write": (make_attempts((0, 0, 0.5, A)), 9, Gaps(0.5, 0, False)),
    "two writes": (make_attempts(*make_steady_entries(2)), 9, Gaps(1, 0.5, False, 1, 1, 1)),
    "nothing acknowledged": (make_attempts((0, 0, 2, U), (1, 3, 4, R)), 6, Gaps(6, 0, True)),
    "one write, then no response": (make_attempts((0, 0, 1, A), (1, 2, 4, U)), 9, Gaps(8, 1, True)),
    "one write, acknowledged late": (make_attempts((0, 0, 2, U), (0, 2, 5, A)), 9, Gaps(5, 0, False)),
    "at the start": (make_attempts((0, 10, 12, U), (1, 13, 14, A), (2, 14, 15, A)), 15, Gaps(4, 0, False, 1, 1, 1)),
    "in the middle": (
        make_attempts(*make_steady_entries(3), (3, 3, 5, U), (3, 5, 7, A), (4, 7, 8, A)),
        8,
        Gaps(4.5, 2.5, False, 1, 4.5, 4.5),
    ),
    "at the end": (
        make_attempts(*make_steady_entries(3), (3, 3, 5, U), (4, 6, 8, R)),
        11,
        Gaps(8.5, 2.5, True, 1, 1, 1),
    ),
    "at the end, after a longer one": (
        make_attempts((0, 0, 1, A), (1, 1, 9, A), (2, 9, 10, R)),
        11,
        Gaps(8, 1, False, 8, 8, 8),
    ),
    "at the end, after one of equal length": (
        make_attempts((0, 0, 1, A), (1, 1, 3, A), (2, 3, 4, R)),
        5,
        Gaps(2, 1, False, 2, 2, 2),
    ),
    "the last attempt ended after the run": (make_attempts((0, 0, 1, A), (1, 1, 4, R)), 2, Gaps(3, 1, True)),
    "a pause at the end is not a gap": (make_attempts(*make_steady_entries(2)), 60, Gaps(1, 0.5, False, 1, 1, 1)),
    "two of equal length": (make_attempts((0, 0, 1, A), (1, 1, 4, A), (2, 4, 7, A)), 7, Gaps(3, 1, False, 3, 3, 3)),
    "relative to the first attempt": (
        make_attempts((0, 100, 101, A), (1, 104, 105, A)),
        106,
        Gaps(4, 1, False, 4, 4, 4),
    ),
    "percentiles": (
        make_attempts(*((number, 0, (number + 1) * number / 2, A) for number in range(21))),
        210,
        Gaps(20, 190, False, 10, 19, 20),
    ),
}


@pytest.mark.parametrize("name", GAPS)
def test_gaps(name: str) -> None:
    attempts, ended, expected = GAPS[name]
    assert measure_gaps(attempts, ended) == expected
    assert evaluate_writes(attempts, ended, None).gaps == expected


# Comparison with stored values

THREE = make_attempts(*make_steady_entries(3))
FAILED = make_attempts((0, 0, 1, A), (1, 1, 2, R), (2, 2, 3, U), (3, 3, 4, U), (3, 4, 5, A))


def make_stored(*numbers: int, **others: StoredValue) -> dict[int, StoredValue]:
    """Return the values that an etcd has, by number.

    ``numbers`` have the values that were written. An argument such as ``n1`` gives another value to number 1.
    """
    stored = {number: StoredValue(make_value(number)) for number in numbers}
    return stored | {int(name.removeprefix("n")): entry for name, entry in others.items()}


# Name → attempts, stored values; lost, altered, rewritten and unexpected numbers.
COMPARISONS: dict[str, tuple[list[Attempt], dict[int, StoredValue], tuple[list[int], ...]]] = {
    "all": (THREE, make_stored(0, 1, 2), ([], [], [], [])),
    "none": (THREE, {}, ([0, 1, 2], [], [], [])),
    "one is missing": (THREE, make_stored(0, 2), ([1], [], [], [])),
    "one has another value": (THREE, make_stored(0, 2, n1=StoredValue("x", 1)), ([], [1], [], [])),
    "one has the value of another number": (THREE, make_stored(0, 2, n1=StoredValue("2", 1)), ([], [1], [], [])),
    "one was written twice": (THREE, make_stored(0, 2, n1=StoredValue("1", 2)), ([], [], [1], [])),
    "two were written twice": (
        THREE,
        make_stored(1, n0=StoredValue("0", 2), n2=StoredValue("2", 3)),
        ([], [], [0, 2], []),
    ),
    "one was overwritten": (THREE, make_stored(0, 2, n1=StoredValue("x", 2)), ([], [1], [1], [])),
    "other keys are ignored": (THREE, make_stored(0, 1, 2, 3), ([], [], [], [])),
    "failed writes are not stored": (FAILED, make_stored(0, 3), ([], [], [], [])),
    "an unknown one is stored": (FAILED, make_stored(0, 2, 3), ([], [], [], [])),
    "a refused one is stored": (FAILED, make_stored(0, 1, 3), ([], [], [], [1])),
    "an unknown one has another value": (FAILED, make_stored(0, 3, n2=StoredValue("x")), ([], [2], [], [])),
    "a retried one is missing": (FAILED, make_stored(0), ([3], [], [], [])),
    "a retried one was written twice": (FAILED, make_stored(0, n3=StoredValue("3", 2)), ([], [], [3], [])),
}


@pytest.mark.parametrize("name", COMPARISONS)
def test_comparison_with_stored_values(name: str) -> None:
    attempts, stored, expected = COMPARISONS[name]
    history = evaluate_writes(attempts, 9, dict(reversed(stored.items())))
    assert (history.lost, history.altered, history.rewritten, history.unexpected) == expected
    assert history.is_intact is (not expected[0] and not expected[1])
    counts = dict(zip(("lost", "altered", "rewritten", "unexpected"), map(len, expected), strict=True))
    assert {key: history.figures[key] for key in counts} == counts


def test_values_that_could_not_be_read() -> None:
    history = evaluate_writes(THREE, 3, None)
    assert not history.is_intact
    assert [history.figures[key] for key in ("lost", "altered", "rewritten", "unexpected")] == [None] * 4
    assert history.lost == ()


def test_figures_are_rounded_to_milliseconds() -> None:
    figures = evaluate_writes(make_attempts((0, 0, 0.12345, A), (1, 1, 1.98765, A)), 2, {}).figures
    assert (figures["longest_gap"], figures["longest_gap_began"]) == (1.864, 0.123)
    assert (figures["gap_p50"], figures["gap_p95"], figures["gap_max"]) == (1.864, 1.864, 1.864)
    assert evaluate_writes(make_attempts((0, 0, 1, A)), 2, {}).figures["gap_p50"] is None


# Summary

LONG = make_attempts(*make_steady_entries(3), (3, 3, 4.6, U), (3, 4.6, 4.7, A))
# Summary → attempts, end of the run, stored values.
SUMMARIES: dict[str, tuple[list[Attempt], float, dict[int, StoredValue] | None]] = {
    "3 writes acknowledged, none lost, longest gap 1.0 s": (THREE, 3, make_stored(0, 1, 2)),
    "1 write acknowledged, none lost, longest gap 0.5 s": (THREE[:1], 3, make_stored(0)),
    "4 writes acknowledged, none lost, 1 rewritten, longest gap 2.2 s": (
        LONG,
        5,
        make_stored(0, 1, 2, n3=StoredValue("3", 2)),
    ),
    "3 writes acknowledged, 2 lost, 1 altered, longest gap 1.0 s": (THREE, 3, make_stored(n1=StoredValue("x"))),
    "3 writes acknowledged, not read back, longest gap 1.0 s": (THREE, 3, None),
    "2 writes acknowledged, 1 refused, 1 unknown, none lost, 1 refused but stored, longest gap 4.0 s": (
        FAILED,
        9,
        make_stored(0, 1, 3),
    ),
    "1 write acknowledged, 1 unknown, none lost, longest gap 8.0 s until the end": (
        make_attempts((0, 0, 1, A), (1, 2, 4, U)),
        9,
        make_stored(0),
    ),
    "no write acknowledged, 2 refused, longest gap 60.0 s until the end": (
        make_attempts((0, 0, 1, R), (1, 59, 60, R)),
        60,
        {},
    ),
    "nothing was written": ([], 3, {}),
}


@pytest.mark.parametrize("summary", SUMMARIES)
def test_summary(summary: str) -> None:
    attempts, ended, stored = SUMMARIES[summary]
    assert evaluate_writes(attempts, ended, stored).summary == summary


def test_counts_by_endpoint() -> None:
    attempts = make_attempts((0, 0, 1, A), (1, 1, 2, R), (2, 2, 3, U), (2, 3, 4, A), (3, 4, 5, A))
    assert count_by_endpoint(attempts, ["e0", "e1", "e2", "e3"]) == {
        "e0": {A: 2, R: 0, U: 0, "reason": ""},
        "e1": {A: 1, R: 1, U: 0, "reason": "no"},
        "e2": {A: 0, R: 0, U: 1, "reason": "no response"},
        "e3": {A: 0, R: 0, U: 0, "reason": ""},
    }


def test_last_reason_of_an_endpoint() -> None:
    attempts = [Attempt(0, "e", 0, 1, R, "first"), Attempt(1, "e", 1, 2, U, "last"), Attempt(2, "e", 2, 3, A)]
    assert count_by_endpoint(attempts, ["e"])["e"]["reason"] == "last"


# A model, which checks all moments and numbers separately


def make_random_history(rng: random.Random) -> tuple[list[Attempt], float, dict[int, StoredValue]]:
    """Return up to eight random attempts, the time at which their run ended, and random stored values."""
    now, number, attempts = float(rng.randrange(5)), 0, []
    for _ in range(rng.randrange(1, 9)):
        began = now + rng.randrange(3)
        now = began + rng.randrange(1, 4)
        outcome = rng.choice([A, A, R, U])
        attempts.append(Attempt(number, rng.choice("xyz"), began, now, outcome))
        if outcome == A or rng.random() < 0.5:
            number += 1
    values = [rng.choice([str(index), str(index), "x"]) for index in range(number + 2)]
    stored = {
        index: StoredValue(value, rng.randrange(1, 4)) for index, value in enumerate(values) if rng.random() < 0.7
    }
    return attempts, now + rng.randrange(4), stored


def find_gaps(attempts: Sequence[Attempt], ended: float) -> Gaps:
    """Return the gaps between acknowledged writes as the model finds them, by trying all pairs of moments."""
    acknowledged = {attempt.ended for attempt in attempts if attempt.outcome == A}
    last_failed = attempts[-1].outcome != A
    finish = ended if last_failed else max(acknowledged)
    moments = sorted({attempts[0].began, finish, *acknowledged})
    gaps = [
        (start, end)
        for start in moments
        for end in moments
        if start < end and not any(start < moment < end for moment in acknowledged)
    ]
    longest = max(end - start for start, end in gaps)
    start, end = next(gap for gap in gaps if gap[1] - gap[0] == longest)
    lengths = [end - start for start, end in gaps if {start, end} <= acknowledged]

    def find_percentile(percent: int) -> float | None:
        candidates = [
            length
            for length in lengths
            if sum(1 for other in lengths if other <= length) * 100 >= percent * len(lengths)
        ]
        return min(candidates, default=None)

    percentiles = (find_percentile(50), find_percentile(95), find_percentile(100))
    return Gaps(longest, start - attempts[0].began, last_failed and end == finish, *percentiles)


def evaluate_number(number: int, attempts: Sequence[Attempt], stored: dict[int, StoredValue]) -> tuple[str, set[str]]:
    """Return the outcome of a number in the model, and what is wrong with its stored value.

    The second part is a set of the words ``lost``, ``altered``, ``rewritten`` and ``unexpected``.
    """
    outcomes = {attempt.outcome for attempt in attempts if attempt.number == number}
    outcome = R if outcomes == {R} else U if A not in outcomes else A
    entry = stored.get(number)
    if entry is None:
        return outcome, {"lost"} if outcome == A else set()
    differences = {"altered": entry.value != f"{number}", "rewritten": entry.version >= 2, "unexpected": outcome == R}
    return outcome, {name for name, applies in differences.items() if applies}


def test_random_histories_against_a_model() -> None:
    rng = random.Random(11)  # noqa: S311 - the same cases each time
    covered: set[Any] = set()
    for _ in range(4000):
        attempts, ended, stored = make_random_history(rng)
        history = evaluate_writes(attempts, ended, stored)
        assert history.gaps == find_gaps(attempts, ended), attempts
        numbers = sorted({attempt.number for attempt in attempts})
        model = {number: evaluate_number(number, attempts, stored) for number in numbers}
        assert history.counts == {
            outcome: sum(1 for each, _ in model.values() if each == outcome) for outcome in (A, R, U)
        }
        for kind in ("lost", "altered", "rewritten", "unexpected"):
            assert getattr(history, kind) == [number for number in numbers if kind in model[number][1]], attempts
        counts = count_by_endpoint(attempts, "xyz")
        assert sum(entry[outcome] for entry in counts.values() for outcome in (A, R, U)) == len(attempts)
        covered |= {(outcome, tuple(sorted(differences))) for outcome, differences in model.values()} | {
            history.gaps.to_the_end
        }
    assert {(A, ("lost",)), (A, ()), (U, ("altered",)), (U, ()), (R, ("unexpected",)), (R, ()), True, False} <= covered


def test_endpoint_names_do_not_matter() -> None:
    rng = random.Random(5)  # noqa: S311 - the same cases each time
    for _ in range(200):
        attempts, ended, stored = make_random_history(rng)
        renamed = [replace(attempt, endpoint=f"other-{attempt.endpoint}") for attempt in attempts]
        assert evaluate_writes(attempts, ended, stored) == evaluate_writes(renamed, ended, stored)
