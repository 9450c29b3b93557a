# Private to this collection.
"""Send requests to the Kubernetes API server of one context, and run commands in its Pods.

The clients of different contexts share no state, and every request has a timeout.
"""

from __future__ import annotations

import builtins
import copy
import json
import ssl
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from email.utils import parsedate_to_datetime
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from .errors import (
    ApiError,
    CredentialError,
    NoResponseError,
    describe_path,
    describe_resource,
    lacks_credential,
    make_other_cluster_error,
    suggest_certificate_fix,
    suggest_fix,
)
from .exec_stream import ExecStream, open_websocket
from .kubeconfig import ClientConfig, load_access
from .ownership import FIELD_MANAGER
from .parallel import run_limited
from .reading import end_reading, get_reading
from .release_series import ALL_SERIES, APPS, CURRENT, OLDER, ReleaseSeries
from .response import Response, ResponseLimitError, get_retry_pause, read_error_message, read_pages, read_response

with suppress(ImportError):  # _execute.execute reports a missing package, and how to install it
    import urllib3
    from kubernetes import client as kubernetes_client

IDENTITY_PATH = "/api/v1/namespaces/kube-system"  # its UID identifies a cluster
JSON = "application/json"
METADATA_LIST = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
APPLY_PATCH = "application/apply-patch+yaml"
MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"
_LONGEST_RESPONSE = 60.0  # seconds beyond the timeout that a response may take while its data keeps arriving
# These functions are called before each write and each command in a Pod. They raise ModuleError to forbid it.
WRITE_CHECKS: list[Callable[[], None]] = []


