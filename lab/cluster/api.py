"""Send requests to the lab's API servers, with a client certificate, a short timeout and no cache."""

import json
import re
from typing import Any

import urllib3

from lab.settings import LabError, Node

# An API server that has just started answers "429 Too Many Requests" until it has filled its caches.
_WHEN_ASKED = urllib3.Retry(
    total=30, connect=0, read=0, other=0, status_forcelist=[429], allowed_methods=None, raise_on_status=False
)


class Api:
    """Send requests to the API server of one node, as one of the identities in ``pki.IDENTITIES``.

    ``timeout`` is in seconds. ``get``, ``apply`` and ``delete`` raise LabError if the API server does not answer or
    refuses the request. They only repeat a request if the API server asks for that.
    """

    def __init__(self, node: Node, identity: str = "lab", timeout: float = 5.0) -> None:
        pki = node.folder / "pki"
        self.node = node
        self._pool = urllib3.HTTPSConnectionPool(
            node.address,
            int(node.server.rsplit(":", 1)[1]),
            ca_certs=str(pki / "ca.crt"),
            cert_file=str(pki / f"{identity}.crt"),
            key_file=str(pki / f"{identity}.key"),
            timeout=timeout,
            retries=False,
            maxsize=4,
        )

    def find_problem(self) -> str:
        """Return why the API server is not ready, with the names of the checks that fail, or "" if it is ready."""
        try:
            response = self._pool.request("GET", "/readyz?verbose")
        except urllib3.exceptions.HTTPError:
            return "the API server does not answer"
        if response.status == 200:
            return ""
        failed = re.findall(r"^\[-\](\S+)", response.data.decode(), re.M)
        return f"the API server is not ready ({', '.join(failed) or f'HTTP {response.status}'})"

    def ready(self) -> bool:
        """Return whether the API server answers and reports that it is ready."""
        return not self.find_problem()

    def get(self, path: str) -> Any:
        """Return the Kubernetes object or list at this URL path, or None if it does not exist."""
        return self._send("GET", path)

    def apply(self, path: str, body: dict[str, Any]) -> Any:
        """Create or update the object at this URL path with a forced server-side apply, and return the object."""
        query = "?fieldManager=lab&force=true"
        return self._send("PATCH", path + query, body, "application/apply-patch+yaml")

    def delete(self, path: str) -> Any:
        """Delete the object at this URL path, and return the API server's answer, or None if it does not exist."""
        return self._send("DELETE", path)

    def _send(self, verb: str, path: str, body: Any = None, content_type: str = "application/json") -> Any:
        headers = {"Accept": "application/json", "Content-Type": content_type}
        data = None if body is None else json.dumps(body).encode()
        try:
            response = self._pool.request(verb, path, body=data, headers=headers, retries=_WHEN_ASKED)
        except urllib3.exceptions.HTTPError as error:
            raise LabError(f"{self.node.name}: cannot {verb} {path}: {error}") from error
        if response.status == 404 and verb in ("GET", "DELETE"):
            return None
        if response.status >= 400:
            raise LabError(
                f"{self.node.name}: cannot {verb} {path}: HTTP {response.status} {response.data.decode()[:400]}"
            )
        return json.loads(response.data)
