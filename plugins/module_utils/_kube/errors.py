# Private to this collection.
"""The errors of this collection and their messages."""

from __future__ import annotations

import re
from typing import Any

# How OpenSSL names the extensions that it only requires in strict verification.
_STRICT_CHECKS = ("Key Identifier", "Basic Constraints", "key usage", "path length")
# How the client, a command in a Pod and ``query_all`` say that an answer has not come in time.
_TIMEOUT = re.compile(r"(^|: )timeout\b|timeout after \d|timed out|no output for \d", re.IGNORECASE)

CRD_FIX = "Set kubeblocks_crds to a file, a directory or a URL that can be read from here"


class ApiError(Exception):
    """An error at one context: ``<context>: cannot <verb> <target>: <reason>. <hint>``.

    ``status`` is the HTTP status, 0 if there was no response.
    """

    def __init__(self, context: str, verb: str, target: str, reason: str, *, hint: str = "", status: int = 0) -> None:
        self.context = context
        self.verb = verb
        self.target = target
        self.reason = reason
        self.hint = hint
        self.status = status
        super().__init__(self.format_message())

    @property
    def is_timeout(self) -> bool:
        """Whether the answer has only not come in time. The request may well have had its effect."""
        return bool(_TIMEOUT.search(self.reason))

    def format_message(self) -> str:
        code = f" (HTTP {self.status})" if self.status else ""
        hint = f" {self.hint}" if self.hint else ""
        return f"{self.context}: cannot {self.verb} {self.target}: {self.reason.rstrip('.')}{code}.{hint}"


class CredentialError(ApiError):
    """The kubeconfig has no valid credential for a context. ``status`` is 0 if the API server was not asked."""


class ModuleError(Exception):
    """Ends a module with a message, and optionally with results so far."""

    def __init__(self, text: str, /, **result: Any) -> None:
        super().__init__(text)
        self.result = result

    @property
    def is_timeout(self) -> bool:
        """Whether its message passes on such an error of a cluster."""
        return bool(_TIMEOUT.search(str(self)))


def make_other_cluster_error(context: str, action: str, expected_uid: str, uid: str) -> ModuleError:
    return ModuleError(
        f"{context}: cannot {action}: this context was cluster {expected_uid or 'unknown'} and is now {uid}. Check "
        "whether it was renamed or rebuilt, then run again."
    )


def lacks_credential(status: int, reason: str) -> bool:
    """Whether an API server refused a request because it does not know the user."""
    return status == 401 or (status == 403 and "system:anonymous" in reason)


def suggest_fix(status: int, verb: str, resource: str, reason: str = "") -> str:
    """What to do about an HTTP status. Empty if there is no advice."""
    if "denied the request" in reason:  # an admission webhook also responds with 403, and gives the reason
        return ""
    if lacks_credential(status, reason):
        return "The credential is missing, invalid or has expired. Renew it in the kubeconfig."
    if "exceeded quota" in reason:
        return "Raise this ResourceQuota, or ask for less."
    if status == 403:
        return f"Grant {verb} on {resource} to the user of this kubeconfig."
    return ""


def suggest_certificate_fix(reason: str) -> str:
    """What to do if the certificate of an API server is refused. Empty if the reason is something else."""
    if "certificate verify failed" not in reason:
        return ""
    if any(word in reason for word in _STRICT_CHECKS):
        return (
            "Python 3.13 and newer require this in the certificates of a cluster. Renew those of this cluster with a "
            "current version of its installer, or run Ansible with Python 3.12."
        )
    if "unable to get issuer certificate" in reason:
        return (
            "The CA in the kubeconfig was signed by another one, which only Python 3.13 and newer accept. Add the "
            "certificate of the other one to the kubeconfig."
        )
    if "mismatch" in reason or "not valid for" in reason:
        return "Use an address or name that is in the certificate as server in the kubeconfig."
    return "Check that the kubeconfig has the CA of this cluster, and that the certificate has not expired."


def get_reason(problem: Exception) -> str:
    """The reason alone, for messages that already name context and target."""
    return problem.reason if isinstance(problem, ApiError) else str(problem)


def describe_path(path: str) -> str:
    """An API path for people: resource, namespace and name."""
    parts = path.strip("/").split("/")
    parts = parts[2:] if parts[0] == "api" else parts[3:] if parts[0] == "apis" else parts
    if parts[:1] == ["namespaces"] and len(parts) > 2:
        return " ".join([parts[2], "/".join([parts[1], *parts[3:]])])
    return " ".join(parts) or path


def describe_resource(path: str) -> str:
    """The same with its API group and namespace, as in a message about permissions."""
    parts = path.strip("/").split("/")
    group = "" if parts[0] == "api" else f".{parts[1]}" if len(parts) > 1 else ""
    rest = parts[2:] if parts[0] == "api" else parts[3:]
    where = ""
    if rest[:1] == ["namespaces"] and len(rest) > 2:
        where, rest = f" in namespace {rest[1]}", rest[2:]
    subresource = f"/{rest[2]}" if len(rest) > 2 else ""
    return f"{rest[0]}{subresource}{group}{where}" if rest else path


def is_access_problem(problem: Exception) -> bool:
    """Whether it is one of this host's kubeconfig or rights, so that it says nothing about the cluster."""
    if not isinstance(problem, ApiError):
        return False
    return (
        isinstance(problem, CredentialError)
        or 400 <= problem.status < 429
        or not (problem.status or "does not respond" in problem.reason)
    )
