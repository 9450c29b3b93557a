"""Check that the teams which share a PostgreSQL cannot harm each other through site.

A team is a user with its SQL databases. No team becomes a superuser or stops the work of site for another team, and no
edit of the inventory drops tables unless a person accepts that risk.
"""

import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.agreement import make_id
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import users as users_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.logins import LoginSecrets
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.passwords import replace_passwords
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import contents, roles
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.logins import Login
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.roles import (
    READ_CATALOG,
    Catalog,
    Step,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec
from helpers.local_changes import complete_entries, declare
from helpers.local_postgresql import LocalPostgreSQL
from helpers.teams import IS_SLEEPING, Teams, make_traps
from helpers.waiting import wait_until

SHOP, BANK = ({"name": name, "owner": name} for name in ("shop", "bank"))
# This script causes a warning at each login, replaces a SQL database by one that does not fit its entry in the
# inventory, and creates a SQL database whose name is not UTF-8.
BREAK_ALL = r"""
CREATE TEXT SEARCH CONFIGURATION gone (COPY = simple);
ALTER DATABASE shop SET default_text_search_config = gone;
DROP TEXT SEARCH CONFIGURATION gone;
DROP DATABASE swapped;
CREATE DATABASE swapped TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C';
\connect swapped
SELECT format('CREATE DATABASE %I', E'\xff') \gexec
"""
OPEN_TO_SHOP = "GRANT CONNECT ON DATABASE common TO shop; GRANT CREATE ON SCHEMA public TO shop"
PLANT_FUNCTION = "CREATE FUNCTION lower(varchar) RETURNS text RETURN ''"
FILL_LOCK_TABLE = """
CREATE FUNCTION fill() RETURNS void PARALLEL SAFE LANGUAGE plpgsql AS $$
BEGIN FOR key IN 1..10000000 LOOP PERFORM pg_advisory_lock(key); END LOOP;
EXCEPTION WHEN out_of_memory THEN PERFORM pg_sleep(60); END$$;
SELECT fill()
"""


@pytest.fixture
def teams(database: LocalPostgreSQL) -> Iterator[Teams]:
    """Yield the teams shop and bank, and afterwards check that postgres is the only superuser, and drop them."""
    teams = Teams(database)
    yield teams
    assert teams.list_superusers() == ["postgres"]
    teams.drop_all()


def find_risks(lines: Sequence[str]) -> list[str]:
    """Return the ids of the risks that these lines name in brackets, such as ``postgresql.drop=…``."""
    return re.findall(r"\[(postgresql\.\w+=\S+)\]", "\n".join(lines))


def list_extensions(teams: Teams, name: str) -> list[str]:
    """Return the extensions in a team's SQL database as ``extension/owner``, sorted and without plpgsql.

    ``name`` is the name of both the user and the SQL database.
    """
    query = "SELECT extname || '/' || extowner::regrole FROM pg_extension WHERE extname <> 'plpgsql' ORDER BY 1"
    return teams.run(name, name, query).split()


def test_extension_that_is_not_trusted_is_never_created_again_by_itself(teams: Teams) -> None:
    entries = [SHOP | {"extensions": ["pg_trgm", "earthdistance"]}]
    planned = teams.declare(entries, check=True)
    assert [line for line in teams.declare(entries) if "extension" in line] == [
        line for line in planned if "extension" in line
    ]
    assert list_extensions(teams, "shop") == ["cube/postgres", "earthdistance/postgres", "pg_trgm/shop"]
    teams.run("shop", "shop", make_traps("traps"))
    used: list[str] = []
    for _round in range(2):
        teams.run("shop", "shop", "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        (risk,) = find_risks(teams.declare(entries, *used))
        assert list_extensions(teams, "shop") == ["pg_trgm/shop"]
        used.append(risk)
        assert teams.declare(entries, *used) == ["create extension earthdistance in shop"]


def test_acceptance_is_used_up_by_a_script_that_fails(teams: Teams) -> None:
    """Check that an accepted risk cannot be used again after the script of an extension has failed.

    Code of the SQL database's owner may have run in that script.
    """
    teams.declare([SHOP])
    teams.run("shop", "shop", "CREATE TYPE earth AS ()")
    entries = [SHOP | {"extensions": ["earthdistance"]}]
    (risk,) = find_risks(teams.declare(entries))
    assert "cannot create extension earthdistance" in teams.declare(entries, risk)[-1]
    assert find_risks(teams.declare(entries, risk)) not in ([], [risk])


def test_database_of_postgres_is_only_private_without_objects_and_rights_of_teams(teams: Teams) -> None:
    def needs_acceptance(entry: dict[str, Any]) -> bool:
        return bool(find_risks(teams.declare([SHOP, entry | {"extensions": ["earthdistance"]}])))

    teams.declare([SHOP, {"name": "plain"}, {"name": "granted"}])
    teams.run("shop", "shop", "CREATE DOMAIN hidden AS int; ALTER DOMAIN hidden OWNER TO pg_database_owner")
    teams.run("postgres", "granted", "GRANT CONNECT ON DATABASE granted TO rewinder")
    teams.run("postgres", "granted", "GRANT CREATE ON SCHEMA public TO PUBLIC")
    assert not needs_acceptance({"name": "plain"})
    assert needs_acceptance({"name": "granted"})
    assert needs_acceptance({"name": "copy", "owner": "bank", "template": "shop"})


def test_database_postgres_may_lack_the_schema_public(teams: Teams) -> None:
    """Check that site does not fail if the SQL database postgres has no schema ``public``.

    The extension pg_stat_statements would go into that schema, but nobody has asked for the extension.
    """
    teams.declare([])
    teams.run("postgres", "postgres", "DROP EXTENSION pg_stat_statements; ALTER SCHEMA public RENAME TO other")
    try:
        assert teams.declare([]) == []
    finally:
        teams.run("postgres", "postgres", "ALTER SCHEMA other RENAME TO public")
    assert teams.declare([]) == ["create extension pg_stat_statements in postgres"]


def test_database_with_tables_is_only_dropped_with_an_acceptance(teams: Teams) -> None:
    absent, used = [{"name": name, "state": "absent"} for name in ("shop", "bank")], list[str]()
    for data in ("CREATE TABLE orders AS SELECT 1 AS id", "SELECT lo_from_bytea(0, 'a picture')"):
        teams.declare([SHOP, BANK])
        teams.run("shop", "shop", data)
        lines = teams.declare(absent, *used)  # a risk accepted for an earlier SQL database does not count
        (risk,) = find_risks(lines)
        assert lines[0] == "drop database bank" and risk.startswith("postgresql.drop=postgresql/db:shop.")
        assert risk.endswith(teams.database.setup.scope.removeprefix("db-"))  # the rest of the id survives a restore
        assert teams.run("shop", "shop", "SELECT current_database()") == "shop"
        used.append(risk)
        (line,) = teams.declare(absent, *used)
        assert re.fullmatch("drop database shop, which has (1 table|large objects)", line)


def test_template_is_only_dropped_after_its_copy(teams: Teams) -> None:
    """Check that site does not drop a SQL database while the copy that is to be made of it has failed.

    An edit of the inventory renames a SQL database by copying and dropping it. PostgreSQL copies no SQL database that
    has a session.
    """
    teams.declare([SHOP])
    teams.run("shop", "shop", "CREATE TABLE orders AS SELECT 7 AS id")
    teams.start("shop", "shop", "SELECT")
    entries = [{"name": "renamed", "owner": "shop", "template": "shop"}, {"name": "shop", "state": "absent"}]
    risks = find_risks(teams.declare(entries, check=True))
    lines = teams.declare(entries, *risks)
    assert "cannot create database renamed" in lines[0] and "shop is not dropped" in lines[1], lines
    teams.primary.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'shop'")
    assert teams.declare(entries, *risks)[-1] == "drop database shop, which has 1 table"
    assert teams.run("shop", "renamed", "TABLE orders") == "7"


def test_new_owner_must_be_able_to_use_the_tables(teams: Teams) -> None:
    teams.declare([SHOP])
    teams.run("shop", "shop", "CREATE TABLE orders AS SELECT 7 AS id")
    entries = [SHOP | {"owner": "bank"}]
    (cure,) = re.findall(r"first run as postgres: (.*)\. \[", teams.declare(entries)[-1])
    assert teams.run("shop", "shop", "TABLE orders") == "7"
    teams.run("postgres", "postgres", cure)
    assert "give database shop to bank" in teams.declare(entries, *find_risks(teams.declare(entries)))
    assert teams.run("bank", "shop", "TABLE orders") == "7"


def test_former_owner_keeps_its_sessions_if_it_may_still_connect(teams: Teams) -> None:
    teams.declare([SHOP])
    teams.start("shop", "shop", "SELECT")
    users = [{"name": "shop", "databases": ["shop"]}, {"name": "bank"}]
    hand_over = partial(declare, teams.database, {}, users=users, databases=[SHOP | {"owner": "bank"}])
    assert hand_over(*find_risks(hand_over())) == ["give database shop to bank"]
    assert teams.primary.query(IS_SLEEPING)


def test_other_spellings_of_encodings_and_locales(teams: Teams) -> None:
    entries = [
        SHOP | {"encoding": "unicode", "icu_locale": "de@collation=phonebook"},
        BANK | {"encoding": "ISO-8859-1", "lc_collate": "C", "lc_ctype": "C"},
    ]
    assert "cannot" not in str(teams.declare(entries))
    assert teams.declare(entries) == []
    (first, second) = teams.declare([entries[0] | {"icu_locale": "sv"}, entries[1] | {"encoding": "no such"}])
    assert "Its icu_locale is de-u-co-phonebk" in first and "Its encoding is LATIN1" in second


def test_owner_restores_its_own_dump(teams: Teams) -> None:
    teams.declare([SHOP | {"extensions": ["pg_trgm"]}, {"name": "copy", "owner": "shop", "extensions": ["pg_trgm"]}])
    teams.run("shop", "shop", "CREATE TABLE orders AS SELECT 7 AS id")
    copy = "pg_dump -U shop -Fc shop | pg_restore -U shop --no-owner --single-transaction -d copy"
    teams.primary.run("sh", "-c", copy)
    assert teams.run("shop", "copy", "TABLE orders") == "7"


def test_what_one_team_breaks_does_not_stop_the_work_for_another(teams: Teams) -> None:
    shop = SHOP | {"extensions": ["pg_trgm"]}
    teams.declare([shop, {"name": "swapped", "owner": "shop", "encoding": "UTF8"}])
    teams.run("postgres", "postgres", "ALTER ROLE shop CREATEDB")
    teams.run("shop", "shop", BREAK_ALL)
    entries = [shop, {"name": "swapped", "owner": "shop", "encoding": "UTF8"}, BANK | {"extensions": ["citext"]}]
    users = [{"name": "shop"}, {"name": "bank"}]
    lines = declare(teams.database, {"shop": "new of shop", "bank": "new of bank"}, users=users, databases=entries)
    assert {"give user bank a new password", "create extension citext in bank"} <= {*lines}
    (failure,) = (line for line in lines if line.startswith("postgresql/db: "))
    assert "Its encoding is SQL_ASCII" in failure


def test_open_transaction_keeps_no_password_and_no_right(teams: Teams) -> None:
    """Check that a team's open transaction does not keep site from changing a password or revoking a right.

    A ``GRANT`` by somebody who is not the owner only warns, but it locks the catalog row of the SQL database.
    """
    database, primary = teams.database, teams.primary
    declare(database, {"shop": "leaked"}, users=[{"name": "shop", "databases": ["postgres"]}], databases=[SHOP])
    teams.start("shop", "shop", "BEGIN; GRANT CONNECT ON DATABASE postgres TO shop; ALTER ROLE shop PASSWORD 'mine';")
    own = {"postgres": database.passwords["postgres"]}
    replace_passwords(database.clients[primary.context], database.database, primary.member.name, own, is_confirmed=True)
    assert primary.query(IS_SLEEPING)
    lines = teams.declare([SHOP, BANK])
    assert {"give user shop a new password", "do not let shop connect to postgres"} <= {*lines}
    with pytest.raises(AssertionError, match="permission denied for database bank"):
        teams.run("shop", "shop", "GRANT TEMPORARY ON DATABASE bank TO shop")


@pytest.mark.parametrize("statement", ["GRANT CONNECT ON DATABASE bank TO shop", "ALTER ROLE shop PASSWORD 'mine'"])
def test_short_transactions_keep_no_password_and_no_right(teams: Teams, statement: str) -> None:
    """Check that a series of short transactions does not keep site from changing a password or revoking a right.

    Each transaction commits before it would be ended for blocking, and the next one follows at once.
    """
    users: list[dict[str, Any]] = [{"name": "shop", "databases": ["bank"]}, {"name": "bank"}]
    declare(teams.database, {"shop": "leaked"}, users=users, databases=[SHOP, BANK])
    loop = f"DO $$BEGIN FOR i IN 1..100 LOOP {statement}; PERFORM pg_sleep(2); COMMIT; END LOOP; END$$"
    teams.start("shop", "shop", loop)
    assert {"give user shop a new password", "do not let shop connect to bank"} <= {*teams.declare([SHOP, BANK])}
    assert teams.primary.query("SELECT has_database_privilege('shop', 'bank', 'CONNECT')") == "f"


def test_database_that_another_team_has_made_gets_no_user(teams: Teams) -> None:
    teams.declare([SHOP])
    teams.run("postgres", "postgres", "ALTER ROLE shop CREATEDB")
    teams.run("shop", "shop", "CREATE DATABASE bank; REVOKE ALL ON DATABASE bank FROM PUBLIC")
    teams.run("shop", "bank", "CREATE TABLE accounts (); GRANT ALL ON accounts TO PUBLIC")
    assert "Its objects belong to shop" in teams.declare([SHOP, BANK])[-1]
    assert teams.primary.query("SELECT has_database_privilege('bank', 'bank', 'CONNECT')") == "f"


def test_database_that_another_team_has_made_is_not_adopted(teams: Teams) -> None:
    """Check that a SQL database that another team has created only gets a new owner if a person accepts the risk.

    Nothing in the SQL database belongs to that team, and yet the team's function would run for the next owner.
    """
    teams.declare([SHOP])
    teams.run("postgres", "postgres", "ALTER ROLE shop CREATEDB")
    teams.run("shop", "shop", "CREATE DATABASE bank; REVOKE ALL ON DATABASE bank FROM PUBLIC")
    teams.run("shop", "bank", PLANT_FUNCTION)
    teams.run("shop", "bank", "ALTER FUNCTION public.lower OWNER TO pg_database_owner")
    teams.start("shop", "bank", "")
    users = [{"name": "shop"}, {"name": "bank", "databases": ["bank"]}]
    assert "belongs to shop" in declare(teams.database, {}, users=users, databases=[SHOP, {"name": "bank"}])[-1]
    (risk,) = find_risks(teams.declare([SHOP, BANK]))
    assert teams.primary.query("SELECT has_database_privilege('bank', 'bank', 'CONNECT')") == "f"
    assert "give database bank to bank" in teams.declare([SHOP, BANK], risk)
    wait_until(lambda: not teams.primary.query("SELECT 1 FROM pg_stat_activity WHERE usename = 'shop'"))


def test_team_cannot_make_the_catalog_too_large_to_read(teams: Teams) -> None:
    teams.declare([SHOP])
    teams.run("postgres", "postgres", "ALTER ROLE shop CREATEDB")
    create = "CREATE DATABASE large TEMPLATE template0 COLLATION_VERSION %L"
    teams.run("shop", "shop", f"SELECT format('{create}', repeat('x', 200000)) \\gexec")
    assert len(teams.primary.query(READ_CATALOG)) < 100000


def test_template_of_another_team_is_only_copied_with_an_acceptance(teams: Teams) -> None:
    """Check that a team only gets a copy of another team's SQL database if a person accepts that risk.

    The owner of the template gets it in the same first run, and needs no accepted risk for its own copy of the
    template.
    """
    entries = [SHOP, SHOP | {"name": "copy", "template": "shop"}, BANK | {"template": "shop"}]
    (risk,) = find_risks(teams.declare(entries))
    assert risk == f"postgresql.template=postgresql/db:bank:{make_id('shop')}"
    assert teams.primary.query("SELECT datname FROM pg_database WHERE datname IN ('copy', 'bank')") == "copy"
    assert "create database bank" in teams.declare(entries, risk)
    assert teams.declare(entries) == []


def test_team_has_left_code_in_a_database_of_postgres(teams: Teams) -> None:
    """Check that a SQL database of postgres in which a team has left a function does not go to another team.

    The other team gets neither the SQL database nor a copy of it, unless a person accepts the risk.
    """
    teams.declare([{"name": "common"}])
    teams.run("postgres", "common", OPEN_TO_SHOP)
    teams.run("shop", "common", PLANT_FUNCTION)
    risks = find_risks(teams.declare([BANK | {"template": "common"}, {"name": "common", "owner": "bank"}]))
    assert [each.partition("=")[0] for each in risks] == ["postgresql.template", "postgresql.new_owner"]
    assert not teams.primary.query("SELECT datname FROM pg_database WHERE datdba = 'bank'::regrole")


def test_template_gets_code_after_it_was_checked(teams: Teams, monkeypatch: pytest.MonkeyPatch) -> None:
    teams.declare([{"name": "common"}])
    plan_creation, entries = roles.plan_creation, [BANK | {"template": "common"}]

    def plant_and_plan(entry: roles.Entry) -> Step:
        teams.run("postgres", "common", OPEN_TO_SHOP)
        teams.run("shop", "common", PLANT_FUNCTION)
        return plan_creation(entry)

    monkeypatch.setattr(roles, "plan_creation", plant_and_plan)
    (risk,) = find_risks(teams.declare(entries))
    assert find_risks(teams.declare(entries)) == [risk]
    assert teams.primary.query("SELECT datallowconn FROM pg_database WHERE datname = 'bank'") == "f"


def test_acceptance_of_a_new_owner_only_holds_for_one_earlier_owner(teams: Teams) -> None:
    teams.declare([SHOP])
    entries = [SHOP | {"owner": "bank"}]
    (risk,) = find_risks(teams.declare(entries))
    teams.run("postgres", "postgres", "ALTER DATABASE shop OWNER TO exporter")
    assert find_risks(teams.declare(entries, risk))


def test_table_is_committed_after_the_database_has_looked_empty(teams: Teams, monkeypatch: pytest.MonkeyPatch) -> None:
    teams.declare([SHOP])
    plan_drop, plans = contents.plan_database_drop, list[Step]()

    def plan_and_commit(*arguments: Any) -> Step:
        plans.append(plan_drop(*arguments))
        if len(plans) == 1:
            teams.run("shop", "shop", "CREATE TABLE orders AS SELECT 7 AS id")
        else:
            with pytest.raises(AssertionError, match="too many connections"):
                teams.run("shop", "shop", "CREATE TABLE later ()")
        return plans[-1]

    monkeypatch.setattr(contents, "plan_database_drop", plan_and_commit)
    assert len(find_risks(teams.declare([{"name": "shop", "state": "absent"}]))) == 1
    assert teams.run("shop", "shop", "TABLE orders") == "7"


def test_database_is_opened_after_a_killed_drop(teams: Teams) -> None:
    teams.declare([SHOP | {"conn_limit": 7}])
    oid = teams.primary.query("SELECT oid FROM pg_database WHERE datname = 'shop'")
    catalog = Catalog({}, {"shop": {"oid": oid, "datconnlimit": 7}}, {}, {}, [])
    teams.run("postgres", "postgres", ";".join(contents.make_closing(contents.Declared("", "", SHOP, catalog))))
    assert (teams.declare([]), teams.declare([])) == (["open database shop again"], [])
    assert teams.run("shop", "shop", "SELECT datconnlimit FROM pg_database WHERE datname = 'shop'") == "7"


def test_secret_only_leads_to_a_database_that_can_be_used(teams: Teams, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that the Secret of a user only names a SQL database that the user can use.

    The first SQL database belongs to another team, and the second cannot be created. Then the edit of the inventory is
    taken back.
    """
    teams.declare([SHOP])
    teams.run("postgres", "postgres", "ALTER ROLE shop CREATEDB")
    teams.run("shop", "shop", "CREATE DATABASE bank")
    written = list[str]()

    def write(_self: LoginSecrets, _user: str, login: Login, *, is_ready: bool = True) -> None:
        written.extend([login.database] if login.database and is_ready else [])

    # These members have no API servers.
    monkeypatch.setattr(LoginSecrets, "write", write)
    monkeypatch.setattr(LoginSecrets, "delete_obsolete", lambda *_arguments: None)
    record = dict[str, Login]()
    monkeypatch.setattr(users_module, "read_logins", lambda *_arguments: dict(record))
    monkeypatch.setattr(users_module.Users, "_record", lambda self, logins: self._lock() or record.update(logins) or [])

    def update(databases: list[dict[str, Any]], *accept: str, **user: str) -> str:
        def run(module: Module[PostgresqlSpec]) -> None:
            users_module.Users(SetupRoll(module, teams.database.clients, teams.database.cluster, bool)).update()

        bank = {"name": "bank", "secret_namespaces": ["bank"], **user}
        entries = complete_entries(users=[bank], databases=databases, slots=[], new_passwords=[])
        try:
            teams.database.call(run, accept=accept, **entries)
        except ModuleError as problem:
            return str(problem)
        return ""

    (risk,) = find_risks([update([BANK])])
    assert written == []
    assert update([BANK], risk) == ""
    second = {"name": "second", "owner": "bank", "template": "none"}
    assert "Its template none does not exist" in update([BANK, second], secret_database=second["name"])
    assert update([BANK]) == ""
    assert {*written} == {"bank"} and (record["bank"].database, record["bank"].planned) == ("bank", "")


@pytest.mark.parametrize("is_parallel", [False, True], ids=["itself", "parallel worker"])
def test_session_that_fills_the_lock_table_is_ended(teams: Teams, is_parallel: bool) -> None:
    teams.declare([SHOP, BANK])
    with pytest.raises(AssertionError, match="terminating connection due to administrator command"):
        teams.run("shop", "shop", f"SET debug_parallel_query = {is_parallel}; {FILL_LOCK_TABLE}")
    assert teams.run("bank", "bank", "CREATE TABLE accounts (); SELECT 1") == "1"


def test_session_behind_which_all_logins_wait_is_ended(teams: Teams) -> None:
    """Check that a session is ended if it waits for a lock behind which all logins would wait.

    The team's first session has two weak locks. Its second session waits for these locks before PostgreSQL checks its
    rights.
    """
    teams.declare([SHOP, BANK])
    teams.start("shop", "shop", "BEGIN; TABLE pg_roles; ALTER ROLE shop IN DATABASE postgres SET work_mem = 5000;")
    for statement in ("CREATE RULE r AS ON INSERT TO pg_authid DO NOTHING", "ALTER DATABASE postgres RENAME TO x"):
        with pytest.raises(AssertionError, match="terminating connection due to administrator command"):
            teams.run("shop", "shop", f"SET lock_timeout = '60s'; {statement}")
    assert teams.run("bank", "bank", "SELECT 1") == "1"
    assert teams.primary.query(IS_SLEEPING)


def test_acceptance_does_not_return_with_a_new_database_of_the_same_id(teams: Teams) -> None:
    teams.declare([SHOP, {"name": "other", "owner": "shop"}])
    entries = [SHOP | {"extensions": ["earthdistance"]}]
    (risk,) = find_risks(teams.declare(entries))
    teams.declare(entries, risk)
    oid = teams.primary.query("SELECT oid FROM pg_database WHERE datname = 'shop'")
    teams.run("postgres", "postgres", "ALTER ROLE shop CREATEDB")
    teams.run("shop", "other", f"DROP DATABASE shop; CREATE DATABASE shop OID = {oid}")
    assert find_risks(teams.declare(entries, risk))


def test_user_that_cannot_be_dropped_loses_its_access(teams: Teams) -> None:
    users: list[dict[str, Any]] = [{"name": "shop"}, {"name": "bank", "databases": ["shop"]}]
    declare(teams.database, {}, users=users, databases=[SHOP])
    teams.run("shop", "shop", "GRANT USAGE ON SCHEMA public TO bank")
    lines = declare(teams.database, {}, users=[users[0], {"name": "bank", "state": "absent"}], databases=[SHOP])
    assert lines[0] == "do not let bank connect to shop" and "cannot drop user bank" in lines[-1]
