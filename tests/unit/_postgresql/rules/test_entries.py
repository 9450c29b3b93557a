"""Test the rules for users, SQL databases, slots, extensions and the members' own passwords."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.trial import is_old_pgbouncer
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import accounts, roles, slots
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.logins import (
    choose_database,
    get_secret_name,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.parameters import (
    make_parameters,
)
from helpers.local_changes import complete_entries

REFUSED: list[tuple[dict[str, Any], str]] = [
    ({"users": 2 * [{"name": "a"}]}, "must be there once"),
    ({"users": [{"name": 32 * "é"}]}, "1 to 63 bytes"),
    ({"users": [{"name": "pg_own"}]}, "reserves this name"),
    ({"users": [{"name": "a", "password": ""}]}, "its password is empty"),
    ({"users": [{"name": "a", "password": "md5" + 32 * "0"}]}, "its password is a hash"),
    ({"users": [{"name": "replicator", "state": "absent"}]}, "only its password can be set"),
    ({"users": [{"name": "postgres", "password": "a\nb"}]}, "printable characters"),
    ({"users": [{"name": "a", "role_attr_flags": "LOGIN; DROP"}]}, "in role_attr_flags is none of"),
    ({"users": [{"name": "a", "databases": ["absent"]}]}, "is not in postgresql_databases"),
    ({"users": [{"name": "a", "secret_namespaces": ["a"]}]}, "its Secret needs a database"),
    ({"users": [{"name": "a", "databases": ["postgres"], "secret_namespaces": ["a/b"]}]}, "the name of a namespace"),
    ({"databases": [{"name": "postgres", "state": "absent"}]}, "the members need this database"),
    ({"users": [{"name": "a", "conn_limit": -2}]}, "its conn_limit is below -1"),
    ({"users": [{"name": "a", "secret_database": "postgres"}]}, "neither owns nor has in databases"),
    ({"databases": [{"name": "pgbouncer"}]}, "not be pgbouncer"),
    ({"databases": [{"name": "a", "extensions": [{"nam": "b"}]}]}, "an extension is a name"),
    ({"users": [{"name": "a", "state": "absent"}], "databases": [{"name": "a", "owner": "a"}]}, "to be dropped"),
    ({"new_passwords": ["a"]}, "no such user"),
    ({"users": [{"name": "a", "password": "b"}], "new_passwords": ["a"]}, "of the inventory again"),
    ({"slots": [{"name": "db_postgresql_1"}]}, "is that of a member"),
    ({"slots": [{"name": "a", "database": "absent"}]}, "is not in postgresql_databases"),
]


@pytest.mark.parametrize(("entries", "words"), REFUSED, ids=[words for _entries, words in REFUSED])
def test_refused(entries: dict[str, Any], words: str) -> None:
    options = complete_entries(**entries)
    (problem,) = (
        *roles.find_refused_entries(options["users"], options["databases"]),
        *roles.find_refused_renewals(options["users"], options["new_passwords"]),
        *slots.find_refused_slots(options["slots"], options["databases"], {"wal_level": "logical"}),
    )
    assert words in problem[1]


def test_no_two_users_have_the_same_secret() -> None:
    users = ["a-b", "a_b", "A-b", "a.b", "é", "ü"]
    names = {get_secret_name(Database("db", "db", "postgresql"), user) for user in users}
    assert len(names) == len(users) and "db-login-a-b" in names


@pytest.mark.parametrize(
    ("owned", "named", "recorded", "is_new", "expected"),
    [
        (["archive", "shop"], "", "", True, "archive"),
        (["archive", "shop"], "", "shop", False, "shop"),  # a SQL database was added above the recorded one
        (["shpo"], "", "shop", False, "shop"),  # the inventory has a typo in the name of the SQL database
        (["archive", "shop"], "archive", "shop", False, "archive"),
        (["shop"], "", "", False, "shop"),
        (["archive", "shop"], "", "", False, ""),  # after a restore, nothing says which SQL database was in use
    ],
)
def test_database_of_a_secret(owned: list[str], named: str, recorded: str, is_new: bool, expected: str) -> None:
    user = {"name": "shop", "secret_namespaces": ["shop"], "secret_database": named}
    entries = complete_entries(users=[user], databases=[{"name": name, "owner": "shop"} for name in owned])
    assert choose_database(entries["users"][0], entries["databases"], recorded, is_new=is_new) == expected


def test_libraries_are_preloaded_in_an_order_that_works() -> None:
    parameters = make_parameters({"shared_preload_libraries": "own"}, 2**30, 0, ["pg_stat_kcache", "citus", "pg_trgm"])
    assert parameters["shared_preload_libraries"] == "citus, pg_stat_statements, own, pg_stat_kcache"


def test_old_pgbouncer() -> None:
    versions = ["1.9.0", "1.18.0", "1.20.1", "1.21.0", "1.24.1", "2.0"]
    assert [each for each in versions if is_old_pgbouncer(f"PgBouncer {each}")] == versions[:3]


def test_both_passwords_are_known_until_a_change_ends() -> None:
    offered = accounts.offer_passwords(accounts.complete_passwords({"guard": "old", "etcd": "same"}), {"guard": "new"})
    switched = accounts.make_next_passwords(offered)
    steps = [
        (each["guard"], each["guard.other"]) for each in (offered, switched, accounts.make_next_passwords(switched))
    ]
    assert steps == [("old", "new"), ("new", "old"), ("new", "")] and switched["etcd"] == "same"
