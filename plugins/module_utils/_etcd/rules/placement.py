# Private to this collection.
"""Calculate where KubeBlocks places the members of an etcd, and which failures that placement survives.

``domains`` always has the failure domain of each context. A context that it lacks is a failure domain of its own. The
functions are pure.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import combinations
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kubeblocks.rules.quorum import get_failure_domain, quorum

_MIN_DOMAINS = 3  # fewer always have one whose loss stops all writes
MAX_REPLICAS = 9  # more voters slow down every write without a useful gain in fault tolerance


def assign_contexts(replicas: int, placement: Sequence[str]) -> list[str]:
    """Return the context of each member, in the order of the members' ordinals.

    KubeBlocks uses ``placement[ordinal % len(placement)]``.
    """
    return [placement[ordinal % len(placement)] for ordinal in range(replicas)]


def get_failure_tolerance(voters: int) -> int:
    """Return how many of this number of voters may fail while the others still have a quorum."""
    return voters - quorum(voters)


def count_voters_by_domain(replicas: int, placement: Sequence[str], domains: Mapping[str, str]) -> Counter[str]:
    """Count how many members a placement puts into each failure domain.

    The members take the contexts of ``placement`` in turn. ``domains`` has the failure domain of each context, and a
    context that it lacks is a domain of its own.
    """
    return Counter(get_failure_domain(context, domains) for context in assign_contexts(replicas, placement))


def survives_any_domain_loss(replicas: int, placement: Sequence[str], domains: Mapping[str, str]) -> bool:
    """Check whether an etcd with this placement keeps its quorum after the loss of any one failure domain."""
    return max(count_voters_by_domain(replicas, placement, domains).values(), default=0) <= get_failure_tolerance(
        replicas
    )


def get_spare_after_worst_loss(replicas: int, placement: Sequence[str], domains: Mapping[str, str]) -> int:
    """Return how many more members an etcd can lose after the loss of its largest failure domain.

    The number is negative if that loss already costs the quorum.
    """
    largest = max(count_voters_by_domain(replicas, placement, domains).values(), default=0)
    return replicas - largest - quorum(replicas)


def analyze_placement(replicas: int, placement: Sequence[str], domains: Mapping[str, str]) -> dict[str, Any]:
    """Calculate where the members of an etcd run, and what the loss of each failure domain would cost.

    The result has ``replicas``, ``quorum``, ``tolerated`` (how many members may fail), ``safe`` (whether any one domain
    may fail) and ``spare`` (after the worst loss). ``members`` lists each member's ``ordinal``, ``context`` and
    ``domain``. ``losses`` lists each ``domain``, the worst first, with its ``contexts``, the numbers of members that
    are ``lost``, ``left`` and ``spare``, and whether the quorum ``survives``.
    """
    contexts = assign_contexts(replicas, placement)
    voters = count_voters_by_domain(replicas, placement, domains)
    losses = [
        {
            "domain": domain,
            "contexts": sorted({context for context in contexts if get_failure_domain(context, domains) == domain}),
            "lost": count,
            "left": replicas - count,
            "spare": replicas - count - quorum(replicas),
            "survives": replicas - count >= quorum(replicas),
        }
        for domain, count in sorted(voters.items(), key=lambda item: (-item[1], item[0]))
    ]
    return {
        "replicas": replicas,
        "quorum": quorum(replicas),
        "tolerated": get_failure_tolerance(replicas),
        "members": [
            {"ordinal": ordinal, "context": context, "domain": get_failure_domain(context, domains)}
            for ordinal, context in enumerate(contexts)
        ],
        "losses": losses,
        "safe": survives_any_domain_loss(replicas, placement, domains),
        "spare": get_spare_after_worst_loss(replicas, placement, domains),
    }


def suggest_changes(
    replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
) -> list[dict[str, Any]]:
    """Return the smallest changes with which an etcd would survive the loss of any one failure domain.

    Each change has the new number of ``replicas``, and the ``contexts`` to add from ``data_planes``. One member more or
    less costs as much as one more context. The list is empty if no change helps, as with fewer than three failure
    domains.
    """
    if len({get_failure_domain(context, domains) for context in data_planes}) < 3:
        return []
    unused = [context for context in data_planes if context not in placement]
    by_cost: dict[int, list[dict[str, Any]]] = {}
    for members in range(3, MAX_REPLICAS + 1):
        for count in range(len(unused) + 1):
            safe_additions = [
                list(added)
                for added in combinations(unused, count)
                if survives_any_domain_loss(members, [*placement, *added], domains)
            ]
            if safe_additions:
                cost = abs(members - replicas) + count
                by_cost.setdefault(cost, []).append({"replicas": members, "contexts": safe_additions[0]})
                break
    return by_cost[min(by_cost)] if by_cost else []


def describe_placement(
    replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
) -> str:
    """Return a text that says how the members are spread over failure domains, and what the worst loss causes.

    An example is "3 members over 3 failure domains: 1/1/1. Any one may fail. Spare members after that: 0". If that loss
    stops writes, the text suggests another number of members, or more contexts from ``data_planes``.
    """
    analysis = analyze_placement(replicas, placement, domains)
    spread = "/".join(str(loss["lost"]) for loss in analysis["losses"])
    domains_text = f"{len(analysis['losses'])} failure domain{'s' if len(analysis['losses']) != 1 else ''}"
    text = f"{replicas} member{'s' if replicas != 1 else ''} over {domains_text}: {spread}"
    worst = analysis["losses"][0]
    if analysis["safe"]:
        return f"{text}. Any one may fail. Spare members after that: {analysis['spare']}"
    text += f". Losing {worst['domain']} stops all writes (members left: {worst['left']}, quorum: {analysis['quorum']})"
    changes = [
        _describe_change(change, replicas) for change in suggest_changes(replicas, placement, data_planes, domains)
    ]
    if changes:
        return f"{text}. Use {', or '.join(changes)}"
    if len(analysis["losses"]) < _MIN_DOMAINS:
        return f"{text}. Three failure domains are needed"
    return f"{text}. Place the members evenly over the failure domains"


def _describe_change(change: Mapping[str, Any], replicas: int) -> str:
    """Describe a suggested change of a placement in words, such as "5 members with k8s-3 as well".

    ``change`` has the new number of ``replicas``, and the ``contexts`` to add. That number is left out if it equals the
    argument ``replicas``, which is the present number.
    """
    members = [f"{change['replicas']} members"] if change["replicas"] != replicas else []
    contexts = [f"{', '.join(change['contexts'])} as well"] if change["contexts"] else []
    return " with ".join(members + contexts)


def check_replicas(replicas: int) -> list[Finding]:
    """Return a list with one fatal finding if ``replicas`` is not from 1 to 9, and otherwise an empty list."""
    if 1 <= replicas <= MAX_REPLICAS:
        return []
    return [
        Finding(
            "placement.replicas",
            "placement",
            f"etcd_replicas is {replicas}",
            f"an etcd has from 1 to {MAX_REPLICAS} voters",
            "Set etcd_replicas to 3 or 5",
        )
    ]


def check_failure_domains(
    replicas: int, placement: Sequence[str], data_planes: Sequence[str], domains: Mapping[str, str]
) -> list[Finding]:
    """Return one finding that says whether an etcd survives the loss of any one failure domain.

    If it does, the finding is the information ``placement.summary``. Otherwise it is ``placement.domains`` with fewer
    than three failure domains, or else ``placement.fragile``. ``placement`` must have at least one context, and only
    valid ones.
    """
    message = describe_placement(replicas, placement, data_planes, domains)
    if survives_any_domain_loss(replicas, placement, domains):
        return [
            Finding(
                "placement.summary",
                "placement",
                message,
                "the loss of any one failure domain does not stop writes",
                "Nothing to do",
                severity=Severity.INFO,
            )
        ]
    has_few_domains = len({domains.get(context, context) for context in placement}) < _MIN_DOMAINS
    impact = (
        "with fewer than three failure domains, no number of members survives the loss of any one"
        if has_few_domains
        else "the loss of the largest failure domain stops all writes"
    )
    return [
        Finding(
            "placement.domains" if has_few_domains else "placement.fragile",
            "placement",
            message,
            impact,
            "Change etcd_placement, etcd_replicas or the data planes, or accept this finding",
        )
    ]
