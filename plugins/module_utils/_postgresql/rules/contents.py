# Private to this collection.
"""Plan the changes of one SQL database that depend on its contents: its owner, its extensions and its drop.

The script of an extension runs as the superuser, and resolves names in the schemas of the database. If a team can put
objects there, the script may run the team's code. PostgreSQL calls the extensions that are written to withstand this
"trusted": https://www.postgresql.org/docs/current/sql-createextension.html

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ..._findings.finding import Finding
from ..._guard.access import END_SESSIONS
from ..._guard.places import INVALID_DATABASE
from ..._kubeblocks.rules.agreement import make_id
from ..._report import shorten_list
from .parameters import STATISTICS
from .roles import (
    ABSENT,
    Catalog,
    Entry,
    Step,
    list_extensions,
    make_database_change,
    make_grant,
    quote_name,
    select,
    show,
)

# Objects with a lower ID than 16384 are those of initdb.
READ_CONTENTS = """
WITH teams AS (SELECT oid, rolname FROM pg_roles WHERE NOT rolsuper),
  tables AS (SELECT oid FROM pg_class WHERE relkind IN ('r', 'p', 'm') AND relpersistence <> 't' AND oid >= 16384)
SELECT jsonb_build_object(
  'tables', (SELECT count(*) FROM tables),
  'has_public', to_regnamespace('public') IS NOT NULL,
  'has_large_objects', EXISTS (SELECT FROM pg_largeobject_metadata),
  'extensions', (SELECT coalesce(jsonb_object_agg(extname, jsonb_build_object('oid', e.oid, 'tables', (
      SELECT count(*) FROM pg_depend JOIN tables ON classid = 'pg_class'::regclass AND objid = tables.oid
      WHERE refclassid = 'pg_extension'::regclass AND refobjid = e.oid AND deptype = 'e'))), '{}') FROM pg_extension e),
  'is_private', NOT EXISTS (
    SELECT FROM teams WHERE oid IN (
        SELECT proowner FROM pg_proc UNION SELECT typowner FROM pg_type
        UNION SELECT relowner FROM pg_class UNION SELECT oprowner FROM pg_operator)
      OR rolname !~ '^pg_' AND (
        has_database_privilege(teams.oid, current_database(), 'CREATE')
        OR pg_has_role(teams.oid, (SELECT datdba FROM pg_database WHERE datname = current_database()), 'MEMBER')
        OR (has_database_privilege(teams.oid, current_database(), 'CONNECT')
          OR teams.oid IN (SELECT usesysid FROM pg_stat_activity WHERE datname = current_database())) AND EXISTS (
          SELECT FROM pg_namespace n WHERE nspname !~ '^pg_'
            AND (has_schema_privilege(teams.oid, n.oid, 'CREATE')
              OR pg_has_role(teams.oid, nspowner, 'MEMBER'))))))::text
"""
# The prefix of the settings that count the accepted attempts to create an extension. They are settings of the user
# postgres, so the owner of a database can neither change them, nor drop them with it.
_ATTEMPTS = "kubeblocks.attempts_"
_LIMIT_BEFORE = "kubeblocks.limit_before"  # a setting of postgres in one database. READ_CATALOG reads it


@dataclass(frozen=True)
class Contents:
    """Describe what one SQL database contains, as READ_CONTENTS returns it.

    The defaults are those of a new database.
    """

    tables: int = 0
    has_public: bool = True  # whether it has the schema public
    has_large_objects: bool = False
    extensions: Mapping[str, Entry] = field(default_factory=dict)  # by name, each with its oid and its count of tables
    is_private: bool = True  # only superusers have objects in it, and only they can create any


@dataclass(frozen=True)
class Declared:
    """Hold the inventory's entry for one SQL database, together with the catalog of the server."""

    key: str  # namespace/name of the PostgreSQL
    scope: str  # of the PostgreSQL. A PostgreSQL that is restored under the same name has another scope
    entry: Entry
    catalog: Catalog

    @property
    def name(self) -> str:
        """Return the name of the SQL database."""
        return str(self.entry["name"])

    @property
    def row(self) -> Entry:
        """Return what the catalog has about the SQL database, which is empty if it has not been created."""
        return self.catalog.databases.get(self.name, {})

    @property
    def id(self) -> str:
        """Return the text that identifies this SQL database in the id of a risk.

        The text has the OID and a part of the scope, so an acceptance does not hold for a later or a restored database
        of the same name.
        """
        return f"{self.key}:{_make_word(self.name)}.{self.row.get('oid')}.{self.scope.rpartition('-')[2]}"


