# Private to this collection.
"""Check the users and SQL databases of the inventory, and plan the SQL that creates and changes them.

An entry is one item of a list in the inventory, such as ``postgresql_users``. A team is a user that is no superuser.
The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._findings.finding import Finding
from ..._guard.access import END_SESSIONS
from ..._kubeblocks.rules.agreement import make_id
from .accounts import ACCOUNTS, ROLES, fits_verifier
from .parameters import Problem

Entry = Mapping[str, Any]
PRESENT, ABSENT = STATES = ("present", "absent")
_OWN_DATABASES = ("postgres", "template0", "template1")
_MAX_NAME = 63  # bytes. PostgreSQL would cut a longer one without an error
_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_HASH = re.compile(r"md5[0-9a-f]{32}|SCRAM-SHA-256\$\d+:.*")
# Keyword → its column in pg_authid.
_FLAGS = {name.upper(): f"rol{name}" for name in ("createdb", "createrole", "inherit", "replication", "bypassrls")}
_FLAGS |= {"SUPERUSER": "rolsuper", "LOGIN": "rolcanlogin"}
# Option of CREATE DATABASE → its key in the answer to READ_CATALOG.
_FIXED = {"encoding": "encoding_name", "lc_collate": "datcollate", "lc_ctype": "datctype", "icu_locale": "locale"}
# A team can make the texts in its rows larger than any answer may be, so they are cut or left out.
# The column for the locale depends on the version. A name that pg_database lacks is found in "absent".
READ_CATALOG = """
SELECT jsonb_build_object(
  'roles', (SELECT jsonb_object_agg(rolname, to_jsonb(r)) FROM (
    SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls,
      rolconnlimit, left(rolpassword, 1000) AS rolpassword, xmin::text AS version FROM pg_authid) r),
  'databases', (SELECT jsonb_object_agg(datname, jsonb_build_object(
    'oid', d.oid, 'datallowconn', datallowconn, 'datconnlimit', datconnlimit,
    'datcollate', left(datcollate, 1000), 'datctype', left(datctype, 1000),
    'owner', pg_get_userbyid(datdba), 'encoding_name', pg_encoding_to_char(encoding),
    'locale', (SELECT (SELECT left(coalesce(datlocale, daticulocale), 1000) FROM pg_database WHERE oid = d.oid)
      FROM (SELECT NULL AS datlocale, NULL AS daticulocale) absent),
    'pinned', ARRAY(SELECT split_part(unnest(setconfig), '=', 1) FROM pg_db_role_setting
      WHERE setdatabase = d.oid AND setrole = 'postgres'::regrole),
    'limit_before', (SELECT split_part(line, '=', 2)::int FROM pg_db_role_setting, unnest(setconfig) line
      WHERE setdatabase = d.oid AND setrole = 'postgres'::regrole AND line LIKE 'kubeblocks.limit_before=%'),
    'has_objects_of_owner', EXISTS (SELECT FROM pg_shdepend
      WHERE dbid = d.oid AND refobjid = datdba AND deptype = 'o' AND classid <> 'pg_extension'::regclass),
    'teams', ARRAY(SELECT rolname FROM pg_authid r WHERE NOT rolsuper AND (r.oid = datdba
      OR r.oid IN (SELECT refobjid FROM pg_shdepend WHERE dbid = d.oid AND deptype = 'o'))),
    'heirs_of_owner', ARRAY(SELECT rolname FROM pg_authid r WHERE pg_has_role(r.oid, datdba, 'USAGE')),
    'grants', ARRAY(SELECT jsonb_build_array(
        CASE WHEN grantee <> 0 THEN pg_get_userbyid(grantee) ELSE 'public' END, pg_get_userbyid(grantor))
      FROM aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE privilege_type = 'CONNECT')))
    FROM pg_database d WHERE datname <> 'template0'),
  'extensions', (SELECT jsonb_object_agg(name, jsonb_build_object(
      'trusted', trusted AND superuser, 'requires', requires))
    FROM pg_available_extension_versions JOIN pg_available_extensions USING (name) WHERE version = default_version),
  'of_postgres', (SELECT coalesce(jsonb_object_agg(split_part(line, '=', 1), split_part(line, '=', 2)), '{}')
    FROM pg_db_role_setting, unnest(setconfig) line WHERE setdatabase = 0 AND setrole = 'postgres'::regrole),
  'settings', ARRAY(SELECT name FROM pg_settings UNION SELECT 'role'))::text
