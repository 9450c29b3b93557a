# Private to this collection.
"""Take one sample of the health of all clusters, from all vantages at once.

The vantages are this host, a Pod of the control plane, and the Pods of the members.
"""

from __future__ import annotations

import math
import random
import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from .._contexts import Contexts
from .._engines import (
    get_engine,
    guess_databases,
    list_databases,
)
from .._kube.client import Client
from .._kube.cluster_info import note_response
from .._kube.errors import ApiError, ModuleError
from .._kube.parallel import query_all
from .._kubeblocks.clusters import Databases
from .._kubeblocks.context_record import read_record
from .._kubeblocks.operator import read_disabled_contexts
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberView, can_be_asked
from .._spec.failover import HealthSpec
from .control_plane_probe import ControlPlaneProbe
from .rules.member_probe import get_context_views
from .rules.verdict import HOST, Reachability, Sample

MemberResult = tuple[Database, str, MemberView]  # database, Pod, what it observed
SAMPLE_TIMEOUT = 6.0  # seconds for one sample: a request, and a script whose parts take up to two seconds each
_INCLUDED_REQUEST_SECONDS = 3.0  # the part of SAMPLE_TIMEOUT that is meant for the request
_MAX_CONCURRENT = 16  # members of one cluster that are queried at once
_SECONDS_PER_ROUND = 3.0  # additional seconds for each further round
_MADE_BY_KUBEBLOCKS = "app.kubernetes.io/managed-by=kubeblocks"


class HealthSample(Sample):
    """Hold all that one sample has found out about the clusters and the members of their databases."""

    members: dict[str, dict[str, MemberView]]  # database → member → what that member observed
    databases: Databases
    has_control_plane_view: bool  # whether a Pod of the control plane was queried
    marked: list[str]  # the contexts that are disabled in the operator
    problems: dict[str, str]  # context → why its result is missing or incomplete


def get_sample_timeout(databases: Databases, contexts: Contexts) -> float:
    """Return the seconds that one health sample of all clusters may take.

    That is 6 seconds, plus what ``request_timeout`` has above 3. The cluster with the most members adds 3 seconds for
    each further round of 16 members.
    """
    members = [sum(len(each.members_in(context)) for each in databases.supported) for context in contexts]
    rounds = math.ceil(max([1, *members]) / _MAX_CONCURRENT)
    return _get_round_timeout(contexts) + _SECONDS_PER_ROUND * (rounds - 1)


def _get_round_timeout(contexts: Contexts) -> float:
    """Return the seconds for one round of queries to members: 6, plus what ``request_timeout`` has above 3."""
    return SAMPLE_TIMEOUT + max(0.0, contexts.timeout - _INCLUDED_REQUEST_SECONDS)


def _get_command_timeout(contexts: Contexts) -> float:
    """Return the seconds that a command in a Pod may take: 5, plus what ``request_timeout`` has above 3.

    That leaves one second of a round of queries for other requests.
    """
    return _get_round_timeout(contexts) - 1


