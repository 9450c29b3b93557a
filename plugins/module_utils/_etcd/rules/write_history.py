# Private to this collection.
"""Evaluate numbered test writes: which are stored, and for how long no write was acknowledged.

Attempts are in chronological order. A number may need several attempts through several endpoints, all with the same
value. Times are in seconds from a common start. The functions are pure.
"""

from __future__ import annotations

import itertools
import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

# Outcome of an attempt or of a number: certainly stored, certainly not stored, or unknown.
ACKNOWLEDGED, REFUSED, UNKNOWN = "acknowledged", "refused", "unknown"
MAX_SHOWN = 20  # a result or a message lists at most this many numbers
_OUTCOME_ORDER = (REFUSED, UNKNOWN, ACKNOWLEDGED)


@dataclass(frozen=True)
class Attempt:
    """Describe one attempt to write one number through one endpoint."""

    number: int
    endpoint: str
    began: float
    ended: float
    outcome: str  # ACKNOWLEDGED, REFUSED or UNKNOWN
    reason: str = ""  # why the write was not acknowledged


@dataclass(frozen=True)
class StoredValue:
    """Hold what etcd has stored under the key of one number."""

    value: str
    version: int = 1  # how often the key was written


@dataclass(frozen=True)
class Gaps:
    """Describe the times without an acknowledged write, in seconds.

    The longest gap may also be before the first acknowledged write, or at the end of the run. The percentiles and
    ``most`` only cover the gaps between acknowledged writes, and are None if there are none.
    """

    longest: float = 0.0
    began: float = 0.0  # when the longest gap began, in seconds after the first attempt
    to_the_end: bool = False  # whether the longest gap lasted to the end of the run
    p50: float | None = None
    p95: float | None = None
    most: float | None = None  # the longest gap between two acknowledged writes


@dataclass(frozen=True)
class WriteHistory:
    """Hold the result of the test writes: their outcomes, their gaps, and the numbers that are stored wrongly."""

    attempts: int
    retried: int  # how many numbers had more than one attempt
    counts: Mapping[str, int]  # how many numbers have each outcome
    gaps: Gaps
    was_read: bool  # whether the keys were read back. If not, the following lists of numbers are empty
    lost: Sequence[int] = ()  # acknowledged, but missing
    altered: Sequence[int] = ()  # stored with another value
    rewritten: Sequence[int] = ()  # written more than once
    unexpected: Sequence[int] = ()  # refused, but stored

    @property
    def is_intact(self) -> bool:
        """Check that the keys were read back, no acknowledged write is missing, and no value is altered."""
        return self.was_read and not self.lost and not self.altered

    @property
    def figures(self) -> dict[str, Any]:
        """Return the counts and the gaps as one flat dictionary, for a module's result.

        The counts are ``attempts``, ``retried``, ``acknowledged``, ``refused`` and ``unknown``, and also ``lost``,
        ``altered``, ``rewritten`` and ``unexpected``, which are None if the keys were not read back. ``longest_gap``,
        ``longest_gap_began``, ``gap_p50``, ``gap_p95`` and ``gap_max`` are seconds, and ``longest_gap_to_the_end`` is a
        boolean.
        """
        differences = {
            "lost": self.lost,
            "altered": self.altered,
            "rewritten": self.rewritten,
            "unexpected": self.unexpected,
        }
        return {
            "attempts": self.attempts,
            "retried": self.retried,
            **self.counts,
            **{name: len(numbers) if self.was_read else None for name, numbers in differences.items()},
            "longest_gap": round(self.gaps.longest, 3),
            "longest_gap_began": round(self.gaps.began, 3),
            "longest_gap_to_the_end": self.gaps.to_the_end,
            "gap_p50": _round(self.gaps.p50),
            "gap_p95": _round(self.gaps.p95),
            "gap_max": _round(self.gaps.most),
        }

    @property
    def summary(self) -> str:
        """Return the result in one line, such as "12 writes acknowledged, none lost, longest gap 0.2 s"."""
        if not self.attempts:
            return "nothing was written"
        count = self.counts[ACKNOWLEDGED]
        words = [f"{count or 'no'} {'write' if count < 2 else 'writes'} acknowledged"]
        words += [f"{self.counts[outcome]} {outcome}" for outcome in (REFUSED, UNKNOWN) if self.counts[outcome]]
        words += self._describe_comparison() if self.was_read else ["not read back"]
        end = " until the end" if self.gaps.to_the_end else ""
        return ", ".join([*words, f"longest gap {self.gaps.longest:.1f} s{end}"])

    def _describe_comparison(self) -> list[str]:
        """Return the phrases for the summary that say how the stored keys differ from the writes, such as "2 lost"."""
        words = ["none lost"] if self.counts[ACKNOWLEDGED] and not self.lost else []
        differences = {
            "lost": self.lost,
            "altered": self.altered,
            "rewritten": self.rewritten,
            "refused but stored": self.unexpected,
        }
        return words + [f"{len(numbers)} {word}" for word, numbers in differences.items() if numbers]


def make_value(number: int) -> str:
    """Return the value that is written for a number, which is the same in each attempt."""
    return str(number)


