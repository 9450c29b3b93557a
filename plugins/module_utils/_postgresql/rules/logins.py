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
from ..._kubeblocks.rules.services import make_login_metadata
from ..pod.places import PORT
from .objects import make_named_secret
from .roles import Entry, list_databases_of

_KEY = "logins.json"


@dataclass(frozen=True)
class Login:
    """What the record has of one user."""

    password: str = field(repr=False)
    database: str = ""  # the one in its Secrets. It is empty if the user has never had any
    namespaces: Sequence[str] | None = ()  # those that have its Secret. None if a new control plane does not know them
    planned: str = ""  # the database that takes the place of the present one as soon as it can be used


Logins = Mapping[str, Login]  # by user


def make_record(database: Database, logins: Logins) -> dict[str, Any]:
    """For the control plane, and for the data planes with members, where a new control plane finds the passwords."""
    text = json.dumps({name: asdict(login) for name, login in logins.items()}, sort_keys=True)
    return make_named_secret(database, f"{database.name}-logins", {_KEY: text})


def parse_record(texts: Mapping[str, str]) -> dict[str, Login] | None:
    """None if it is none."""
    try:
        entries = json.loads(texts[_KEY]).items()
        return {name: _parse_login(each) for name, each in entries}
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return None


def _parse_login(entry: Mapping[str, Any]) -> Login:
    namespaces = None if entry["namespaces"] is None else [*entry["namespaces"]]
    return Login(entry["password"] + "", entry["database"] + "", namespaces, entry["planned"] + "")


def choose_database(user: Entry, databases: Sequence[Entry], recorded: str, *, is_new: bool) -> str:
    """Return the database for the Secrets of this user, or an empty string if it has none or a person must choose.

    Only ``secret_database`` changes the ``recorded`` one, because an application that gets another one would find no
    tables, or create them there. ``is_new``: the server does not have this user, so no application has used it.
    """
    meant = list_databases_of(user, databases) if user["secret_namespaces"] else []
    is_clear = len(meant) == 1 or is_new
    return str(user["secret_database"] or recorded or (meant[0] if meant and is_clear else ""))


def get_earlier_choice(user: Entry, databases: Sequence[Entry], login: Login) -> str:
    """Return the database of its Secrets, or the one that an unfinished run has planned if the user still has that."""
    return login.database or (login.planned if login.planned in list_databases_of(user, databases) else "")


def get_secret_name(database: Database, user: str) -> str:
    """A name that Kubernetes would refuse gets a suffix, so that no two users have the same."""
    plain = re.sub("[^a-z0-9]+", "-", user.lower()).strip("-")
    return f"{database.name}-login-{user if plain == user else f'{plain}.{make_id(user)[:6]}'.lstrip('.')}"


def make_secrets(database: Database, user: str, login: Login, authorities: str) -> list[dict[str, Any]]:
    """Return the Secret of this user for each of its namespaces. ``authorities``: the CAs for clients.

    They are the same in each data plane, because each has the Service.
    """
    host, name = f"{database.name}.{database.namespace}.svc", get_secret_name(database, user)
    parts = [quote(each, safe="") for each in (user, login.password, login.database)]
    texts = {"username": user, "password": login.password, "host": host, "port": str(PORT), "dbname": login.database}
    texts["uri"] = f"postgresql://{parts[0]}:{parts[1]}@{host}:{PORT}/{parts[2]}?sslmode=verify-full"
    secret = make_named_secret(database, name, texts | {"ca.crt": authorities})
    namespaces = dict.fromkeys(login.namespaces or ()) if login.database else ()
    return [secret | {"metadata": make_login_metadata(database.key, namespace, name)} for namespace in namespaces]


def is_obsolete(database: Database, logins: Logins, secret: Mapping[str, Any]) -> bool:
    """Check whether this Secret, which an earlier run has written, is of a known user that is no longer to have it."""
    for user, login in logins.items():
        if get_secret_name(database, user) == secret["metadata"]["name"]:
            return login.namespaces is not None and secret["metadata"]["namespace"] not in login.namespaces
    return False
