# Private to this collection.
"""Calculate the password verifiers and the SQL for this collection's own accounts in a PostgreSQL.

The passwords of these accounts are in one Secret. During a change of passwords, that Secret has a second password for
an account, under a key such as ``postgres.other``. The functions are pure.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import re
import stringprep
import unicodedata
from collections.abc import Collection, Iterable, Mapping, Sequence

from ..._guard.places import API_USER, EXPORTER, GUARDED, OTHER, OUTSIDERS, POOLER, REWINDER
from ..._guard.report import MemberReport

ROLES = ("postgres", "replicator", REWINDER, POOLER, EXPORTER)
OF_MEMBERS = (*GUARDED, "guard", API_USER, "etcd")
ACCOUNTS = (*OUTSIDERS, *OF_MEMBERS)
# STEP is a key in the Secret, which is empty unless passwords are being changed. While its value is OFFERED, the second
# passwords are the new ones. While it is SWITCHED, they are the old ones.
STEP = "step"
OFFERED = "offered"
SWITCHED = "switched"
READ_ROLES = f"""
SELECT jsonb_object_agg(rolname, coalesce(CASE
  WHEN rolcanlogin AND coalesce(rolvaliduntil > now(), true)
    AND (rolconnlimit < 0 OR rolconnlimit > 0 AND rolname = '{EXPORTER}')
    AND (rolreplication OR rolname <> 'replicator') THEN rolpassword
  WHEN rolpassword IS NOT NULL THEN 'locked' END, ''))::text
