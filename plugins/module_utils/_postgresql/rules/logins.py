# Private to this collection.
"""Render the Secrets with which applications log in, and the record of logins that they are made from.

The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any
from urllib.parse import quote

from ..._guard.places import PORT
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.services import make_login_metadata
from .objects import make_named_secret
from .roles import Entry, list_databases_of

_KEY = "logins.json"


@dataclass(frozen=True)
class Login:
    """Hold what the record of logins has about one user."""

    password: str = field(repr=False)
    database: str = ""  # The SQL database in the user's Secrets. It is empty if the user has never had a Secret.
    # The namespaces that have the user's Secret. None if a new control plane does not know them.
    namespaces: Sequence[str] | None = ()
    planned: str = ""  # The SQL database that takes the place of the present one as soon as it can be used.


Logins = Mapping[str, Login]  # by user


def make_record(database: Database, logins: Logins) -> dict[str, Any]:
    """Return the Secret that holds the record of logins, with the passwords of all users.

    The control plane gets this Secret. The data planes with members get it too, so that a new control plane finds the
    passwords there.
    """
    text = json.dumps({name: asdict(login) for name, login in logins.items()}, sort_keys=True)
    return make_named_secret(database, f"{database.name}-logins", {_KEY: text})


def parse_record(texts: Mapping[str, str]) -> dict[str, Login] | None:
    """Return the logins by user from the decoded Secret with their record, or None if that is missing or invalid."""
    try:
        entries = json.loads(texts[_KEY]).items()
        return {name: _parse_login(each) for name, each in entries}
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return None


def _parse_login(entry: Mapping[str, Any]) -> Login:
    """Return one entry of the record of logins, and raise TypeError or LookupError if it has another form."""
    namespaces = None if entry["namespaces"] is None else [*entry["namespaces"]]
    return Login(entry["password"] + "", entry["database"] + "", namespaces, entry["planned"] + "")


def choose_database(user: Entry, databases: Sequence[Entry], recorded: str, *, is_new: bool) -> str:
    """Return the SQL database for a user's Secrets, or an empty string if it has none or a person must choose.

    The option ``secret_database`` wins, and the ``recorded`` database comes next, because an application that gets
    another database would find no tables, or create them there. Without either, a user with ``secret_namespaces`` gets
    the first of its databases, if it has only one or ``is_new`` is set. ``is_new`` says that the server does not have
    this user, so no application has used it.
    """
    meant = list_databases_of(user, databases) if user["secret_namespaces"] else []
    is_clear = len(meant) == 1 or is_new
    return str(user["secret_database"] or recorded or (meant[0] if meant and is_clear else ""))


def get_earlier_choice(user: Entry, databases: Sequence[Entry], login: Login) -> str:
    """Return the SQL database that an earlier run has chosen for a user's Secrets, or an empty string.

    That is the database in the Secrets. Without one, it is the database that an unfinished run has planned, if the
    inventory still gives it to the user.
    """
    return login.database or (login.planned if login.planned in list_databases_of(user, databases) else "")


def get_secret_name(database: Database, user: str) -> str:
    """Return the name of the Secret with a user's login, such as ``db-login-shop``.

    A user name that Kubernetes would refuse is simplified and gets a hash as a suffix, so that no two users have the
    same Secret.
    """
    plain = re.sub("[^a-z0-9]+", "-", user.lower()).strip("-")
    return f"{database.name}-login-{user if plain == user else f'{plain}.{make_id(user)[:6]}'.lstrip('.')}"


def make_secrets(database: Database, user: str, login: Login, authorities: str) -> list[dict[str, Any]]:
    """Return the Secret with a user's login for each of its namespaces, or an empty list if it has no SQL database.

    Its keys are ``username``, ``password``, ``host``, ``port``, ``dbname``, ``uri`` and ``ca.crt``. ``authorities`` are
    the CA certificates that clients must trust. The Secrets are the same in each data plane, because each data plane
    has the Service that they name.
    """
    host = f"{database.name}.{database.namespace}.svc"
    name = get_secret_name(database, user)
    parts = [quote(each, safe="") for each in (user, login.password, login.database)]
    texts = {"username": user, "password": login.password, "host": host, "port": str(PORT), "dbname": login.database}
    texts["uri"] = f"postgresql://{parts[0]}:{parts[1]}@{host}:{PORT}/{parts[2]}?sslmode=verify-full"
    secret = make_named_secret(database, name, texts | {"ca.crt": authorities})
    namespaces = dict.fromkeys(login.namespaces or ()) if login.database else ()
    return [secret | {"metadata": make_login_metadata(database.key, namespace, name)} for namespace in namespaces]


def is_obsolete(database: Database, logins: Logins, secret: Mapping[str, Any]) -> bool:
    """Return whether a login Secret is in a namespace in which its user is no longer to have one.

    The result is False if the user is not in ``logins``, or if its namespaces are unknown.
    """
    for user, login in logins.items():
        if get_secret_name(database, user) == secret["metadata"]["name"]:
            return login.namespaces is not None and secret["metadata"]["namespace"] not in login.namespaces
    return False
