"""Draw the rounds of a search from a seed.

The functions are pure. The same seed gives the same rounds, but the members can react differently to them.
"""

import random
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from random_faults import kinds
from random_faults.kinds import KINDS, Harm

Effect = Sequence[str]  # the names of the kinds of faults that have the same effect
_ROUNDS_PER_MIXTURE = 4
_FOR_GOOD = 0.0  # as the duration of a fault: until the round ends
_HANDICAP_SECONDS = 16.0  # the longest handicap of a replica. Some primaries are only given up after ten seconds
_LAGGARD, _OTHER_REPLICA = 1, 2
_MOST_ELECTIONS = 3  # the most elections that one round disturbs


class _Moment(NamedTuple):
    """Name an event at which a fault begins, and the cluster that the fault hits then."""

    event: str
    cluster: int  # a number as in ``Fault``
    deposes: bool = False  # whether an election is still to come if that member fails at this event


# These sequences are dealt like decks of cards. An entry that should be drawn more often occurs several times.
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
    """Describe one planned fault of a round: its kind, its clusters, when it begins and how long it lasts.

    ``one`` and ``other`` are numbers of clusters. Without an event, 0 is the cluster that had the primary at the
    beginning of the round. With an event, 0 is the cluster in which the event has happened, and 1 is its partner: the
    voter of a winner, or the primary of a replica.
    """

    kind: str
    one: int
    other: int
    event: str = ""  # the event that sets the fault off. Without an event, the fault follows the previous one
    delay: float = 0  # the seconds between that moment and the fault
    seconds: float = _FOR_GOOD  # how long the fault lasts. By default it lasts until the round ends
    until: str = ""  # an event that ends the fault sooner
    relieves: bool = False  # whether the earlier faults end when this fault has begun


class Conditions(NamedTuple):
    """Describe the network, the load and the state of the WAL during a round."""

    round_trip: float = 0  # seconds between any two clusters
    rate: str = ""  # the bandwidth of the connections to the members, such as "8mbit", or "" for no limit
    has_laggard: bool = False  # the connection to the first replica is much slower
    segment_megabytes: int = 0  # how full the present segment of the WAL is made
    bulk_megabytes: int = 0  # how much a client writes while the faults begin
    has_savepoints: bool = False  # a long transaction with many savepoints is open
    has_checkpoint: bool = False  # all members have just made a checkpoint
    has_load: bool = False  # pgbench runs


class Round(NamedTuple):
    """Describe one round of the search: its conditions, and its faults in their order."""

    conditions: Conditions
    faults: tuple[Fault, ...]
    seconds: float  # how long all faults last together, if they leave no two members that can work


def has_backups(seed: int) -> bool:
    """Return whether the search with this seed runs a PostgreSQL with backups, which every even seed does."""
    return seed % 2 == 0


def draw_rounds(seed: int) -> Iterator[Round]:
    """Yield the random rounds of this seed, without end.

    Four rounds at a time share a mixture, in which some kinds of faults and some conditions are frequent. A defect that
    needs three things at once is met sooner this way than if all were equally likely in each round.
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


def _deal[T](generator: random.Random, deck: Sequence[T]) -> Iterator[T]:
    """Yield all entries of the deck in a random order, again and again.

    Unlike with independent draws, no entry stays away for long.
    """
    while True:
        yield from generator.sample(deck, len(deck))


class _Dealer:
    """Draw the faults of each round, with their effects and events dealt from shuffled decks.

    ``weights`` says how often each kind of fault is chosen among the kinds that have the same effect.
    """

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
        """Yield faults that make the two replicas differ, because only then is an election hard."""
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
        # No commit may depend on who has the leader key, so a replica can be given it. Without that, a primary whose
        # server still runs would only be replaced after twenty seconds.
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
