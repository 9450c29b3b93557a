# Private to this collection.
"""Generate, read and set the passwords of the accounts that this collection needs in a PostgreSQL.

They are not accounts of KubeBlocks, for which a new control plane would make other passwords.
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Collection, Mapping

from .._findings import commands
from .._findings.finding import Finding, Severity, advise
from .._guard.election.election import MEMBERS
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import decode_secret, object_path
from .._kube.parallel import query_all
from .._kubeblocks.rules.agreement import choose_version, list_versions
from .._kubeblocks.rules.database import Database
from .._report import remember_secrets
from .patroni import run_sql
from .rules.accounts import (
    ACCOUNTS,
    ROLES,
    STEP,
    complete_passwords,
    list_wrong_roles,
    make_role_statements,
    make_statements,
    make_verifier,
)
from .rules.objects import get_secret_name, make_secret

_SECONDS = 30.0


def make_password() -> str:
    """Return a random password of 32 hexadecimal digits, and register it as a secret that output must hide."""
    password = secrets.token_hex(16)
    remember_secrets([password])
    return password


def make_passwords() -> dict[str, str]:
    """Return the content of the Secret of passwords for a new database, with a random password for each account.

    The keys are the accounts, such as ``postgres``. The keys for a change of passwords, such as ``postgres.other`` and
    ``step``, are there too, and are empty.
    """
    return complete_passwords({account: make_password() for account in ACCOUNTS})


def read_passwords(control: Client, clients: Mapping[str, Client], database: Database) -> dict[str, str]:
    """Return the content of the Secret with the passwords of our own accounts, including the keys for a change.

    If the control plane lacks the Secret, as a new one does, the version that most members' data planes have is taken.
    Raises ApiError, and ModuleError if no complete Secret is found.
    """
    path = object_path(make_secret(database, {}))
    passwords = decode_secret(control.get(path))
    if not passwords:
        found, _errors = query_all(database.placement, lambda name: decode_secret(clients[name].get(path)), _SECONDS)
        version = choose_version(list_versions(found), MEMBERS, ())
        passwords = version.content if version else {}
    if not all(map(passwords.get, ACCOUNTS)):
        raise ModuleError(
            f"{database.key}: cannot read its passwords: neither the control plane nor two data planes have the same "
            f"Secret {get_secret_name(database)} with {', '.join(ACCOUNTS)}. Copy the right one to the control plane."
        )
    remember_secrets(password for key, password in passwords.items() if key != STEP)
    return complete_passwords(passwords)


def make_role_verifier(database: Database, role: str, password: str) -> str:
    """Return the SCRAM verifier of a role's password, with a salt that is always the same for this role.

    With another salt, PgBouncer could open no more connections for the clients that it has.
    """
    return make_verifier(password, hashlib.sha256(f"{database.key}/{role}".encode()).digest()[:16])


def set_passwords(
    client: Client,
    database: Database,
    version: int,
    primary: str,
    existing: Collection[str],
    passwords: Mapping[str, str],
) -> None:
    """Create our roles in the primary or restore their rights, and set these passwords, which are by role.

    ``primary`` is the name of its Pod, and ``client`` is for its cluster. ``existing`` are the roles that the primary
    has, and ``version`` is the major version of PostgreSQL. The commit does not wait for a replica. Raises ApiError.
    """
    verifiers = _make_verifiers(database, passwords)
    first = make_role_statements(existing, version)
    # No replica can confirm this while the password of replicator is wrong.
    run_sql(client, database.namespace, primary, make_statements(verifiers, first, is_confirmed=False))


def replace_passwords(
    client: Client, database: Database, primary: str, passwords: Mapping[str, str], *, is_confirmed: bool
) -> None:
    """Give existing roles in the primary these new passwords, which are by role.

    With ``is_confirmed``, this waits until two members have the passwords, so that no failover can restore the old
    ones. Raises ApiError.
    """
    statements = make_statements(_make_verifiers(database, passwords), is_confirmed=is_confirmed)
    run_sql(client, database.namespace, primary, statements)


def _make_verifiers(database: Database, passwords: Mapping[str, str]) -> dict[str, str]:
    """Return the SCRAM verifier of each of these passwords, by role."""
    return {role: make_role_verifier(database, role, password) for role, password in passwords.items()}


def find_changed_passwords(client: Client, database: Database, verifiers: Mapping[str, str]) -> list[Finding]:
    """Return a finding for ``status`` if one of our roles cannot log in with its password from the Secret.

    If the Secret is missing, or a change of passwords is unfinished, the finding says that instead. The list has at
    most one finding. ``verifiers`` are from the primary, and ``client`` is for the primary's cluster, whose copy of the
    Secret is used. Raises ApiError.
    """
    passwords = decode_secret(client.get(object_path(make_secret(database, {}))))
    if not passwords.keys() >= {*ROLES}:
        message = f"{client.context} lacks the Secret {get_secret_name(database)}"
        return [advise("status.passwords", database.key, message, commands.SITE, Severity.ACT)]
    if passwords.get(STEP):
        message = "a change of its passwords is not finished"
        return [advise("status.unfinished_change", database.key, message, commands.SITE, Severity.ACT)]
    if wrong := list_wrong_roles(verifiers, passwords):
        message = f"{', '.join(wrong)} cannot log in with the password in the Secret"
        repair = commands.repair(database.key)
        cure = f"To set that again, run {repair}"
        return [Finding("status.passwords", database.key, message, "", cure, Severity.ACT, repair)]
    return []
