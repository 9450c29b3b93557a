# Private to this collection.
"""Send requests to etcd's JSON gateway through several endpoints.

Each request uses a new connection, as a client does after a failover.
"""

from __future__ import annotations

import http.client
import json
import re
import ssl
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TypeVar
from urllib.parse import urlsplit

from .._kube.errors import ModuleError
from .._kube.networks import format_host_port
from .._kubeblocks.credentials import Credentials
from .rules.write_history import REFUSED, UNKNOWN

HTTPS = "https"
# With these statuses the request was certainly not executed. Others may come from a proxy, or from an etcd that still
# executes the request.
_NOT_EXECUTED = (400, 401, 403, 404, 405, 413, 429)
_HOST_PATTERN = re.compile(r"[\w.:%-]+")
_MAX_BYTES = 32 * 1024 * 1024  # maximum size of a response
_MAX_SHOWN_BYTES = 100
_MIN_SECONDS = 0.05  # for the response, if connecting took all the time
_RETRY_PAUSE = 0.2
USER_REQUIRED = "user name is empty"  # etcd's refusal of a request without a user
_AUTHENTICATION_DISABLED = "authentication is not enabled"
# A token becomes invalid after a while, when a member restarts, and when users or roles change. A request that gets one
# of these errors was certainly not executed.
_TOKEN_ENDED = (USER_REQUIRED, "invalid auth token", "revision of auth store is old")
Response = dict[str, Any]
StepResult = TypeVar("StepResult")


class RequestError(Exception):
    """Report a request that got no valid response from etcd.

    ``outcome`` is REFUSED if the request was certainly not executed, and otherwise UNKNOWN.
    """

    def __init__(self, reason: str, outcome: str) -> None:
        super().__init__(reason)
        self.outcome = outcome


@dataclass(frozen=True)
class Endpoint:
    """Hold the scheme, host and port of one address at which clients reach an etcd."""

    scheme: str
    host: str
    port: int

    def __str__(self) -> str:
        target = format_host_port({"host": self.host, "port": self.port})
        return f"{HTTPS}://{target}" if self.scheme == HTTPS else target


def parse_endpoint(text: str) -> Endpoint:
    """Parse ``host:port``, ``http://host:port`` or ``https://host:port``, or raise ModuleError."""
    endpoint = None
    with suppress(ValueError):
        endpoint = _parse_url(text if "://" in text else f"http://{text}")
    if endpoint is None:
        # The part before an @ may be a password, so it is not shown.
        shown = "an address with a user name" if "@" in text else repr(text)
        raise ModuleError(
            f"endpoints: cannot use {shown}: it is not the address of an etcd endpoint. Write host:port or "
            "https://host:port."
        )
    return endpoint


def _parse_url(text: str) -> Endpoint | None:
    """Return the endpoint in a URL, or None unless it has just a scheme, a host and a port.

    Raises ValueError if the URL is malformed.
    """
    url = urlsplit(text)
    host, port = url.hostname or "", url.port or 0
    host.encode("idna")
    is_valid = url.scheme in ("http", HTTPS) and _HOST_PATTERN.fullmatch(host) and port and "@" not in url.netloc
    return (
        Endpoint(url.scheme, host, port)
        if is_valid and not (url.path.strip("/") or url.query or url.fragment)
        else None
    )


def make_tls_context(ca_cert: str | None, client_cert: str | None, client_key: str | None) -> ssl.SSLContext:
    """Return the TLS settings of a client from the paths of PEM files.

    Without ``ca_cert``, the system's CAs are trusted. Without ``client_key``, the key must be in the file
    ``client_cert``. Raises ModuleError if a file cannot be used.
    """
    try:
        context = ssl.create_default_context(cafile=ca_cert)
    except (OSError, ValueError) as problem:
        raise ModuleError(
            f"ca_cert: cannot read {ca_cert}: {_describe_error(problem)}. Set it to a file with PEM certificates."
        ) from problem
    if client_cert:
        try:
            # Without this OpenSSL would ask for a password on the terminal and wait.
            context.load_cert_chain(client_cert, client_key, password=lambda: b"")
        except (OSError, ValueError) as problem:
            raise ModuleError(
                f"client_cert: cannot use {client_cert} with {client_key or 'its own key'}: "
                f"{_describe_error(problem)}. Use PEM files that belong together, with an unencrypted key."
            ) from problem
    return context