@dataclass(frozen=True)
class HealthSampler:
    """Take health samples of a set of contexts, by querying their API servers and their members."""

    contexts: Contexts
    spec: HealthSpec
    clients: Mapping[str, Client]  # only for the contexts that exist in their kubeconfig
    checks_api_servers: bool = True  # whether members also try to reach the API servers, which only a verdict needs

    @classmethod
    def of(cls, spec: HealthSpec) -> HealthSampler:
        """Return a sampler for the contexts in the options of a module."""
        contexts = Contexts(spec)
        return cls(contexts, spec, contexts.clients())

    def read_databases(self) -> Databases:
        """Return the databases of the control plane, or those that the user has named if it does not respond.

        A named database is then listed once for each engine, because its engine is unknown, and ``clusters`` of the
        result is None.
        """
        try:
            return list_databases(self.clients[self.contexts.control])
        except ApiError, KeyError:
            return Databases([guess for each in self.spec.databases for guess in guess_databases(each).values()])

    def use_recorded_servers(self) -> None:
        """Give each of the sampler's contexts that has no ``server`` its address from the record of contexts.

        Pods query that address, because they may not reach the one that this host uses. Nothing changes if the control
        plane does not respond.
        """
        with suppress(ApiError, KeyError):  # without a control plane there is no record
            client = self.clients[self.contexts.control]
            self.contexts.use_recorded_servers(read_record(client, self.spec.operator_namespace) or {})

    def sample(self, at: float, previous: Databases, probe: ControlPlaneProbe) -> HealthSample:
        """Query all API servers and the members behind them at once, and return what each vantage reaches.

        ``at`` is the number of seconds since the first sample. ``previous`` has the databases as they were last known,
        whose members are queried. ``probe`` is the Pod in the control plane. A context that fails or is too slow raises
        no error, and is named in the ``problems`` of the sample.
        """
        control = self.contexts.control
        seconds = get_sample_timeout(previous, self.contexts)
        deadline = time.monotonic() + seconds
        direct: dict[str, dict[str, Any]] = {}  # results of the API servers, even if the Pods behind them are too slow
        # API servers that respond, also if they do not accept the credential, or take long for other requests.
        responding: set[str] = set()

        def query(context: str) -> Any:
            if context not in self.clients:
                raise ModuleError("the kubeconfig does not have this context, or cannot be read")
            client = self.clients[context]
            note_response(client, context, responding)
            return query_members(context)

        def query_members(context: str) -> Any:
            if context == control:
                direct[context] = self._read_control_plane()
                return probe.query(_get_command_timeout(self.contexts))
            pods = self._list_member_pods(context, previous)
            views: list[MemberResult] = []
            direct[context] = {"views": views, "queried": len(pods)}
            return self._query_members(context, pods, views, deadline)

        answers, failures = query_all(self.contexts, query, seconds)
        answered = dict(direct)
        databases = answered.get(control, {}).get("databases") or previous
        views: dict[str, Any] = {
            HOST: {context: {"api": context in {*answered, *responding}, "data": None} for context in self.contexts}
        }
        inside_view = answers.get(control)
        if inside_view:
            views[control] = {context: {"api": seen, "data": None} for context, seen in inside_view.items()}
        # Members that responded in time count, even if others did not.
        results = {context: list(answer["views"]) for context, answer in answered.items() if answer.get("views")}
        for context, of_context in results.items():
            views[context] = _merge_views([get_context_views(view, database) for database, _pod, view in of_context])
        return {
            "at": at,
            "views": views,
            "members": _group_by_database(databases, results),
            "databases": databases,
            "has_control_plane_view": bool(inside_view),
            "marked": answered.get(control, {}).get("marked", []),
            "problems": {
                context: _explain_error(problem, answered.get(context)) for context, problem in failures.items()
            },
        }

    def _read_control_plane(self) -> dict[str, Any]:
        """Return the ``databases`` of the control plane, and as ``marked`` the contexts that the operator disables."""
        client = self.clients[self.contexts.control]
        marked = read_disabled_contexts(client, self.spec.operator_namespace, self.spec.operator_release)
        return {"databases": list_databases(client), "marked": marked}

    def _list_member_pods(self, context: str, databases: Databases) -> list[tuple[Database, str]]:
        """Return the database and the Pod name of each running member in a context, in the order for querying them.

        A member that was evicted may still work, and is included. Databases without an engine in this collection are
        skipped. One member of each database comes first. Otherwise the order is random, so that the members that are
        queried too late differ from sample to sample.
        """
        local = [each for each in databases.supported if each.members_in(context) or not each.placement]
        running = [
            (database, str(pod["metadata"]["name"]))
            for pod in (self._list_pods(context, {each.namespace for each in local}) if local else [])
            for database in local
            if _belongs_to(pod, database) and can_be_asked(pod, get_engine(database.definition).name)
        ]
        return _interleave_databases(random.sample(running, len(running)))

    def _list_pods(self, context: str, namespaces: Collection[str]) -> list[dict[str, Any]]:
        """Return the Pods that KubeBlocks manages in a context, with one request for all namespaces.

        If the credential has no cluster-wide permission, only ``namespaces`` are read, with one request each.
        """
        client = self.clients[context]
        try:
            return client.list("/api/v1/pods", labels=_MADE_BY_KUBEBLOCKS)
        except ApiError as problem:
            if problem.status != 403:
                raise
        paths = [f"/api/v1/namespaces/{namespace}/pods" for namespace in sorted(namespaces)]
        return [pod for path in paths for pod in client.list(path, labels=_MADE_BY_KUBEBLOCKS)]

    def _query_members(
        self, context: str, pods: Sequence[tuple[Database, str]], views: list[MemberResult], deadline: float
    ) -> None:
        """Run the engine's probe in the Pods of members in parallel, and append what each observed to ``views``.

        A member is left out if its query fails, or cannot begin before ``deadline`` on the monotonic clock. Raises
        ApiError if queries have failed and none has succeeded.
        """
        client = self.clients[context]
        others = {name: self.contexts[name].server or each.server for name, each in self.clients.items()}
        apis = {name: server for name, server in others.items() if name != context and self.checks_api_servers}
        timeout = _get_command_timeout(self.contexts)
        problems = list[ApiError]()

        def query(number: int) -> None:
            database, name = pods[number]
            engine = get_engine(database.definition)
            # All Pods of a cluster reach the API servers in the same way, so only the first ones check them.
            command = engine.make_probe(name, apis if number < _MAX_CONCURRENT else {})
            try:
                if time.monotonic() < deadline:
                    text = client.execute(database.namespace, name, engine.name, command, timeout)[1]
                    views.append((database, name, engine.parse_probe(text)))
            except ApiError as problem:
                problems.append(problem)

        with ThreadPoolExecutor(_MAX_CONCURRENT) as pool:
            list(pool.map(query, range(len(pods))))
        if problems and not views:
            raise problems[0]


