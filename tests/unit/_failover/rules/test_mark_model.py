"""Compare the rules for marks and the quorum with a second, independent implementation for all small cases.

That implementation is called the model. It uses numbers where the rules use names. Each test stops at its first
counterexample.
"""

import itertools
import random
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from functools import cache
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import (
    CONTEXT_DUPLICATE,
    IDENTITY,
    NO_DATA_PLANE_LEFT,
    NO_SPARE_RISK,
    NOT_DEAD,
    OTHER_ADDRESS,
    QUORUM_LOST,
    RISKS,
    STUCK_OPERATION,
    UNKNOWN_CONTEXT,
    AffectedDatabase,
    MarkFacts,
    check_mark,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, select_blocking
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.context_record import (
    ContextIdentity,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumMember,
    calculate_quorum,
)

# States of a data plane: it stays unmarked, is to be marked, is marked, is marked and requested again.
UNMARKED, NEW, MARKED, REPEATED = "unmarked", "new", "marked", "repeated"
# Instead of the id of a risk: a refusal that nobody may accept, and no refusal.
REFUSED, ALLOWED = "refused", "allowed"
NOT_IN_MODEL = (UNKNOWN_CONTEXT, IDENTITY, CONTEXT_DUPLICATE)

# The model


def has_quorum(healthy: int, voters: int) -> bool:
    """Return whether more than half of all voters are healthy."""
    return 2 * healthy > voters


@cache
def count_spare(healthy: int, voters: int) -> int:
    """Return how many healthy voters may still fail before writes stop, or as a negative number how many lack."""
    steps = itertools.count()
    if has_quorum(healthy, voters):
        return next(more for more in steps if not has_quorum(healthy - more - 1, voters))
    return -next(more for more in steps if has_quorum(healthy + more, voters))


# Verdict → risk to accept if such a context is marked: for a failure, for maintenance. Each first without a view from
# the control plane, then with one.
_UNCERTAIN = ((REFUSED, "failover.weak_evidence"), (REFUSED, "failover.weak_evidence"))
RISKS_BY_VERDICT: dict[str | None, tuple[tuple[str, str], tuple[str, str]]] = {
    "ALIVE": ((REFUSED, REFUSED), (ALLOWED, ALLOWED)),
    "API_DOWN": ((ALLOWED, ALLOWED), (ALLOWED, ALLOWED)),
    "DATA_DOWN": ((REFUSED, REFUSED), (ALLOWED, ALLOWED)),
    "DEAD": ((ALLOWED, ALLOWED), (ALLOWED, ALLOWED)),
    "UNKNOWN": _UNCERTAIN,
    "OBSERVER_ISOLATED": _UNCERTAIN,
    None: _UNCERTAIN,
}
Plane = tuple[str | None, str]  # verdict, state


def expect_plane_risks(planes: Sequence[Plane], *, maintenance: bool, has_view: bool) -> set[str]:
    """Return the risks that the model expects from the verdicts and the states of the data planes.

    They concern the remaining majority, the verdicts of the contexts to mark, other unreachable contexts, and several
    marks in one run. ``REFUSED`` stands for a refusal that nobody may accept.
    """
    verdicts = {state: [verdict for verdict, other in planes if other == state] for state in (UNMARKED, NEW)}
    if not verdicts[NEW]:
        return set()
    risks = {RISKS_BY_VERDICT[verdict][maintenance][has_view] for verdict in verdicts[NEW]}
    remaining_clusters, marked = len(verdicts[UNMARKED]) + 1, len(planes) - len(verdicts[UNMARKED])
    if remaining_clusters == 1:  # only the control plane
        risks.add(REFUSED)
    elif remaining_clusters <= marked:
        risks.add("failover.majority_marked")
    if len(verdicts[NEW]) > 1:
        risks.add("failover.multiple")
    if {"DEAD", "API_DOWN"} & {*verdicts[UNMARKED]}:
        risks.add("failover.other_unreachable")
    return risks - {ALLOWED}


Domain = tuple[int, int, int, str]  # voters, healthy voters, learners, state


def expect_database_risks(domains: Sequence[Domain], *, pending: bool) -> set[str]:
    """Return the risks that the model expects if a database loses its quorum, or its spare during a change."""
    if NEW not in {state for *_members, state in domains}:
        return set()
    healthy = sum(domain[1] for domain in domains if domain[3] == UNMARKED)
    voters = sum(domain[0] for domain in domains)
    if not has_quorum(healthy, voters):
        return {"failover.quorum_lost"}
    return {"failover.no_spare"} if pending and not has_quorum(healthy - 1, voters) else set()


# All cases


def list_layouts(voters: int, learners: int, states: Collection[str], size: int = 5) -> Iterator[tuple[Domain, ...]]:
    """Yield all ways to distribute the voters and up to this number of learners to at most ``size`` domains.

    Each layout comes once, regardless of the names of its domains, for every health of its voters and every state.
    """
    counts = [(count, more) for count in range(voters + 1) for more in range(learners + 1) if count + more]
    kinds = [
        (count, healthy, more, state) for count, more in counts for healthy in range(count + 1) for state in states
    ]

    def extend(first: int, voters: int, learners: int, size: int) -> Iterator[tuple[Domain, ...]]:
        if voters == 0:
            yield ()
        if size == 0:
            return
        for index in range(first, len(kinds)):
            count, _healthy, more, _state = kinds[index]
            if count > voters:
                return
            if more <= learners:
                for rest in extend(index, voters - count, learners - more, size - 1):
                    yield (kinds[index], *rest)

    yield from extend(0, voters, learners, size)


def make_members(domains: Sequence[Domain]) -> list[QuorumMember]:
    """Return the member list of a layout, with its domains named d0, d1 and so on.

    Only the first learner of a domain is healthy.
    """
    members: list[QuorumMember] = []
    for index, (voters, healthy, learners, _state) in enumerate(domains):
        domain = f"d{index}"
        members += [{"name": "", "domain": domain, "voter": True, "healthy": n < healthy} for n in range(voters)]
        members += [{"name": "", "domain": domain, "voter": False, "healthy": n == 0} for n in range(learners)]
    return members


def choose_size(voters: int) -> int:
    """Return the largest number of domains to test: 5, or 3 for 8 and 9 voters, which have too many layouts."""
    return 5 if voters < 8 else 3


def get_lost(domains: Sequence[Domain]) -> set[str]:
    """Return the names of the domains that are marked or are to be marked."""
    return {f"d{index}" for index, domain in enumerate(domains) if domain[3] != UNMARKED}


@pytest.mark.parametrize("voters", range(10))
def test_quorums(voters: int) -> None:
    """Check the quorum of up to 9 voters and 2 learners, with any health and any set of lost domains.

    ``choose_size`` limits the number of domains.
    """
    for domains in list_layouts(voters, 2, (UNMARKED, MARKED), choose_size(voters)):
        state = calculate_quorum(make_members(domains), get_lost(domains))
        healthy = {f"d{index}": domain[1] for index, domain in enumerate(domains) if domain[1]}
        outside = {domain: count for domain, count in healthy.items() if domain not in get_lost(domains)}
        left = sum(outside.values())
        after = {domain: count_spare(left - count, voters) for domain, count in outside.items()}
        assert (state.voters, state.learners) == (voters, sum(domain[2] for domain in domains)), domains
        assert state.quorum == next(count for count in range(voters + 2) if has_quorum(count, voters)), domains
        assert state.voters_by_domain == {f"d{n}": domain[0] for n, domain in enumerate(domains) if domain[0]}, domains
        assert (state.healthy_by_domain, state.healthy_outside) == (healthy, left), domains
        assert state.spare_now == count_spare(sum(healthy.values()), voters), domains
        assert state.spare == count_spare(left, voters), domains
        assert state.spare_after_next == after, domains
        assert (state.verdict == "LOST") is not has_quorum(left, voters), domains
        assert (state.verdict == "SAFE") is has_quorum(left - 1, voters), domains
        assert state.verdict in ("SAFE", "NO_SPARE", "LOST")
        is_next_fatal = state.verdict != "LOST" and min(after.values()) < 0
        assert ("no writes are possible" in state.message) is (state.verdict == "LOST"), domains
        assert ("fails too, writes stop" in state.message) is is_next_fatal, domains
        assert ("any one more cluster may fail" in state.message) is (state.verdict != "LOST" and not is_next_fatal)


def make_identity(name: str) -> ContextIdentity:
    """Return the identity of a context that responds and is the recorded cluster."""
    entry = {"uid": f"uid of {name}", "server": f"https://{name}", "ca_hash": f"CA of {name}"}
    return ContextIdentity(entry, entry)


IDENTITIES = {name: make_identity(name) for name in ("control", *(f"d{index}" for index in range(5)))}


def make_request(planes: Sequence[Plane], **changed: Any) -> tuple[list[str], MarkFacts]:
    """Return the contexts to mark and the facts for ``check_mark``, for data planes named d0, d1 and so on."""
    names = [f"d{index}" for index in range(len(planes))]
    by_name = dict(zip(names, planes, strict=True))
    facts: dict[str, Any] = {
        "control": "control",
        "operator_contexts": names,
        "credentials": names,
        "marked": [name for name in names if by_name[name][1] in (MARKED, REPEATED)],
        "identities": IDENTITIES,
        "verdicts": {name: verdict for name, (verdict, _state) in by_name.items() if verdict is not None},
        "has_control_plane_view": True,
    }
    return [name for name in names if by_name[name][1] in (NEW, REPEATED)], MarkFacts(**facts | changed)


def get_risks(refusals: Sequence[Finding]) -> set[str]:
    """Return the ids of the risks among the refusals, and ``REFUSED`` if there is one that nobody may accept."""
    return {refusal.id if refusal.acceptable else REFUSED for refusal in refusals}


@cache
def describe_quorum(domains: tuple[Domain, ...]) -> dict[str, Any]:
    """Return the QuorumState of a layout without its lost domains, as a dictionary."""
    return calculate_quorum(make_members(domains), get_lost(domains)).as_dict()


@pytest.mark.parametrize("voters", range(1, 10))
def test_databases(voters: int) -> None:
    """Check the risks for the quorum of up to 9 voters, whose contexts are unmarked, to be marked or marked."""
    for domains in list_layouts(voters, 2 if voters < 4 else 0, (UNMARKED, NEW, MARKED), choose_size(voters)):
        # A domain that is to be marked is as lost as a marked one, so many layouts share their quorum.
        quorum = describe_quorum(tuple((*each[:3], MARKED if each[3] == NEW else each[3]) for each in domains))
        contexts = [f"d{index}" for index in range(len(domains))]
        for pending in (False, True):
            affected = AffectedDatabase("etcd/one", contexts, quorum, has_pending_change=pending)
            requested, facts = make_request([("DEAD", domain[3]) for domain in domains], databases=[affected])
            refusals = [each for each in check_mark(requested, facts) if each.id in (QUORUM_LOST, NO_SPARE_RISK)]
            assert get_risks(refusals) == expect_database_risks(domains, pending=pending), (domains, pending)


def list_accepted(risks: set[str], planes: int) -> Iterator[set[str]]:
    """Yield the sets of accepted risks to try for a case with this number of data planes.

    For up to 3 data planes these are all sets. For more, they are the sufficient set and those that lack one risk.
    """
    names = ("failover.majority_marked", "failover.weak_evidence", "failover.multiple", "failover.other_unreachable")
    if planes < 4:
        for size in range(len(names) + 1):
            yield from map(set, itertools.combinations(names, size))
        return
    yield risks - {REFUSED}
    for risk in risks:
        yield {*RISKS} - {risk}


def list_views(planes: Sequence[Plane]) -> tuple[bool, ...]:
    """Return the values of ``has_control_plane_view`` to try for these data planes.

    Both values are tried, except for 5 data planes of which no context to mark has an uncertain verdict.
    """
    is_uncertain = any(state == NEW and RISKS_BY_VERDICT[verdict] == _UNCERTAIN for verdict, state in planes)
    return (False, True) if is_uncertain or len(planes) < 5 else (False,)


@pytest.mark.parametrize("purpose", ["failure", "maintenance"])
@pytest.mark.parametrize("size", range(1, 6))
def test_data_planes(size: int, purpose: str) -> None:
    """Check the refusals for up to 5 data planes, with every verdict, state and set of accepted risks.

    With 5 data planes, only one of the uncertain verdicts is used. Smaller cases show that all have the same effect.
    """
    verdicts = [verdict for verdict in RISKS_BY_VERDICT if size < 5 or verdict not in (None, "OBSERVER_ISOLATED")]
    kinds = itertools.product(verdicts, (UNMARKED, NEW, MARKED, REPEATED))
    for planes in itertools.combinations_with_replacement(kinds, size):
        for has_view in list_views(planes):
            requested, facts = make_request(planes, has_control_plane_view=has_view)
            refusals = check_mark(requested, facts, purpose)
            risks = expect_plane_risks(planes, maintenance=purpose == "maintenance", has_view=has_view)
            assert get_risks(refusals) == risks, (planes, has_view)
            for accepted in list_accepted(risks, size):
                is_allowed = not select_blocking(refusals, accepted)
                assert is_allowed is (risks <= accepted), (planes, has_view, accepted)


def test_layouts_are_complete_and_unique() -> None:
    for voters, learners, size in itertools.product(range(5), range(3), range(4)):
        kinds = itertools.product(range(voters + 1), range(voters + 1), range(learners + 1), (UNMARKED, NEW))
        possible = [kind for kind in kinds if kind[1] <= kind[0] and kind[0] + kind[2]]
        expected = {
            tuple(sorted(domains))
            for count in range(size + 1)
            for domains in itertools.combinations_with_replacement(possible, count)
            if sum(domain[0] for domain in domains) == voters and sum(domain[2] for domain in domains) <= learners
        }
        layouts = [tuple(sorted(domains)) for domains in list_layouts(voters, learners, (UNMARKED, NEW), size)]
        assert len(layouts) == len(expected)
        assert {*layouts} == expected


# Names and order


def make_random_case(rng: random.Random) -> tuple[list[str], dict[str, Any], str, set[str]]:
    """Return a random case: the contexts to mark, the facts, the purpose, and the risks according to the model."""
    states = (UNMARKED, UNMARKED, NEW, MARKED, REPEATED)
    planes = [(rng.choice([*RISKS_BY_VERDICT]), rng.choice(states)) for _ in range(5)]
    purpose, has_view = rng.choice(("failure", "maintenance")), rng.random() < 0.5
    risks = expect_plane_risks(planes, maintenance=purpose == "maintenance", has_view=has_view)
    databases = []
    for number in range(rng.randrange(3)):
        voters = [(rng.randrange(3), state) for _verdict, state in planes]
        domains = [(count, rng.randrange(count + 1), 0, state) for count, state in voters]
        pending = rng.random() < 0.5
        databases.append({"name": f"etcd/{number}", "domains": domains, "pending": pending})
        risks |= expect_database_risks([domain for domain in domains if domain[0]], pending=pending)
    requested, facts = make_request(planes, has_control_plane_view=has_view)
    known = {key: getattr(facts, key) for key in ("operator_contexts", "marked", "verdicts", "has_control_plane_view")}
    duplicates = rng.sample(sorted(IDENTITIES), 2) if rng.random() < 0.3 else []
    no_entry = rng.sample(facts.operator_contexts, 1) if rng.random() < 0.3 else []
    return requested, {**known, "databases": databases, "duplicates": duplicates, "no_entry": no_entry}, purpose, risks


def make_renamed_facts(names: dict[str, str], known: dict[str, Any], order: list[int]) -> MarkFacts:
    """Return the facts of a random case with the contexts renamed and reordered, also in the member lists."""

    def sort(contexts: Collection[str]) -> list[str]:
        return [names[f"d{index}"] for index in order if f"d{index}" in contexts]

    databases = []
    for database in known["databases"]:
        members = make_members(database["domains"])
        for member in members:
            member["domain"] = names[member["domain"]]
        members.sort(key=lambda member: member["domain"])
        quorum = calculate_quorum(members, {names[domain] for domain in get_lost(database["domains"])}).as_dict()
        contexts = sort({f"d{index}" for index, domain in enumerate(database["domains"]) if domain[0]})
        databases.append(AffectedDatabase(database["name"], contexts, quorum, has_pending_change=database["pending"]))
    duplicates = known["duplicates"]
    return MarkFacts(
        control=names["control"],
        operator_contexts=sort(known["operator_contexts"]),
        credentials=sort({*known["operator_contexts"]} - {*known["no_entry"]}),
        marked=sort(known["marked"]),
        identities={names[name]: make_identity(duplicates[0] if name in duplicates else name) for name in names},
        verdicts={names[name]: verdict for name, verdict in known["verdicts"].items()},
        has_control_plane_view=known["has_control_plane_view"],
        databases=databases,
    )


def test_names_and_order_have_no_effect() -> None:
    rng = random.Random(11)  # noqa: S311 - the same cases each time
    counts: Counter[str] = Counter()
    for _ in range(1500):
        requested, known, purpose, risks = make_random_case(rng)
        same_names = {name: name for name in IDENTITIES}
        refusals = check_mark(requested, make_renamed_facts(same_names, known, [*range(5)]), purpose)
        in_model = [refusal for refusal in refusals if refusal.id not in NOT_IN_MODEL]
        assert get_risks(in_model) == risks, (requested, known, purpose)
        names = dict(zip(IDENTITIES, rng.sample(["a", "east", "west", "x.y", "d0", "d1", "z-9"], 6), strict=True))
        contexts = [names[name] for name in rng.sample(requested, len(requested))]
        renamed = check_mark(contexts, make_renamed_facts(names, known, [*range(5)]), purpose)
        expected = [(refusal.id, names[refusal.subject]) for refusal in refusals]
        assert [(refusal.id, refusal.subject) for refusal in renamed] == expected, (requested, known)
        # A refusal that concerns several contexts names the first one, which depends on the order.
        shuffled = check_mark(contexts, make_renamed_facts(names, known, rng.sample(range(5), 5)), purpose)
        assert sorted(each.id for each in shuffled) == sorted(each.id for each in refusals), (requested, known)
        counts.update(refusal.id for refusal in refusals)
    assert {*counts} == {*RISKS} - {STUCK_OPERATION, OTHER_ADDRESS} | {
        *NOT_IN_MODEL,
        NO_DATA_PLANE_LEFT,
        NOT_DEAD,
    }