class Gateway:
    """Send JSON requests to one etcd through any of its endpoints, and log in if there are credentials.

    The endpoint that responded last is tried first. ``timeout`` is the seconds for one request.
    """

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        timeout: float,
        tls_context: ssl.SSLContext | None = None,
        credentials: Credentials | None = None,
    ) -> None:
        self.endpoints = list(endpoints)
        self.timeout = timeout
        self.cluster_ids: set[str] = set()  # more than one ID means that the endpoints belong to different etcds
        self._tls_context = tls_context
        self._credentials = credentials
        self._token: str | None = None  # empty if authentication is disabled
        self._preferred = 0

    def ordered_endpoints(self) -> list[Endpoint]:
        """Return all endpoints in the order in which to try them, beginning with the last that responded."""
        return self.endpoints[self._preferred :] + self.endpoints[: self._preferred]

    def request(self, endpoint: Endpoint, path: str, body: Mapping[str, Any]) -> Response:
        """Send a request to one endpoint, after logging in if necessary, and return etcd's JSON response.

        If the token is no longer valid, it logs in again and repeats the request once. Raises RequestError.
        """
        if self._credentials is None:
            return self._request(endpoint, path, body)
        if self._token is not None:
            try:
                return self._request(endpoint, path, body)
            except RequestError as problem:
                if not any(reason in str(problem) for reason in _TOKEN_ENDED):
                    raise
        self._token = self._log_in(endpoint, self._credentials)
        return self._request(endpoint, path, body)

    def _log_in(self, endpoint: Endpoint, credentials: Credentials) -> str:
        """Log in and return the token, or "" if authentication is disabled. Raises RequestError."""
        body = {"name": credentials.name, "password": credentials.password}
        try:
            return str(self._request(endpoint, "/v3/auth/authenticate", body)["token"])
        except RequestError as problem:
            if _AUTHENTICATION_DISABLED in str(problem):
                return ""
            # The request that needs the token was not sent.
            raise RequestError(f"cannot log in as {credentials.name}: {problem}", REFUSED) from problem

    def _request(self, endpoint: Endpoint, path: str, body: Mapping[str, Any]) -> Response:
        """Send one request and return the response, or raise RequestError unless it is a success from etcd.

        A response from etcd always has a revision. After a success, the cluster ID is noted and this endpoint is
        preferred.
        """
        status, text = self._send(endpoint, path, json.dumps(body))
        response = _parse_json(text)
        if status != http.client.OK:
            message = str(
                response.get("message") or response.get("error") or _get_first_line(text) or "no reason given"
            )
            raise RequestError(f"{message} (HTTP {status})", REFUSED if status in _NOT_EXECUTED else UNKNOWN)
        header = response.get("header")
        if not isinstance(header, dict) or not str(header.get("revision", "")).isdigit():
            raise RequestError("the server is not etcd", UNKNOWN)
        self.cluster_ids.add(str(header.get("cluster_id", "")))
        self._preferred = self.endpoints.index(endpoint)
        return response

    def request_any(self, path: str, body: Mapping[str, Any]) -> Response:
        """Send a request to one endpoint after the other, and return the first valid response.

        Raises RequestError with the reason of each endpoint if all fail.
        """
        reasons = []
        for endpoint in self.ordered_endpoints():
            try:
                return self.request(endpoint, path, body)
            except RequestError as problem:
                reasons.append(f"{endpoint}: {problem}")
        raise RequestError("; ".join(reasons), UNKNOWN)

    def request_until(self, path: str, body: Mapping[str, Any], end: float) -> Response:
        """Repeat a request through all endpoints until one of them responds, and return the response.

        Raises RequestError when the monotonic clock reaches ``end``.
        """
        while True:
            try:
                return self.request_any(path, body)
            except RequestError:
                if time.monotonic() + _RETRY_PAUSE >= end:
                    raise
            time.sleep(_RETRY_PAUSE)

    def _send(self, endpoint: Endpoint, path: str, text: str) -> tuple[int, bytes]:
        """Post a JSON text on a new connection, and return the HTTP status and the body of the response."""
        end = time.monotonic() + self.timeout
        connection = self._open_connection(endpoint)
        try:
            self._run_step(connection.connect, REFUSED)  # nothing was sent yet
            connection.sock.settimeout(max(_MIN_SECONDS, end - time.monotonic()))
            # Without Accept, etcd can take the name in its own certificate for that of the user.
            headers = {"Content-Type": "application/json", "Accept": "application/json", "Connection": "close"}
            headers |= {"Authorization": self._token} if self._token else {}
            self._run_step(lambda: connection.request("POST", path, text, headers), UNKNOWN)
            return self._run_step(lambda: _read_response(connection), UNKNOWN)
        finally:
            connection.close()

    def _open_connection(self, endpoint: Endpoint) -> http.client.HTTPConnection:
        """Return an HTTP or HTTPS connection to an endpoint, which is not connected yet."""
        if endpoint.scheme != HTTPS:
            return http.client.HTTPConnection(endpoint.host, endpoint.port, timeout=self.timeout)
        return http.client.HTTPSConnection(
            endpoint.host, endpoint.port, timeout=self.timeout, context=self._tls_context
        )

    def _run_step(self, step: Callable[[], StepResult], outcome: str) -> StepResult:
        """Call one step of a request, and turn its network errors into a RequestError with this ``outcome``."""
        try:
            return step()
        except TimeoutError as problem:
            raise RequestError(f"no response within {self.timeout:g} s", outcome) from problem
        except (OSError, http.client.HTTPException) as problem:
            raise RequestError(_describe_error(problem), outcome) from problem


