# Private to this collection.
"""Turn the results of the network tests from inside the clusters into findings.

The tests cover the connections from the control plane to the data planes, and the round trips between data planes. The
functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from statistics import median
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._spec.shared import ContextSpec
from .cluster import check_permissions

# Milliseconds, as set by the etcd addon. etcd's tuning guide recommends a heartbeat of about one round trip, and an
# election timeout of at least ten.
HEARTBEAT = 100
ELECTION = 1000
_TRIPS_IN_ELECTION = 10


def check_vantages(
    contexts: Mapping[str, ContextSpec],
    vantages: Mapping[str, Mapping[str, Any]],
    endpoints: Mapping[str, Mapping[str, str]],
) -> list[Finding]:
    """Turn the results of the network tests that Pods have run inside the clusters into findings.

    ``vantages`` maps each host to its result. The findings report missing permissions (``denied``), a probe without an
    answer (``problem``), data planes that the control plane cannot reach (``reached``), and the slowest and the failed
    connections between data planes (``round_trips``). ``contexts`` is keyed by host too. ``endpoints`` maps the context
    of each data plane to the ``server`` that the operator uses.
    """
    findings = []
    for name, vantage in vantages.items():
        findings += check_permissions(name, vantage.get("denied", []))
        findings += check_probe_problem(name, vantage.get("problem"))
        findings += check_operator_reach(vantage.get("reached", {}), endpoints)
    trips = {
        (contexts[name].context, other): tries
        for name, vantage in vantages.items()
        for other, tries in vantage.get("round_trips", {}).items()
    }
    return findings + check_round_trips(trips)


def check_operator_reach(reached: Mapping[str, str], endpoints: Mapping[str, Mapping[str, str]]) -> list[Finding]:
    """Return a finding for each data plane whose API server a Pod in the control plane could not reach.

    ``reached`` maps the context of each data plane to the Pod's error, or to "" if the Pod has reached it.
    ``endpoints`` maps it to the ``server`` that the message names. The findings are failures.
    """
    return [
        Finding(
            "reach.control_plane",
            context,
            f"a Pod of the control plane cannot reach {endpoints[context]['server']}: {problem}",
            "the operator would stop after its cache-sync timeout, and manage no database in any cluster",
            (
                "Allow the connection, or set kubeblocks_server of this host to an address that Pods of the control "
                "plane can reach"
            ),
        )
        for context, problem in reached.items()
        if problem
    ]


def check_probe_problem(name: str, problem: Mapping[str, str] | None) -> list[Finding]:
    """Return a failure if the image of a probe cannot be pulled, or a warning if its Pod gave no answer.

    ``problem`` has ``kind`` (image or no_answer), ``image`` and ``message``. It is None if the Pod has answered.
    """
    if problem is None:
        return []
    if problem["kind"] == "image":
        return [
            Finding(
                "image.cannot_pull",
                name,
                f"the image {problem['image']} cannot be pulled here ({problem['message']})",
                "the operator and the databases need images from the same registries",
                (
                    "Set kubeblocks_image_registry to a registry that has them, or set kubeblocks_probe_image and "
                    "kubeblocks_bash_image"
                ),
            )
        ]
    return [
        Finding(
            "probe.failed",
            name,
            f"a short-lived Pod gave no answer: {problem['message']}",
            "it is unknown what Pods of this cluster can reach",
            "Check why the Pod did not run, or disable it with preflight_in_cluster: never",
            severity=Severity.WARN,
        )
    ]


def check_round_trips(trips: Mapping[tuple[str, str], Sequence[float]]) -> list[Finding]:
    """Return one note for all pairs of data planes without a connection, and one finding for the slowest pair.

    ``trips`` maps each pair of source and target to the milliseconds of several attempts, or to an empty list if the
    target was not reached. Each of the two findings is left out if there is no such pair. The slowest median gives a
    note up to 100 ms, a failure from 500 ms on, and a warning in between.
    """
    findings = []
    unreachable = sorted(f"{source} to {target}" for (source, target), tries in trips.items() if not tries)
    if unreachable:
        findings.append(
            Finding(
                "round_trip.unknown",
                "data planes",
                f"Pods cannot reach the API server of the other cluster: {', '.join(unreachable)}",
                "the round-trip time between these clusters is unknown, and etcd's timeouts depend on it",
                "Nothing to do if only the API servers are blocked for Pods",
                severity=Severity.INFO,
            )
        )
    answered = {pair: list(tries) for pair, tries in trips.items() if tries}
    return findings + ([_check_slowest(answered)] if answered else [])


def _check_slowest(trips: Mapping[tuple[str, str], Sequence[float]]) -> Finding:
    """Rate the slowest median round trip against etcd's heartbeat and election timeout, and return a finding.

    The finding is a note up to 100 ms, a failure from 500 ms on, and a warning in between. ``trips`` maps each pair of
    source and target to milliseconds, and neither it nor one of its lists may be empty.
    """
    medians = {pair: median(tries) for pair, tries in trips.items()}
    pair = max(medians, key=lambda pair: medians[pair])
    longest = max(max(tries) for tries in trips.values())
    context = "data planes"
    message = (
        f"the slowest median round trip is {medians[pair]:.1f} ms, from {pair[0]} to {pair[1]} (longest single round "
        f"trip: {longest:.1f} ms)"
    )
    if medians[pair] <= HEARTBEAT:
        impact = (
            f"etcd's heartbeat of {HEARTBEAT} ms and election timeout of {ELECTION} ms are suitable for up to "
            f"{HEARTBEAT} ms"
        )
        return Finding("round_trip.measured", context, message, impact, "Nothing to do", severity=Severity.INFO)
    heartbeat = round(medians[pair] / 10 + 0.5) * 10
    election = max(_TRIPS_IN_ELECTION * heartbeat, ELECTION)
    remediation = (
        f"Use data planes that are closer to each other, or set etcd's heartbeat to {heartbeat} ms and its "
        f"election timeout to {election} ms"
    )
    # A follower starts an election if it hears nothing for a whole election timeout.
    is_unusable = 2 * medians[pair] >= ELECTION
    impact = (
        f"with an election timeout of {ELECTION} ms no leader stays elected"
        if is_unusable
        else f"etcd's heartbeat is {HEARTBEAT} ms, so leaders change needlessly and every write is slow"
    )
    return Finding(
        "round_trip.slow",
        context,
        message,
        impact,
        remediation,
        severity=Severity.FAIL if is_unusable else Severity.WARN,
    )


def is_needed(mode: str, desired: str, current: str) -> bool:
    """Return whether preflight should test the network from inside the clusters.

    ``mode`` is always, never or when_changed. With when_changed, the test runs if the ``desired`` kubeconfig of the
    operator differs from the ``current`` one in its Secret, which is "" if there is none.
    """
    return mode == "always" or (mode == "when_changed" and desired != current)
