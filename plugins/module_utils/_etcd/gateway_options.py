# Private to this collection.
"""Make a client for etcd's JSON gateway from the options of a module."""

from __future__ import annotations

import ssl
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .._kube.errors import ModuleError
from .._kubeblocks.credentials import read_credentials, read_named_secret
from .._kubeblocks.rules.tls import CLIENT, TRUSTED
from .gateway import HTTPS, Gateway, make_tls_context, parse_endpoint


def make_gateway(params: Mapping[str, Any]) -> Gateway:
    """Return a Gateway with the endpoints, certificates and credentials that a module's options name.

    Raises ModuleError for invalid options, and ApiError if a Secret cannot be read.
    """
    endpoints = list(dict.fromkeys(parse_endpoint(text) for text in params["endpoints"]))
    if not endpoints:
        raise ModuleError("endpoints: the list is empty. Add at least one as host:port.")
    tls_options = [name for name in ("ca_cert", "client_cert", "client_key", "tls_secret") if params[name]]
    uses_tls = any(endpoint.scheme == HTTPS for endpoint in endpoints)
    if tls_options and not uses_tls:
        raise ModuleError(
            f"{tls_options[0]}: cannot be used, because no endpoint uses TLS. Write endpoints as https://host:port."
        )
    if params["client_key"] and not params["client_cert"]:
        raise ModuleError("client_key: cannot be used without client_cert. Set both.")
    tls_context = _load_certificates(params) if uses_tls else None
    credentials = read_credentials(params["credentials_secret"])
    return Gateway(endpoints, params["request_timeout"], tls_context, credentials)


def _load_certificates(params: Mapping[str, Any]) -> ssl.SSLContext:
    """Return the TLS settings from the Secret in the option ``tls_secret``, or else from the options' files."""
    if not (secret := params["tls_secret"]):
        return make_tls_context(params["ca_cert"], params["client_cert"], params["client_key"])
    data = read_named_secret(secret)
    if not data.keys() >= {TRUSTED, CLIENT}:
        raise ModuleError(
            f"{secret['context']}: cannot connect to etcd: the Secret {secret['namespace']}/{secret['name']} does not "
            f"exist, or lacks {TRUSTED} or {CLIENT}. Run site."
        )
    with tempfile.TemporaryDirectory() as folder:  # OpenSSL reads keys only from files
        for name in (TRUSTED, CLIENT):
            Path(folder, name).write_bytes(data[name])
        return make_tls_context(f"{folder}/{TRUSTED}", f"{folder}/{CLIENT}", None)
