# Private to this collection.
"""Turn all that ``status`` shows into data for its table, its page and its JSON.

docs/reference/metrics.md describes the keys. None stands for what is unknown. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations, permutations
from typing import Any

from ..._kubeblocks.rules.members import MemberSample
from ..._report import DAY, format_size, format_table, shorten
from .findings import (
    ContextState,
    DatabaseStatus,
    States,
    describe_member,
    describe_quorum,
    get_control_plane,
    is_leader,
)

Entry = dict[str, Any]
_HEADER = ("CONTEXT", "OPERATOR", "MEMBER", "STATE", "SIZE", "FREE")
_COLUMNS = 100


def add_warnings(overview: Mapping[str, Any], findings: Sequence[Entry]) -> Entry:
    """Return a copy of the overview with these findings, in the form of ``Finding.as_dict``, as further warnings.

    If there is a finding, the overall verdict ``well`` becomes ``warning``.
    """
    verdict = "warning" if findings and overview["verdict"] == "well" else overview["verdict"]
    return {**overview, "verdict": verdict, "warnings": [*overview["warnings"], *findings]}


def list_clusters(states: States, statuses: Sequence[DatabaseStatus]) -> list[Entry]:
    """Return an entry of the overview for each cluster.

    Its keys are ``name``, ``plane``, ``responds``, ``members``, and ``operator``, which says how the operator treats
    the cluster.
    """
    control = get_control_plane(states)
    return [
        {
            "name": context,
            "plane": state["plane"],
            "responds": not state["error"],
            "operator": _describe_operator(context, state, control),
            "members": [member for status in statuses for member in _list_members(status, context, state)],
        }
        for context, state in states.items()
    ]


def _describe_operator(context: str, state: ContextState, control: ContextState) -> str:
    """Return in one or two words the state of the operator, or how the operator treats a data plane.

    The result is ``ready`` or ``not ready`` for the control plane, and ``marked``, ``in use`` or ``not in use`` for a
    data plane. It is ``unknown`` for all contexts if the control plane does not respond.
    """
    if not control:
        return "unknown"
    if state["plane"] == "control":
        return "ready" if state["operator_ready"] else "not ready"
    if context in control["marked_contexts"]:
        return "marked"
    return "in use" if context in control["operator_contexts"] else "not in use"


def _list_members(status: DatabaseStatus, context: str, state: ContextState) -> Iterator[Entry]:
    """Yield an entry of the overview for each member of a database in one context.

    The keys are ``database``, ``name``, ``state`` (in words), ``is_leader``, ``is_healthy``, ``size`` and ``free``. The
    last two are bytes, and the last three are None if they are unknown. Members without a Pod are included, and so are
    members that cannot be asked.
    """
    samples = {each["pod"]: each for each in status.samples if each["context"] == context}
    expected = status.database.members_in(context) if state["plane"] == "data" else []
    for pod in dict.fromkeys([*samples, *expected]):
        member = {"database": status.name, "name": pod, "is_leader": False, "size": None, "free": None}
        if sample := samples.get(pod):
            member |= {key: sample.get(key) for key in ("size", "free")}
            is_healthy = None if sample.get("is_unknown") else sample["linearizable"]
            known = {"is_healthy": is_healthy, "is_leader": is_leader(sample)}
            yield member | known | {"state": shorten(describe_member(sample))}
        elif state["error"]:
            yield member | {"is_healthy": None, "state": "unknown"}
        else:
            yield member | {"is_healthy": False, "state": "has no Pod"}


def list_links(states: States, statuses: Sequence[DatabaseStatus]) -> list[Entry]:
    """Return an entry for the connection between each two data planes that share a database.

    ``between`` has the two contexts. ``works`` says whether any members hear each other across the connection, and is
    None if that is unknown.
    """
    answers: dict[frozenset[str], set[bool]] = {}
    for status in statuses:
        contexts = {each["pod"]: each["context"] for each in status.samples}
        contexts |= {pod: status.database.get_context(pod) for pod in status.database.pods}
        samples = {each["pod"]: each for each in status.samples if not each["error"]}
        for pod, other in permutations(contexts, 2):
            known = answers.setdefault(frozenset([contexts[pod], contexts[other]]), set())
            if pod in samples and (answer := _hears(samples[pod], other, samples.get(other))) is not None:
                known.add(answer)
    pairs = [pair for pair in combinations(states, 2) if frozenset(pair) in answers]
    return [{"between": [*pair], "works": max(answers[frozenset(pair)], default=None)} for pair in pairs]


def _hears(sample: MemberSample, pod: str, other: MemberSample | None) -> bool | None:
    """Return whether the member of ``sample`` hears the member ``pod``, or None if that is unknown.

    A guard reports which members it hears. Any other member can only read if it reaches its leader, so a read shows
    that it hears the leader. ``other`` is the sample of ``pod``, if there is one.
    """
    if "heard" in sample:
        return pod in sample["heard"]
    return True if sample["linearizable"] and other and is_leader(other) else None


def list_databases(
    statuses: Sequence[DatabaseStatus], domains: Mapping[str, str], backups: Mapping[str, str], now: float
) -> list[Entry]:
    """Return an entry of the overview for each database.

    Its keys are ``name``, ``engine``, ``phase``, ``summary`` (which failures it would survive), ``can_write``,
    ``has_spare``, ``backups`` and ``certificate_days`` (until the first certificate expires). What is unknown is None,
    except that ``has_spare`` is False then.

    ``domains`` maps contexts to their failure domains. ``backups`` has a line for each database whose backups are
    known. ``now`` is in seconds since the epoch.
    """
    by_key = {each.database.key: each for each in statuses}
    entries = []
    for each in statuses:
        is_known = bool(each.samples or each.database.replicas)
        summary, has_spare = describe_quorum(each, by_key.get(each.coordinator), domains) if is_known else (None, False)
        entry: Entry = {"name": each.name, "engine": each.engine.name, "phase": each.phase or None, "summary": summary}
        entry |= {"can_write": each.can_write if each.samples and not each.is_unknown else None, "has_spare": has_spare}
        days = round((each.first_expiry - now) / DAY, 1) if each.first_expiry else None
        entries.append(entry | {"backups": backups.get(each.name), "certificate_days": days})
    return entries


def summarize_databases(databases: Sequence[Entry]) -> list[str]:
    """Return a line for each database that says which failures it would survive.

    ``databases`` is the result of ``list_databases``, and entries without a ``summary`` are left out. The databases
    that are not known to be able to write come first.
    """
    ordered = sorted(databases, key=lambda each: bool(each["can_write"]))
    return [f"{each['name']}: {each['summary']}" for each in ordered if each["summary"]]


def format_status(clusters: Sequence[Entry], databases: Sequence[Entry]) -> list[str]:
    """Return the lines of the status table, with a row for each member and for each Cluster in the control plane.

    The first line is the header. A cluster that does not respond, and a data plane without members, get one row each.
    ``clusters`` and ``databases`` are the results of ``list_clusters`` and ``list_databases``.
    """
    rows: list[Sequence[str]] = [_HEADER]
    for cluster in clusters:
        if not cluster["responds"]:
            cells = [("-", "does not respond", "-", "-")]
        elif cluster["plane"] == "control":
            cells = [(each["name"], f"Cluster {each['phase']}", "-", "-") for each in databases]
        else:
            cells = [*map(_format_member, cluster["members"])] or [("-", "-", "-", "-")]
        rows += [(cluster["name"], cluster["operator"], *each) for each in cells]
    return format_table(rows, _COLUMNS)


def _format_member(member: Entry) -> tuple[str, str, str, str]:
    """Return a member's cells in the status table: its name, its state, its size and its free space."""
    size, free = ("-" if member[key] is None else format_size(member[key]) for key in ("size", "free"))
    return member["name"], member["state"], size, free


def format_backups(backups: Mapping[str, str]) -> list[str]:
    """Return the lines about backups for the status table. Databases of which the same is said share a line.

    ``backups`` maps each database to a text. A line has the form ``NAME, NAME: TEXT``.
    """
    databases: dict[str, list[str]] = {}
    for name, text in backups.items():
        databases.setdefault(text, []).append(name)
    return [f"{', '.join(names)}: {text}" for text, names in databases.items()]