"""
_READ_COLLATION = """
SELECT coalesce(to_jsonb(c) -> 'colllocale', to_jsonb(c) -> 'colliculocale')::text FROM pg_collation c
WHERE collnamespace = pg_my_temp_schema()
"""
# The owner of a database can set these for all who connect to it, and Patroni connects to it for a logical slot.
_PINNED = {
    "role": "none",
    "local_preload_libraries": "",
    "default_transaction_isolation": "read committed",
    **dict.fromkeys(["lock_timeout", "transaction_timeout", "idle_session_timeout"], "0"),
}


@dataclass(frozen=True)
class Catalog:
    """Hold the roles, SQL databases and extensions of a server by name, as READ_CATALOG returns them.

    Never print a catalog, because it has the verifiers of passwords.
    """

    roles: Mapping[str, Entry]
    databases: Mapping[str, Entry]
    extensions: Mapping[str, Entry]  # those of the image, each with ``trusted`` and ``requires``
    of_postgres: Mapping[str, str]  # the settings that the user postgres has for all databases
    settings: Sequence[str]  # the names of all parameters that the server knows

    def is_open(self, name: str) -> bool:
        """Return whether this SQL database exists, and allows connections."""
        return bool(self.databases.get(name, {}).get("datallowconn"))

    def is_ready(self, entry: Entry) -> bool:
        """Return whether the SQL database of this entry is open, and already has the owner that the entry names.

        If the entry names no owner, any owner will do.
        """
        return self.is_open(entry["name"]) and entry["owner"] in ("", self.databases[entry["name"]]["owner"])

    def belongs_to_superuser(self, name: str) -> bool:
        """Return whether a superuser owns this SQL database.

        A SQL database that the catalog lacks counts as belonging to postgres, because it is about to be created.
        """
        return bool(self.roles.get(self.databases.get(name, {}).get("owner", "postgres"), {}).get("rolsuper"))

    def list_teams(self, name: str, besides: str) -> list[str]:
        """Return the users who own this SQL database or objects in it, except for superusers and ``besides``.

        The names are sorted. The list is empty if the SQL database does not exist.
        """
        return sorted({*self.databases.get(name, {}).get("teams", ())} - {besides})


@dataclass(frozen=True)
class Step:
    """Describe one change in the server, with the SQL statements that make it."""

    line: str  # what it does, without a password
    statements: Sequence[str]
    database: str = "postgres"  # in which its statements run
    risk: Finding | None = None  # what a person must accept first


def quote_name(name: str) -> str:
    """Quote a name as an SQL identifier."""
    return '"{}"'.format(name.replace('"', '""'))


def quote_text(text: str) -> str:
    """Quote a text as an SQL string, which is read the same with any value of ``standard_conforming_strings``."""
    return "E'{}'".format(text.replace("\\", "\\\\").replace("'", "''"))


def show(name: str) -> str:
    """Return a name as it should appear in a message: unchanged if it is plain, and otherwise quoted as in JSON."""
    return name if re.fullmatch(r"[\w.-]+", name) else json.dumps(name, ensure_ascii=not name.isprintable())


def make_role_change(name: str, *statements: str) -> list[str]:
    """Return the SQL statements of a transaction that locks the role ``name``, and then runs these statements."""
    return _make_transaction(f"pg_authid WHERE rolname = {quote_text(name)}", statements)


def make_database_change(name: str, *statements: str) -> list[str]:
    """Return the SQL of a transaction that runs these statements while no other session can change a SQL database.

    The transaction locks the row of ``name`` in pg_database, which also has the rights on the SQL database. The result
    is a list of statements.
    """
    return _make_transaction(f"pg_database WHERE datname = {quote_text(name)}", statements)


def _make_transaction(row: str, statements: Sequence[str]) -> list[str]:
    """Return a transaction that first locks a row of a system catalog, and then runs these statements.

    ``row`` is the SQL after FROM, such as ``pg_authid WHERE rolname = 'shop'``. The result is a list of statements from
    BEGIN to COMMIT.

    ALTER and REVOKE fail if another transaction commits a change of their row while they wait. A team that did that
    again and again would keep a password or a right. The lock waits instead, and _guard/commands.py ends what blocks
    it.
    """
    lock = f"SELECT FROM {row} FOR UPDATE"
    patience = "SET LOCAL deadlock_timeout = '10s'"  # in a deadlock with a GRANT, the session that checks first fails
    return ["BEGIN ISOLATION LEVEL READ COMMITTED", patience, lock, *statements, "COMMIT"]


def select(entries: Sequence[Entry], state: str = PRESENT) -> dict[str, Entry]:
    """Return the entries of the inventory that have this state, by name."""
    return {each["name"]: each for each in entries if each["state"] == state}


def list_extensions(database: Entry) -> list[Entry]:
    """Return the extensions in the entry of a SQL database, each as a dictionary with ``name`` and ``state``.

    In the inventory, an extension can be just a name, which means that it is to be present.
    """
    return [
        {"state": PRESENT, **(each if isinstance(each, dict) else {"name": each})} for each in database["extensions"]
    ]


def list_databases_of(user: Entry, databases: Sequence[Entry]) -> list[str]:
    """Return the SQL databases that the inventory gives to a user: first those it owns, then those it lists.

    The result has names, each once. ``user`` is its entry, and ``databases`` are the entries of all SQL databases.
    """
    own = [name for name, each in select(databases).items() if each["owner"] == user["name"]]
    return [*dict.fromkeys([*own, *user["databases"]])]


def _parse_flags(user: Entry) -> list[str]:
    """Return the keywords in a user's ``role_attr_flags`` in capital letters, such as ``NOLOGIN``."""
    return str(user["role_attr_flags"]).replace(",", " ").upper().split()