def _make_word(name: str) -> str:
    """Replace each character of a name that cannot be in the id of a risk with an underscore.

    ASCII letters, digits, underscores and dashes stay, so ``my db.1`` becomes ``my_db_1``.
    """
    return re.sub(r"[^\w-]", "_", name, flags=re.ASCII)


def _name_teams(teams: Sequence[str]) -> tuple[str, str]:
    """Return a hash of these user names for the id of a risk, and a short list of them for a message."""
    return make_id("\0".join(teams)), shorten_list([*map(show, teams)])


def plan_owner(database: Declared, users: Sequence[Entry]) -> Iterator[Step]:
    """Yield the step that gives a SQL database to the owner in its entry, unless that user owns it already.

    Nothing is yielded if the entry names no owner. The step also ends the sessions of users who may no longer connect.
    The step has a risk if another team may have left code in the database. The former owner may still connect if its
    entry in ``users`` lists the database.
    """
    owner = database.entry["owner"]
    earlier = database.row.get("owner", "postgres")
    if owner in ("", earlier):
        return
    teams = database.catalog.list_teams(database.name, besides=owner)
    word, names = _name_teams(teams)
    risk = Finding(
        f"postgresql.new_owner={database.id}:{word}:{_make_word(owner)}",
        database.key,
        f"the database {show(database.name)} belongs to {show(earlier)}, and the inventory gives it to {show(owner)}",
        f"what {names} may have left in it could read the data of its new owner",
        f"If you trust {names}, add this id to kubeblocks_accept_once. Otherwise choose another name",
    )
    handover = [f"ALTER DATABASE {quote_name(database.name)} OWNER TO {quote_name(owner)}"]
    if database.name in select(users).get(earlier, {}).get("databases", ()):
        handover.append(make_grant(database.name, earlier))  # in the same transaction, or its sessions would be ended
    statements = [*make_database_change(database.name, *handover), END_SESSIONS]
    yield Step(f"give database {show(database.name)} to {show(owner)}", statements, risk=risk if teams else None)


def find_template_risk(database: Declared) -> Finding | None:
    """Return the risk that a new SQL database gets the code of other teams from its template, or None.

    There is a risk if a user other than a superuser or the intended owner owns the template, or objects in it. Once the
    database has been created, it is checked in place of the template, because a team can change the template until the
    last moment.
    """
    source = database.name if database.row else database.entry["template"]
    teams = database.catalog.list_teams(source, besides=database.entry["owner"])
    if not teams:
        return None
    word, names = _name_teams(teams)
    subject = "the closed database" if database.row else "the template of the new database"
    return Finding(
        f"postgresql.template={database.key}:{_make_word(database.name)}:{word}",
        database.key,
        f"{subject} {show(database.name)} can have code of {names}",
        f"that code could read the data that others put into {show(database.name)}",
        f"If you trust {names}, add this id to kubeblocks_accept_once. Otherwise choose another name and template",
    )


def _is_trusted(extension: str, available: Mapping[str, Entry], installed: Mapping[str, Entry]) -> bool:
    """Return whether an extension is trusted, and also all extensions that CASCADE would create for it.

    ``available`` are the extensions of the image, and ``installed`` are those of the SQL database, both by name. An
    extension that the image lacks is not trusted.
    """
    described = available.get(extension, {})
    missing = [name for name in described.get("requires") or () if name not in installed]
    return bool(described.get("trusted")) and all(_is_trusted(name, available, installed) for name in missing)


