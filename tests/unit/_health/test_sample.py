"""Test the timeout of a sample, and the order in which members are queried."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.control_plane_probe import (
    ControlPlaneProbe,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import HOST
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.sample import (
    SAMPLE_TIMEOUT,
    HealthSampler,
    _explain_error,
    _interleave_databases,
    get_sample_timeout,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import HealthSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.specs import to_spec

DATA_PLANES = ["k8s-1", "k8s-2", "k8s-3"]


def make_contexts(request_timeout: float) -> Contexts:
    """Return the ``Contexts`` of three data planes, with this timeout for requests in seconds."""
    entries = [{"context": name, "plane": "data"} for name in DATA_PLANES]
    return Contexts(to_spec(SharedSpec, {"contexts": entries, "request_timeout": request_timeout}))


@pytest.mark.parametrize(("count", "additional"), [(0, 0), (1, 0), (16, 0), (17, 3), (32, 3), (33, 6), (60, 9)])
def test_timeout_grows_with_the_databases(count: int, additional: int) -> None:
    databases = Databases([Database("db", f"d{number}", "etcd", DATA_PLANES, 3) for number in range(count)])
    assert get_sample_timeout(databases, make_contexts(3)) == SAMPLE_TIMEOUT + additional


@pytest.mark.parametrize(("request_timeout", "expected"), [(1, 6), (3, 6), (4, 7), (20, 23)])
def test_timeout_grows_with_the_request_timeout(request_timeout: float, expected: float) -> None:
    assert get_sample_timeout(Databases([]), make_contexts(request_timeout)) == expected


def test_one_member_of_each_database_is_queried_first() -> None:
    one, two = (Database("db", name, "etcd", ["k8s-1"], 3) for name in ("one", "two"))
    pods = [(one, "one-etcd-2"), (one, "one-etcd-0"), (one, "one-etcd-1"), (two, "two-etcd-1"), (two, "two-etcd-0")]
    assert [name for _database, name in _interleave_databases(pods)] == [
        *("one-etcd-2", "two-etcd-1"),
        *("one-etcd-0", "two-etcd-0"),
        "one-etcd-1",
    ]


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (None, "timeout"),
        ({"views": [], "queried": 3}, "its API server responds, but its members do not: timeout"),
        ({"views": [1, 2], "queried": 3}, "its API server responds, but only 2 of 3 members responded in time"),
    ],
)
def test_errors_say_what_responded(answer: dict[str, object] | None, expected: str) -> None:
    assert _explain_error(ModuleError("timeout"), answer) == expected


class SlowClient:
    """Simulate the client of an API server that responds, but takes too long to list Pods."""

    context, has_credential, server = "k8s-1", True, "https://k8s-1"

    def get(self, _path: str, **_options: bool) -> dict[str, Any]:
        """Return an object that serves both as the version of the API server and as a namespace with a UID."""
        return {"gitVersion": "v1", "metadata": {"uid": "a"}}

    def list(self, _path: str, **_options: str) -> list[dict[str, Any]]:
        """Raise the ApiError of a request that has timed out."""
        raise ApiError(self.context, "list", "Pods", "Read timed out")


def test_api_server_that_is_slow_for_large_lists_responds() -> None:
    clients: Any = {"k8s-1": SlowClient()}
    contexts = Contexts(
        to_spec(SharedSpec, {"contexts": [{"context": "k8s-1", "plane": "data"}], "request_timeout": 3})
    )
    databases = Databases([Database("db", "one", "etcd", ["k8s-1"], 1, definition="etcd-3")])
    sample = HealthSampler(contexts, to_spec(HealthSpec, {}), clients).sample(0, databases, ControlPlaneProbe("none"))
    assert sample["views"][HOST]["k8s-1"]["api"] is True
    assert "Read timed out" in sample["problems"]["k8s-1"]


def test_pods_query_the_recorded_addresses() -> None:
    """Check that the recorded address of an API server is used unless the inventory has one.

    The inventory has an address for k8s-1, and k8s-3 was never recorded.
    """
    entries = [{"context": name, "plane": "data"} for name in DATA_PLANES]
    contexts = Contexts(
        to_spec(
            SharedSpec,
            {"contexts": [{**entries[0], "server": "https://inventory"}, *entries[1:]], "request_timeout": 3},
        )
    )
    contexts.use_recorded_servers({name: {"server": f"https://{name}"} for name in ("control", "k8s-1", "k8s-2")})
    assert [contexts[name].server for name in contexts] == ["https://inventory", "https://k8s-2", None]
