"""Test the verdicts on contexts and the state of a quorum, with tables and against models of all small cases."""

import itertools
import math
import random
from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import (
    HOST,
    Health,
    Reachability,
    Sample,
    determine_verdict,
    find_short_observation,
    is_isolated,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumMember,
    Safety,
    calculate_quorum,
    quorum,
)

A, B, C = DATA_PLANES = ("k8s-1", "k8s-2", "k8s-3")
ALL = ("control", *DATA_PLANES)
Y, N, U = True, False, None


def make_sample(at: float = 0.0, host_reaches: bool | None = Y, isolated: str = "", **answers: Any) -> Sample:
    """Return a sample of what each vantage reaches, taken at the second ``at``.

    ``answers`` maps a vantage to whether the API server and the members of k8s-2 respond to it, where None means not
    checked. ``host_reaches`` says whether the other clusters respond to the Ansible host. They respond to all other
    vantages, except to ``isolated``.
    """
    views: dict[str, dict[str, Reachability]] = {
        vantage.replace("_", "-"): {B: {"api": api, "data": data}} for vantage, (api, data) in answers.items()
    }
    views.setdefault(HOST, {})
    for vantage, context in itertools.product(views, ("control", A, C)):
        responds = host_reaches if vantage == HOST else vantage != isolated
        if vantage != context:
            views[vantage][context] = {"api": responds, "data": U}
    return {"at": at, "views": views}


def make_samples(count: int = 5, step: float = 15.0, **answers: Any) -> list[Sample]:
    """Return ``count`` equal samples that are ``step`` seconds apart."""
    return [make_sample(number * step, **answers) for number in range(count)]


# Vantage → answers of the API server and of the members.
ALL_DOWN: dict[str, Any] = {"host": (N, U), "control": (N, U), "k8s_1": (N, N), "k8s_3": (N, N)}
ALL_UP: dict[str, Any] = {"host": (Y, U), "control": (Y, U), "k8s_1": (Y, Y), "k8s_3": (Y, Y)}
ONLY_API_DOWN: dict[str, Any] = {"host": (N, U), "control": (N, U), "k8s_1": (N, Y), "k8s_3": (N, Y)}
ONLY_MEMBERS_DOWN: dict[str, Any] = {"host": (Y, U), "control": (Y, U), "k8s_1": (Y, N), "k8s_3": (Y, N)}
# Name → samples, the verdict on k8s-2.
CASES: dict[str, tuple[list[Sample], str]] = {
    "no samples": ([], Health.UNKNOWN),
    "alive": (make_samples(**ALL_UP), Health.ALIVE),
    "alive, after one sample": (make_samples(1, **ALL_UP), Health.ALIVE),
    "dead": (make_samples(**ALL_DOWN), Health.DEAD),
    "dead, one sample too few": (make_samples(4, 20.0, **ALL_DOWN), Health.UNKNOWN),
    "dead, one second too short": (make_samples(5, 14.75, **ALL_DOWN), Health.UNKNOWN),
    "dead, but one vantage reaches a member": (make_samples(**{**ALL_DOWN, "k8s_3": (N, Y)}), Health.API_DOWN),
    "dead, then a member responds": ([*make_samples(5, **ALL_DOWN), make_sample(75, **ONLY_API_DOWN)], Health.UNKNOWN),
    "alive, then dead in one sample": ([*make_samples(5, **ALL_UP), make_sample(75, **ALL_DOWN)], Health.UNKNOWN),
    "only the API is down": (make_samples(**ONLY_API_DOWN), Health.API_DOWN),
    "only the API is down, in two samples": (make_samples(2, **ONLY_API_DOWN), Health.UNKNOWN),
    "alive, then only the API is down in one sample": (
        [*make_samples(5, **ALL_UP), make_sample(75, **ONLY_API_DOWN)],
        Health.UNKNOWN,
    ),
    "the view of the context itself is ignored": (
        make_samples(isolated=B, **{**ALL_UP, "k8s_2": (Y, Y), "k8s_3": (Y, Y)}),
        Health.ALIVE,
    ),
    "an isolated vantage is ignored": (make_samples(isolated=A, **{**ALL_UP, "k8s_1": (N, N)}), Health.ALIVE),
    "only the members are down": (make_samples(**ONLY_MEMBERS_DOWN), Health.DATA_DOWN),
    "the members reach only themselves": (make_samples(**{**ONLY_MEMBERS_DOWN, "k8s_2": (Y, Y)}), Health.DATA_DOWN),
    "the vantages disagree about the API": (make_samples(**{**ALL_UP, "control": (N, U)}), Health.UNKNOWN),
    "only this host and the control plane may reach the API": (
        make_samples(**{**ALL_UP, "k8s_1": (N, Y), "k8s_3": (N, Y)}),
        Health.ALIVE,
    ),
    "the vantages disagree about the members": (make_samples(**{**ALL_UP, "k8s_1": (Y, N)}), Health.UNKNOWN),
    "only this host checked the API": (make_samples(host=(N, U), k8s_1=(U, N), k8s_3=(U, N)), Health.UNKNOWN),
    "down from two vantages, but from others in each sample": (
        [
            make_sample(15.0 * n, host=(N, U), k8s_3=(U, N), **dict[str, Any]({("k8s_1", "control")[n % 2]: (N, N)}))
            for n in range(5)
        ],
        Health.UNKNOWN,
    ),
    "dead, two vantages checked the API": (make_samples(host=(N, U), control=(N, U), k8s_1=(U, N)), Health.DEAD),
    "members not checked": (make_samples(host=(N, U), control=(N, U)), Health.UNKNOWN),
    "dead, then alive in four samples": (
        [*make_samples(5, **ALL_DOWN), *make_samples(5, **ALL_UP)[1:]],
        Health.UNKNOWN,
    ),
    "dead, then alive for long enough": (
        [*make_samples(2, **ALL_DOWN), *(make_sample(30 + earlier["at"], **ALL_UP) for earlier in make_samples(5))],
        Health.ALIVE,
    ),
    "this host is isolated": (
        [make_sample(15.0 * n, host_reaches=N, **ALL_DOWN) for n in range(5)],
        Health.OBSERVER_ISOLATED,
    ),
    "this host is isolated, but reaches it": (
        [make_sample(15.0 * n, host_reaches=N, **ALL_UP) for n in range(5)],
        Health.ALIVE,
    ),
}


