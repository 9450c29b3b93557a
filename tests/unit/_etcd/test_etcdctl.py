"""Test commands in the Pod of an etcd member: what the API server gets to see of them, and their errors."""

from collections.abc import Sequence
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod, choose_container
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials

CREDENTIALS = Credentials("root", "s3cret")


class Recorder:
    """Simulate a client that remembers the last command, and always returns the same exit code and output."""

    context = "k8s-1"

    def __init__(self, code: int, output: str) -> None:
        self.answer = code, output
        self.command: list[str] = []
        self.stdin = ""

    def execute(
        self, _namespace: str, _pod: str, _container: str, command: Sequence[str], _timeout: float, stdin: str = ""
    ) -> tuple[int, str]:
        """Remember the command and its input, and return the fixed exit code and output."""
        self.command, self.stdin = list(command), stdin
        return self.answer


def make_pod(client: Any, credentials: Credentials | None = None) -> MemberPod:
    """Return the ``MemberPod`` of an etcd member that is reached through this client."""
    return MemberPod(client, "db", "one-etcd-0", credentials=credentials)


def test_the_password_is_not_in_the_command() -> None:
    """Check that the password is passed as input, because API servers log the command."""
    client = Recorder(0, '{"members":[]}')
    pod = make_pod(client, CREDENTIALS)
    assert pod.etcdctl("member", "list") == {"members": []}
    assert client.command[-2:] == ["member", "list"]
    assert client.stdin == "root\0s3cret\0"
    assert "s3cret" not in " ".join(client.command) + repr(pod)


def test_no_input_without_a_user() -> None:
    client = Recorder(0, "")
    assert make_pod(client).etcdctl("defrag") is None
    assert client.stdin == ""


@pytest.mark.parametrize(
    ("code", "output", "expected"),
    [
        (
            1,
            "Error: etcdserver: user name is empty",
            "etcdserver: user name is empty. Set credentials_secret to a Secret with a user of this etcd who has the "
            "role root.",
        ),
        (143, "", "not finished within 3 s."),
    ],
)
def test_errors(code: int, output: str, expected: str) -> None:
    with pytest.raises(ApiError) as error:
        make_pod(Recorder(code, output)).etcdctl("member", "remove", "1a", "--x=y", timeout=3)
    prefix = "k8s-1: cannot run etcdctl member remove 1a in Pod db/one-etcd-0 container etcd: "
    assert str(error.value) == prefix + expected


STATES: dict[str, tuple[dict[str, Any], str]] = {
    "both run": ({"etcd": {"running": {}}, "kbagent": {"running": {}}}, "etcd"),
    "etcd restarts again and again": ({"etcd": {"waiting": {}}, "kbagent": {"running": {}}}, "kbagent"),
    "none runs": ({"etcd": {"waiting": {}}, "kbagent": {"terminated": {}}}, ""),
    "only others run": ({"other": {"running": {}}}, ""),
    "no container yet": ({}, ""),
}


@pytest.mark.parametrize("name", STATES)
def test_container(name: str) -> None:
    states, expected = STATES[name]
    statuses = [{"name": container, "state": state} for container, state in states.items()]
    assert choose_container({"status": {"containerStatuses": statuses}}) == expected