def _make_creation(extension: str) -> str:
    """Return the statement that creates an extension, and those that it needs, in the schema public.

    With CASCADE, an extension that has a schema of its own ignores the schema in the statement.
    """
    return f"CREATE EXTENSION IF NOT EXISTS {quote_name(extension)} SCHEMA public CASCADE"


def _list_missing(database: Declared, contents: Contents) -> tuple[list[str], list[str]]:
    """Return the names of the extensions that are still to be created in two lists: the trusted ones, and the others.

    These are the extensions that the entry asks for and the SQL database lacks. The SQL database postgres also gets
    pg_stat_statements without being asked, if the entry does not name that extension, the schema public exists, and
    only superusers can have objects there.
    """
    entries = list_extensions(database.entry)
    missing = [name for name in select(entries) if name not in contents.extensions]
    # The database postgres has the statistics of all queries, unless the inventory or a DBA has said otherwise.
    is_named = STATISTICS in [*contents.extensions, *(each["name"] for each in entries)]
    if database.name == "postgres" and contents.has_public and contents.is_private and not is_named:
        missing.append(STATISTICS)
    trusted = [name for name in missing if _is_trusted(name, database.catalog.extensions, contents.extensions)]
    return trusted, [name for name in missing if name not in trusted]


def plan_untrusted_extensions(database: Declared, contents: Contents) -> Iterator[Step]:
    """Yield a step for each missing extension that is not trusted, which creates it as the superuser.

    Unless only superusers can have objects in the SQL database, each step has a risk, whose acceptance counts for one
    attempt. Missing are the extensions that the entry asks for and ``contents`` lacks. While only superusers can have
    objects in it, the SQL database postgres also gets pg_stat_statements without being asked.
    """
    for extension in _list_missing(database, contents)[1]:
        line = f"create extension {show(extension)} in {show(database.name)}"
        if contents.is_private:
            yield Step(line, [_make_creation(extension)], database.name)
            continue
        setting = f"{_ATTEMPTS}{make_id(f'{database.name} {extension}')}"
        attempt = 1 + int(database.catalog.of_postgres.get(setting, 0))
        # This is committed first. Otherwise an owner who makes the script fail would get another try in each run.
        count = f"ALTER ROLE postgres SET {setting} = {attempt}"
        risk = _make_extension_risk(database, extension, attempt)
        yield Step(line, [count, _make_creation(extension)], database.name, risk)


def _make_extension_risk(database: Declared, extension: str, attempt: int) -> Finding:
    """Return the risk of one attempt to create an untrusted extension where teams can have objects.

    ``attempt`` counts from 1 and is a part of the id, so that an acceptance does not hold for the next attempt.
    """
    return Finding(
        f"postgresql.extension={database.id}:{_make_word(extension)}.{attempt}",
        database.key,
        f"the extension {show(extension)} is not trusted, and other users than superusers can have objects in "
        f"{show(database.name)}",
        "its script runs as the superuser, so they could take over the server",
        "If you trust all who can create objects there, add this id to kubeblocks_accept_once. It counts once",
    )


def plan_trusted_extensions(database: Declared, contents: Contents) -> Iterator[Step]:
    """Yield a step for each missing trusted extension, which creates it as the owner of the SQL database.

    The owner could create such an extension too, and can then dump and restore it.
    """
    role = [f"SET ROLE {quote_name(database.row['owner'])}"] if database.row else []
    for extension in _list_missing(database, contents)[0]:
        line = f"create extension {show(extension)} in {show(database.name)}"
        yield Step(line, [*role, _make_creation(extension)], database.name)


