"""Test the texts of errors and of API paths, parallel queries, and the advice for errors of the client."""

import json
import threading
import time
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import (
    ApiError,
    ModuleError,
    describe_path,
    describe_resource,
    suggest_certificate_fix,
    suggest_fix,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import (
    ClientConfig,
    describe_unusable_version,
    list_contexts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all

# Message → error.
MESSAGES = {
    "k8s-2: cannot create secrets kb-system: forbidden (HTTP 403). Grant it.": ApiError(
        "k8s-2", "create", "secrets kb-system", "forbidden", hint="Grant it.", status=403
    ),
    "k8s-2: cannot get version: no answer in time.": ApiError("k8s-2", "get", "version", "no answer in time"),
    "k8s-2: cannot get version: it is broken (HTTP 500).": ApiError(
        "k8s-2", "get", "version", "it is broken.", status=500
    ),
}

# Path → its description, the resource of the permission.
PATHS = {
    "/version": ("version", "/version"),
    "/": ("/", "/"),
    "/api/v1/namespaces": ("namespaces", "namespaces"),
    "/api/v1/namespaces/kube-system": ("namespaces kube-system", "namespaces"),
    "/api/v1/nodes": ("nodes", "nodes"),
    "/api/v1/namespaces/etcd/pods": ("pods etcd", "pods in namespace etcd"),
    "/api/v1/namespaces/kb-system/secrets/one": ("secrets kb-system/one", "secrets in namespace kb-system"),
    "/apis/storage.k8s.io/v1/storageclasses": ("storageclasses", "storageclasses.storage.k8s.io"),
    "/apis/rbac.authorization.k8s.io/v1/clusterroles/one": (
        "clusterroles one",
        "clusterroles.rbac.authorization.k8s.io",
    ),
    "/apis/apps.kubeblocks.io/v1/namespaces/etcd/clusters/one": (
        "clusters etcd/one",
        "clusters.apps.kubeblocks.io in namespace etcd",
    ),
    "/apis/apps.kubeblocks.io/v1/namespaces/etcd/clusters": (
        "clusters etcd",
        "clusters.apps.kubeblocks.io in namespace etcd",
    ),
}


@pytest.mark.parametrize("message", MESSAGES)
def test_messages_of_errors(message: str) -> None:
    assert str(MESSAGES[message]) == MESSAGES[message].format_message() == message


@pytest.mark.parametrize("path", PATHS)
def test_descriptions_of_paths(path: str) -> None:
    assert (describe_path(path), describe_resource(path)) == PATHS[path]


ACCOUNT_PATH = "/api/v1/namespaces/kb-system/serviceaccounts/kubeblocks-operator/token"


def test_descriptions_of_subresources() -> None:
    assert describe_path(ACCOUNT_PATH) == "serviceaccounts kb-system/kubeblocks-operator/token"
    assert describe_path("/api/v1/nodes/one/status") == "nodes one status"


def test_permissions_on_subresources() -> None:
    """Check that the name of a permission includes the subresource.

    Permission on serviceaccounts is not enough to create a token.
    """
    assert describe_resource(ACCOUNT_PATH) == "serviceaccounts/token in namespace kb-system"
    assert describe_resource("/api/v1/nodes/one/status") == "nodes/status"


def test_fixes_of_http_errors() -> None:
    assert suggest_fix(403, "list", "pods in namespace etcd") == (
        "Grant list on pods in namespace etcd to the user of this kubeconfig."
    )
    assert "Renew it in the kubeconfig" in suggest_fix(401, "get", "nodes")
    assert {suggest_fix(status, "get", "nodes") for status in (400, 404, 409, 429, 500, 503)} == {""}


def write_kubeconfig(folder: Path, filename: str, *contexts: str) -> str:
    """Write a kubeconfig with these contexts, whose server is never contacted, and return its path."""
    body = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {"server": "https://192.0.2.1:6443"}} for name in contexts],
        "users": [{"name": name, "user": {}} for name in contexts],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}} for name in contexts],
    }
    (folder / filename).write_text(json.dumps(body))
    return str(folder / filename)


def test_the_contexts_of_a_kubeconfig(tmp_path: Path) -> None:
    one, other = write_kubeconfig(tmp_path, "one", "b", "a"), write_kubeconfig(tmp_path, "other", "c")
    assert list_contexts(one) == ["a", "b"]
    assert list_contexts(f"{one}:{other}") == list_contexts(f"{one}:{other}:{tmp_path / 'none'}") == ["a", "b", "c"]
    assert list_contexts(str(tmp_path / "none")) == []
    assert list_contexts(write_kubeconfig(tmp_path, "empty")) == []


