"""Draws the rounds of a search from a seed. Pure functions: a seed repeats them, but not what the members do."""

from __future__ import annotations

import random
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple, TypeVar

from random_faults import kinds
from random_faults.kinds import KINDS, Harm

T = TypeVar("T")
Effect = Sequence[str]  # the kinds that have it
_ROUNDS_PER_MIXTURE = 4
_FOR_GOOD = 0.0
_HANDICAP_SECONDS = 16.0  # at most. Some primaries are only given up after ten
_LAGGARD, _OTHER_REPLICA = 1, 2
_MOST_ELECTIONS = 3  # that are disturbed in a round


class _Moment(NamedTuple):
    """``cluster``: see ``Fault``. ``deposes``: if that member fails then, an election is still to come."""

    event: str
    cluster: int
    deposes: bool = False


# These are decks, in which each card is as often as it is to be dealt.
_DEPOSING: Sequence[Effect] = (
    *(4 * [kinds.CUTTING]),
    *(2 * [kinds.RESTARTING, kinds.NOT_WRITING, kinds.UNWATCHING]),
    *(kinds.NOT_SENDING, kinds.BLACKOUT, kinds.ANY, ("switch over",)),
)
_AT_EVENTS: Sequence[Effect] = (*(7 * [kinds.RESTARTING]), *(2 * [kinds.CUTTING]), kinds.ANY, kinds.BLACKOUT)
_IN_ELECTIONS = (
    _Moment(kinds.VOTE, 0, deposes=True),
    _Moment(kinds.VOTE, 1, deposes=True),
    _Moment(kinds.ELECTION, 0, deposes=True),
    _Moment(kinds.PROMOTION, 1),
    *(2 * [_Moment(kinds.PROMOTION, 0, deposes=True), _Moment(kinds.FIRST_WAL, 1, deposes=True)]),
    *(2 * [_Moment(kinds.FIRST_WAL, 0)]),
)
_IN_REWINDS = (_Moment(kinds.REWIND, 0), _Moment(kinds.REWIND, 1), _Moment(kinds.REWOUND, 0))


class Fault(NamedTuple):
    """``one`` and ``other`` are clusters. Without an event, 0 is where the primary was at first.

    With one, 0 is where that has happened, and 1 is its partner: the voter of a winner, or the primary of a replica.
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
        bulk_megabytes=generator.choice([0, 0, 1, 1, 4, 20]),
        has_savepoints=True,
        has_checkpoint=True,
        has_load=True,
    )
    return Conditions(**{name: value for name, value in harsh._asdict().items() if generator.random() < shares[name]})


def _deal(generator: random.Random, deck: Sequence[T]) -> Iterator[T]:
    """Yield all cards in a random order, again and again. Unlike with dice, none stays away for long."""
    while True:
        yield from generator.sample(deck, len(deck))


class _Dealer:
    """Deals the effects of faults and their events from decks. ``weights``: of the kinds that have the same effect."""

    def __init__(self, generator: random.Random) -> None:
        self.weights: Mapping[str, float] = {}
        self._generator = generator
        self._has_copy = _deal(generator, [True, *(6 * [False])])
        self._deposing = _deal(generator, _DEPOSING)
        self._at_events = _deal(generator, _AT_EVENTS)
        self._in_elections = _deal(generator, _IN_ELECTIONS)
        self._in_rewinds = _deal(generator, _IN_REWINDS)

    def draw_faults(self) -> tuple[Fault, ...]:
        if next(self._has_copy):
            return tuple(self._disturb_copy())
        return (*self._handicap_replicas(), *self._depose_primary(), *self._disturb_elections())

    def _disturb_copy(self) -> Iterator[Fault]:
        yield self._draw([kinds.WIPE], [0, 1, 2])
        if self._happens(0.4):
            yield self._draw_at(_Moment(kinds.COPY, self._generator.choice([0, 1])), next(self._at_events))
        yield self._draw_at(_Moment(kinds.COPIED, 0), next(self._at_events))

    def _handicap_replicas(self) -> Iterator[Fault]:
        """Make the replicas differ, because only then is an election hard."""
        both = [_LAGGARD, _OTHER_REPLICA]
        if self._happens(0.03):
            yield Fault(kinds.RESTORE, 0, 1)
        for probability, effect, clusters, seconds in (
            (0.25, kinds.RESTARTING, both, 0),
            (0.15, kinds.ANY, both, 6),
            (0.4, kinds.NOT_REPLAYING, [_OTHER_REPLICA], _HANDICAP_SECONDS),
            (0.7, kinds.NOT_RECEIVING, [_LAGGARD], _HANDICAP_SECONDS),
            (0.4, kinds.NOT_FOLLOWING, both, 6),
        ):
            if self._happens(probability):
                yield self._draw(effect, clusters, [seconds])._replace(until=kinds.ELECTION)

    def _depose_primary(self) -> Iterator[Fault]:
        effect = next(self._deposing)
        yield self._draw(effect, [0], [_FOR_GOOD, _FOR_GOOD, 8] if effect is kinds.CUTTING else [_FOR_GOOD])
        # No commit may depend on who has the key. Without this, a server that goes on would stay for twenty seconds.
        if effect is kinds.UNWATCHING or self._happens(0.4):
            yield self._draw([kinds.GIVE_KEY], [_LAGGARD, _OTHER_REPLICA])._replace(delay=0)

    def _disturb_elections(self) -> Iterator[Fault]:
        for _election in range(_MOST_ELECTIONS):
            moment, effect = next(self._in_elections), next(self._at_events)
            yield self._draw_at(moment, effect)
            if not moment.deposes or effect is kinds.ANY:
                break
        if self._happens(0.2):
            yield self._draw_at(next(self._in_rewinds), next(self._at_events))

    def _draw_at(self, moment: _Moment, effect: Effect) -> Fault:
        fault = self._draw(effect, [moment.cluster], [6, _FOR_GOOD, _FOR_GOOD])
        delay = self._generator.choice([0, 0, 0, 0.1, 0.5])
        return fault._replace(event=moment.event, delay=delay, relieves=self._happens(0.15))

    def _draw(self, effect: Effect, clusters: Sequence[int], durations: Sequence[float] = (_FOR_GOOD,)) -> Fault:
        generator = self._generator
        (kind,) = generator.choices(effect, [self.weights[name] for name in effect])
        one = generator.choice(clusters)
        other = generator.choice([each for each in range(3) if each != one])
        is_restart = effect is kinds.RESTARTING or KINDS[kind].harm is Harm.EVERYTHING
        seconds = generator.choice([0.1, 0.1, 2] if is_restart else durations)
        return Fault(kind, one, other, delay=round(generator.uniform(0.3, 1), 1), seconds=seconds)

    def _happens(self, probability: float) -> bool:
        return self._generator.random() < probability