def find_refused_entries(users: Sequence[Entry], databases: Sequence[Entry]) -> Iterator[Problem]:
    """Yield each problem in the entries of users and SQL databases that can be seen without a server.

    Examples are a name that is there twice, a password that is a hash, and an owner that is to be dropped. Each problem
    is a tuple of what is wrong, its impact and its cure.
    """
    for variable, entries in (("postgresql_users", users), ("postgresql_databases", databases)):
        for name, count in Counter(each["name"] for each in entries).items():
            if count > 1 or not 0 < len(name.encode()) <= _MAX_NAME or "\0" in name or name == "pgbouncer":
                impact = f"a name must be there once, have 1 to {_MAX_NAME} bytes, and not be pgbouncer"
                yield f"{variable} has {show(name)}", impact, "Correct it"
        for each in entries:
            if (each["conn_limit"] or 0) < -1:
                yield f"{variable} has {show(each['name'])}", "its conn_limit is below -1", "Use -1 for no limit"
    for user in users:
        for impact in _find_user_problems(user, databases):
            yield f"postgresql_users has {show(user['name'])}", impact, "Correct it"
    for database in databases:
        for impact in _find_database_problems(database, select(users, ABSENT)):
            yield f"postgresql_databases has {show(database['name'])}", impact, "Correct it"


def find_refused_renewals(users: Sequence[Entry], names: Sequence[str]) -> Iterator[Problem]:
    """Yield a problem for each of the users in ``names`` that cannot get a newly generated password.

    A user cannot get one if the inventory sets its password, or if it is neither present in ``users`` nor one of our
    own accounts.
    """
    for name in names:
        start = f"postgresql_new_passwords has {show(name)}"
        if name not in (*ACCOUNTS, *select(users)):
            yield (
                start,
                "it has no such user in the inventory",
                "Correct it, or name the database in kubeblocks_database",
            )
        elif select(users).get(name, {}).get("password"):
            yield start, "the next run would set the password of the inventory again", "Change that one"


