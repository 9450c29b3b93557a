"""Test the checks of the results from inside the clusters, and how the logs of the probe Pods are parsed."""

from collections.abc import Callable

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import split_server
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import (
    parse_connect_times,
    parse_reach_results,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.in_cluster import (
    check_operator_reach,
    check_probe_problem,
    check_round_trips,
    check_vantages,
    is_needed,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import ContextSpec
from helpers.findings import Summary, make_finding_test
from helpers.specs import to_spec

A, B, C = "k8s-1", "k8s-2", "k8s-3"
ENDPOINTS = {A: {"server": "https://10.0.0.1:6443", "ca": ""}, B: {"server": "https://10.0.0.2:6443", "ca": ""}}
PLANES = "data planes"


def check_trips(*milliseconds: float, unreachable: bool = False) -> Callable[[], list[Finding]]:
    """Return a function that gives the findings about these round trips from k8s-2 to k8s-1.

    The opposite direction is fast. With ``unreachable``, k8s-1 also fails to reach k8s-3.
    """
    return lambda: check_round_trips({(A, B): [1.0, 1.0], (B, A): milliseconds} | ({(A, C): []} if unreachable else {}))


# Name → check, expected findings.
CASES: dict[str, tuple[Callable[[], list[Finding]], Summary]] = {
    "reach: all": (lambda: check_operator_reach({A: "", B: ""}, ENDPOINTS), []),
    "reach: one is unreachable": (
        lambda: check_operator_reach({A: "", B: "i/o timeout"}, ENDPOINTS),
        [("reach.control_plane", B, Severity.FAIL)],
    ),
    "problem: none": (lambda: check_probe_problem(A, None), []),
    "problem: image cannot be pulled": (
        lambda: check_probe_problem(A, {"kind": "image", "image": "x", "message": "?"}),
        [("image.cannot_pull", A, Severity.FAIL)],
    ),
    "problem: Pod is Pending": (
        lambda: check_probe_problem(A, {"kind": "no_answer", "image": "x", "message": "it is Pending"}),
        [("probe.failed", A, Severity.WARN)],
    ),
    "trips: not measured": (lambda: check_round_trips({}), []),
    "trips: fast": (check_trips(2.0), [("round_trip.measured", PLANES, Severity.INFO)]),
    "trips: one pair is unreachable": (
        check_trips(2.0, unreachable=True),
        [("round_trip.unknown", PLANES, Severity.INFO), ("round_trip.measured", PLANES, Severity.INFO)],
    ),
    "trips: equal to a heartbeat": (check_trips(100.0), [("round_trip.measured", PLANES, Severity.INFO)]),
    "trips: more than a heartbeat": (check_trips(101.0), [("round_trip.slow", PLANES, Severity.WARN)]),
    "trips: one of five is slow": (
        check_trips(1.0, 1.0, 1.0, 1.0, 300.0),
        [("round_trip.measured", PLANES, Severity.INFO)],
    ),
    "trips: most are slow": (check_trips(1.0, 150.0, 150.0), [("round_trip.slow", PLANES, Severity.WARN)]),
    "trips: one pair is slow": (check_trips(150.0, 150.0), [("round_trip.slow", PLANES, Severity.WARN)]),
    "trips: half an election timeout": (check_trips(500.0), [("round_trip.slow", PLANES, Severity.FAIL)]),
    "all checks": (
        lambda: check_vantages(
            {
                name: to_spec(ContextSpec, {"context": context})
                for name, context in (("control", "control"), ("one", A), ("two", B))
            },
            {
                "control": {"method": "probe", "reached": {A: "", B: "refused"}},
                "one": {"method": "member", "round_trips": {B: [1.0]}},
                "two": {"method": "not_checked", "reason": "permissions are missing", "denied": ["create jobs.batch"]},
            },
            ENDPOINTS,
        ),
        [
            ("reach.control_plane", B, Severity.FAIL),
            ("access.missing", "two", Severity.FAIL),
            ("round_trip.measured", PLANES, Severity.INFO),
        ],
    ),
}


test_findings = make_finding_test(CASES)


def test_messages() -> None:
    (reach,) = check_operator_reach({B: "dial tcp 10.0.0.2:6443: i/o timeout"}, ENDPOINTS)
    assert reach.message == (
        "a Pod of the control plane cannot reach https://10.0.0.2:6443: dial tcp 10.0.0.2:6443: i/o timeout"
    )
    (slow,) = check_trips(148.0, 151.0, 153.0)()
    assert slow.message == (
        "the slowest median round trip is 151.0 ms, from k8s-2 to k8s-1 (longest single round trip: 153.0 ms)"
    )
    assert "set etcd's heartbeat to 160 ms and its election timeout to 1600 ms" in slow.remediation


# Name → mode, desired and current kubeconfig, whether to run probe Pods.
MODES = {
    "always": ("always", "a", "a", True),
    "never": ("never", "a", "b", False),
    "unchanged": ("when_changed", "a", "a", False),
    "changed": ("when_changed", "a", "b", True),
    "new": ("when_changed", "a", "", True),
}


@pytest.mark.parametrize("name", MODES)
def test_when_probe_pods_run(name: str) -> None:
    mode, desired, current, expected = MODES[name]
    assert is_needed(mode, desired, current) is expected


def test_parse_reach_results() -> None:
    text = "\n".join(
        [
            "k8s-1 0 ",
            "k8s-2 1 error: You must be logged in to the server (Unauthorized) ",
            "k8s-3 1 Unable to connect to the server: dial tcp: i/o timeout ",
            "k8s-4 1 ",
        ]
    )
    assert parse_reach_results(text, ["k8s-1", "k8s-2", "k8s-3", "k8s-4", "k8s-5"]) == {
        "k8s-1": "",
        "k8s-2": "",
        "k8s-3": "Unable to connect to the server: dial tcp: i/o timeout",
        "k8s-4": "kubectl ended with 1",
        "k8s-5": "it was not checked",
    }


def test_parse_connect_times() -> None:
    text = "k8s-1 1500 900\nk8s-2\nunexpected output\n"
    assert parse_connect_times(text, ["k8s-1", "k8s-2", "k8s-3"]) == {"k8s-1": [1.5, 0.9], "k8s-2": [], "k8s-3": []}


def test_host_and_port_of_a_server() -> None:
    assert split_server("https://[fd00::1]:6443/") == ("fd00::1", 6443)
    assert split_server("https://api.example.net") == ("api.example.net", 443)
