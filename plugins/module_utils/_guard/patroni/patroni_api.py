# Private to this collection.
"""Send requests to the REST API of the Patroni in this container, and HTTPS requests to etcd."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPException, HTTPSConnection
from typing import Any

from ..passwords import get_password
from ..places import API_PORT, API_USER
from ..tls import load_etcd_context, make_unverified_context

_API = f"127.0.0.1:{API_PORT}"


def send(host: str, path: str, body: Any = None, authorization: str = "", seconds: float = 2.0) -> tuple[int, bytes]:
    """Send an HTTPS request to the local Patroni or to an etcd member, and return the status and the body.

    ``host`` is ``HOST:PORT``. With a ``body``, the request is a POST of that value as JSON, and otherwise a GET. The
    certificate of etcd is checked, and that of the local Patroni is not. Raises OSError.
    """
    headers: Mapping[str, str] = {"Authorization": authorization} if authorization else {}
    context = make_unverified_context() if host == _API else load_etcd_context()
    try:
        with closing(HTTPSConnection(host, timeout=seconds, context=context)) as connection:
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