def get_verdict(samples: list[Sample], has_members: bool = True) -> str:
    """Return the verdict on k8s-2 that these samples give."""
    return determine_verdict(B, samples, ALL, control=ALL[0], has_members=has_members).verdict


@pytest.mark.parametrize("name", CASES)
def test_verdicts(name: str) -> None:
    samples, expected = CASES[name]
    assert get_verdict(samples) == expected


def test_verdicts_without_members() -> None:
    assert get_verdict(make_samples(host=(Y, U), control=(Y, U)), has_members=False) == Health.ALIVE
    assert get_verdict(make_samples(**ALL_DOWN), has_members=False) == Health.API_DOWN
    assert get_verdict(make_samples(host=(N, U), control=(U, U)), has_members=False) == Health.UNKNOWN
    assert get_verdict(make_samples(host_reaches=N, host=(N, U)), has_members=False) == Health.OBSERVER_ISOLATED
    assert get_verdict(make_samples(host=(N, U), control=(Y, U)), has_members=False) == Health.UNKNOWN


# Number of clusters, how many of them respond to this host, whether it is isolated.
@pytest.mark.parametrize(("count", "reached", "isolated"), [(3, 2, False), (3, 1, True), (4, 3, False), (4, 2, True)])
def test_isolated_host(count: int, reached: int, isolated: bool) -> None:
    names = ALL[:count]
    view: dict[str, Reachability] = {
        name: {"api": position < reached, "data": None} for position, name in enumerate(names)
    }
    assert is_isolated({"at": 0, "views": {HOST: view}}, names) is isolated


def test_vantage_without_a_route_to_api_servers() -> None:
    """Check that a vantage that reaches no API server does not make a cluster look dead.

    Pods may have no route to the API servers. Their view of the API servers is ignored, but not that of the members.
    """
    view: dict[str, Reachability] = {context: {"api": N, "data": Y} for context in (B, C)}
    views = {vantage: views for vantage, views in make_sample(**ALL_UP)["views"].items() if vantage != "control"}
    samples: list[Sample] = [{"at": 15.0 * number, "views": {**views, A: view}} for number in range(5)]
    assert get_verdict(samples) == Health.ALIVE


