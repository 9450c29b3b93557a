# Private to this collection.
"""Run the credential plugins of kubeconfigs, such as ``aws eks get-token``.

The package kubernetes would run them without a time limit, and would send requests without a credential if they fail.
"""

from __future__ import annotations

import base64
import json
import os
import re
import signal
import subprocess
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from typing import Any

from .._report import hide_secrets
from .errors import CredentialError

_MIN_TIMEOUT = 10.0  # seconds; these programs start slowly
_MAX_REASON = 600  # characters
_SECRET_NAME = re.compile(r"secret|password|token|key", re.IGNORECASE)


class _PluginError(Exception):
    """Report why a plugin has returned no credential, with a hint about what to do."""

    def __init__(self, reason: str, hint: str = "") -> None:
        super().__init__(reason)
        self.reason = reason
        self.hint = hint


@dataclass
class _Credential:
    """Hold the credential that a plugin has returned last, or the reason why the plugin has failed."""

    status: dict[str, Any] = field(default_factory=dict)
    problem: _PluginError | None = None
    runs: int = 0
    lock: threading.Lock = field(default_factory=threading.Lock)  # prevents several logins at once for the same user

    def is_valid(self) -> bool:
        """Return whether there is a credential that has not expired."""
        expiry = self.status.get("expirationTimestamp")
        return bool(self.status) and (not expiry or datetime.fromisoformat(expiry) > datetime.now(UTC))


_LOCK = threading.Lock()
_CREDENTIALS: dict[str, _Credential] = {}  # by command and its input
_PROCESSES: list[subprocess.Popen[str]] = []


@contextmanager
def limited_plugins() -> Iterator[None]:
    """Return a context manager that, when its block ends, kills all credential plugins that are still running."""
    try:
        yield
    finally:
        for process in list(_PROCESSES):
            _kill(process)


@dataclass(frozen=True)
class CredentialPlugin:
    """Get the credential for one context from the program that the kubeconfig names."""

    context: str
    settings: Mapping[str, Any]  # the entry ``exec`` of the user in the kubeconfig
    cluster: Mapping[str, Any]  # the entry of the cluster in the kubeconfig
    timeout: float  # seconds for one request. The plugin gets as long, but at least _MIN_TIMEOUT

    def get_credential(self) -> dict[str, Any]:
        """Return a token, or a client certificate with its key, as the ``status`` of an ExecCredential.

        The plugin only runs if there is no credential yet, or if the credential has expired. Raises CredentialError if
        the plugin fails.
        """
        information = json.dumps(self._make_information())
        with _LOCK:
            credential = _CREDENTIALS.setdefault(json.dumps(self.settings) + information, _Credential())
        runs = credential.runs
        with credential.lock:
            # If another context of this user has just tried, its result counts for this one, too.
            if not credential.is_valid() and credential.runs == runs:
                try:
                    credential.status = self._parse(self._run(information))
                    credential.problem = None
                except _PluginError as problem:
                    credential.status = {}
                    credential.problem = problem
                credential.runs += 1
            if credential.problem:
                raise self._make_error(credential.problem)
            return credential.status

    def _make_information(self) -> dict[str, Any]:
        """Return the ExecCredential that the plugin gets as its input in ``KUBERNETES_EXEC_INFO``."""
        spec: dict[str, Any] = {"interactive": False}  # Ansible's workers have no terminal
        if self.settings.get("provideClusterInfo"):
            cluster = dict(self.cluster)
            for extension in cluster.pop("extensions", None) or []:
                if extension["name"] == "client.authentication.k8s.io/exec":
                    cluster["config"] = extension["extension"]
            if "certificate-authority" in cluster:
                authority = Path(cluster.pop("certificate-authority")).read_bytes()
                cluster.setdefault("certificate-authority-data", base64.b64encode(authority).decode())
            spec["cluster"] = cluster
        return {"apiVersion": self.settings.get("apiVersion"), "kind": "ExecCredential", "spec": spec}

    def _run(self, information: str) -> str:
        """Run the plugin and return its standard output, or raise _PluginError if it fails or takes too long.

        ``information`` is the JSON text that the plugin gets in ``KUBERNETES_EXEC_INFO``. The plugin is killed after
        ``timeout`` seconds, but gets at least 10.
        """
        variables = {entry["name"]: str(entry["value"]) for entry in self.settings.get("env") or []}
        seconds = max(self.timeout, _MIN_TIMEOUT)
        try:
            process = subprocess.Popen(  # pylint: disable=ansible-bad-function
                [self.settings["command"], *map(str, self.settings.get("args") or [])],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                env={**os.environ, **variables, "KUBERNETES_EXEC_INFO": information},
                start_new_session=True,  # to kill the programs that it starts, too
            )
        except OSError as problem:
            raise _PluginError(str(problem.strerror), self.settings.get("installHint") or "") from problem
        _PROCESSES.append(process)
        try:
            output, errors = process.communicate(timeout=seconds)
        except subprocess.TimeoutExpired as problem:
            _kill(process)
            raise _PluginError(f"no answer within {seconds:g} s") from problem
        finally:
            _PROCESSES.remove(process)
        if process.returncode:
            raise _PluginError(self._hide_secrets(errors) or f"exit code {process.returncode}")
        return output

    def _parse(self, output: str) -> dict[str, Any]:
        """Return the ``status`` of the ExecCredential that the plugin has printed, or raise _PluginError.

        ``output`` must be JSON with the configured ``apiVersion``, and have a token or a client certificate with its
        key.
        """
        with suppress(ValueError, KeyError, TypeError, AttributeError):
            answer = json.loads(output)
            status: dict[str, Any] = answer["status"]
            has_certificate = status.get("clientCertificateData") and status.get("clientKeyData")
            if answer["apiVersion"] == self.settings.get("apiVersion") and (status.get("token") or has_certificate):
                return status
        raise _PluginError(f"it did not return an ExecCredential of {self.settings.get('apiVersion')}")

    def _hide_secrets(self, text: str) -> str:
        """Return the end of the plugin's message as one line, without secrets from its arguments and environment."""
        arguments = [str(argument) for argument in self.settings.get("args") or []]
        pairs = [(entry["name"], str(entry["value"])) for entry in self.settings.get("env") or []]
        pairs += [(name, value) for name, _separator, value in (argument.partition("=") for argument in arguments)]
        pairs += [(name, value) for name, value in pairwise(arguments) if name[:1] == "-" and "=" not in name]
        secrets = [value for name, value in pairs if _SECRET_NAME.search(name)]
        return " ".join(hide_secrets(text, secrets).split())[-_MAX_REASON:]

    def _make_error(self, problem: _PluginError) -> CredentialError:
        """Turn a failure of the plugin into a CredentialError that names the context and the program."""
        reason = f"{Path(self.settings['command']).name}: {problem.reason}"
        default = f"Log in again until this works: kubectl --context {self.context} version"
        return CredentialError(
            self.context, "get", "a credential", reason, hint=" ".join(problem.hint.split()) or default
        )


def _kill(process: subprocess.Popen[str]) -> None:
    """Kill a plugin together with the programs that it has started."""
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
