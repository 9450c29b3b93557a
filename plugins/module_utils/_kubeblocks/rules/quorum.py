# Private to this collection.
"""Calculate the voters, the quorum and the spare of a database, now and after further failures.

The functions are pure.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from typing import Any, NotRequired, TypedDict


class Safety(StrEnum):
    """Name how close a database is to the loss of its quorum."""

    SAFE = "SAFE"  # it survives the loss of one more voter, but a failure domain may have several
    NO_SPARE = "NO_SPARE"  # it has a quorum, which one more failure can end
    LOST = "LOST"  # it has no quorum


class QuorumMember(TypedDict):
    """Describe one member of the member list with the facts that the calculation of the quorum needs."""

    name: str
    domain: str  # its context; empty if that is unknown
    voter: bool  # False for a learner
    healthy: bool  # whether a linearizable read through this member succeeded
    by_quorum: NotRequired[bool]  # whether the quorum returned the member list
    id: NotRequired[str]
    peer_url: NotRequired[str]


def quorum(voters: int) -> int:
    """Return how many of this number of voters must agree, which is more than half of them."""
    return voters // 2 + 1


def get_failure_domain(context: str, declared: Mapping[str, str]) -> str:
    """Return the failure domain that is declared for a context, or else the name of the context itself."""
    return declared.get(context, context)


@dataclass(frozen=True)
class QuorumState:
    """Describe the quorum of a database on the assumption that some contexts are lost."""

    voters: int
    learners: int
    quorum: int
    voters_by_domain: Mapping[str, int]  # context → number of its voters
    healthy_by_domain: Mapping[str, int]  # context → number of its healthy voters
    healthy_outside: int  # the healthy voters in known contexts that are not lost
    spare_now: int  # the healthy voters above the quorum, including those in the lost contexts
    spare: int  # the healthy voters above the quorum without the lost contexts; negative if there are too few
    spare_after_next: Mapping[str, int]  # failure domain → the spare if that domain is lost too
    verdict: Safety
    counts: str  # how many members vote, in words
    message: str  # the counts, and which further failure would stop writes

    def as_dict(self) -> dict[str, Any]:
        """Return all fields as a dictionary, for the result of a module."""
        return asdict(self)


def assume_lost(member: QuorumMember, domains: Collection[str]) -> QuorumMember:
    """Return a copy of a member, with ``healthy`` set to False if its context is in ``domains``.

    ``domains`` has the lost contexts, and not the names of declared failure domains.
    """
    lost = member.copy()
    lost["healthy"] = member["healthy"] and member["domain"] not in domains
    return lost


def calculate_quorum(
    members: Sequence[QuorumMember], lost: Collection[str], failure_domains: Mapping[str, str] | None = None
) -> QuorumState:
    """Return the quorum and the spare that a database has without the contexts in ``lost``.

    The spare is the number of healthy voters that remain, minus the quorum. The ``verdict`` of the result is SAFE if
    the spare is positive, NO_SPARE if it is 0, and LOST if it is negative. Learners do not count, and a voter in an
    unknown context is assumed to be lost. ``failure_domains`` maps contexts to their declared failure domains, which
    only affect ``spare_after_next`` and ``message``.
    """
    voters = [member for member in members if member["voter"]]
    required = quorum(len(voters))
    healthy = [member for member in voters if member["healthy"]]
    remaining = [member for member in healthy if member["domain"] and member["domain"] not in lost]
    by_domain = Counter(get_failure_domain(member["domain"], failure_domains or {}) for member in remaining)
    spare = len(remaining) - required
    spare_after_next = {domain: spare - count for domain, count in sorted(by_domain.items())}
    counts = f"{len(remaining)} of {len(voters)} members vote"
    if spare > 0:
        verdict = Safety.SAFE
    elif spare == 0:
        verdict = Safety.NO_SPARE
    else:
        verdict = Safety.LOST
    return QuorumState(
        voters=len(voters),
        learners=len(members) - len(voters),
        quorum=required,
        voters_by_domain=dict(sorted(Counter(str(member["domain"]) for member in voters).items())),
        healthy_by_domain=dict(sorted(Counter(str(member["domain"]) for member in healthy).items())),
        healthy_outside=len(remaining),
        spare_now=len(healthy) - required,
        spare=spare,
        spare_after_next=spare_after_next,
        verdict=verdict,
        counts=counts,
        message=f"{counts}: {_describe_next(spare, spare_after_next)}",
    )


def add_coordinator(own: QuorumState, key: str, other: QuorumState) -> QuorumState:
    """Return the quorum state of a database with the lower spare of the database and of its coordinator.

    ``key`` names the coordinator, and ``other`` is its state. The verdict and the message cover both databases, while
    the counts of members stay those of ``own``.
    """
    domains = sorted({*own.spare_after_next, *other.spare_after_next})
    after_next = {name: min(each.spare_after_next.get(name, each.spare) for each in (own, other)) for name in domains}
    weaker = min(own, other, key=lambda each: each.spare)
    counts = (
        f"{own.healthy_outside} of {own.voters} members are healthy, "
        f"and {other.healthy_outside} of {other.voters} of {key}"
    )
    return replace(
        own,
        spare_now=min(own.spare_now, other.spare_now),
        spare=weaker.spare,
        spare_after_next=after_next,
        verdict=weaker.verdict,
        counts=counts,
        message=f"{counts}: {_describe_next(weaker.spare, after_next)}",
    )


def _describe_next(left: int, spare_after_next: Mapping[str, int]) -> str:
    """Say in words whether writes are possible with the spare ``left``, and which further loss would stop them.

    ``spare_after_next`` maps each failure domain to the spare without it. A negative spare means no writes. An example
    is "if a or b fails too, writes stop".
    """
    if left < 0:
        return "no writes are possible"
    fatal = [domain for domain, spare in spare_after_next.items() if spare < 0]
    if not fatal:
        return "any one more cluster may fail"
    return f"if {' or '.join(fatal)} fails too, writes stop"
