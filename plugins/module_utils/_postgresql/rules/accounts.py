# Private to this collection.
"""The roles in PostgreSQL whose passwords are in the Secret. Pure functions."""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from collections.abc import Collection, Mapping

from ..pod.places import POOLER, REWINDER

ROLES = ("postgres", "replicator", REWINDER, POOLER)
READ_ROLES = f"""
SELECT concat('role ', rolname, ' ', CASE
  WHEN rolcanlogin AND coalesce(rolvaliduntil > now(), true) AND rolconnlimit < 0
    AND (rolreplication OR rolname <> 'replicator') THEN rolpassword
  WHEN rolpassword IS NOT NULL THEN 'locked' END) FROM pg_authid WHERE rolname = ANY ('{{{",".join(ROLES)}}}')
"""  # noqa: S608 - constants
_ITERATIONS = 4096  # as in PostgreSQL
_VERIFIER = re.compile(r"SCRAM-SHA-256\$(\d{1,6}):((?:[A-Za-z0-9+/]{4})+(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?)\$.*")
_OF_REWIND = (
    "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), "
    "pg_read_binary_file(text, bigint, bigint, boolean)"
)
_RIGHTS = (
    "ALTER ROLE replicator REPLICATION",
    f"GRANT CONNECT ON DATABASE postgres TO {REWINDER}, {POOLER}",  # DBAs take it from PUBLIC
    f"GRANT EXECUTE ON FUNCTION {_OF_REWIND} TO {REWINDER}",
    f"ALTER ROLE {REWINDER} SET default_transaction_read_only = off",  # Patroni only rewinds to a server that can write
    # PgBouncer looks passwords up in the database of each client, and only this right holds in all of them.
    f"GRANT pg_read_all_data TO {POOLER}",
)


def make_verifier(password: str, salt: bytes, iterations: int = _ITERATIONS) -> str:
    """As PostgreSQL stores a password of ASCII characters. See RFC 5802."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    salt_text, stored_text, server_text = (
        base64.b64encode(each).decode() for each in (salt, stored, hmac.digest(salted, b"Server Key", "sha256"))
    )
    return f"SCRAM-SHA-256${iterations}:{salt_text}${stored_text}:{server_text}"


def parse_roles(output: str) -> dict[str, str]:
    """Role → its verifier, empty without one, of the roles that exist. ``output``: of READ_ROLES."""
    return dict(re.findall(rf"^role ({'|'.join(ROLES)}) (\S*)$", output, re.MULTILINE))


def list_wrong_roles(verifiers: Mapping[str, str], passwords: Mapping[str, str]) -> list[str]:
    """Those that cannot log in with their password."""

    def fits(role: str) -> bool:
        match = _VERIFIER.fullmatch(verifiers.get(role, ""))
        if not match or not int(match[1]):
            return False
        return verifiers[role] == make_verifier(passwords[role], base64.b64decode(match[2]), int(match[1]))

    return [role for role in ROLES if not fits(role)]


def make_statements(verifiers: Mapping[str, str], existing: Collection[str]) -> list[str]:
    """They create the roles that are missing, and give those of ``verifiers`` their passwords."""
    # Replicas cannot confirm this while the password of replicator is wrong.
    session = ["SET synchronous_commit = local", "SET default_transaction_read_only = off", "SET log_statement = none"]
    created = [f"CREATE ROLE {role}" for role in ROLES if role not in existing]
    passwords = [
        f"ALTER ROLE {role} LOGIN CONNECTION LIMIT -1 PASSWORD '{each}' VALID UNTIL 'infinity'"
        for role, each in verifiers.items()
    ]
    return [*session, "BEGIN", *created, *_RIGHTS, *passwords, "COMMIT"]