@dataclass
class Client:
    """Send requests to one Kubernetes API server.

    Creating a client reads the kubeconfig, and raises ApiError if the context is missing or unusable. Every method that
    sends a request raises ApiError if the server does not respond or responds with an error. A write or a command in a
    Pod raises ModuleError if this process may not write any more, or if the context leads to another cluster than
    ``config.uid``.
    """

    config: ClientConfig
    requests: int = field(default=0, init=False)  # how many requests and commands this client has sent
    # Seconds that the server's clock is ahead of this host's, from the last response. The header has a resolution of
    # one second.
    clock_offset: float | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        self.access = load_access(self.config)
        self._connections: tuple[str | None, Any] | None = None
        self._unchecked_uid = self.config.uid
        self._series: ReleaseSeries | None = None

    @property
    def configuration(self) -> Any:
        """Return the ``Configuration`` of the package kubernetes, which holds the address and the credential."""
        return self.access.configuration

    @property
    def uses_plugin(self) -> bool:
        """Return whether a credential plugin of the kubeconfig supplies the credential."""
        return self.access.uses_plugin

    @property
    def context(self) -> str:
        """Return the name that the context has in KubeBlocks, or else its name in the kubeconfig, as messages do."""
        return self.config.operator_name or self.config.context

    @property
    def server(self) -> str:
        """Return the URL of the API server."""
        return str(self.configuration.host)

    @property
    def certificate_authority(self) -> bytes:
        """Return the CA certificates that this context trusts as PEM, or no bytes if it uses those of the system."""
        path = self.configuration.ssl_ca_cert
        if not path:
            return b""
        return Path(path).read_bytes()

    @property
    def has_credential(self) -> bool:
        """Return whether a request can be sent without first running a credential plugin for its first credential.

        The result is True for every context without a plugin, even an anonymous one. Validity and expiry are not
        checked.
        """
        return not self.uses_plugin or any([*self.configuration.api_key.values(), self.configuration.cert_file])

    def with_token(self, token: str) -> Client:
        """Return a client for the same API server that authenticates only with this bearer token.

        With an empty token, the new client is anonymous. It impersonates nobody, and does not check the identity of the
        cluster before it writes.
        """
        other = self._copy(uses_plugin=False, user="")
        other._unchecked_uid = ""  # another cluster would refuse the token
        other.configuration.cert_file = other.configuration.key_file = None
        other.configuration.username = other.configuration.password = None
        other.configuration.refresh_api_key_hook = None
        other.configuration.api_key = {"authorization": f"Bearer {token}"} if token else {}
        return other

    def with_server(self, server: str) -> Client:
        """Return a client that uses the same credential and CA, but another URL of the API server."""
        other = self._copy()
        other.configuration.host = server
        other.access.choose_proxy()
        return other

    def _copy(self, **changed: Any) -> Client:
        """Return a copy of this client with its own configuration and connections, and these changes to its Access."""
        other = copy.copy(self)
        other.access = replace(self.access, configuration=copy.deepcopy(self.configuration), **changed)
        other._connections = None
        return other

    @property
    def token(self) -> str:
        """Return the bearer token of this client, or "" if the client authenticates in another way.

        This may run the credential plugin, and raises CredentialError if the plugin fails.
        """
        presented = [value for key, value in self._headers().items() if key.lower() == "authorization"]
        return presented[0].removeprefix("Bearer ") if presented and presented[0].startswith("Bearer ") else ""

    @property
    def client_certificate(self) -> bytes:
        """Return the client certificate as PEM, or no bytes if the client authenticates in another way."""
        path = self.configuration.cert_file
        return Path(path).read_bytes() if path else b""

    @property
    def series(self) -> ReleaseSeries:
        """Return the release series of KubeBlocks in this cluster, or 1.0 if the cluster has no KubeBlocks.

        Callers always write the API paths of 1.0, and the client translates them for an older series. Raises ApiError.
        """
        return self.read_series() or CURRENT

    def read_series(self) -> ReleaseSeries | None:
        """Find out the release series of KubeBlocks from the API version in which the server offers Clusters.

        Returns None if the server offers no Clusters. Once a series is found, it is remembered. Raises ApiError.
        """
        if not self._series and (found := next(filter(self._has_clusters, ALL_SERIES), None)):
            # The CRDs of 1.0 also serve the older API, and may have arrived between the two requests.
            self._series = CURRENT if found is not CURRENT and self._has_clusters(CURRENT) else found
        return self._series

    def _has_clusters(self, series: ReleaseSeries) -> bool:
        """Return whether the server offers the kind Cluster in the API version of this release series."""
        return "Cluster" in self.read_kinds(series.get_api(APPS))

    def read_kinds(self, api_version: str) -> set[str]:
        """Return the kinds that the server offers in one version of an API group, such as ``apps/v1``.

        The set is empty if the server does not offer that version.
        """
        return {each["kind"] for each in (self.get(f"/apis/{api_version}") or {}).get("resources", [])}

    def get(self, path: str, *, missing_ok: bool = True) -> Any:
        """Read the object at an API path, and return None if it does not exist.

        Without ``missing_ok``, an object that does not exist raises ApiError.
        """
        return self._request_object("get", path, missing_ok=missing_ok)

    def list(
        self, path: str, *, metadata_only: bool = False, labels: str = "", fields: str = ""
    ) -> builtins.list[dict[str, Any]]:
        """Read all objects at an API path, page by page, or only their metadata.

        ``labels`` is a label selector and ``fields`` a field selector. The list is empty if the path does not exist,
        for example because a CRD is not installed.
        """
        query = {name: value for name, value in (("labelSelector", labels), ("fieldSelector", fields)) if value}
        accept = METADATA_LIST if metadata_only else JSON
        try:
            return read_pages(
                lambda page: self._request_object("list", path, query=query | page, missing_ok=True, accept=accept)
            )
        except ResponseLimitError as problem:
            raise ApiError(self.context, "list", describe_path(path), str(problem)) from problem

    def get_text(self, path: str) -> str:
        """Read a response that is text and not an object, such as metrics through the proxy of the API server."""
        return self._request("get", path, accept="*/*").data.decode(errors="replace")

    def create(self, path: str, body: Any, *, dry_run: bool = False) -> Any:
        """Create an object in the collection at an API path, and return the object as the server has made it.

        A dry run only checks whether the server would accept the object.
        """
        return self._request_object("create", path, body=body, query={"dryRun": "All"} if dry_run else {})

    def apply(self, path: str, body: Any, *, dry_run: bool = False) -> Any:
        """Create or update an object by server-side apply, and return the resulting object.

        This collection is the field manager, and takes over conflicting fields from other managers. A dry run only
        checks whether the server would accept the object.
        """
        query = {"fieldManager": FIELD_MANAGER, "force": "true"} | ({"dryRun": "All"} if dry_run else {})
        return self._request_object("patch", path, body=body, query=query, content_type=APPLY_PATCH)

    def patch(self, path: str, body: Any, content_type: str = MERGE_PATCH, *, dry_run: bool = False) -> Any:
        """Patch the object at an API path, by default with a JSON merge patch, and return the resulting object.

        ``content_type`` selects another kind of patch, such as JSON_PATCH. A dry run only checks whether the server
        would accept the patch.
        """
        query = {"fieldManager": FIELD_MANAGER} | ({"dryRun": "All"} if dry_run else {})
        return self._request_object("patch", path, body=body, query=query, content_type=content_type)

    def replace(self, path: str, body: Any) -> Any:
        """Replace the whole object at an API path (HTTP PUT), and return the resulting object."""
        return self._request_object("update", path, body=body)

    def delete(self, path: str, *, propagation: str = "", uid: str = "", is_forced: bool = False) -> Any:
        """Delete the object at an API path, and return the server's response, or None if there was no object.

        ``propagation`` (Background or Foreground) says what happens to the objects that it owns. With ``uid``, only the
        object with this UID is deleted, and another object of the same name causes a conflict (HTTP 409). With
        ``is_forced``, the server does not wait for the node of a Pod.
        """
        body: dict[str, Any] = {"propagationPolicy": propagation} if propagation else {}
        body |= {"preconditions": {"uid": uid}} if uid else {}
        body |= {"gracePeriodSeconds": 0} if is_forced else {}
        options = {"apiVersion": "v1", "kind": "DeleteOptions", **body} if body else None
        return self._request_object("delete", path, body=options, missing_ok=True)

    def execute(
        self, namespace: str, pod: str, container: str, command: Sequence[str], timeout: float, stdin: str = ""
    ) -> tuple[int, str]:
        """Run a command in a container, and return its exit code and its output.

        The output is the standard output followed by the error output. Raises ApiError if the command cannot be run, or
        does not end within ``timeout`` seconds.

        The command is part of the URL, which API servers log, so secrets belong in ``stdin``. The input is not closed
        at its end, so the command must know how much to read.
        """
        stream = self.open_exec(namespace, pod, container, command, timeout, stdin.encode() if stdin else None)
        try:
            output = stream.read_all(timeout)
        finally:
            stream.close()
        return stream.exit_code, output

    def open_exec(
        self,
        namespace: str,
        pod: str,
        container: str,
        command: Sequence[str],
        timeout: float,
        stdin: bytes | None = None,
    ) -> ExecStream:
        """Start a command in a container, and return a stream from which to read its output while it runs.

        After ``timeout`` seconds without output, the connection counts as lost. ``stdin`` is the first part of the
        input, and with None the command has no input. The caller must close the stream. Raises ApiError if the command
        cannot be started.
        """
        get_reading()  # a reading may ask members, but not after it has ended
        self._check_write()
        target = _describe_container(namespace, pod, container)
        try:
            connection = self._connect(namespace, pod, container, command, timeout, has_stdin=stdin is not None)
        except ApiError:
            raise
        except Exception as problem:
            raise _make_exec_error(self.context, target, problem) from problem
        stream = ExecStream(connection, self.context, target, timeout)
        if stdin:
            stream.write(stdin)
        return stream

    def _check_write(self) -> None:
        """Raise ModuleError if this process may not write, or if the context leads to an unexpected cluster.

        The identity of the cluster is only read if ``config.uid`` is set, and only until it has matched once. Raises
        ApiError if the identity cannot be read.
        """
        if expected := self._unchecked_uid:
            uid = self.get(IDENTITY_PATH, missing_ok=False).get("metadata", {}).get("uid")
            if uid != expected:
                raise make_other_cluster_error(self.context, "write", expected, uid)
            self._unchecked_uid = ""
        check_write()

    def _connect(
        self, namespace: str, pod: str, container: str, command: Sequence[str], timeout: float, *, has_stdin: bool
    ) -> Any:
        """Open the WebSocket that runs a command in a container, or raise TimeoutError after ``timeout`` seconds."""
        query = [("container", container), ("stdout", "true"), ("stderr", "true")]
        query += [("stdin", "true")] if has_stdin else []
        query += [("command", word) for word in command]
        self.requests += 1
        url = f"{self.server}/api/v1/namespaces/{namespace}/pods/{pod}/exec?{urlencode(query)}"
        headers = self._headers()
        tls = self._make_tls_context()

        # The library has no time limit for this. If the Pod's node is dead, API servers try to reach it for 30 s.
        return run_limited(lambda: open_websocket(self.access, tls, url, headers), timeout)

    def _measure_clock_offset(self, date: str | None, began: float) -> None:
        """Set ``clock_offset`` from the header Date of the response to a request that was sent at ``began``.

        ``began`` is in seconds since the epoch. A missing or invalid ``date`` leaves ``clock_offset`` as it is.
        """
        with suppress(TypeError, ValueError):
            server = parsedate_to_datetime(date or "").timestamp()
            self.clock_offset = server + 0.5 - (began + time.time()) / 2

    def _get_connections(self) -> Any:
        """Return the pool of connections, which is replaced when a plugin has returned another client certificate."""
        certificate = self.configuration.cert_file
        if self._connections is None or self._connections[0] != certificate:
            pools = kubernetes_client.ApiClient(self.configuration).rest_client.pool_manager
            # With the names of the files, urllib3 would load them again while other threads use the context.
            files = dict.fromkeys(["ca_certs", "cert_file", "key_file"])
            pools.connection_pool_kw.update(files, ssl_context=self._make_tls_context())
            self._connections = (certificate, pools)
        return self._connections[1]

    def _make_tls_context(self) -> ssl.SSLContext:
        """Return the TLS settings, or raise an ApiError that blames the kubeconfig and not the cluster."""
        try:
            return self.access.make_tls_context()
        except OSError as problem:
            reason = f"its CA, client certificate or key cannot be used: {_find_innermost_reason(problem)}"
            raise ApiError(self.context, "read", f"kubeconfig {self.config.kubeconfig}", reason) from problem

    def _headers(self) -> dict[str, str]:
        """Return the HTTP headers that identify this client: user agent, credential and user to impersonate.

        This runs the credential plugin of the kubeconfig if there is one, and raises CredentialError if the plugin
        fails.
        """
        headers = {"User-Agent": FIELD_MANAGER}
        if self.access.user:
            headers["Impersonate-User"] = self.access.user
        for setting in self.configuration.auth_settings().values():
            if setting["in"] == "header" and setting["value"]:
                headers[setting["key"]] = setting["value"]
        return headers

    def _request_object(self, verb: str, path: str, *, missing_ok: bool = False, **request: Any) -> Any:
        """Send a request, and return the JSON object in the response, or None for a permitted HTTP 404.

        ``missing_ok`` permits HTTP 404, and ``request`` has further arguments of ``_request``. Raises ApiError if the
        request fails, or if the response is a redirect or not a JSON object.
        """
        response = self._request(verb, path, missing_ok=missing_ok, **request)
        if response.status == 404:
            return None
        body = response.parse_object()
        if body is None or response.status >= 300:
            raise ApiError(
                self.context,
                verb,
                describe_path(path),
                f"{self.server} responds with something that is not a Kubernetes object",
                status=response.status,
                hint="Check that this is the address of the API server and not of a login page or proxy.",
            )
        return body

    def _request(
        self,
        verb: str,
        path: str,
        *,
        body: Any = None,
        query: dict[str, str] | None = None,
        content_type: str = JSON,
        accept: str = JSON,
        missing_ok: bool = False,
    ) -> Response:
        """Send a request and return the response, or raise ApiError if there is none or it is an error.

        ``verb`` is that of Kubernetes, such as ``create`` or ``list``. With ``missing_ok``, HTTP 404 is returned and
        not raised. Before a write, ``_check_write`` may raise ModuleError. After HTTP 404, the request is repeated with
        a translated path if the cluster turns out to have KubeBlocks 0.9. In a reading, a write is not sent, and raises
        ReadingEndedError.
        """
        method = {"create": "POST", "update": "PUT", "list": "GET"}.get(verb, verb.upper())
        if method != "GET":
            end_reading()
            self._check_write()
        path = (self._series or CURRENT).translate(path)
        url = self.server + path + (f"?{urlencode(query)}" if query else "")
        headers = self._headers() | {"Accept": accept, "Content-Type": content_type}
        encoded = None if body is None else json.dumps(body).encode()
        try:
            response = self._send_once(method, url, headers, encoded)
        except ResponseLimitError as problem:
            raise ApiError(self.context, verb, describe_path(path), f"{self.server}: {problem}") from problem
        except (urllib3.exceptions.HTTPError, ssl.SSLError, OSError) as problem:
            raise self._make_connection_error(verb, path, problem) from problem
        if response.status == 404 and OLDER.translate(path) != path and self.series is OLDER:
            request = {"content_type": content_type, "accept": accept}
            return self._request(verb, path, body=body, query=query, missing_ok=missing_ok, **request)
        if response.status >= 400 and not (response.status == 404 and missing_ok):
            reason = read_error_message(response.data, response.reason)
            error = CredentialError if lacks_credential(response.status, reason) else ApiError
            raise error(
                self.context,
                verb,
                describe_path(path),
                reason,
                status=response.status,
                hint=suggest_fix(response.status, verb, describe_resource(path), reason),
            )
        return response

    def _send_once(self, method: str, url: str, headers: dict[str, str], body: bytes | None) -> Response:
        """Send a request, with retries after temporary errors, and return the response even if it is an HTTP error.

        In a reading, the response is remembered, and is returned for the same URL without asking the server again. A
        request that is sent adds 1 to ``requests``.
        """
        reading = get_reading()
        key = (self.config.kubeconfig, self.config.context, url, headers["Accept"])
        if reading and key in reading.responses:
            return reading.responses[key]
        self.requests += 1
        response = self._send_with_retries(method, url, headers, body)
        if reading:
            reading.responses[key] = response
        return response

    def _send_with_retries(self, method: str, url: str, headers: dict[str, str], body: bytes | None) -> Response:
        """Send a request, repeat it after temporary errors within the timeout, and return the last response.

        An HTTP error is returned and not raised. ``get_retry_pause`` decides which ones are temporary. A failed
        connection is not repeated, and its exception is passed on. The last response also updates ``clock_offset``.
        """
        deadline = time.monotonic() + self.config.timeout
        is_first_read = method == "GET"
        timeout = urllib3.Timeout(connect=min(5.0, self.config.timeout), read=self.config.timeout)

        def send() -> Response:
            stream = self._get_connections().request(
                method, url, body=body, headers=headers, timeout=timeout, retries=False, preload_content=False
            )
            return read_response(stream)

        while True:
            began = time.time()
            response = run_limited(send, self.config.timeout + _LONGEST_RESPONSE)
            retry_after = response.headers.get("Retry-After", "")
            pause = get_retry_pause(response.status, retry_after, is_first_read=is_first_read)
            if pause is None or time.monotonic() + pause > deadline:
                self._measure_clock_offset(response.headers.get("Date"), began)
                return response
            is_first_read = False
            time.sleep(pause)

    def _make_connection_error(self, verb: str, path: str, problem: BaseException) -> ApiError:
        """Turn the exception of a failed connection into an ApiError with a hint, and return it.

        The result is a NoResponseError, unless the cause is that the certificate of the server is not accepted.
        """
        reason = _find_innermost_reason(problem)
        target = describe_path(path)
        if hint := suggest_certificate_fix(reason):
            reason = f"{self.server} has a certificate that is not accepted: {reason}"
            return ApiError(self.context, verb, target, reason, hint=hint)
        hint = "Check that the cluster is running and that this address is reachable from here."
        return NoResponseError(self.context, verb, target, f"{self.server} does not respond: {reason}", hint=hint)


