# Private to this collection.
"""Send requests to the REST API of Patroni, mostly in this container, and HTTPS requests to etcd."""

from __future__ import annotations

import base64
import json
import ssl
from collections.abc import Mapping
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPException, HTTPSConnection
from typing import Any

from ..passwords import get_password
from ..places import API_PORT, API_USER, get_host
from ..tls import load_etcd_context, load_member_context, make_unverified_context

_API = f"127.0.0.1:{API_PORT}"


def _choose_context(host: str) -> ssl.SSLContext:
    """Return the TLS context for this ``HOST:PORT`` of the local Patroni, another Patroni or an etcd member."""
    if host == _API:
        return make_unverified_context()
    return load_member_context() if host.endswith(f":{API_PORT}") else load_etcd_context()


def send(host: str, path: str, body: Any = None, authorization: str = "", seconds: float = 2.0) -> tuple[int, bytes]:
    """Send an HTTPS request to a Patroni or to an etcd member, and return the status and the body.

    ``host`` is ``HOST:PORT``. With a ``body``, the request is a POST of that value as JSON, and otherwise a GET. The
    server's certificate is checked, except that of the local Patroni. Raises OSError.
    """
    headers: Mapping[str, str] = {"Authorization": authorization} if authorization else {}
    try:
        with closing(HTTPSConnection(host, timeout=seconds, context=_choose_context(host))) as connection:
            if body is None:
                connection.request("GET", path, headers=headers)
            else:
                connection.request("POST", path, json.dumps(body).encode(), headers)
            response = connection.getresponse()
            return response.status, response.read()
    except HTTPException as problem:
        raise ConnectionError(f"{host}: {problem!r}") from problem


def answers(host: str, path: str, seconds: float) -> bool:
    """Check whether a GET of this path at the local Patroni or an etcd member is answered with status 200.

    ``host`` is ``HOST:PORT``. An error, or no answer within ``seconds``, counts as no.
    """
    with suppress(OSError):
        return send(host, path, seconds=seconds)[0] == 200
    return False


def is_alive() -> bool:
    """Check whether the local Patroni passes its liveness check within two seconds."""
    return answers(_API, "/liveness", 2.0)


def is_stuck() -> bool:
    """Ask Patroni whether its main loop has stood still for 40 s, or for 20 s on a primary. No answer counts as no."""
    with suppress(OSError):
        return send(_API, "/liveness")[0] == HTTPStatus.SERVICE_UNAVAILABLE
    return False


def is_leader() -> bool:
    """Check whether the local Patroni says that it has the leader key. No answer counts as no."""
    return answers(_API, "/leader", 2.0)


def is_starting_server() -> bool:
    """Ask Patroni whether it is starting PostgreSQL now. Raises OSError."""
    return bool(json.loads(send(_API, "/patroni")[1]).get("state") == "starting")


def is_in_failsafe_mode(member: str) -> bool:
    """Ask the Patroni of this member whether its failsafe mode is active. No answer counts as no.

    A primary that cannot reach etcd tells the replicas that it is alive. They then stay in this mode for 20 seconds,
    which is Patroni's ``ttl``.
    """
    with suppress(OSError, ValueError):
        return bool(json.loads(send(f"{get_host(member)}:{API_PORT}", "/patroni")[1]).get("failsafe_mode_is_active"))
    return False


def count_streaming() -> int:
    """Ask Patroni how many members stream, as far as it has learned that from etcd. Raises OSError and ValueError."""
    members = json.loads(send(_API, "/cluster")[1]).get("members", [])
    return sum(each.get("state") == "streaming" for each in members)


def make_authorization() -> str:
    """Return the value of the header ``Authorization`` for Patroni's API, with the present password."""
    account = f"{API_USER}:{get_password(API_USER)}"
    return f"Basic {base64.b64encode(account.encode()).decode()}"


def reinitialize() -> None:
    """Ask the local Patroni to replace this member's data by a new copy of the primary.

    A refusal is not noticed. Raises OSError.
    """
    send(_API, "/reinitialize", {"force": True}, make_authorization())


def switch_over(primary: str, seconds: float) -> None:
    """Ask Patroni to move the primary to a replica of its choice, and wait up to ``seconds`` for its answer.

    ``primary`` is the name of the present primary, and not of the next one. A refusal is not noticed. Raises OSError.
    """
    send(_API, "/switchover", {"leader": primary}, make_authorization(), seconds)


def reload() -> int:
    """Ask Patroni to read its files again, which PostgreSQL then does too, and return the HTTP status.

    Raises OSError.
    """
    return send(_API, "/reload", {}, make_authorization())[0]
