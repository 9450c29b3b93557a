# Private to this collection.
"""Decide whether a cluster is dead, from what several vantages observed over a while.

A vantage is this host, or a context whose Pods were queried. A vantage that could not be queried is missing, and one
that is isolated is ignored. What a context observes of its own members is ignored too. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TypedDict


class Health(StrEnum):
    """Name what the observations say about a cluster. ``_MESSAGES`` has the meaning of each value."""

    ALIVE = "ALIVE"
    API_DOWN = "API_DOWN"
    DATA_DOWN = "DATA_DOWN"
    DEAD = "DEAD"
    OBSERVER_ISOLATED = "OBSERVER_ISOLATED"
    UNKNOWN = "UNKNOWN"


HOST = "host"
WINDOW, MIN_SAMPLES = 60.0, 5  # seconds and samples for which a verdict must be stable
SHORTEST_WINDOW, FEWEST_SAMPLES = 10.0, 3  # users cannot choose less, because one late response is no failure
_MIN_VANTAGES = 2  # vantages that must agree that a cluster is dead


class _Answer(StrEnum):
    """Name what the vantages have answered to one question, taken together."""

    YES = "yes"
    NO = "no"
    MIXED = "mixed"  # they disagree
    NOT_CHECKED = "nothing"


# What all vantages observed of the API and of the members → verdict.
_MEANINGS = {
    (_Answer.YES, _Answer.YES): Health.ALIVE,
    (_Answer.NO, _Answer.YES): Health.API_DOWN,
    (_Answer.NO, _Answer.MIXED): Health.API_DOWN,
    (_Answer.YES, _Answer.NO): Health.DATA_DOWN,
    (_Answer.NO, _Answer.NO): Health.DEAD,
}
# The same for a cluster without members.
_MEANINGS_WITHOUT_MEMBERS = {_Answer.YES: Health.ALIVE, _Answer.NO: Health.API_DOWN}
_MESSAGES = {
    Health.ALIVE: "it responds",
    Health.API_DOWN: "its API server does not respond, but other members reach its members, which still vote",
    Health.DATA_DOWN: "its API server responds, but its members are not reachable",
    Health.DEAD: "neither its API server nor its members respond to any vantage",
    Health.OBSERVER_ISOLATED: "this host reaches less than half of the clusters, so the fault may be on its side",
    Health.UNKNOWN: "the vantages disagree, or not everything could be checked",
}


class Reachability(TypedDict):
    """Describe whether one vantage reached the API server (``api``) and the members (``data``) of a context.

    True means that they responded, False that they did not, and None that they were not checked.
    """

    api: bool | None
    data: bool | None


class Sample(TypedDict):
    """Hold what all vantages observed of all contexts at one time."""

    at: float  # seconds since the first sample
    views: Mapping[str, Mapping[str, Reachability]]  # vantage → context → what the vantage observed


@dataclass(frozen=True)
class Verdict:
    """Describe what the observations of all vantages say about one cluster, such as ``ALIVE`` or ``DEAD``."""

    verdict: Health
    message: str
    seconds: float = 0.0  # for how long the last samples have agreed
    samples: int = 0  # how many of the last samples agree
    observations: Sequence[str] = field(default_factory=tuple)  # a line for each vantage, from the last sample


def find_short_observation(window: float, min_samples: int) -> str:
    """Return why ``window`` seconds and ``min_samples`` samples are too few for a verdict, or "" if they suffice.

    At least 10 seconds and 3 samples are needed.
    """
    problems = [] if window >= SHORTEST_WINDOW else [f"{window:g} s is less than {SHORTEST_WINDOW:g} s"]
    problems += [] if min_samples >= FEWEST_SAMPLES else [f"{min_samples} samples are less than {FEWEST_SAMPLES}"]
    return " and ".join(problems)


def determine_verdict(
    context: str,
    samples: Sequence[Sample],
    contexts: Collection[str],
    *,
    control: str,
    has_members: bool,
    window: float = WINDOW,
    min_samples: int = MIN_SAMPLES,
) -> Verdict:
    """Return the verdict on one context, from the samples of all vantages in the order in which they were taken.

    The last sample decides: ALIVE if the API server and the members respond, API_DOWN or DATA_DOWN if only the former
    or the latter do not, and DEAD if neither does. ``contexts`` names all contexts, including the control plane
    ``control``. Without ``has_members``, no members can be observed there, and only the API server counts.

    A verdict is replaced by UNKNOWN unless it has lasted for ``window`` seconds and ``min_samples`` samples. That does
    not apply to OBSERVER_ISOLATED, or to a context that was ALIVE in all samples. A context of which nothing responds
    is also UNKNOWN unless at least two vantages have failed to reach its API server.
    """
    if not samples:
        return Verdict(Health.UNKNOWN, "there are no samples yet")
    samples = [_drop_isolated_vantages(sample, contexts) for sample in samples]
    meanings = [_interpret_sample(context, sample, contexts, control, has_members=has_members) for sample in samples]
    agreeing = next((count for count, each in enumerate(reversed(meanings)) if each != meanings[-1]), len(meanings))
    seconds = samples[-1]["at"] - samples[-agreeing]["at"]
    verdict = meanings[-1]
    message = _MESSAGES[meanings[-1]]
    if verdict == Health.API_DOWN and not has_members:
        message = "its API server does not respond, and it has no members that others could reach"
    is_unreachable = verdict == Health.DEAD or (verdict == Health.API_DOWN and not has_members)
    if is_unreachable and _count_unreachable_vantages(context, samples[-agreeing:]) < _MIN_VANTAGES:
        verdict = Health.UNKNOWN
        message = "it does not respond, but too few vantages checked to tell a dead cluster from a broken network"
    is_stable = agreeing >= min_samples and seconds >= window
    # A context that was always ALIVE needs no minimum time, and neither do uncertain verdicts.
    if (
        not is_stable
        and not (verdict == Health.ALIVE and agreeing == len(meanings))
        and verdict not in (Health.UNKNOWN, Health.OBSERVER_ISOLATED)
    ):
        verdict = Health.UNKNOWN
        message = f"{message}, but only for {seconds:.0f} s and {agreeing} samples"
    return Verdict(verdict, message, seconds, agreeing, tuple(_describe_views(context, samples[-1])))


def is_isolated(sample: Sample, contexts: Collection[str]) -> bool:
    """Return whether this host reaches less than a majority of all API servers, so the fault may be its own."""
    view = sample["views"].get(HOST, {})
    reached = sum(1 for context in contexts if context in view and view[context]["api"])
    return reached < _majority(contexts)


def _interpret_sample(
    context: str, sample: Sample, contexts: Collection[str], control: str, *, has_members: bool
) -> Health:
    """Return the verdict on a context that a single sample suggests.

    It is ALIVE, API_DOWN, DATA_DOWN or DEAD, according to whether the API server and the members respond. Without
    ``has_members``, only the API server counts. It is UNKNOWN if the vantages disagree or have not checked enough. Any
    verdict but ALIVE is replaced by OBSERVER_ISOLATED if this host reaches no majority of the API servers.
    """
    views = sample["views"]
    api = _combine_answers(_get_api_answers(context, views, control))
    data = _combine_answers(
        [view[context]["data"] for vantage, view in views.items() if context in view and vantage != context]
    )
    meaning = (
        _MEANINGS.get((api, data), Health.UNKNOWN)
        if has_members
        else _MEANINGS_WITHOUT_MEMBERS.get(api, Health.UNKNOWN)
    )
    return Health.OBSERVER_ISOLATED if meaning != Health.ALIVE and is_isolated(sample, contexts) else meaning


def _get_api_answers(context: str, views: Mapping[str, Mapping[str, Reachability]], control: str) -> list[bool | None]:
    """Return for each vantage whether it reaches a context's API server, or None if it did not check.

    ``views`` is keyed by vantage and then by context. If both this host and the control plane ``control`` reach it, the
    result is just ``[True]``, because often only these two are allowed to.
    """
    answers = {vantage: view[context]["api"] for vantage, view in views.items() if context in view}
    return [True] if answers.get(HOST) and answers.get(control) else [*answers.values()]


def _drop_isolated_vantages(sample: Sample, contexts: Collection[str]) -> Sample:
    """Return a copy of the sample without the vantages that reach no majority of the clusters, counting their own.

    A cluster is reached if its API server or its members are. This host is always kept. Any other vantage that reaches
    no API server at all may have no route to them, so its answers for ``api`` become None.
    """
    views = {}
    for vantage, view in sample["views"].items():
        reached = sum(1 for entry in view.values() if entry["api"] or entry["data"])
        if vantage == HOST or any(entry["api"] for entry in view.values()):
            trusted_view = view
        else:
            trusted_view = {context: {**entry, "api": None} for context, entry in view.items()}
        if vantage == HOST or reached + 1 >= _majority(contexts):
            views[vantage] = trusted_view
    return {**sample, "views": views}


def _majority(contexts: Collection[str]) -> int:
    """Return the smallest number that is more than half of the contexts."""
    return len(contexts) // 2 + 1


def _combine_answers(answers: Sequence[bool | None]) -> _Answer:
    """Return ``YES`` if all answers are True, ``NO`` if all are False, and ``MIXED`` if they disagree.

    Answers that are None are ignored, and the result is ``NOT_CHECKED`` if there are no others.
    """
    given = {answer for answer in answers if answer is not None}
    if not given:
        return _Answer.NOT_CHECKED
    if len(given) == 2:
        return _Answer.MIXED
    return _Answer.YES if True in given else _Answer.NO


def _count_unreachable_vantages(context: str, samples: Sequence[Sample]) -> int:
    """Return how many vantages failed to reach a context's API server in every one of these samples."""
    unreachable_from = [
        {vantage for vantage, view in sample["views"].items() if context in view and view[context]["api"] is False}
        for sample in samples
    ]
    return len(set.intersection(*unreachable_from))


def _describe_views(context: str, sample: Sample) -> list[str]:
    """Return a line for each vantage that says whether it reached the context's API server and members.

    An example is ``host: API reachable, members not checked``.
    """
    words = {True: "reachable", False: "unreachable", None: "not checked"}
    return [
        f"{vantage}: API {words[view[context]['api']]}, members {words[view[context]['data']]}"
        for vantage, view in sample["views"].items()
        if context in view
    ]