def check_write() -> None:
    """Call each function in WRITE_CHECKS, which raises ModuleError if this process may not write any more.

    A run that holds the Lease adds such a function, which fails once the Lease is lost. Without one, nothing happens.
    """
    for check in WRITE_CHECKS:
        check()


def _describe_container(namespace: str, pod: str, container: str) -> str:
    """Return the words ``Pod <namespace>/<pod> container <container>`` for an error message."""
    return f"Pod {namespace}/{pod} container {container}"


def _make_exec_error(context: str, target: str, problem: Exception) -> ApiError:
    """Return the ApiError for a command that could not be started in a container.

    ``target`` names the container in words. If ``problem`` is a failed handshake, the error gets its HTTP status, a
    hint, and the API server's own message, which the library hides in the details.
    """
    status = int(getattr(problem, "status_code", None) or 0)
    if status:
        reason = read_error_message(
            getattr(problem, "resp_body", None) or b"", getattr(problem, "status_message", None)
        )
        hint = suggest_fix(status, "create", "pods/exec", reason)
        return ApiError(context, "execute in", target, reason, status=status, hint=hint)
    if isinstance(problem, ssl.SSLCertVerificationError):
        return ApiError(context, "execute in", target, str(problem), hint=suggest_certificate_fix(str(problem)))
    reason = str(getattr(problem, "reason", None) or problem).split("\n", maxsplit=1)[0]
    return ApiError(context, "execute in", target, reason or type(problem).__name__)


def _find_innermost_reason(problem: BaseException) -> str:
    """Return the message of the innermost cause of an error, because urllib3 wraps errors three times."""
    refused = isinstance(problem, urllib3.exceptions.NewConnectionError)  # urllib3 treats it as a timeout
    if isinstance(problem, urllib3.exceptions.TimeoutError) and not refused:
        return "timeout"
    inner = getattr(problem, "reason", None) or problem.__cause__ or problem.__context__
    if isinstance(inner, BaseException) and inner is not problem:
        return _find_innermost_reason(inner)
    return getattr(problem, "strerror", None) or str(problem) or type(problem).__name__