def _find_user_problems(user: Entry, databases: Sequence[Entry]) -> Iterator[str]:
    """Yield a phrase for each mistake in the entry of one user.

    The mistakes are an empty or hashed password, a reserved name, an unknown flag, an invalid namespace, a SQL database
    that ``databases`` does not provide, and anything but a password for one of our own accounts.
    """
    name = user["name"]
    password = user["password"]
    if password is not None and (not password or "\0" in password):
        yield "its password is empty, or has a zero byte"
    if password and _HASH.fullmatch(password):
        yield "its password is a hash, but its Secrets and PgBouncer need the password itself"
    if name in ACCOUNTS:
        has_more = any(user[key] for key in ("role_attr_flags", "databases", "secret_namespaces", "secret_database"))
        if has_more or user["conn_limit"] is not None or user["state"] == ABSENT:
            yield "the members need this account, so only its password can be set"
        if password and not (password.isascii() and password.isprintable()):
            yield "the password of this account can only have printable characters of ASCII"
    if name.startswith("pg_") or name in ("public", "none"):
        yield "PostgreSQL reserves this name"
    if unknown := [flag for flag in _parse_flags(user) if flag.removeprefix("NO") not in _FLAGS]:
        yield f"{show(unknown[0])} in role_attr_flags is none of {', '.join(_FLAGS)}, with or without NO"
    if wrong := [each for each in user["secret_namespaces"] if not _NAMESPACE.fullmatch(each)]:
        yield f"{show(wrong[0])} is not the name of a namespace"
    if user["state"] == PRESENT:
        yield from _find_access_problems(user, databases)


def _find_access_problems(user: Entry, databases: Sequence[Entry]) -> Iterator[str]:
    """Yield a phrase for each way in which the entry of a user does not fit the entries of the SQL databases.

    The user lists a SQL database that is neither in ``databases`` nor postgres, wants a Secret without having a SQL
    database, or has a ``secret_database`` that it neither owns nor lists.
    """
    meant = list_databases_of(user, databases)
    if unknown := sorted({*user["databases"]} - {"postgres", *select(databases)}):
        yield f"its database {show(unknown[0])} is not in postgresql_databases"
    if user["secret_namespaces"] and not meant:
        yield "its Secret needs a database, but it owns none, and has none in databases"
    elif user["secret_database"] not in ("", *meant):
        yield f"its secret_database is {show(user['secret_database'])}, which it neither owns nor has in databases"


def _find_database_problems(database: Entry, absent_users: Mapping[str, Entry]) -> Iterator[str]:
    """Yield a phrase for each mistake in the entry of one SQL database.

    The mistakes are an entry for template0 or template1, an owner or the state absent for postgres, an owner who is in
    ``absent_users`` and so is to be dropped, and a malformed extension.
    """
    if database["name"] in _OWN_DATABASES[1:] or (
        database["name"] == "postgres" and (database["state"] == ABSENT or database["owner"])
    ):
        yield "the members need this database as it is. That of the name postgres can get extensions"
    if database["state"] == PRESENT and database["owner"] in absent_users:
        yield "its owner is to be dropped"
    for each in list_extensions(database):
        if each.keys() != {"name", "state"} or each["state"] not in STATES or not isinstance(each["name"], str):
            yield "an extension is a name, or has the keys name and state"


def list_other_options(database: Entry, existing: Entry) -> dict[str, str]:
    """Return the server's value of each unchangeable option of a SQL database that the entry spells differently.

    These options are the encoding and the locales. ``existing`` is what the catalog has about the database. The result
    is by option, and has an empty string for a value that the server has not set. Options that the entry leaves empty
    are skipped, and so are differences in case and punctuation only.
    """
    stored = {option: existing[key] or "" for option, key in _FIXED.items() if database[option]}
    return {option: value for option, value in stored.items() if _simplify(database[option]) != _simplify(value)}


