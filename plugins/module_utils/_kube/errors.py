# Private to this collection.
"""Define the exceptions of this collection, and word their messages and hints."""

from __future__ import annotations

import re
from typing import Any

# How the client, a command in a Pod and ``query_all`` say that an answer has not come in time.
_TIMEOUT = re.compile(r"(^|: )timeout\b|timeout after \d|timed out|no output for \d", re.IGNORECASE)


class ApiError(Exception):
    """Report that an action in one context has failed.

    The message has the form ``<context>: cannot <verb> <target>: <reason>. <hint>``. ``status`` is the HTTP status, or
    0 if there was no response.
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
        """Return whether the reason is that the response has not come in time.

        The request may have had its effect all the same.
        """
        return bool(_TIMEOUT.search(self.reason))

    def format_message(self) -> str:
        """Return the whole message, as ``<context>: cannot <verb> <target>: <reason> (HTTP <status>). <hint>``.

        The status and the hint are left out if there are none.
        """
        code = f" (HTTP {self.status})" if self.status else ""
        hint = f" {self.hint}" if self.hint else ""
        return f"{self.context}: cannot {self.verb} {self.target}: {self.reason.rstrip('.')}{code}.{hint}"


class NoResponseError(ApiError):
    """Report that an API server does not respond."""


class CredentialError(ApiError):
    """Report that the kubeconfig has no valid credential for a context.

    ``status`` is 0 if the API server was not asked, because the credential plugin has failed.
    """


class ModuleError(Exception):
    """Signal that an Ansible module must fail with this message.

    The keyword arguments are the results so far, which the module returns together with the message.
    """

    def __init__(self, text: str, /, **result: Any) -> None:
        super().__init__(text)
        self.result = result

    @property
    def is_timeout(self) -> bool:
        """Return whether the message says that the response of a cluster has not come in time."""
        return bool(_TIMEOUT.search(str(self)))


def make_other_cluster_error(context: str, action: str, expected_uid: str, uid: str) -> ModuleError:
    """Return the error for an action that is refused because a context now leads to another cluster.

    ``action`` follows the word "cannot" in the message, such as ``write``. ``expected_uid`` is the identity that the
    cluster had, and ``uid`` the one that it has now.
    """
    return ModuleError(
        f"{context}: cannot {action}: this context was cluster {expected_uid or 'unknown'} and is now {uid}. Check "
        "whether it was renamed or rebuilt, then run again."
    )


def lacks_credential(status: int, reason: str) -> bool:
    """Return whether an API server has refused a request because it does not know the user.

    That is the case for HTTP 401, and for HTTP 403 if the server's message ``reason`` names ``system:anonymous``.
    """
    return status == 401 or (status == 403 and "system:anonymous" in reason)


def suggest_fix(status: int, verb: str, resource: str, reason: str = "") -> str:
    """Return a sentence that says what to do about an error of an API server, or "" if there is no advice.

    ``status`` is the HTTP status, and ``reason`` the server's message. The advice is to renew a missing credential, to
    raise an exceeded quota, or after another HTTP 403 to grant ``verb`` on ``resource``. A denial by an admission
    webhook gets none.
    """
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
    """Return what to do about a refused certificate of an API server, or "" if the error is of another kind.

    ``reason`` is the text of the connection error.
    """
    if "certificate verify failed" not in reason:
        return ""
    if "mismatch" in reason or "not valid for" in reason:
        return "Use an address or name that is in the certificate as server in the kubeconfig."
    return "Check that the kubeconfig has the CA of this cluster, and that the certificate has not expired."


def get_reason(problem: Exception) -> str:
    """Return the reason of an error without context and target, for a message that already names them.

    Only an ApiError has a separate reason. For any other exception, the result is its whole message.
    """
    return problem.reason if isinstance(problem, ApiError) else str(problem)


def describe_path(path: str) -> str:
    """Turn an API path into words for a message, such as ``pods postgresql/db-0``."""
    parts = path.strip("/").split("/")
    parts = parts[2:] if parts[0] == "api" else parts[3:] if parts[0] == "apis" else parts
    if parts[:1] == ["namespaces"] and len(parts) > 2:
        return " ".join([parts[2], "/".join([parts[1], *parts[3:]])])
    return " ".join(parts) or path


def describe_resource(path: str) -> str:
    """Name the resource of an API path as a permission does, such as ``jobs.batch in namespace etcd``."""
    parts = path.strip("/").split("/")
    group = "" if parts[0] == "api" else f".{parts[1]}" if len(parts) > 1 else ""
    rest = parts[2:] if parts[0] == "api" else parts[3:]
    where = ""
    if rest[:1] == ["namespaces"] and len(rest) > 2:
        where = f" in namespace {rest[1]}"
        rest = rest[2:]
    subresource = f"/{rest[2]}" if len(rest) > 2 else ""
    return f"{rest[0]}{subresource}{group}{where}" if rest else path


def is_access_problem(problem: Exception) -> bool:
    """Return whether an error comes from this host's kubeconfig or rights, and so says nothing about the cluster.

    This is true for a missing credential, for an HTTP status from 400 to 428, and for every ApiError without a status
    except that the server does not respond.
    """
    if not isinstance(problem, ApiError):
        return False
    return (
        isinstance(problem, CredentialError)
        or 400 <= problem.status < 429
        or not (problem.status or isinstance(problem, NoResponseError))
    )