FROM pg_authid WHERE rolname = ANY ('{{{",".join(ROLES)}}}')
"""  # noqa: S608 - constants
# A verifier must not get into the log, or into pg_stat_statements.
_OFF = {"log_statement": "none", "log_min_error_statement": "panic", "log_min_duration_statement": -1}
_OFF |= {"log_min_duration_sample": -1, "log_transaction_sample_rate": 0, "pg_stat_statements.track": "none"}
QUIET = [f"SET {name} = {value}" for name, value in _OFF.items()]
_ITERATIONS = 4096  # the default of PostgreSQL
_VERIFIER = re.compile(r"SCRAM-SHA-256\$(\d{1,6}):((?:[A-Za-z0-9+/]{4})+(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?)\$.*")
_OF_REWIND = (
    "pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), "
    "pg_read_binary_file(text, bigint, bigint, boolean)"
)
_RIGHTS = (
    "ALTER ROLE replicator REPLICATION",
    "SELECT FROM pg_database WHERE datname = 'postgres' FOR UPDATE",  # see _make_transaction in roles.py
    f"GRANT CONNECT ON DATABASE postgres TO {REWINDER}, {POOLER}, {EXPORTER}",  # DBAs revoke this right from PUBLIC
    f"GRANT EXECUTE ON FUNCTION {_OF_REWIND} TO {REWINDER}",
    f"ALTER ROLE {REWINDER} SET default_transaction_read_only = off",  # Patroni only rewinds to a server that can write
    f"GRANT SELECT ON pg_catalog.pg_shadow TO {POOLER}",
    f"GRANT pg_monitor TO {EXPORTER}",
)
_CONNECTIONS = {EXPORTER: 10}  # the exporter takes two connections for each Prometheus
_PROHIBITED = (
    *(stringprep.in_table_a1, stringprep.in_table_c21_c22, stringprep.in_table_c3, stringprep.in_table_c4),
    *(stringprep.in_table_c5, stringprep.in_table_c6, stringprep.in_table_c7, stringprep.in_table_c8),
    stringprep.in_table_c9,
)


def list_keys(accounts: Iterable[str]) -> list[str]:
    """Return the keys that these accounts have in the Secret, such as ``postgres`` and ``postgres.other``."""
    return [key for account in accounts for key in (account, account + OTHER)]


def complete_passwords(passwords: Mapping[str, str]) -> dict[str, str]:
    """Return the content of the Secret of passwords, with an empty value for each key that is missing.

    The keys of the second passwords and the key ``step`` are empty unless a password is being changed. A missing key
    for the first password of an account gets an empty value too, and no password is generated.
    """
    return dict.fromkeys([*list_keys(ACCOUNTS), STEP], "") | dict(passwords)


def offer_passwords(passwords: Mapping[str, str], new: Mapping[str, str]) -> dict[str, str]:
    """Return the content of the Secret with which a change to the ``new`` passwords begins.

    ``passwords`` is the present content, and ``new`` is by account. Each new password that differs from the present one
    becomes the second password of its account, and the step becomes OFFERED. If none differs, the content stays the
    same.
    """
    others = {account + OTHER: password for account, password in new.items() if password != passwords[account]}
    return {**passwords, **others, STEP: OFFERED} if others else dict(passwords)


def make_next_passwords(passwords: Mapping[str, str]) -> dict[str, str]:
    """Return the content that the Secret of passwords has after the present step of a change.

    After OFFERED, the old and the new passwords change places, and the step is SWITCHED. After SWITCHED, the old
    passwords and the step are emptied.
    """
    changed = {**passwords, STEP: SWITCHED if passwords[STEP] == OFFERED else ""}
    for account in (each for each in ACCOUNTS if passwords[each + OTHER]):
        pair = (passwords[account + OTHER], passwords[account]) if changed[STEP] else (passwords[account], "")
        changed[account], changed[account + OTHER] = pair
    return changed


def _prepare(password: str) -> str:
    """Normalize a password with SASLprep, which is defined in RFC 4013.

    A password that SASLprep would refuse is returned unchanged, as PostgreSQL and its drivers do.
    """
    spaced = (" " if stringprep.in_table_c12(each) else each for each in password)
    mapped = "".join(each for each in spaced if not stringprep.in_table_b1(each))
    if not mapped or any(is_prohibited(each) for each in mapped for is_prohibited in _PROHIBITED):
        return password
    from_right = [*map(stringprep.in_table_d1, mapped)]
    if any(from_right) and (any(map(stringprep.in_table_d2, mapped)) or not (from_right[0] and from_right[-1])):
        return password
    return unicodedata.normalize("NFKC", mapped)


def make_verifier(password: str, salt: bytes, iterations: int = _ITERATIONS) -> str:
    """Return the SCRAM-SHA-256 verifier of a password, in the form that PostgreSQL keeps in pg_authid.

    RFC 5802 defines the calculation.
    """
    salted = hashlib.pbkdf2_hmac("sha256", _prepare(password).encode(), salt, iterations)
    stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    salt_text, stored_text, server_text = (
        base64.b64encode(each).decode() for each in (salt, stored, hmac.digest(salted, b"Server Key", "sha256"))
    )
    return f"SCRAM-SHA-256${iterations}:{salt_text}${stored_text}:{server_text}"


def parse_roles(answer: MemberReport) -> dict[str, str]:
    """Return the verifier of each of our roles that exists, by role, from a member's answer to READ_ROLES.

    The value is empty for a role without a password, and ``locked`` for a role that has a password but may not log in
    as it must. The result is empty if the server has not answered that query, or if its answer is invalid.
    """
    try:
        verifiers = json.loads(answer.answers["roles"])
        return {role: str(verifiers[role]) for role in ROLES if role in verifiers}
    except ValueError, LookupError, TypeError, RecursionError:
        return {}


def fits_verifier(password: str, verifier: str) -> bool:
    """Return whether a SCRAM-SHA-256 verifier was made from this password.

    The result is False if the verifier has any other form.
    """
    match = _VERIFIER.fullmatch(verifier)
    if not match or not int(match[1]):
        return False
    return verifier == make_verifier(password, base64.b64decode(match[2]), int(match[1]))


def list_wrong_roles(verifiers: Mapping[str, str], passwords: Mapping[str, str]) -> list[str]:
    """Return those of our roles that cannot log in with their password from the Secret.

    ``verifiers`` has the server's SCRAM verifier by role, and ``passwords`` is the content of the Secret. During a
    change, the second password of a role counts too. A role that ``verifiers`` lacks counts as wrong, so an empty
    ``verifiers`` gives all roles.
    """
    known = {role: filter(None, map(passwords.get, list_keys([role]))) for role in ROLES}
    return [role for role in ROLES if not any(fits_verifier(each, verifiers.get(role, "")) for each in known[role])]


def _list_limits(version: int) -> list[str]:
    """Return statements that keep the exporter from writing in the SQL database postgres.

    The exporter has the rights to write from PUBLIC, so they are revoked from PUBLIC, which affects other users too.
    The temporary files of the exporter are limited to 16 MB. ``version`` is the major version of PostgreSQL.
    """
    flush = ", boolean" if version >= 17 else ""
    messages = ", ".join(f"pg_logical_emit_message(boolean, text, {kind}{flush})" for kind in ("text", "bytea"))
    return [
        "REVOKE TEMPORARY ON DATABASE postgres FROM PUBLIC",
        "REVOKE CREATE ON SCHEMA public FROM PUBLIC",  # this is the default from version 15 on
        f"REVOKE EXECUTE ON FUNCTION lo_creat, lo_create, lo_from_bytea, {messages} FROM PUBLIC",
        f"ALTER ROLE {EXPORTER} SET temp_file_limit = '16MB'",
    ]


def _list_exemptions(version: int) -> list[str]:
    """Return statements that exempt postgres and rewinder from the timeouts that the parameters set for all users.

    Patroni, the guard and pg_rewind log in as these users. A timeout that suits an application would end their
    checkpoints and their idle sessions. They set ``statement_timeout`` themselves. ``version`` is the major version of
    PostgreSQL.
    """
    names = ["lock_timeout", "idle_session_timeout", *(["transaction_timeout"] if version >= 17 else [])]
    return [f"ALTER ROLE {role} SET {name} = 0" for role in ("postgres", REWINDER) for name in names]


def make_statements(verifiers: Mapping[str, str], first: Sequence[str] = (), *, is_confirmed: bool) -> list[str]:
    """Return the SQL statements of a transaction that runs ``first``, and then gives each role its verifier.

    ``verifiers`` is by role. Each of these roles also gets LOGIN, no expiry and our limit of connections. The list
    begins with settings that keep the verifiers out of the log. With ``is_confirmed``, the commit waits until a replica
    has it, so that no failover can undo it.
    """
    level = "on" if is_confirmed else "local"
    session = [f"SET synchronous_commit = {level}", "SET default_transaction_read_only = off", *QUIET]
    passwords = [
        f"ALTER ROLE {role} LOGIN CONNECTION LIMIT {_CONNECTIONS.get(role, -1)} PASSWORD '{each}' "
        "VALID UNTIL 'infinity'"
        for role, each in verifiers.items()
    ]
    return [*session, "BEGIN", *first, *passwords, "COMMIT"]


def make_role_statements(existing: Collection[str], version: int) -> list[str]:
    """Return statements that create those of our roles that are missing, and grant all our roles their rights.

    ``existing`` are the roles that the server has, and ``version`` is the major version of PostgreSQL. No password is
    set. If neither the pooler's nor the exporter's role exists, the database counts as new, and PUBLIC also loses its
    rights to write in the SQL database postgres.
    """
    created = [f"CREATE ROLE {role}" for role in ROLES if role not in existing]
    reserved = [f"GRANT pg_use_reserved_connections TO {REWINDER}, {POOLER}, {EXPORTER}"] if version >= 16 else []
    # Only a new database gets the limits. Later, a DBA may have given a right back, or dropped the schema public.
    limits = [] if {POOLER, EXPORTER} & {*existing} else _list_limits(version)
    return [*created, *_RIGHTS, *_list_exemptions(version), *reserved, *limits]
