# Private to this collection.
"""The logins of applications: their record, and their Secrets in each data plane. Pure functions."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any
from urllib.parse import quote

from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.services import make_login_labels
from ..pod.places import PORT
from .objects import make_named_secret

_KEY = "logins.json"


@dataclass(frozen=True)
class Login:
    """``database``: the one in its Secrets. ``namespaces``: that have these."""

    password: str = field(repr=False)
    database: str = ""
    namespaces: Sequence[str] = ()


Logins = Mapping[str, Login]  # by user


def make_record(database: Database, logins: Logins) -> dict[str, Any]:
    """For the control plane, and for the data planes with members, where a new control plane finds the passwords."""
    text = json.dumps({name: asdict(login) for name, login in logins.items()}, sort_keys=True)
    return make_named_secret(database, f"{database.name}-logins", {_KEY: text})


def parse_record(texts: Mapping[str, str]) -> dict[str, Login] | None:
    """None if it is none."""
    try:
        entries = json.loads(texts[_KEY]).items()
        return {
            name: Login(each["password"] + "", each["database"] + "", [*each["namespaces"]]) for name, each in entries
        }
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return None


def get_secret_name(database: Database, user: str) -> str:
    """A name that Kubernetes would refuse gets a suffix, so that no two users have the same."""
    plain = re.sub("[^a-z0-9]+", "-", user.lower()).strip("-")
    return f"{database.name}-login-{user if plain == user else f'{plain}.{make_id(user)[:6]}'.lstrip('.')}"


def make_secrets(database: Database, logins: Logins, authorities: str) -> list[dict[str, Any]]:
    """The same in each data plane, because each has the Service. ``authorities``: the CAs for clients."""
    host, bodies = f"{database.name}.{database.namespace}.svc", []
    for user, login in logins.items():
        parts = [quote(each, safe="") for each in (user, login.password, login.database)]
        texts = {
            "username": user,
            "password": login.password,
            "host": host,
            "port": str(PORT),
            "dbname": login.database,
        }
        texts["uri"] = f"postgresql://{parts[0]}:{parts[1]}@{host}:{PORT}/{parts[2]}?sslmode=verify-full"
        secret = make_named_secret(database, get_secret_name(database, user), texts | {"ca.crt": authorities})
        metadata = {"name": secret["metadata"]["name"], "labels": make_login_labels(database.key)}
        bodies += [secret | {"metadata": {**metadata, "namespace": each}} for each in dict.fromkeys(login.namespaces)]
    return bodies