def _belongs_to(pod: Mapping[str, Any], database: Database) -> bool:
    """Return whether a Pod has the namespace and the labels of a database."""
    labels = pod["metadata"].get("labels") or {}
    return pod["metadata"]["namespace"] == database.namespace and database.labels.items() <= labels.items()


def _interleave_databases(pods: Sequence[tuple[Database, str]]) -> list[tuple[Database, str]]:
    """Sort Pods so that the first Pod of every database comes first, then the second of each, and so on.

    Each entry is a database and the name of a Pod. The result is a new list, which otherwise keeps the order.
    """
    counts: Counter[str] = Counter()
    ranked = []
    for database, name in pods:
        ranked.append((counts[database.key], database, name))
        counts[database.key] += 1
    return [(database, name) for _rank, database, name in sorted(ranked, key=lambda each: each[0])]


def _explain_error(problem: Exception, answer: Mapping[str, Any] | None) -> str:
    """Return a message that says why the result of a context is missing or incomplete.

    ``answer`` has what was read before the error. If it is None, the API server returned nothing, and the message is
    the reason of ``problem``. Otherwise it says that the API server responds, and how many of the ``queried`` members
    gave ``views``, or why none did.
    """
    reason = str(getattr(problem, "reason", problem))
    if answer is None:
        return reason
    if answer.get("views"):
        return (
            f"its API server responds, but only {len(answer['views'])} of {answer['queried']} members responded in time"
        )
    return f"its API server responds, but its members do not: {reason}"


def _group_by_database(
    databases: Databases, results: Mapping[str, Sequence[MemberResult]]
) -> dict[str, dict[str, MemberView]]:
    """Regroup the members' observations from lists by context into a dictionary by database and member.

    Members that did not respond are missing. A database of which no member responded gets an empty entry.
    """
    members: dict[str, dict[str, MemberView]] = {database.key: {} for database in databases.supported}
    for of_context in results.values():
        for database, pod, view in of_context:
            members.setdefault(database.key, {})[pod] = view
    return members


def _merge_views(views: Sequence[Mapping[str, Reachability]]) -> dict[str, Reachability]:
    """Merge what the members of one cluster observed into the view of a single vantage.

    An API server or the members of a context count as reached if at least one member reaches them.
    """
    merged: dict[str, Reachability] = {}
    for view in views:
        for context, entry in view.items():
            merged_entry = merged.setdefault(context, {"api": None, "data": None})
            merged_entry["api"] = _merge_answers(merged_entry["api"], entry["api"])
            merged_entry["data"] = _merge_answers(merged_entry["data"], entry["data"])
    return merged


def _merge_answers(first: bool | None, second: bool | None) -> bool | None:
    """Return True if one of two checks succeeded, None if neither was made, and otherwise False."""
    return second if first is None else bool(first or second)