def plan_extension_drops(database: Declared, contents: Contents) -> Iterator[Step]:
    """Yield a step that drops each installed extension whose state in the inventory is absent.

    PostgreSQL refuses to drop an extension that is in use, but the extension's own tables go with it. So the step has a
    risk if there are such tables.
    """
    for extension in select(list_extensions(database.entry), ABSENT):
        if found := contents.extensions.get(extension):
            subject = f"extension {show(extension)} in {show(database.name)}"
            risk_id = f"{database.id}:{_make_word(extension)}.{found['oid']}"
            risk = _make_drop_risk(database, risk_id, subject, _describe_tables(found["tables"]))
            yield Step(f"drop {subject}", [f"DROP EXTENSION {quote_name(extension)}"], database.name, risk)


def plan_database_drop(database: Declared, contents: Contents | None) -> Step:
    """Return the step that drops a SQL database, with a risk if it has tables or large objects.

    ``contents`` is None if they cannot be read, which is a risk too. There is no risk if an interrupted drop has
    already made the database invalid.
    """
    subject = f"database {show(database.name)}"
    data = "" if database.row["datconnlimit"] == INVALID_DATABASE else _describe_data(contents)
    line = f"drop {subject}, which has {data}" if data else f"drop {subject}"
    statement = f"DROP DATABASE {quote_name(database.name)} WITH (FORCE)"
    return Step(line, [statement], risk=_make_drop_risk(database, database.id, subject, data))


def make_closing(database: Declared) -> list[str]:
    """Return statements after which only superusers can be in a SQL database, so that its contents stay the same.

    The statements set the limit of connections to 0, and end the sessions. They save the former limit for
    ``plan_reopening``.
    """
    kinds = "backend_type IN ('client backend', 'walsender')"  # a sender of logical changes can run SQL too
    sessions = f"FROM pg_stat_activity WHERE datid = {int(database.row['oid'])} AND {kinds}"
    name = quote_name(database.name)
    note = f"ALTER ROLE postgres IN DATABASE {name} SET {_LIMIT_BEFORE} = {int(database.row['datconnlimit'])}"
    limit = f"ALTER DATABASE {name} CONNECTION LIMIT 0"
    return [*make_database_change(database.name, note, limit), f"SELECT pg_terminate_backend(pid, 10000) {sessions}"]


def plan_reopening(catalog: Catalog) -> Iterator[Step]:
    """Yield a step that undoes ``make_closing`` for each SQL database that was closed and then not dropped.

    That happens if a run is killed, for example.
    """
    for name, row in catalog.databases.items():
        if row["limit_before"] is not None and row["datconnlimit"] != INVALID_DATABASE:
            limit = f"ALTER DATABASE {quote_name(name)} CONNECTION LIMIT {int(row['limit_before'])}"
            note = f"ALTER ROLE postgres IN DATABASE {quote_name(name)} RESET {_LIMIT_BEFORE}"
            yield Step(f"open database {show(name)} again", make_database_change(name, limit, note))


def _describe_data(contents: Contents | None) -> str:
    """Return a phrase for what would be lost with a SQL database, such as ``3 tables`` or ``large objects``.

    The result is empty if the SQL database has neither. If ``contents`` is None, the phrase says that they cannot be
    read.
    """
    if contents is None:
        return "contents that cannot be read"
    return _describe_tables(contents.tables) or ("large objects" if contents.has_large_objects else "")


def _describe_tables(count: int) -> str:
    """Return a phrase such as ``3 tables``, or an empty string for 0."""
    return {0: "", 1: "1 table"}.get(count, f"{count} tables")


def _make_drop_risk(database: Declared, risk_id: str, subject: str, data: str) -> Finding | None:
    """Return the risk of dropping ``subject`` with the ``data`` that it has, or None if ``data`` is empty.

    Both are phrases, such as ``database shop`` and ``3 tables``. The id is ``postgresql.drop=`` followed by
    ``risk_id``.
    """
    if not data:
        return None
    return Finding(
        f"postgresql.drop={risk_id}",
        database.key,
        f"the {subject} has {data}, and its state is absent",
        "all that data would be deleted",
        "If you mean this PostgreSQL, add this id to kubeblocks_accept_once. Otherwise give it a list of its own, "
        "under databases in its entry of postgresql_clusters",
    )