def evaluate_writes(
    attempts: Sequence[Attempt], ended: float, stored: Mapping[int, StoredValue] | None
) -> WriteHistory:
    """Count the outcomes of test writes, measure their gaps, and compare them with what etcd has stored.

    ``ended`` is the time at which the run ended. ``stored`` has what etcd has stored for each number, or is None if
    that could not be read.
    """
    attempts_per_number = Counter(attempt.number for attempt in attempts)
    outcomes = get_outcomes(attempts)
    return WriteHistory(
        attempts=len(attempts),
        retried=sum(1 for count in attempts_per_number.values() if count > 1),
        counts={outcome: list(outcomes.values()).count(outcome) for outcome in (ACKNOWLEDGED, REFUSED, UNKNOWN)},
        gaps=measure_gaps(attempts, ended),
        was_read=stored is not None,
        **({} if stored is None else _compare_with_stored(outcomes, stored)),
    )


def get_outcomes(attempts: Iterable[Attempt]) -> dict[int, str]:
    """Return for each number whether its write was ACKNOWLEDGED, was REFUSED, or has an UNKNOWN outcome.

    A number is acknowledged if one attempt was. It is refused only if all attempts were: an attempt without a response
    may have written it, or may still do so.
    """
    outcomes: dict[int, str] = {}
    for attempt in attempts:
        previous = outcomes.get(attempt.number, REFUSED)
        outcomes[attempt.number] = max(previous, attempt.outcome, key=_OUTCOME_ORDER.index)
    return outcomes


def _compare_with_stored(outcomes: Mapping[int, str], stored: Mapping[int, StoredValue]) -> dict[str, Sequence[int]]:
    """Return the numbers that are ``lost``, ``altered``, ``rewritten`` or ``unexpected`` in what etcd has stored."""
    present = {number: stored[number] for number in sorted(outcomes) if number in stored}
    return {
        "lost": [
            number for number, outcome in sorted(outcomes.items()) if outcome == ACKNOWLEDGED and number not in stored
        ],
        "altered": [number for number, entry in present.items() if entry.value != make_value(number)],
        "rewritten": [number for number, entry in present.items() if entry.version > 1],
        "unexpected": [number for number in present if outcomes[number] == REFUSED],
    }


def measure_gaps(attempts: Sequence[Attempt], ended: float) -> Gaps:
    """Measure the longest time without an acknowledged write, and the percentiles of the times between them.

    ``ended`` is the time at which the run ended. The time until then only counts if the last attempt has failed.
    """
    if not attempts:
        return Gaps()
    begin, last = attempts[0].began, attempts[-1]
    times = [attempt.ended for attempt in attempts if attempt.outcome == ACKNOWLEDGED]
    gaps = sorted(later - earlier for earlier, later in itertools.pairwise(times))
    # After an acknowledged write the writer pauses, which is not a gap.
    ended_without_success = last.outcome != ACKNOWLEDGED
    moments = [begin, *times, *([max(ended, last.ended)] if ended_without_success else [])]
    spans = [(later - earlier, earlier) for earlier, later in itertools.pairwise(moments)]
    longest, began = max(spans, key=lambda span: span[0])
    return Gaps(
        longest=longest,
        began=began - begin,
        to_the_end=ended_without_success and (longest, began) == spans[-1],
        p50=_percentile(gaps, 50),
        p95=_percentile(gaps, 95),
        most=gaps[-1] if gaps else None,
    )


def count_by_endpoint(attempts: Iterable[Attempt], endpoints: Collection[str]) -> dict[str, dict[str, Any]]:
    """Count the ``acknowledged``, ``refused`` and ``unknown`` attempts of each endpoint.

    Each endpoint's entry also has the ``reason`` of its last failed attempt, or "".
    """
    counts: dict[str, dict[str, Any]] = {
        endpoint: {ACKNOWLEDGED: 0, REFUSED: 0, UNKNOWN: 0, "reason": ""} for endpoint in endpoints
    }
    for attempt in attempts:
        entry = counts[attempt.endpoint]
        entry[attempt.outcome] += 1
        entry["reason"] = attempt.reason or entry["reason"]
    return counts


def _percentile(ascending: Sequence[float], percent: int) -> float | None:
    """Return the smallest value that this percentage of the sorted values does not exceed, or None without any."""
    return ascending[math.ceil(len(ascending) * percent / 100) - 1] if ascending else None


def _round(seconds: float | None) -> float | None:
    """Round seconds to three decimals, and leave None as it is."""
    return None if seconds is None else round(seconds, 3)


def describe_lost_writes(endpoints: str, prefix: str, history: WriteHistory) -> str:
    """Return the error message that names the lost and altered test writes, and says how to investigate them."""
    differences = {"lost": history.lost, "altered": history.altered}
    numbers_text = "; ".join(f"{word}: {_format_numbers(numbers)}" for word, numbers in differences.items() if numbers)
    return (
        f"{endpoints}: acknowledged writes under {prefix} are missing or changed: {history.summary}. Numbers "
        f"{numbers_text}. The keys are kept as evidence. Compare the members with etcdctl get --consistency=s "
        f"--prefix {prefix}, and check whether another program writes there."
    )


def _format_numbers(numbers: Sequence[int]) -> str:
    """Join the first twenty numbers with commas, and say how many more there are."""
    more = f" and {len(numbers) - MAX_SHOWN} more" if len(numbers) > MAX_SHOWN else ""
    return ", ".join(map(str, numbers[:MAX_SHOWN])) + more
