"""Check how the users and SQL databases of the inventory are applied to real servers."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import patroni
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.passwords import replace_passwords
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import MemberRoll
from helpers.local_changes import declare
from helpers.local_exporter import check_exporter
from helpers.local_faults import frozen_child
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.written_rows import NAMESPACE

ODD = "a\"; DROP --'b\\ %s é=x"
# SASLprep changes the second password, and refuses the last two.
PASSWORDS = {"shop": "p@ss w/:#$%\"'\\é", ODD: "ﬁ\u00a0\u00ad²", "bell": "ﬁ\a", "mixed": "ﬁא"}


def log_in(cluster: LocalCluster, user: str, password: str, name: str, port: int = 5432) -> str:
    """Log in to the SQL database ``name`` through the proxy, and return the session's user or the error message."""
    variables = {"PGUSER": user, "PGPASSWORD": password, "PGDATABASE": name, "PGHOST": "db", "PGPORT": port}
    words = ["env", *(f"{key}={value}" for key, value in variables.items()), "psql", "-XAtc", "SELECT user"]
    return cluster.execute(NAMESPACE, cluster.member.name, "postgresql", words, 60)[1].strip()


def test_users_only_reach_their_own_databases(database: LocalPostgreSQL) -> None:
    primary = database.await_healthy()[0]
    primary.query("GRANT CONNECT ON DATABASE postgres TO PUBLIC")  # as before the first user
    primary.query("CREATE USER earlier PASSWORD 'of-earlier'")
    users: list[dict[str, Any]] = [{"name": name, "databases": ["shop"] * (name != ODD)} for name in PASSWORDS]
    shop = {"name": "shop", "owner": "shop", "extensions": ["pg_trgm"]}
    odd = {"name": ODD, "owner": ODD, "encoding": "UTF-8", "lc_collate": "C"}
    assert declare(database, PASSWORDS, users=users, databases=[shop, odd])
    assert declare(database, PASSWORDS, users=users, databases=[shop, odd]) == []
    for port in (5432, 6432):
        for user, password in PASSWORDS.items():
            assert log_in(primary, user, password, ODD if user == ODD else "shop", port) == user
        for name in (ODD, "postgres"):
            assert "permission denied for database" in log_in(primary, "shop", PASSWORDS["shop"], name, port)
    assert log_in(primary, "earlier", "of-earlier", "postgres") == "earlier"
    assert "permission denied for database" in log_in(primary, "earlier", "of-earlier", "shop")
    assert "SCRAM" not in primary.query("SELECT query FROM public.pg_stat_statements WHERE query LIKE 'ALTER%shop%'")
    assert declare(database, {}) == []  # removing an entry from the inventory drops nothing
    (refusal,) = declare(database, {}, databases=[odd | {"lc_collate": "C.UTF-8"}])
    assert "Its lc_collate is C, and cannot be changed" in refusal
    absent = [{"name": name, "state": "absent"} for name in (*PASSWORDS, "earlier")]
    assert "some objects depend on it: owner of database" in declare(database, {}, users=absent)[-1]
    declare(database, {}, users=absent, databases=absent)
    assert primary.query("SELECT count(*) FROM pg_database UNION ALL SELECT count(*) FROM pg_user").split() == [
        "3",
        "5",
    ]


def test_owner_of_a_database_holds_nobody_up(database: LocalPostgreSQL) -> None:
    """Check that the owner of a SQL database cannot hold site up with settings, a dropped schema or grants."""
    primary, passwords = database.await_healthy()[0], {name: f"of-{name}" for name in ("owner", "friend", "guest")}
    users: list[dict[str, Any]] = [{"name": name, "databases": ["own"]} for name in passwords]
    own, other = {"name": "own", "owner": "owner"}, {"name": "other", "extensions": ["pg_trgm"]}
    declare(database, passwords, users=users, databases=[own])
    assert log_in(primary, "guest", "of-guest", "own", 6432) == "guest"
    for statement in (
        "DROP SCHEMA public CASCADE",
        "GRANT CONNECT ON DATABASE own TO friend WITH GRANT OPTION",
        "SET ROLE friend; GRANT CONNECT ON DATABASE own TO guest",
        *(f"ALTER DATABASE own SET {each}" for each in ("role = owner", "local_preload_libraries = missing")),
    ):
        words = ["psql", "-XU", "postgres", "own", "-c", f"SET ROLE owner; {statement}"]
        assert primary.execute(NAMESPACE, primary.member.name, "postgresql", words, 60)[0] == 0
    assert primary.execute(NAMESPACE, primary.member.name, "postgresql", [*words[:4], "-Atc", "SELECT user"], 60) == (
        0,
        "postgres\n",
    )
    users[2]["databases"] = []
    lines = declare(database, passwords, users=users, databases=[own | {"extensions": ["citext"]}, other])
    assert "create extension pg_trgm in other" in lines and 'schema "public" does not exist' in lines[-1]
    assert "permission denied for database" in log_in(primary, "guest", "of-guest", "own", 6432)
    assert declare(database, passwords, users=users, databases=[own, other]) == []
    absent = [{"name": name, "state": "absent"} for name in (*passwords, "own", "other")]
    declare(database, {}, users=absent, databases=absent)


def test_exporter_can_only_monitor(database: LocalPostgreSQL) -> None:
    check_exporter(database)


def test_primary_that_has_not_answered_is_asked_again(database: LocalPostgreSQL) -> None:
    primary = database.await_healthy()[0]
    roll = database.call(lambda module: MemberRoll(module, database.clients, database.cluster, bool))
    assert roll.members.primary is None
    assert roll.await_primary("test").pod == primary.member.name


def test_new_passwords_need_a_replica(database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a change of passwords fails while no replica confirms it.

    Otherwise the old passwords would be forgotten, and the next primary would still have them.
    """
    primary, *replicas = database.await_healthy()
    client, passwords = database.clients[primary.context], {"postgres": database.passwords["postgres"]}
    monkeypatch.setattr(patroni, "_WRITE_SECONDS", 5)
    first, second = (frozen_child(each.member, "walreceiver") for each in replicas)
    with first, second, pytest.raises(ApiError):
        replace_passwords(client, database.database, primary.member.name, passwords, is_confirmed=True)
