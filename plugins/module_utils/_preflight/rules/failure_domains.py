# Private to this collection.
"""Find the data planes that can fail together because they share something, such as a machine or a zone.

The functions are pure.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from ..._findings.finding import Finding, Severity


@dataclass(frozen=True)
class Tie:
    """Describe one thing that several contexts share, such as a machine or a zone."""

    kind: str  # a key of _SHARED, such as "zones"
    value: str  # what is shared, such as the name of the zone
    contexts: tuple[str, ...]
    is_certain: bool  # whether the tie holds even if the user declares different failure domains


# Key of a fact → its name in messages, the impact of sharing it, and whether such a tie is certain.
_SHARED = {
    "uids": ("cluster", "they are one cluster", True),
    "boot_ids": ("boot ID", "they run on the same machine", True),
    "machine_ids": ("machine ID", "their nodes are the same machine, or were copied from the same image", False),
    "zones": ("zone", "they fail together with this zone", False),
    "backends": ("storage back end", "they fail together with this storage", False),
}


def find_ties(facts: Mapping[str, Mapping[str, Any]]) -> list[Tie]:
    """Return a Tie for each cluster, machine, zone or storage system that two or more contexts share.

    ``facts`` maps each context to its ``uids``, ``boot_ids``, ``machine_ids``, ``zones`` and ``backends``.
    """
    found_ties = []
    for kind, description in _SHARED.items():
        holders: dict[str, list[str]] = {}
        for context, entry in facts.items():
            for value in sorted(set(entry.get(kind) or ()) - {""}):
                holders.setdefault(value, []).append(context)
        found_ties += [
            Tie(kind, value, tuple(names), description[2]) for value, names in holders.items() if len(names) > 1
        ]
    return found_ties


def assign_domains(contexts: Sequence[str], shared: Sequence[Tie], declared: Mapping[str, str]) -> dict[str, str]:
    """Map each context to the name of its failure domain, from the ties and the domains that the user declares.

    Contexts that are tied, or are declared to be in one domain, get the same name. A tie that is not certain is ignored
    between two contexts that are declared to be in different domains. The name consists of the declared domains of the
    group, or else of its contexts, joined with ``+``. ``shared`` has the ties, each of which names contexts that share
    something such as a machine or a zone. ``declared`` maps contexts to the user's names of their domains.
    """
    groups = {context: {context} for context in contexts}
    pairs = [
        (one, other)
        for tie in shared
        for one in tie.contexts
        for other in tie.contexts
        if tie.is_certain or not _are_declared_apart(one, other, declared)
    ]
    pairs += [(one, other) for one in contexts for other in contexts if _are_declared_together(one, other, declared)]
    for one, other in pairs:
        if one in groups and other in groups:
            merged = groups[one] | groups[other]
            for member in merged:
                groups[member] = merged
    return {context: _make_domain_name(groups[context], declared) for context in contexts}


def _are_declared_apart(one: str, other: str, declared: Mapping[str, str]) -> bool:
    """Return whether the user has declared different failure domains for two contexts."""
    return one in declared and other in declared and declared[one] != declared[other]


def _is_bound(one: str, contexts: Sequence[str], declared: Mapping[str, str]) -> bool:
    """Return whether the context ``one`` stays tied to another of ``contexts``, because either has no declared domain.

    ``contexts`` share something, such as a zone. ``declared`` maps contexts to the failure domains that the user has
    given them. The result is False if all of them have one, whether equal or not, or if there is no other context.
    """
    return any(other != one and not (one in declared and other in declared) for other in contexts)


def _are_declared_together(one: str, other: str, declared: Mapping[str, str]) -> bool:
    """Return whether the user has declared the same failure domain for two contexts."""
    return one in declared and declared.get(other) == declared[one]


def _make_domain_name(group: set[str], declared: Mapping[str, str]) -> str:
    """Name a failure domain by the declared domains of its contexts, or else by the contexts, joined with ``+``."""
    return "+".join(sorted({declared[context] for context in group if context in declared}) or sorted(group))


def check_ties(shared: Sequence[Tie], declared: Mapping[str, str]) -> list[Finding]:
    """Return a warning for each machine, zone or storage system in ``shared`` that several contexts have in common.

    Such contexts count as one failure domain. There is no warning if ``declared`` maps all of them to a domain of the
    user's, unless the tie is certain, as with a boot ID. Contexts that lead to the same cluster get none for that,
    because ``identity.duplicate`` reports them.
    """
    findings = []
    for tie in shared:
        word, impact = _SHARED[tie.kind][:2]
        if tie.kind == "uids":
            continue
        bound = [context for context in tie.contexts if tie.is_certain or _is_bound(context, tie.contexts, declared)]
        if not bound:
            continue
        remediation = (
            "Run the data planes on different machines"
            if tie.is_certain
            else "If they are independent, set the host variable failure_domain to a different value for each"
        )
        findings.append(
            Finding(
                f"failure_domain.{tie.kind[:-1]}",
                bound[-1],
                f"{', '.join(bound)} share the {word} {tie.value!r}, and count as one failure domain",
                impact,
                remediation,
                severity=Severity.WARN,
            )
        )
    return findings


def check_subnets(servers: Mapping[str, str]) -> list[Finding]:
    """Return a note for each subnet (/24, or /64 in IPv6) that has the API servers of several contexts.

    ``servers`` maps each context to its URL. The note is only for information, and does not change any failure domain.
    """
    subnets: dict[str, list[str]] = {}
    for context, server in servers.items():
        subnet = _get_subnet(server)
        if subnet:
            subnets.setdefault(subnet, []).append(context)
    return [
        Finding(
            "failure_domain.subnet",
            names[-1],
            f"the API servers of {', '.join(names)} are in one subnet ({subnet})",
            "a fault of that network affects all of them",
            "Nothing to do if the clusters are otherwise independent",
            severity=Severity.INFO,
        )
        for subnet, names in subnets.items()
        if len(names) > 1
    ]


def _get_subnet(server: str) -> str:
    """Return the /24 or /64 network of the address in a URL, or "" if the URL has a DNS name."""
    try:
        address = ipaddress.ip_address(urlsplit(server).hostname or "")
    except ValueError:
        return ""
    return str(ipaddress.ip_network(f"{address}/{24 if address.version == 4 else 64}", strict=False))