def _simplify(name: str) -> str:
    """Return a name with only its letters and digits, in lower case, so that UTF-8 and utf8 are equal."""
    return re.sub("[^a-z0-9]", "", name.lower())


def make_spelling_query(option: str, value: str) -> list[str]:
    """Return statements that print in JSON how PostgreSQL would save this option, such as UTF8 for unicode.

    Only ``encoding`` and ``icu_locale`` are translated. For any other option, the statements print ``value`` unchanged.
    """
    if option == "encoding":
        return [f"SELECT to_json(pg_encoding_to_char(pg_char_to_encoding({quote_text(value)})))::text"]
    if option == "icu_locale":
        create = f"CREATE COLLATION pg_temp.spelling (PROVIDER = icu, LOCALE = {quote_text(value)})"
        return ["BEGIN READ WRITE", create, _READ_COLLATION, "ROLLBACK"]
    return [f"SELECT to_json({quote_text(value)}::text)::text"]


def find_owner_problem(database: Entry, users: Sequence[Entry], catalog: Catalog) -> Problem | None:
    """Return why a SQL database cannot get the owner of its entry, with the impact and the cure, or None if it can.

    The reasons are an owner that is neither in the server nor in ``users``, an entry without an owner for a SQL
    database that a team owns, and objects of the present owner that the new owner could not use.
    """
    start = f"postgresql_databases has {show(database['name'])}"
    owner = database["owner"]
    existing = catalog.databases.get(database["name"])
    if owner and owner not in {*catalog.roles, *select(users)}:
        return start, f"its owner {show(owner)} does not exist", "Add that to postgresql_users"
    if existing and not owner and not catalog.belongs_to_superuser(database["name"]):
        impact = f"it has no owner there, but belongs to {show(existing['owner'])}, who could read all its data"
        return start, impact, f"If that is right, set owner to {show(existing['owner'])}"
    if not (owner and existing and existing["has_objects_of_owner"]) or owner in existing["heirs_of_owner"]:
        return None
    earlier = existing["owner"]
    impact = f"its objects belong to {show(earlier)}, so neither that nor its new owner {show(owner)} could use them"
    cure = f"Set owner back, or first run as postgres: GRANT {quote_name(earlier)} TO {quote_name(owner)}"
    return start, impact, cure


def has_password(name: str, password: str, catalog: Catalog) -> bool:
    """Return whether the role ``name`` exists in the catalog, and has a SCRAM verifier of this password."""
    return fits_verifier(password, catalog.roles.get(name, {}).get("rolpassword") or "")


def is_unlocking(user: Entry, catalog: Catalog) -> bool:
    """Return whether this entry gives LOGIN to an existing user who lacks it."""
    existing = catalog.roles.get(user["name"])
    return existing is not None and not existing["rolcanlogin"] and "LOGIN" in _parse_flags(user)


def make_lockout_query(name: str) -> str:
    """Return a statement that prints true if this user cannot log in to a member, and has no session there."""
    sessions = "SELECT FROM pg_stat_activity WHERE usesysid = r.oid"
    found = f"SELECT FROM pg_roles r WHERE rolname = {quote_text(name)} AND (rolcanlogin OR EXISTS ({sessions}))"
    return f"SELECT (NOT EXISTS ({found}))::text"


def make_unlock_risk(key: str, name: str, catalog: Catalog, pods: Sequence[str]) -> Finding:
    """Return the risk of giving LOGIN back while these members of the PostgreSQL ``key`` may have old sessions.

    ``name`` is the user who is to get LOGIN, and ``pods`` are those members. An acceptance does not hold once the role
    has changed again.
    """
    version = catalog.roles[name]["version"]  # of its row, so the id does not hold after the next NOLOGIN
    return Finding(
        f"postgresql.unlock={key}:{make_id(f'{name} {version} {pods}')[:8]}",
        key,
        f"the user {show(name)} is to get LOGIN, but may still have sessions in {', '.join(pods)}",
        "they would outlive its NOLOGIN and a new password",
        "Run again when all members have caught up. If no password has leaked, add this id to kubeblocks_accept_once",
    )


