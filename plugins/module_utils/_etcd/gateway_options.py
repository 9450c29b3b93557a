# Private to this collection.
"""Makes a gateway from the options of a module."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.errors import ModuleError
from .._kubeblocks.credentials import read_credentials
from .gateway import HTTPS, Gateway, make_tls_context, parse_endpoint


def make_gateway(params: Mapping[str, Any]) -> Gateway:
    """Raises ModuleError for invalid options, and ApiError if the Secret cannot be read."""
    endpoints = list(dict.fromkeys(parse_endpoint(text) for text in params["endpoints"]))
    if not endpoints:
        raise ModuleError("endpoints: the list is empty. Add at least one as host:port.")
    tls_options = [name for name in ("ca_cert", "client_cert", "client_key") if params[name]]
    uses_tls = any(endpoint.scheme == HTTPS for endpoint in endpoints)
    if tls_options and not uses_tls:
        raise ModuleError(
            f"{tls_options[0]}: cannot be used, because no endpoint uses TLS. Write endpoints as https://host:port."
        )
    if params["client_key"] and not params["client_cert"]:
        raise ModuleError("client_key: cannot be used without client_cert. Set both.")
    tls_context = make_tls_context(params["ca_cert"], params["client_cert"], params["client_key"]) if uses_tls else None
    credentials = read_credentials(params["credentials_secret"])
    return Gateway(endpoints, params["request_timeout"], tls_context, credentials)
