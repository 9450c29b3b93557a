# Private to this collection.
"""What the guard asks of the Patroni in its container, and the HTTPS that it uses for that and for etcd."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPException, HTTPSConnection
from typing import Any

from .passwords import get_password
from .places import API_PORT, API_USER
from .tls import load_etcd_context, make_unverified_context

_API = f"127.0.0.1:{API_PORT}"


def send(host: str, path: str, body: Any = None, authorization: str = "", seconds: float = 2.0) -> tuple[int, bytes]:
    """Status and body of the answer. It is a POST if there is a body. Raises OSError."""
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
    with suppress(OSError):
        return send(host, path, seconds=seconds)[0] == 200
    return False


def is_alive() -> bool:
    return answers(_API, "/liveness", 2.0)


def is_stuck() -> bool:
    """Ask Patroni whether its main loop has stood still for 40 s, or for 20 s on a primary. No answer counts as no."""
    with suppress(OSError):
        return send(_API, "/liveness")[0] == HTTPStatus.SERVICE_UNAVAILABLE
    return False


def is_leader() -> bool:
    return answers(_API, "/leader", 2.0)


def is_starting_server() -> bool:
    """Ask Patroni whether it is starting PostgreSQL now. Raises OSError."""
    return bool(json.loads(send(_API, "/patroni")[1]).get("state") == "starting")


def count_streaming() -> int:
    """Ask Patroni how many members stream, as far as it has learned that from etcd. Raises OSError and ValueError."""
    members = json.loads(send(_API, "/cluster")[1]).get("members", [])
    return sum(each.get("state") == "streaming" for each in members)


def make_authorization() -> str:
    account = f"{API_USER}:{get_password(API_USER)}"
    return f"Basic {base64.b64encode(account.encode()).decode()}"


def reinitialize() -> None:
    """Patroni replaces the data by a new copy. Raises OSError."""
    send(_API, "/reinitialize", {"force": True}, make_authorization())


def switch_over(primary: str, seconds: float) -> None:
    """Let Patroni move the primary to a replica of its choice, and wait for that. Raises OSError."""
    send(_API, "/switchover", {"leader": primary}, make_authorization(), seconds)


def reload() -> int:
    """Patroni and PostgreSQL read their files again. Returns the status. Raises OSError."""
    return send(_API, "/reload", {}, make_authorization())[0]
