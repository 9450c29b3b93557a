"""Test the results of modules and actions, and how secrets are hidden in them."""

import base64
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils import _execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import (
    ClientConfig,
    get_default_kubeconfig,
    make_client_config,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import remember_secrets
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import StatusSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import (
    OneContextSpec,
    SharedSpec,
)
from helpers.specs import to_spec

HIDDEN = "*** hidden ***"
# Assembled here, so that secret scanners do not report them.
BEARER = ".".join(["eyJ" + "hbGciOiJSUzI1" * 2, "eyJ" + "pc3MiOiJrdWJl" * 3, "c2lnbmF0-dXJl_w" * 2])


class WithoutInventory(SharedSpec):
    """Hold the options of a made-up module that needs no contexts."""

    NEEDS_CONTEXTS = False


def make_pem(kind: str) -> str:
    """Return a PEM block of this kind, such as ``PRIVATE KEY``, with made-up content."""
    body = "\n".join([base64.b64encode(bytes(range(48))).decode()] * 3)
    return f"-----BEGIN {kind}-----\n{body}\n-----END {kind}-----"


KEYS = {kind: make_pem(kind) for kind in ("PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", "ENCRYPTED PRIVATE KEY")}
# Name → returned value, expected value.
RETURN_VALUES: dict[str, tuple[Any, Any]] = {
    "a token": (BEARER, HIDDEN),
    "a token in a text": (
        f"Authorization: Bearer {BEARER}, from k8s-1",
        f"Authorization: Bearer {HIDDEN}, from k8s-1",
    ),
    "two tokens": (f"{BEARER} {BEARER}", f"{HIDDEN} {HIDDEN}"),
    "a token in a list": ([1, BEARER], [1, HIDDEN]),
    "a token in a tuple": ((BEARER,), [HIDDEN]),
    "a nested token": ({"a": [{"b": {"c": BEARER}}]}, {"a": [{"b": {"c": HIDDEN}}]}),
    **{f"a key ({kind})": (f"a {text} b", f"a {HIDDEN} b") for kind, text in KEYS.items()},
    "text between two keys": (
        f"{make_pem('PRIVATE KEY')}\nkept\n{make_pem('RSA PRIVATE KEY')}",
        f"{HIDDEN}\nkept\n{HIDDEN}",
    ),
    "a certificate": (make_pem("CERTIFICATE"), make_pem("CERTIFICATE")),
    "a public key": (make_pem("PUBLIC KEY"), make_pem("PUBLIC KEY")),
    "a DNS name": ("k8s-1.eyJ.example.org", "k8s-1.eyJ.example.org"),
    "other types": ({"a": 1, "b": None, "c": True, "d": 2.5}, {"a": 1, "b": None, "c": True, "d": 2.5}),
}


def make_run(**result: Any) -> Callable[[Module], dict[str, Any]]:
    """Return the ``run`` function of a module that returns this result."""
    return lambda _module: result


def make_failing_run(error: Exception) -> Callable[[Module], dict[str, Any]]:
    """Return the ``run`` function of a module that raises this error."""

    def run(_module: Module) -> dict[str, Any]:
        raise error

    return run


def test_results_have_changed() -> None:
    assert execute(make_run(a=1), Module(WithoutInventory())) == {"changed": False, "a": 1}
    assert execute(make_run(changed=True), Module(WithoutInventory())) == {"changed": True}


def test_diff_is_returned_only_if_requested() -> None:
    run = make_run(diff={"before": "", "after": "x"})
    assert execute(run, Module(WithoutInventory(), diff=True))["diff"] == {"before": "", "after": "x"}
    assert "diff" not in execute(run, Module(WithoutInventory()))


def test_failures_keep_results() -> None:
    result = execute(
        make_failing_run(ModuleError("no: see below", table=["a"], changed=True)), Module(WithoutInventory())
    )
    assert result == {"changed": True, "failed": True, "msg": "no: see below", "table": ["a"]}
    assert execute(make_failing_run(ModuleError("no")), Module(WithoutInventory())) == {
        "changed": False,
        "failed": True,
        "msg": "no",
    }
    assert (
        execute(make_failing_run(ModuleError("no", failed=False, msg="yes")), Module(WithoutInventory()))["failed"]
        is True
    )


def test_api_errors_are_failures() -> None:
    error = ApiError("k8s-1", "get", "nodes", "forbidden", status=403, hint="Grant it.")
    assert execute(make_failing_run(error), Module(WithoutInventory())) == {
        "changed": False,
        "failed": True,
        "msg": "k8s-1: cannot get nodes: forbidden (HTTP 403). Grant it.",
    }


def test_unexpected_exceptions_show_no_secrets() -> None:
    """Check that the message and the traceback of an unexpected exception hide a known credential.

    A library may put the credential into its message, as http.client does with a header that it refuses.
    """
    remember_secrets(["of-an-administrator"])
    result = execute(
        make_failing_run(ValueError("Invalid header b'Bearer of-an-administrator\\n'")), Module(WithoutInventory())
    )
    assert result["failed"] and "ValueError: Invalid header b'Bearer *** hidden ***" in result["msg"]
    assert "of-an-administrator" not in str(result) and "Traceback" in result["exception"]


def test_errors_in_successful_results_show_no_secrets() -> None:
    """Check that secrets are also hidden in the errors that a successful result contains.

    For example, ``status`` reports the error of one context, and succeeds.
    """
    remember_secrets(["of-an-administrator", "sesame"])
    run = make_run(contexts={"a": "bad of-an-administrator"}, problems=["bad sesame"], kubeconfig="/sesame/config")
    expected = {"contexts": {"a": f"bad {HIDDEN}"}, "problems": [f"bad {HIDDEN}"], "kubeconfig": "/sesame/config"}
    assert execute(run, Module(WithoutInventory())) == {"changed": False, **expected}


def test_warnings_are_unique_and_kept_in_failures() -> None:
    def run(module: Module) -> dict[str, Any]:
        for text in ("one", "two", "one"):
            module.warn(text)
        if module.check_mode:
            raise ModuleError("no")
        return {}

    for fails in (False, True):
        assert execute(run, Module(WithoutInventory(), check_mode=fails))["warnings"] == ["one", "two"]
    assert "warnings" not in execute(make_run(), Module(WithoutInventory()))


def test_module_that_needs_an_inventory_says_so() -> None:
    assert "contexts: the inventory has none" in execute(make_run(), Module(StatusSpec(namespace="a", name="b")))["msg"]


@pytest.mark.parametrize("name", RETURN_VALUES)
def test_secrets_are_hidden(name: str) -> None:
    value, expected = RETURN_VALUES[name]
    assert execute(make_run(value=value), Module(WithoutInventory()))["value"] == expected


def test_secrets_are_hidden_in_failures_and_warnings() -> None:
    assert execute(make_failing_run(ModuleError(f"no {BEARER}", body=BEARER)), Module(WithoutInventory())) == {
        "changed": False,
        "failed": True,
        "msg": f"no {HIDDEN}",
        "body": HIDDEN,
    }
    error = ApiError("k8s-1", "get", "nodes", f"bad {KEYS['PRIVATE KEY']}")
    assert (
        execute(make_failing_run(error), Module(WithoutInventory()))["msg"] == f"k8s-1: cannot get nodes: bad {HIDDEN}."
    )

    def run(module: Module) -> dict[str, Any]:
        module.warn(BEARER)
        return {}

    assert execute(run, Module(WithoutInventory()))["warnings"] == [HIDDEN]


def test_keys_in_kubeconfigs_are_hidden() -> None:
    for key in KEYS.values():
        encoded = base64.b64encode(key.encode()).decode()
        text = execute(make_run(value=f"client-key-data: {encoded}\nserver: x"), Module(WithoutInventory()))["value"]
        assert encoded not in text
        assert text.startswith("client-key-data: ")
        assert text.endswith("\nserver: x")


def test_kubeconfig_of_a_context(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    assert get_default_kubeconfig() == str(tmp_path / ".kube" / "config")
    assert make_client_config(to_spec(OneContextSpec, {"context": "a", "kubeconfig": None}), 2) == ClientConfig(
        "a", str(tmp_path / ".kube" / "config"), 2
    )
    monkeypatch.setenv("KUBECONFIG", "/one:/two")
    assert make_client_config(to_spec(OneContextSpec, {"context": "a"}), 3) == ClientConfig("a", "/one:/two", 3)
    assert make_client_config(to_spec(OneContextSpec, {"context": "a", "kubeconfig": "/three"}), 3) == ClientConfig(
        "a", "/three", 3
    )


def test_displayed_lines_have_no_secrets() -> None:
    lines: list[str] = []
    Module(WithoutInventory(), output=lines.append).display(
        "helm: http://user:s3cretpw@charts.example.net is not a repository", "a plain row"
    )
    assert lines[0] == "helm: http://*** hidden ***@charts.example.net is not a repository"
    assert lines[1] == "a plain row"


@pytest.fixture
def made(monkeypatch: pytest.MonkeyPatch) -> list[Module]:
    """Return a list to which a test appends each attempt of a module.

    Each attempt advances the clock by 5 seconds, as a connection that gets no answer does.
    """
    attempts = list[Module]()
    monkeypatch.setattr(_execute, "time", SimpleNamespace(monotonic=lambda: 5 * len(attempts)))
    return attempts


@pytest.mark.parametrize(
    ("is_patient", "reasons", "calls", "message"),
    [
        (True, ["timeout", "no output for 16 s"], 3, ""),
        (True, 99 * ["timeout"], 13, "raise kubeblocks_request_timeout."),
        (True, 12 * ["timeout"] + 12 * ["no output for 16 s"], 25, ""),
        (True, ["forbidden"], 1, "forbidden."),
        (False, ["timeout"], 1, "timeout."),
    ],
)
def test_task_of_site_is_repeated_after_a_timeout(
    made: list[Module], is_patient: bool, reasons: list[str], calls: int, message: str
) -> None:
    def run(module: Module) -> dict[str, Any]:
        made.append(module)
        if len(made) <= len(reasons):
            raise ApiError("k8s-3", "get", "pods", reasons[len(made) - 1])
        return {}

    result = execute(run, Module(WithoutInventory(), is_patient=is_patient))
    assert len(made) == calls and result.get("msg", "").endswith(message)
    assert result.get("failed", False) == bool(message)


@pytest.mark.parametrize(
    ("message", "wait_timeout", "calls"),
    [
        ("cannot try its store: k8s-3: cannot get pods: https://a does not respond: timeout. Check it", 300, 13),
        ("cannot list the Services of k8s-3: timeout after 60 s", 300, 13),
        ("it is not ready: k8s-3: timeout after 60 s", 0, 1),
        ("postgresql_parameters has 'statement_timeout'. Raise kubeblocks_wait_timeout", 300, 1),
    ],
)
def test_timeout_within_another_error(made: list[Module], message: str, wait_timeout: int, calls: int) -> None:
    """Check that a task is repeated if its error message mentions a request's timeout, unless its time is used up."""

    def run(module: Module) -> dict[str, Any]:
        made.append(module)
        raise ModuleError(message)

    result = execute(run, Module(to_spec(WithoutInventory, {"wait_timeout": wait_timeout}), is_patient=True))
    assert (len(made), result["msg"]) == (calls, message)
