# Private to this collection.
"""Run etcdctl and scripts in the Pod of a member, through the API server of its cluster."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.exec_stream import ExecStream
from .._kubeblocks.credentials import Credentials
from .rules.configuration import LOCAL_CLIENT_PORT, LOCAL_PEER_PORT, TLS_FOLDER
from .rules.etcdctl import explain_exit, parse_output, suggest_cure
from .rules.services import CLIENT_PORT, PEER_PORT

ETCD_CONTAINER = "etcd"
AGENT_CONTAINER = "kbagent"  # has the same image and the same volume, and runs while etcd restarts again and again
MEMBER_FOLDER = "/var/run/etcd"  # where the addon keeps etcd.conf, and the data in default.etcd
# Seconds that are added to the time limit of a command, for the API server and the start of the process.
_MARGIN = 10.0
_TERMINATED = 128 + 15  # exit code of a command that reached its time limit

# Sets the ports of the member in this Pod, and the options of etcdctl for it (own) and for other addresses (secure).
ADDRESSES = f"""
client_port={CLIENT_PORT} peer_port={PEER_PORT} secure=()
if [ "${{TLS_ENABLED:-}}" = true ]; then
  client_port={LOCAL_CLIENT_PORT} peer_port={LOCAL_PEER_PORT}
  secure=(--cacert={TLS_FOLDER}/ca.pem --cert={TLS_FOLDER}/cert.pem --key={TLS_FOLDER}/key.pem)
fi
own=--endpoints=127.0.0.1:$client_port
"""
# The user and the password come by standard input, because API servers log the command.
_CONNECT_SCRIPT = (
    ADDRESSES
    + r"""
if [ "$HAS_USER" ]; then
  IFS= read -r -d '' ETCDCTL_USER
  IFS= read -r -d '' ETCDCTL_PASSWORD
  export ETCDCTL_USER ETCDCTL_PASSWORD
fi
"""
)
_ETCDCTL_SCRIPT = _CONNECT_SCRIPT + 'exec etcdctl "$own" "$@"'
# Runs Bash commands one after the other. Each ends its output, its exit code and its error output with a zero byte.
_COMMANDS_SCRIPT = (
    _CONNECT_SCRIPT
    + r"""
# ask_etcd SECONDS WORD...: ask the member in this Pod. etcdctl would wait for an etcd that does not run.
ask_etcd() {
  (: <>"/dev/tcp/127.0.0.1/$client_port") 2>/dev/null || { echo "Error: etcd does not run" >&2; return 1; }
  etcdctl "$own" --dial-timeout="$1s" --command-timeout="$1s" --write-out=json "${@:2}"
}
for command; do
  (eval "$command")
  printf '\0%s\0' "$?"
  printf '\0' >&2