def test_error_of_a_missing_context_lists_the_existing_ones(tmp_path: Path) -> None:
    path = write_kubeconfig(tmp_path, "one", "b", "a")
    with pytest.raises(ApiError) as error:
        Client(ClientConfig("k8s-9", path))
    assert str(error.value) == (
        f"k8s-9: cannot find context 'k8s-9' in kubeconfig {path}: it has a, b. "
        "Add the context, or set kubeblocks_context or kubeblocks_kubeconfig for this host."
    )
    with pytest.raises(ApiError, match=r"none: it has no contexts\. Add"):
        Client(ClientConfig("k8s-9", str(tmp_path / "none")))


def test_error_with_become(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("SUDO_USER", "me")
    with pytest.raises(ApiError, match=r"kubeconfig of root\. To use yours, set become: false\.$"):
        Client(ClientConfig("k8s-9", str(tmp_path / ".kube" / "config")))


# Parallel queries


def test_error_of_an_incomplete_user_hides_its_secrets(tmp_path: Path) -> None:
    """Check that the error about an incomplete user in a kubeconfig does not show that user's secrets.

    The package kubernetes prints the whole entry.
    """
    path = Path(write_kubeconfig(tmp_path, "one", "a"))
    body = json.loads(path.read_text())
    secrets = {"client-secret": "PLANTED-1", "refresh-token": "PLANTED-2"}
    body["users"] = [{"name": "a", "user": {"auth-provider": {"name": "oidc", "config": secrets}}}]
    body["contexts"][0]["context"]["user"] = "a"
    path.write_text(json.dumps(body))
    with pytest.raises(ApiError) as error:
        Client(ClientConfig("a", str(path)))
    assert "Expected key id-token" in str(error.value) and "PLANTED" not in str(error.value)


def test_answers_and_problems_by_key() -> None:
    def query(key: int) -> str:
        if key % 2:
            raise ApiError(str(key), "get", "version", "broken") if key > 2 else ModuleError("no")
        return f"answer {key}"

    answers, problems = query_all(range(6), query, 5)
    assert list(answers.items()) == [(key, f"answer {key}") for key in (0, 2, 4)]
    assert {key: str(problem) for key, problem in problems.items()} == {
        1: "no",
        3: "3: cannot get version: broken.",
        5: "5: cannot get version: broken.",
    }
    assert query_all([], query, 5) == ({}, {})


def test_queries_run_in_parallel() -> None:
    barrier = threading.Barrier(4, timeout=5)
    answers, problems = query_all(range(4), lambda key: (barrier.wait(), key)[1], 10)
    assert (answers, problems) == ({key: key for key in range(4)}, {})


def test_a_slow_query_ends_at_the_deadline() -> None:
    released = threading.Event()
    started = time.monotonic()
    answers, problems = query_all(["slow", "fast"], lambda key: released.wait(60) if key == "slow" else key, 2)
    took = time.monotonic() - started
    released.set()
    assert answers == {"fast": "fast"}
    assert isinstance(problems["slow"], TimeoutError)
    assert str(problems["slow"]) == "timeout after 2 s"
    assert 1.9 < took < 30


def test_problems_have_the_order_of_the_keys() -> None:
    """Check that the problems of parallel queries have the order of their keys, whichever query fails first.

    Otherwise messages would differ between runs.
    """
    b_failed = threading.Event()

    def query(key: str) -> None:
        b_failed.wait(5) if key == "a" else b_failed.set()
        if key == "a":
            time.sleep(0.05)
        raise ModuleError(key)

    assert list(query_all(["a", "b"], query, 10)[1]) == ["a", "b"]


def test_a_cluster_can_return_anything() -> None:
    """Check that an unexpected exception in one query only becomes a problem of that query.

    Code that expects another response from a cluster must not end the run for the other clusters.
    """
    answers, problems = query_all([1, 0], lambda key: 1 // key, 5)
    assert answers == {1: 1}
    assert str(problems[0]).startswith("its answer is invalid (ZeroDivisionError: ")


# Advice for errors of the client


# Reason of OpenSSL → what the advice is about.
CERTIFICATE_REASONS = {
    "certificate verify failed: unable to get local issuer certificate (_ssl.c:1028)": "the CA of this cluster",
    "certificate verify failed: certificate has expired (_ssl.c:1028)": "has not expired",
    "certificate verify failed: IP address mismatch, certificate is not valid for '10.0.0.1'. (_ssl.c:1028)": "server",
    "Connection refused": "",
    "timeout": "",
}


@pytest.mark.parametrize("reason", CERTIFICATE_REASONS)
def test_advice_about_certificates(reason: str) -> None:
    advice = suggest_certificate_fix(reason)
    assert CERTIFICATE_REASONS[reason] in advice
    assert bool(advice) is bool(CERTIFICATE_REASONS[reason])


def test_old_versions_of_the_package_kubernetes() -> None:
    assert {version: describe_unusable_version(version) for version in ("24.2.0", "34.1.0", "36.0.1", "37.0.3")} == {
        "24.2.0": "version 24.2.0 is installed",
        "34.1.0": "version 34.1.0 is installed",
        "36.0.1": "version 36.0.1 is installed",
        "37.0.3": "",
    }