def _read_response(connection: http.client.HTTPConnection) -> tuple[int, bytes]:
    """Return the HTTP status of the response, and at most 32 MiB of its body."""
    with connection.getresponse() as response:
        return response.status, response.read(_MAX_BYTES)


def _parse_json(text: bytes) -> Response:
    """Return the JSON object in a body, or an empty dictionary if the body is truncated or something else."""
    with suppress(ValueError):
        parsed = json.loads(text)
        return parsed if isinstance(parsed, dict) else {}
    return {}


def _get_first_line(text: bytes) -> str:
    """Return the beginning of the first line of a text body, or "" if the body is HTML or JSON."""
    lines = text[:_MAX_SHOWN_BYTES].decode(errors="replace").strip().splitlines()
    return "" if not lines or lines[0].startswith(("<", "{")) else lines[0]


def _describe_error(problem: Exception) -> str:
    """Describe an error of the network, HTTP, TLS or a file in a few words."""
    if isinstance(problem, ssl.SSLError):
        return _describe_tls_error(problem)
    if isinstance(problem, http.client.RemoteDisconnected):
        return "the server closed the connection without a response"
    if isinstance(problem, http.client.HTTPException):
        return "the server does not speak HTTP"
    if isinstance(problem, OSError) and problem.strerror:
        return problem.strerror
    return str(problem) or type(problem).__name__


def _describe_tls_error(problem: ssl.SSLError) -> str:
    """Describe a TLS error in a few words, with its likely cause if that is known."""
    if isinstance(problem, ssl.SSLCertVerificationError):
        return f"the server's certificate is not trusted: {problem.verify_message}"
    if isinstance(problem, ssl.SSLEOFError):
        return "TLS: the server closed the connection, perhaps because it requires a client certificate"
    return f"TLS: {str(problem.reason or problem).replace('_', ' ').lower()}"
