# Private to this collection.
"""Calculates voters, quorum and spare members of a database, now and after further failures. Pure functions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any, NotRequired, TypedDict

SAFE, NO_SPARE, LOST = "SAFE", "NO_SPARE", "LOST"


class Member(TypedDict):
    """A member in the member list. ``domain``: its context, empty if unknown. ``voter``: False for a learner.
    ``healthy``: whether a linearizable read through it succeeded. ``by_quorum``: whether the quorum returned the
    list."""

    name: str
    domain: str
    voter: bool
    healthy: bool
    by_quorum: NotRequired[bool]
    id: NotRequired[str]
    peer_url: NotRequired[str]


def quorum(voters: int) -> int:
    """How many voters must agree: more than half."""
    return voters // 2 + 1


def get_failure_domain(context: str, declared: Mapping[str, str]) -> str:
    """A context without a declared failure domain is its own domain."""
    return declared.get(context, context)


@dataclass(frozen=True)
class QuorumState:
    """The state of a database if some contexts are lost. ``spare``: healthy voters above the quorum, negative if there
    are too few. ``spare_after_next``: failure domain → spare if that domain is lost too."""

    voters: int
    learners: int
    quorum: int
    voters_by_domain: Mapping[str, int]
    healthy_by_domain: Mapping[str, int]
    healthy_outside: int
    spare_now: int
    spare: int
    spare_after_next: Mapping[str, int]
    verdict: str
    message: str

    def as_dict(self) -> dict[str, Any]:
        return asdict(self)


def assume_lost(member: Member, domains: Collection[str]) -> Member:
    """The member as it would be if these domains were lost."""
    lost = member.copy()
    lost["healthy"] = member["healthy"] and member["domain"] not in domains
    return lost


def calculate_quorum(
    members: Sequence[Member], lost: Collection[str], failure_domains: Mapping[str, str] | None = None
) -> QuorumState:
    """The state of a database without the contexts in ``lost``. ``failure_domains``: context → declared failure domain.

    A voter in an unknown context is assumed to be lost.
    """
    voters = [member for member in members if member["voter"]]
    required = quorum(len(voters))
    healthy = [member for member in voters if member["healthy"]]
    remaining = [member for member in healthy if member["domain"] and member["domain"] not in lost]
    by_domain = Counter(get_failure_domain(member["domain"], failure_domains or {}) for member in remaining)
    spare = len(remaining) - required
    spare_after_next = {domain: spare - count for domain, count in sorted(by_domain.items())}
    verdict = SAFE if spare > 0 else NO_SPARE if spare == 0 else LOST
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
        message=_describe_quorum(len(voters), required, len(remaining), spare_after_next),
    )


def add_coordinator(own: QuorumState, key: str, other: QuorumState) -> QuorumState:
    """The state of a database that also needs the database ``key``, whose state is ``other``."""
    domains = sorted({*own.spare_after_next, *other.spare_after_next})
    after_next = {name: min(each.spare_after_next.get(name, each.spare) for each in (own, other)) for name in domains}
    weaker = min(own, other, key=lambda each: each.spare)
    counts = [f"{each.healthy_outside} of {each.voters}" for each in (own, other)]
    message = f"{counts[0]} members are healthy, and {counts[1]} of {key}: {_describe_next(weaker.spare, after_next)}"
    now = min(own.spare_now, other.spare_now)
    return replace(
        own, spare_now=now, spare=weaker.spare, spare_after_next=after_next, verdict=weaker.verdict, message=message
    )


def _describe_quorum(voters: int, required: int, remaining: int, spare_after_next: Mapping[str, int]) -> str:
    summary = _describe_next(remaining - required, spare_after_next)
    return f"{remaining} of {voters} members vote: {summary}"


def _describe_next(left: int, spare_after_next: Mapping[str, int]) -> str:
    if left < 0:
        return "no writes are possible"
    fatal = [domain for domain, spare in spare_after_next.items() if spare < 0]
    if not fatal:
        return "any one more cluster may fail"
    return f"if {' or '.join(fatal)} fails too, writes stop"