def plan_user(user: Entry, verifier: str, catalog: Catalog) -> Iterator[Step]:
    """Yield the step that creates a user, or that changes its attributes and password if they differ.

    ``verifier`` is that of the new password, or empty if the password stays. Attributes that the entry does not name
    stay as they are. A user that gets REPLICATION also gets a ``wal_sender_timeout`` of one minute. Nothing is yielded
    if nothing differs.
    """
    name = user["name"]
    existing = catalog.roles.get(user["name"], {})
    changes = [flag for flag in _parse_flags(user) if existing.get(_FLAGS[flag.removeprefix("NO")]) != (flag in _FLAGS)]
    if user["conn_limit"] not in (None, existing.get("rolconnlimit")):
        changes.append(f"CONNECTION LIMIT {user['conn_limit']}")
    statements = [f"ALTER ROLE {quote_name(name)} {each}" for each in changes]
    if "REPLICATION" in changes:  # the timeout for members is 5 s, in which a busy reader may not answer
        statements.append(f"ALTER ROLE {quote_name(name)} SET wal_sender_timeout = '1min'")
    if verifier:
        changes.append("a new password")
        statements.append(f"ALTER ROLE {quote_name(name)} PASSWORD {quote_text(verifier)}")
    if not existing:
        yield Step(f"create user {show(name)}", ["BEGIN", f"CREATE USER {quote_name(name)}", *statements, "COMMIT"])
    elif statements:
        yield Step(f"give user {show(name)} {', '.join(changes)}", make_role_change(name, *statements))


def plan_database(database: Entry, catalog: Catalog) -> Iterator[Step]:
    """Yield the steps that open a SQL database after ``plan_creation``, and set its limit of connections.

    PUBLIC loses its rights on the database when that is opened. A step that is not needed is left out.
    """
    name = database["name"]
    alter = f"ALTER DATABASE {quote_name(database['name'])}"
    if not catalog.is_open(name):
        closing = f"REVOKE ALL ON DATABASE {quote_name(name)} FROM PUBLIC"
        statements = make_database_change(name, closing, f"{alter} ALLOW_CONNECTIONS true")
        yield Step(f"open database {show(name)} to its users", statements)
    if database["conn_limit"] not in (None, catalog.databases.get(name, {}).get("datconnlimit")):
        limit = f"CONNECTION LIMIT {database['conn_limit']}"
        yield Step(f"give database {show(name)} {limit}", make_database_change(name, f"{alter} {limit}"))


def plan_creation(database: Entry) -> Step:
    """Return the step that creates a SQL database, which at first belongs to postgres and allows no connections."""
    options = [f"{option} {quote_text(database[option])}" for option in _FIXED if database[option]]
    options += ["LOCALE_PROVIDER icu"] if database["icu_locale"] else []
    # No other template than template0 can get another encoding or locale.
    template = database["template"] or ("template0" if options else "template1")
    start = f"CREATE DATABASE {quote_name(database['name'])} TEMPLATE {quote_name(template)} ALLOW_CONNECTIONS false"
    return Step(f"create database {show(database['name'])}", [" ".join([start, *options])])


def _get_privileges(name: str) -> str:
    """Return the privileges that a user of this SQL database gets, as they are written in GRANT.

    That is ``CONNECT`` for postgres and the two templates, and ``CONNECT, TEMPORARY`` for any other SQL database. With
    any privilege on a SQL database, another user could lock its row.
    """
    return "CONNECT" if name in _OWN_DATABASES else "CONNECT, TEMPORARY"


def make_grant(name: str, user: str) -> str:
    """Return the GRANT statement that lets ``user`` connect to the SQL database ``name``.

    Except in postgres and the two templates, the user may also create temporary tables.
    """
    return f"GRANT {_get_privileges(name)} ON DATABASE {quote_name(name)} TO {quote_name(user)}"