done
"""
)


# Inside a container, process 1 can't be ended by SIGKILL. Programs in Go also end after SIGQUIT.
_RESTART_SCRIPT = 'kill 1; sleep "$GRACE"; kill -QUIT 1'
# Seconds until etcd is forced to end in a member whose data has been replaced. Nobody needs its last requests.
SHORT_GRACE = 2


@dataclass(frozen=True)
class MemberPod:
    """Run programs in one container of the Pod of an etcd member."""

    client: Client
    namespace: str
    name: str
    container: str = ETCD_CONTAINER  # where the programs run
    credentials: Credentials | None = None  # a user with the role root, if etcd has authentication enabled
    folder: str = MEMBER_FOLDER  # where the addon keeps etcd.conf and the data

    def etcdctl(self, *words: str, timeout: float = 5.0) -> Any:
        """Run etcdctl with these arguments against the member in this Pod.

        An example of ``words`` is ``"member", "list"``. The endpoint, the user and JSON output are added. Returns the
        parsed JSON value that etcdctl prints, or None if it prints none. ``timeout`` is the seconds for the command.
        Raises ApiError if the command fails.
        """
        limits = [f"--dial-timeout={timeout:g}s", f"--command-timeout={timeout:g}s"]
        command = _make_command(_ETCDCTL_SCRIPT, self._environment, *limits, "--write-out=json", *words)
        return parse_output(self._run(f"etcdctl {_describe(words)}", command, timeout, self._user))

    def run_commands(self, purpose: str, *commands: str, timeout: float, stdin: str = "") -> list[tuple[int, str]]:
        """Run several Bash commands in this Pod, and return the exit code and the output of each.

        One request for all commands takes less time than several requests. The commands can use the variable ``FOLDER``
        and the function ``ask_etcd SECONDS WORD...``, which runs etcdctl against this member. Each output ends with the
        command's error output. ``timeout`` is the seconds for all commands, and ``purpose`` names them in an error.
        Raises ApiError if they cannot be run, but not if one of them fails.
        """
        command = _make_command(_COMMANDS_SCRIPT, self._environment, *commands)
        count = len(commands)
        parts = self._run(purpose, command, timeout, self._user + stdin).split("\0")
        if len(parts) != 3 * count + 1:
            raise self.make_error(purpose, "its output is incomplete")
        outputs = parts[: 2 * count : 2]
        codes = parts[1 : 2 * count : 2]
        errors = parts[2 * count : -1]
        return [(int(code), output + error) for output, code, error in zip(outputs, codes, errors, strict=True)]

    def make_error(self, purpose: str, reason: str) -> ApiError:
        """Return an ApiError which says that ``purpose`` could not be run in this Pod, with advice if any is known."""
        target = f"Pod {self.namespace}/{self.name} container {self.container}"
        return ApiError(self.client.context, f"run {purpose} in", target, reason, hint=suggest_cure(reason))

    def run_script(self, purpose: str, script: str, timeout: float = 10.0, **environment: str) -> str:
        """Run a Bash script in this Pod, and return its output.

        The script gets the variable ``FOLDER`` and those in ``environment``. ``purpose`` names the script in an error.
        Raises ApiError if the script fails, or takes much longer than ``timeout`` seconds.
        """
        return self._run(purpose, _make_command(script, {"FOLDER": self.folder, **environment}), timeout)

    def restart_etcd(self, grace: int = 30) -> None:
        """End the process of etcd in this Pod, so that Kubernetes starts it again.

        After ``grace`` seconds etcd is forced to end, because without a quorum it may wait forever for its last
        requests. This does not wait for the new process, and ignores ApiError.
        """
        # There may be no answer, because the container ends. If etcd does not run, there is nothing to do.
        with suppress(ApiError):
            container = replace(self, container=ETCD_CONTAINER)
            container.run_script("kill 1", _RESTART_SCRIPT, grace + 10.0, GRACE=str(grace))

    def open_script(self, script: str, timeout: float, *, has_input: bool = False, **environment: str) -> ExecStream:
        """Start a Bash script in this Pod, and return a stream from which its output is read while it runs.

        The script can use the function ``ask_etcd``, which replaces its process by etcdctl, and so must run in the
        background. After ``timeout`` seconds without output, the connection counts as lost. ``has_input`` says that the
        caller will write to the script's standard input. Raises ApiError.
        """
        functions = f'{_CONNECT_SCRIPT}ask_etcd() {{ exec etcdctl "$own" "$@"; }}\n'
        command = _make_command(functions + script, {**self._environment, **environment})
        stdin = self._user.encode() if self._user or has_input else None
        return self.client.open_exec(self.namespace, self.name, self.container, command, timeout, stdin)

    @property
    def _environment(self) -> dict[str, str]:
        """Return the variables of a script: ``FOLDER``, the addon's folder, and ``HAS_USER``, which is "yes" or ""."""
        return {"FOLDER": self.folder, "HAS_USER": "yes" if self.credentials else ""}

    @property
    def _user(self) -> str:
        """Return user and password, each ended by a zero byte, for a script's input, or "" without credentials."""
        return f"{self.credentials.name}\0{self.credentials.password}\0" if self.credentials else ""

    def _run(self, purpose: str, command: list[str], timeout: float, stdin: str = "") -> str:
        """Run a command in the container and return its output, or raise ApiError if it fails.

        ``purpose`` names the command in the error. The command gets ten seconds more than ``timeout``.
        """
        code, output = self.client.execute(self.namespace, self.name, self.container, command, timeout + _MARGIN, stdin)
        if code:
            reason = f"not finished within {timeout:g} s" if code == _TERMINATED else explain_exit(code, output)
            raise self.make_error(purpose, reason)
        return output


def choose_container(pod: Mapping[str, Any], preferred: str = ETCD_CONTAINER) -> str:
    """Return the name of a running container of a member's Pod in which programs can run, or "" if none runs.

    The ``preferred`` container comes first, then that of etcd, then that of KubeBlocks' agent.
    """
    statuses = pod.get("status", {}).get("containerStatuses") or []
    running = {entry["name"] for entry in statuses if "running" in entry.get("state", {})}
    return next((name for name in (preferred, ETCD_CONTAINER, AGENT_CONTAINER) if name in running), "")


def _make_command(script: str, environment: Mapping[str, str], *words: str) -> list[str]:
    """Return the command ``env NAME=VALUE... bash -c SCRIPT bash WORD...`` as a list, so that ``words`` are ``$@``."""
    return ["env", *(f"{name}={value}" for name, value in environment.items()), "bash", "-c", script, "bash", *words]


def _describe(words: tuple[str, ...]) -> str:
    """Join the words that do not begin with ``-`` by spaces, such as "member add db-0", for an error message."""
    return " ".join(word for word in words if not word.startswith("-"))