def test_verdicts_against_a_model() -> None:
    """Check the verdicts for all combinations of answers to four vantages that last for a whole window.

    The verdict ``DEAD`` requires that nothing responds.
    """
    covered: set[str] = set()
    for answers in itertools.product((Y, N, U), repeat=6):
        host, control, one, one_data, three, three_data = answers
        samples = make_samples(host=(host, U), control=(control, U), k8s_1=(one, one_data), k8s_3=(three, three_data))
        verdict = get_verdict(samples)
        # Often only this host and the control plane may reach an API server.
        api = {Y} if host == control == Y else {host, control, one, three} - {U}
        data = {one_data, three_data} - {U}
        if verdict == Health.DEAD:
            assert api == {N} and data == {N} and [host, control, one, three].count(N) >= 2, answers
        if verdict == Health.ALIVE:
            assert api == {Y} and data == {Y}, answers
        if verdict == Health.API_DOWN:
            assert api == {N} and Y in data, answers
        if verdict == Health.DATA_DOWN:
            assert api == {Y} and data == {N}, answers
        if api == {N} and data == {N} and [host, control, one, three].count(N) >= 2:
            assert verdict == Health.DEAD, answers
        covered.add(verdict)
    assert covered == {Health.DEAD, Health.ALIVE, Health.API_DOWN, Health.DATA_DOWN, Health.UNKNOWN}


# Quorum


def make_partitions(total: int, parts: int, largest: int | None = None) -> Iterator[tuple[int, ...]]:
    """Yield all ways to spread ``total`` members over ``parts`` failure domains, with the largest domain first.

    A domain may be empty, and has at most ``largest`` members.
    """
    largest = total if largest is None else largest
    if parts == 0:
        if total == 0:
            yield ()
        return
    for first in range(min(total, largest), -1, -1):
        for rest in make_partitions(total - first, parts - 1, first):
            yield (first, *rest)


def make_members(spread: tuple[int, ...], healthy: tuple[int, ...], learners: int = 0) -> list[QuorumMember]:
    """Return the members of an etcd, with ``learners`` healthy learners in the first failure domain.

    ``spread`` has the number of voters in each failure domain, and ``healthy`` how many of them are healthy.
    """
    voters: list[QuorumMember] = [
        {"name": f"m{domain}-{number}", "domain": f"d{domain}", "voter": True, "healthy": number < healthy[domain]}
        for domain, count in enumerate(spread)
        for number in range(count)
    ]
    return voters + [
        {"name": f"l{number}", "domain": "d0", "voter": False, "healthy": True} for number in range(learners)
    ]


def has_quorum(healthy: int, voters: int) -> bool:
    """Return whether the healthy members are more than half of the voters."""
    return 2 * healthy > voters


def test_quorum_against_a_model() -> None:
    """Check the state of the quorum against a model, for up to 9 voters, 2 learners and 5 failure domains.

    The cases have all numbers of healthy members, and up to two lost domains.
    """
    cases = 0
    for voters, learners in itertools.product(range(1, 10), range(3)):
        for spread in make_partitions(voters, 5):
            used = [domain for domain, count in enumerate(spread) if count]
            for healthy in itertools.product(*(range(count + 1) for count in spread)):
                for size in range(3) if learners == 0 else (1,):
                    for lost in itertools.combinations(used, size):
                        check_quorum(spread, healthy, learners, lost)
                        cases += 1
    assert cases > 50_000