def plan_rights(name: str, users: Sequence[Entry], databases: Sequence[Entry], catalog: Catalog) -> Iterator[Step]:
    """Yield the steps that grant and revoke the right to connect to one SQL database, as the inventory says.

    A user in ``users`` may connect if it owns or lists the SQL database ``name``. Otherwise it loses the right, and its
    sessions are ended. PUBLIC loses the right as soon as the inventory has a user, or declares this database and it is
    not ``postgres``. The users that were made with SQL then get the right themselves, so that they keep what they had.
    """
    declared = {each["name"] for each in users} | {*ROLES}
    existing = catalog.databases[name]
    others = {user for user, each in catalog.roles.items() if each["rolcanlogin"] and not each["rolsuper"]} - declared
    connecting = {user for user, _grantor in existing["grants"]}
    lasting = {user for user, grantor in existing["grants"] if grantor == existing["owner"]}
    meant = {user for user, each in select(users).items() if name in list_databases_of(each, databases)}
    is_closed_now = "public" in connecting and (select(users) or name in select(databases).keys() - {"postgres"})
    granted = sorted((meant | (others if is_closed_now else set())) - lasting)
    revoked = sorted((connecting & {each["name"] for each in users}) - meant - {existing["owner"]})
    revoked += ["public"] if is_closed_now else []
    for user in granted:
        yield Step(f"let {show(user)} connect to {show(name)}", make_database_change(name, make_grant(name, user)))
    if revoked:
        who = ", ".join("everybody" if user == "public" else show(user) for user in revoked)
        statements = make_database_change(name, *_revoke(name, existing, revoked))
        # The guards end these sessions too, but until then PgBouncer would give its connections to new clients.
        yield Step(f"do not let {who} connect to {show(name)}", [*statements, END_SESSIONS])


def _revoke(name: str, database: Entry, users: Sequence[str]) -> Iterator[str]:
    """Yield the statements that take the right to connect to a SQL database away from these users.

    ``database`` is what the catalog has about the SQL database ``name``, with its ``grants``. Only its grantor can take
    a right back, so each REVOKE stands between SET ROLE and RESET ROLE. The newest grant goes first, since it can
    depend on an older one.
    """
    for user, grantor in reversed(database["grants"]):
        if user in users:
            yield f"SET ROLE {quote_name(grantor)}"
            yield f"REVOKE {_get_privileges(name)} ON DATABASE {quote_name(name)} FROM {quote_name(user)} CASCADE"
            yield "RESET ROLE"


def plan_pins(name: str, catalog: Catalog) -> Iterator[Step]:
    """Yield a step that shields the sessions of postgres from the settings of a SQL database that a team owns.

    The owner could otherwise stop Patroni with a setting such as ``lock_timeout``. The step sets these parameters for
    postgres in that database, because what is set for a user in a database outranks what is set for the database.
    Nothing is yielded if a superuser owns the SQL database, or if these parameters are already set.
    """
    existing = catalog.databases[name]
    missing = [each for each in _PINNED if each in catalog.settings and each not in existing["pinned"]]
    if missing and not catalog.belongs_to_superuser(name):
        # An empty list cannot be written in SET.
        statements = [f"SELECT set_config('{each}', '{_PINNED[each]}', false)" for each in missing]
        start = f"ALTER ROLE postgres IN DATABASE {quote_name(name)}"
        statements += [f"{start} SET {quote_name(each)} FROM CURRENT" for each in missing]
        yield Step(f"keep the settings of {show(name)} from stopping Patroni", statements)


def plan_user_drop(name: str) -> Step:
    """Return the step that drops a user and ends its sessions.

    PostgreSQL refuses to drop a user that still owns something, or has other rights than ``plan_rights`` takes away.
    """
    return Step(f"drop user {show(name)}", [*make_role_change(name, f"DROP ROLE {quote_name(name)}"), END_SESSIONS])
