# Private to this collection.
"""Observe the clusters for a while, and decide whether they are dead.

This takes samples from many vantages, gives a verdict on each context, and calculates the quorum of each database.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from .._contexts import Contexts
from .._engines import get_engine
from .._kube.errors import ModuleError
from .._kubeblocks.clusters import Databases
from .._kubeblocks.rules.members import MemberView
from .._kubeblocks.rules.quorum import QuorumMember, QuorumState, add_coordinator, assume_lost, calculate_quorum
from .._module import Module
from .._report import format_table
from .._spec.failover import HealthSpec
from .control_plane_probe import ControlPlaneProbe, start_control_plane_probe
from .rules import verdict as rules
from .rules.member_probe import merge_member_views
from .sample import HealthSample, HealthSampler, get_sample_timeout

_MAX_REPEATS = 3  # further samples if a member has only just stopped working
_HEADER = ("CONTEXT", "VERDICT", "FOR", "REASON")


@dataclass(frozen=True)
class HealthReport:
    """Hold the outcome of a health check: its samples, its verdicts, and the members of each database."""

    samples: Sequence[HealthSample]
    verdicts: Mapping[str, rules.Verdict]  # one for each data plane
    members: Mapping[str, Sequence[QuorumMember]]  # database → its member list, empty if no member returned that list
    failure_domains: Mapping[str, str]  # context → its declared failure domain
    no_pod_reason: str  # why no Pod of the control plane was queried, or "" if there was such a Pod
    completed_at: float  # in seconds of the monotonic clock

    @property
    def databases(self) -> Databases:
        """Return the databases as they were known in the last sample."""
        return self.samples[-1]["databases"]

    @property
    def marked(self) -> list[str]:
        """Return the contexts that were disabled in the operator at the last sample.

        The list is empty if the control plane did not respond in that sample.
        """
        return self.samples[-1]["marked"]

    @property
    def has_control_plane_view(self) -> bool:
        """Return whether a Pod of the control plane answered in at least one sample."""
        return any(sample["has_control_plane_view"] for sample in self.samples)

    @property
    def unreachable(self) -> list[str]:
        """Return the contexts whose API server is down according to their verdict, ``API_DOWN`` or ``DEAD``."""
        return [
            name
            for name, verdict in self.verdicts.items()
            if verdict.verdict in (rules.Health.API_DOWN, rules.Health.DEAD)
        ]

    @property
    def unreachable_from_host(self) -> list[str]:
        """Return the contexts whose API server did not respond to this host in the last sample."""
        return [name for name, view in self.samples[-1]["views"][rules.HOST].items() if not view["api"]]

    @property
    def not_responding(self) -> list[str]:
        """Return the data planes whose API server responded to no vantage in the last sample."""
        views = self.samples[-1]["views"].values()
        responding = {name for view in views for name, answers in view.items() if answers["api"]}
        return [name for name in self.verdicts if name not in responding]

    def assume_dead(self, dead: Sequence[str]) -> HealthReport:
        """Return a copy of the report in which these contexts are DEAD and their members are lost, for a simulation."""
        assumed = rules.Verdict(rules.Health.DEAD, "it is assumed to be dead")
        verdicts = {context: assumed if context in dead else verdict for context, verdict in self.verdicts.items()}
        members = {key: [assume_lost(member, dead) for member in listed] for key, listed in self.members.items()}
        return replace(self, verdicts=verdicts, members=members)

    def quorum_without(self, key: str, lost: Sequence[str]) -> QuorumState | None:
        """Return the quorum that the database ``key`` would have without its members in the contexts ``lost``.

        If the database has a coordinator, the weaker of the two quorums counts. Returns None if no member of the
        database, or no member of its coordinator, returned the member list.
        """
        if not self.members.get(key):
            return None
        database = next(each for each in self.databases.supported if each.key == key)
        engine = get_engine(database.definition)
        own = calculate_quorum(self.members[key], lost, self.failure_domains)
        cluster = (self.databases.clusters or {}).get(f"{database.namespace}/{database.name}")
        coordinator = engine.get_coordinator(cluster) if cluster else ""
        if not coordinator:
            return own
        other = self.quorum_without(coordinator, lost)
        return add_coordinator(own, coordinator, other) if other else None


def require_long_observation(spec: HealthSpec) -> None:
    """Raise ModuleError if the option ``window`` is below 10 seconds, or the option ``samples`` is below 3."""
    problem = rules.find_short_observation(spec.window, spec.samples)
    if problem:
        raise ModuleError(
            f"cannot check whether clusters are dead: {problem}. A short disturbance of the network would look like a "
            "dead cluster. Increase window (failover_window) and samples (failover_samples)."
        )


def observe_health(module: Module[HealthSpec]) -> HealthReport:
    """Take samples from every vantage for a whole window, and return a report with a verdict on each data plane.

    That takes about ``window`` seconds, and about twice as long if a verdict changes on the way. Unless check mode or
    the option ``in_cluster`` forbids it, a temporary Pod is created in the control plane.
    """
    sampler = HealthSampler.of(module.spec)
    databases = sampler.read_databases()
    sampler.use_recorded_servers()
    # The Pod must live as long as all samples may take. If a verdict changes on the way, there are twice as many.
    seconds = 2 * module.spec.samples * (_get_pause(module.spec) + get_sample_timeout(databases, sampler.contexts))
    with start_control_plane_probe(module, sampler.contexts, seconds) as probe:
        samples, verdicts = _take_samples(module, sampler, databases, probe)
    last = samples[-1]
    members = {
        database.key: merge_member_views(last["members"].get(database.key, {}), database)
        for database in last["databases"].supported
    }
    domains = sampler.contexts.failure_domains
    return HealthReport(samples, verdicts, members, domains, probe.unavailable, time.monotonic())


def _take_samples(
    module: Module[HealthSpec], sampler: HealthSampler, databases: Databases, probe: ControlPlaneProbe
) -> tuple[list[HealthSample], dict[str, rules.Verdict]]:
    """Take samples at regular intervals until there are enough, and return them with the last verdicts.

    The verdicts are keyed by data plane. This takes one or two times ``window`` seconds, as ``is_complete`` decides.
    Up to three samples follow if ``has_new_absence`` doubts the last one. Each change of a verdict is displayed.
    """
    spec = module.spec
    samples = list[HealthSample]()
    shown = dict[str, rules.Health]()
    # The window starts here: if it started earlier, a slow first sample would make it too short.
    began = time.monotonic()
    pause = _get_pause(spec)
    seconds = 0.0
    repeats = 0
    while True:
        samples.append(sampler.sample(seconds, samples[-1]["databases"] if samples else databases, probe))
        verdicts = _get_verdicts(sampler.contexts, spec, samples)
        current = {context: verdict.verdict for context, verdict in verdicts.items()}
        if current != shown:
            text = ", ".join(f"{context} {verdict}" for context, verdict in current.items())
            module.display(f"health: {text}, {seconds:.0f} s")
            shown = current
        if is_complete(verdicts.values(), len(samples), seconds, spec.window, spec.samples):
            if repeats == _MAX_REPEATS or not has_new_absence([each["members"] for each in samples]):
                return samples, verdicts
            repeats += 1
        time.sleep(max(0.0, began + pause * len(samples) - time.monotonic()))
        seconds = round(time.monotonic() - began, 1)


def _get_pause(spec: HealthSpec) -> float:
    """Return the seconds between the starts of two samples, so that the samples fill the window.

    That is ``window / (samples - 1)``, or the whole window for a single sample.
    """
    window: float = spec.window
    gaps: int = max(1, spec.samples - 1)
    return window / gaps


def is_stable(verdict: rules.Verdict, window: float, min_samples: int) -> bool:
    """Return whether a verdict has lasted for at least ``window`` seconds and ``min_samples`` samples."""
    return verdict.seconds >= window and verdict.samples >= min_samples


def is_complete(
    verdicts: Collection[rules.Verdict], samples: int, seconds: float, window: float, min_samples: int
) -> bool:
    """Return whether a health check has taken enough samples, over enough seconds, to end.

    ``samples`` and ``seconds`` say how much has been observed so far. They must reach ``min_samples`` and ``window`` if
    every verdict has lasted that long, and otherwise twice as much, as after a failure during the check.
    """
    windows = 1 if all(is_stable(verdict, window, min_samples) for verdict in verdicts) else 2
    return seconds >= windows * window and samples >= windows * min_samples


def has_new_absence(history: Sequence[Mapping[str, Mapping[str, MemberView]]]) -> bool:
    """Return whether a member does not work in the last sample, although it did in one of the three before.

    The quorums are calculated from the last sample alone, so one late answer would otherwise count as a broken member.
    ``history`` has the ``members`` of each sample, with the latest last.
    """
    working = [
        {(key, pod) for key, views in members.items() for pod, view in views.items() if view["reads"]}
        for members in history[-1 - _MAX_REPEATS :]
    ]
    return any(earlier - working[-1] for earlier in working)


def _get_verdicts(contexts: Contexts, spec: HealthSpec, samples: list[HealthSample]) -> dict[str, rules.Verdict]:
    """Return the verdict on each data plane, from the samples that were taken so far."""
    databases = samples[-1]["databases"]
    problems = samples[-1]["problems"]
    verdicts = {
        context: rules.determine_verdict(
            context,
            samples,
            list(contexts),
            control=contexts.control,
            has_members=any(each.is_observable_in(context) for each in databases.supported),
            window=spec.window,
            min_samples=spec.samples,
        )
        for context in contexts.data
    }
    return {context: _explain_unknown(verdict, problems.get(context, "")) for context, verdict in verdicts.items()}


def _explain_unknown(verdict: rules.Verdict, problem: str) -> rules.Verdict:
    """Add to the message of an UNKNOWN verdict what prevented this host from checking the context.

    An expired credential is such a ``problem``. Other verdicts are returned unchanged.
    """
    if verdict.verdict != rules.Health.UNKNOWN or not problem:
        return verdict
    return replace(verdict, message=f"{verdict.message}. From this host: {problem}")


def format_verdicts(verdicts: Mapping[str, rules.Verdict]) -> list[str]:
    """Return the lines of a table with each context, its verdict, how long that has lasted, and the reason."""
    rows = [
        (context, verdict.verdict, f"{verdict.seconds:.0f} s", verdict.message) for context, verdict in verdicts.items()
    ]
    return format_table([_HEADER, *rows])
