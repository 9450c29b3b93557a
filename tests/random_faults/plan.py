"""Draws the rounds of a search from a seed. Pure functions: a seed repeats them, but not what the members do."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from random_faults.kinds import DEPOSING, EVENTS, KINDS, RESTORE, WIPE, Harm

_ROUNDS_PER_MIXTURE = 6
_FOR_GOOD = 0.0


class Fault(NamedTuple):
    """``one`` and ``other`` are clusters. Without an event, 0 is where the primary was at first.

    With one, 0 is where that has happened, and 1 is the other cluster that has heard of more timelines.
    """

    kind: str
    one: int
    other: int
    event: str = ""  # which sets it off. Without one, the fault before it does
    delay: float = 0  # seconds after that
    seconds: float = _FOR_GOOD  # for which it lasts. By default until the round ends
    relieves: bool = False  # the faults before it end when it has begun


class Conditions(NamedTuple):
    """What the world is like during a round."""

    round_trip: float = 0  # seconds between any two clusters
    rate: str = ""  # of the links to the members, if they are slow
    has_laggard: bool = False  # the link to the first replica is much slower
    segment_megabytes: int = 0  # how full the present segment of the WAL is made
    bulk_megabytes: int = 0  # that a client writes while the faults begin
    has_savepoints: bool = False  # a long transaction with many of them is open
    has_checkpoint: bool = False  # all members have just made one
    has_load: bool = False  # pgbench runs


class Round(NamedTuple):
    conditions: Conditions
    faults: tuple[Fault, ...]
    seconds: float  # for which all faults last together, if they leave no two members sound


def has_backups(seed: int) -> bool:
    return seed % 2 == 0


def draw_rounds(seed: int) -> Iterator[Round]:
    """Yield rounds without end. A few at a time share a mixture, in which some kinds and conditions are frequent.

    A defect that needs three things at once is met sooner so than if all were equally likely in each round.
    """
    generator = random.Random(seed)  # noqa: S311 - not for cryptography
    while True:
        weights = {name: kind.weight * generator.choice([0.2, 1, 3]) for name, kind in KINDS.items()}
        shares = {name: generator.choice([0.2, 0.6, 0.9]) for name in Conditions._fields}
        for _round in range(_ROUNDS_PER_MIXTURE):
            faults = _draw_faults(generator, weights)
            yield Round(_draw_conditions(generator, shares), faults, generator.choice([1, 1, 3, 3, 6, 6, 12, 35]))


def _draw_conditions(generator: random.Random, shares: dict[str, float]) -> Conditions:
    harsh = Conditions(
        round_trip=generator.choice([0.01, 0.04, 0.08]),
        rate=generator.choice(["8mbit", "16mbit", "50mbit"]),
        has_laggard=True,
        segment_megabytes=generator.choice([6, 12, 15]),
        bulk_megabytes=generator.choice([4, 20]),
        has_savepoints=True,
        has_checkpoint=True,
        has_load=True,
    )
    return Conditions(**{name: value for name, value in harsh._asdict().items() if generator.random() < shares[name]})


def _draw_faults(generator: random.Random, weights: dict[str, float]) -> tuple[Fault, ...]:
    """Draw up to two faults by the clock, then as a rule one that deposes the primary, and then some at its events."""
    # Only one volume may be lost at a time, and a restore needs all members of etcd. So these two can only be first.
    later = [name for name in KINDS if name not in (WIPE, RESTORE)]

    def draw(kinds: Sequence[str], clusters: Sequence[int]) -> Fault:
        (kind,) = generator.choices(kinds, [weights[name] for name in kinds])
        one = generator.choice(clusters)
        other = generator.choice([each for each in range(3) if each != one])
        is_brief = KINDS[kind].harm is Harm.EVERYTHING or generator.random() < 0.5
        seconds = generator.choice([0.1, 0.1, 2, 5, 8]) if is_brief else _FOR_GOOD
        return Fault(kind, one, other, delay=round(generator.uniform(0.5, 2), 1), seconds=seconds)

    faults = [draw(later if number else [*KINDS], [0, 1, 1, 2, 2]) for number in range(generator.choice([0, 1, 1, 2]))]
    if generator.random() < 0.15:
        return (*faults, draw(later, [0, 1, 2]))
    deposing = draw(DEPOSING, [0])
    if KINDS[deposing.kind].harm is Harm.CLUSTER and deposing.seconds < 5:  # it would be over before anybody notices
        deposing = deposing._replace(seconds=_FOR_GOOD)
    faults.append(deposing)
    events = generator.choices([*EVENTS], [weight for weight, _line in EVENTS.values()], k=generator.choice([1, 2, 2]))
    for event in sorted(events, key=[*EVENTS].index):
        fault = draw(generator.choice([later, DEPOSING, DEPOSING]), [0, 0, 1, 1, 2])
        faults.append(
            fault._replace(event=event, delay=generator.choice([0, 0, 0.1, 0.5]), relieves=generator.random() < 0.5)
        )
    return tuple(faults)