def check_quorum(spread: tuple[int, ...], healthy: tuple[int, ...], learners: int, lost: tuple[int, ...]) -> None:
    """Assert that ``calculate_quorum`` agrees with the model if the failure domains in ``lost`` have failed.

    The other arguments are those of ``make_members``.
    """
    voters = sum(spread)
    state = calculate_quorum(make_members(spread, healthy, learners), {f"d{domain}" for domain in lost})
    remaining = [count for domain, count in enumerate(healthy) if domain not in lost]
    assert (state.voters, state.learners, state.healthy_outside) == (voters, learners, sum(remaining))
    assert (state.verdict != Safety.LOST) is has_quorum(sum(remaining), voters)
    assert (state.verdict == Safety.SAFE) is has_quorum(sum(remaining) - 1, voters)
    assert (state.spare_now >= 0) is has_quorum(sum(healthy), voters)
    for domain, count in enumerate(healthy):
        if domain not in lost and count:
            assert (state.spare_after_next[f"d{domain}"] >= 0) is has_quorum(sum(remaining) - count, voters)
    assert ("no writes are possible" in state.message) is (state.verdict == Safety.LOST)


def test_loss_of_a_declared_failure_domain() -> None:
    """Check that the message only says that one more cluster may fail if its whole failure domain may.

    The cases have up to 7 voters in up to 4 contexts, which are in any failure domains. The smallest context is already
    lost.
    """
    promises = set()
    for voters in range(1, 8):
        for spread, numbers in itertools.product(make_partitions(voters, 4), itertools.product(range(4), repeat=4)):
            domains = {f"d{context}": f"domain-{number}" for context, number in enumerate(numbers)}
            state = calculate_quorum(make_members(spread, spread), {"d3"}, domains)
            left_after = [
                sum(count for count, other in zip(spread[:3], numbers[:3], strict=True) if other != number)
                for number in numbers
            ]
            survives = all(has_quorum(left, voters) for left in left_after)
            promises.add(survives)
            assert ("any one more cluster may fail" in state.message) is survives, (spread, numbers)
    assert promises == {True, False}


def test_names_do_not_matter() -> None:
    rng = random.Random(7)  # noqa: S311 - the same cases each time
    for _ in range(300):
        spread = tuple(sorted((rng.randrange(4) for _ in range(5)), reverse=True))
        healthy = tuple(rng.randrange(count + 1) for count in spread)
        if not sum(spread):
            continue
        plain = make_members(spread, healthy)
        new_names = dict(
            zip((f"d{number}" for number in range(5)), rng.sample(["x", "y", "z", "v", "w"], 5), strict=True)
        )
        renamed: list[QuorumMember] = [
            {**member, "name": f"other-{number}", "domain": new_names[member["domain"]]}
            for number, member in enumerate(plain)
        ]
        rng.shuffle(renamed)
        one, other = calculate_quorum(plain, {"d0"}), calculate_quorum(renamed, {new_names["d0"]})
        assert (one.verdict, one.spare, one.spare_now) == (other.verdict, other.spare, other.spare_now)
        assert {new_names[domain]: spare for domain, spare in one.spare_after_next.items()} == dict(
            other.spare_after_next
        )


def test_member_in_an_unknown_domain_counts_as_lost() -> None:
    three = make_members((1, 1, 1), (1, 1, 1))
    assert calculate_quorum(three, {"d0"}).verdict == Safety.NO_SPARE
    three[2]["domain"] = ""
    assert calculate_quorum(three, {"d0"}).verdict == Safety.LOST


@pytest.mark.parametrize(("voters", "expected"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (9, 5)])
def test_quorums(voters: int, expected: int) -> None:
    assert quorum(voters) == expected


def test_message_names_fatal_domains() -> None:
    state = calculate_quorum(make_members((2, 2, 1), (2, 2, 1)), {"d2"})
    assert state.message == "4 of 5 members vote: if d0 or d1 fails too, writes stop"
    state = calculate_quorum(make_members((1,) * 5, (1,) * 5), {"d4"})
    assert state.message == "4 of 5 members vote: any one more cluster may fail"


# Window and samples → why they are refused.
OBSERVATIONS = {
    (10.0, 3): "",
    (9.9, 3): "9.9 s is less than 10 s",
    (10.0, 2): "2 samples are less than 3",
    (0.0, 0): "0 s is less than 10 s and 0 samples are less than 3",
    (-60.0, 5): "-60 s is less than 10 s",
    (60.0, -5): "-5 samples are less than 3",
    (math.nan, 5): "nan s is less than 10 s",
}


@pytest.mark.parametrize("observation", OBSERVATIONS)
def test_short_observations(observation: tuple[float, int]) -> None:
    assert find_short_observation(*observation) == OBSERVATIONS[observation]
