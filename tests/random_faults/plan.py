"""Draws the rounds of a search from a seed. Pure functions: a seed repeats them, but not what the members do."""

from __future__ import annotations

import random
from collections.abc import Iterator, Mapping, Sequence
from itertools import permutations
from typing import NamedTuple, TypeVar

from random_faults import kinds
from random_faults.kinds import KINDS, Event, Harm

T = TypeVar("T")
Effect = Sequence[str]  # the kinds that have it
_ROUNDS_PER_MIXTURE = 4
_FOR_GOOD = 0.0
_HANDICAP_SECONDS = 16.0  # at most. Some primaries are only given up after ten
_STATES: Sequence[Effect] = (kinds.NOT_RECEIVING, kinds.NOT_REPLAYING, kinds.RESTARTING)
# These are decks, in which an effect is as often as it is to be dealt. The first: what happens to one replica, and then
# to the other.
_HANDICAPS: Sequence[Sequence[Effect]] = (
    (),
    *((each,) for each in (*_STATES, kinds.ANY)),
    *permutations(_STATES, 2),
    (kinds.NOT_RECEIVING, kinds.ANY),
)
_DEPOSING: Sequence[Effect] = (
    *(4 * [kinds.CUTTING]),
    *(2 * [kinds.RESTARTING, kinds.NOT_WRITING, kinds.UNWATCHING]),
    *(kinds.NOT_SENDING, kinds.BLACKOUT, kinds.ANY, ("switch over",)),
)
_AT_EVENTS: Sequence[Effect] = (*(6 * [kinds.RESTARTING]), *(2 * [kinds.CUTTING, kinds.ANY]), kinds.BLACKOUT)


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
    until: str = ""  # an event that ends it sooner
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
    dealer = _Dealer(generator)
    while True:
        dealer.weights = {name: kind.weight * generator.choice([0.3, 1, 3]) for name, kind in KINDS.items()}
        shares = {name: generator.choice([0.4, 0.6, 0.9]) for name in Conditions._fields}
        for _round in range(_ROUNDS_PER_MIXTURE):
            seconds = generator.choice([1, 1, 1, 1, 3, 3, 3, 6, 12, 25])
            yield Round(_draw_conditions(generator, shares), dealer.draw_faults(), seconds)


def _draw_conditions(generator: random.Random, shares: dict[str, float]) -> Conditions:
    harsh = Conditions(
        round_trip=generator.choice([0.01, 0.04, 0.08]),
        rate=generator.choice(["8mbit", "16mbit", "50mbit"]),
        has_laggard=True,
        segment_megabytes=generator.choice([6, 12, 15]),
        bulk_megabytes=generator.choice([1, 1, 1, 4, 4, 20]),
        has_savepoints=True,
        has_checkpoint=True,
        has_load=True,
    )
    return Conditions(**{name: value for name, value in harsh._asdict().items() if generator.random() < shares[name]})


def _deal(generator: random.Random, deck: Sequence[T]) -> Iterator[T]:
    """Yield all cards in a random order, again and again. Unlike with dice, none stays away for long."""
    while True:
        yield from generator.sample(deck, len(deck))


def _list_events(events: Mapping[str, Event]) -> list[str]:
    return [name for name, event in events.items() for _card in range(event.weight)]


class _Dealer:
    """Deals the effects of faults and their events from decks. ``weights``: of the kinds that have the same effect."""

    def __init__(self, generator: random.Random) -> None:
        self.weights: Mapping[str, float] = {}
        self._generator = generator
        self._has_copy = _deal(generator, [True, *(6 * [False])])
        self._handicaps = _deal(generator, _HANDICAPS)
        self._deposing = _deal(generator, _DEPOSING)
        self._at_events = _deal(generator, _AT_EVENTS)
        self._of_elections = _deal(generator, _list_events(kinds.OF_ELECTIONS))
        self._of_rewinds = _deal(generator, _list_events(kinds.OF_REWINDS))
        self._of_copies = _deal(generator, _list_events(kinds.OF_COPIES))

    def draw_faults(self) -> tuple[Fault, ...]:
        return tuple(self._disturb_copy() if next(self._has_copy) else self._disturb_election())

    def _disturb_copy(self) -> Iterator[Fault]:
        yield self._draw([kinds.WIPE], [0, 1, 2])
        for _fault in range(2):
            yield self._draw_at(next(self._of_copies))

    def _disturb_election(self) -> Iterator[Fault]:
        """Give the replicas handicaps, because an election is only hard if they differ. Then depose the primary."""
        if self._happens(0.03):
            yield Fault(kinds.RESTORE, 0, 1)
        replicas = self._generator.sample([1, 2], 2)
        for effect, replica in zip(next(self._handicaps), replicas, strict=False):
            handicap = self._draw(effect, [replica], [6] if effect is kinds.ANY else [_HANDICAP_SECONDS])
            yield handicap._replace(until=kinds.ELECTION)
        if self._happens(0.4):
            replicas = self._generator.sample(replicas, 2)
            yield self._draw(kinds.NOT_FOLLOWING, [replicas.pop()], [6])._replace(delay=0)
        effect = next(self._deposing)
        yield self._draw(effect, [0], [_FOR_GOOD, _FOR_GOOD, 8] if effect is kinds.CUTTING else [_FOR_GOOD])
        # No commit may depend on who has the key. Without this, a server that goes on would stay for twenty seconds.
        if effect is kinds.UNWATCHING or self._happens(0.4):
            yield self._draw([kinds.GIVE_KEY], replicas)._replace(delay=0)
        for _fault in range(self._generator.choice([1, 2, 2, 3])):
            yield self._draw_at(next(self._of_elections))
        if self._happens(0.15):
            yield self._draw_at(next(self._of_rewinds))

    def _draw_at(self, event: str) -> Fault:
        fault = self._draw(next(self._at_events), [0, 0, 0, 0, 0, 1, 1, 2], [3, 6, _FOR_GOOD, _FOR_GOOD])
        delay = self._generator.choice([0, 0, 0, 0.1, 0.5])
        return fault._replace(event=event, delay=delay, relieves=self._happens(0.25))

    def _draw(self, effect: Effect, clusters: Sequence[int], durations: Sequence[float] = (_FOR_GOOD,)) -> Fault:
        generator = self._generator
        (kind,) = generator.choices(effect, [self.weights[name] for name in effect])
        one = generator.choice(clusters)
        other = generator.choice([each for each in range(3) if each != one])
        is_restart = effect is kinds.RESTARTING or KINDS[kind].harm is Harm.EVERYTHING
        seconds = generator.choice([0.1, 0.1, 2] if is_restart else durations)
        return Fault(kind, one, other, delay=round(generator.uniform(0.5, 1.5), 1), seconds=seconds)

    def _happens(self, probability: float) -> bool:
        return self._generator.random() < probability
