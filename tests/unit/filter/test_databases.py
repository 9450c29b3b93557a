"""Test the filter that lists the databases of an inventory."""

from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible.errors import AnsibleFilterError

from ansible_collections.kubeblocks.multicluster.plugins.filter.databases import (
    KEYS,
    choose_database,
    choose_databases,
    databases,
)

ROLES = Path(__file__).parents[3] / "roles"


def declare(etcd: Any = None, **postgresql: Any) -> list[dict[str, Any]]:
    """Return the databases of an inventory with these variables of the roles for etcd and PostgreSQL.

    The names of the variables lack the prefix of their role.
    """
    empty = {"name": "", "clusters": []}
    return databases(
        {
            "etcd": {**empty, "namespace": "etcd", **(etcd or {})},
            "postgresql": {**empty, "namespace": "pg", "etcd": "", **postgresql},
        }
    )


def list_keys(entries: list[dict[str, Any]]) -> list[str]:
    """Return the ``key`` of each of these databases."""
    return [each["key"] for each in entries]


@pytest.mark.parametrize("engine", KEYS)
def test_entries_have_the_variables_of_the_role(engine: str) -> None:
    defaults = yaml.safe_load((ROLES / engine / "defaults/main.yml").read_text())
    assert KEYS[engine] == {name.removeprefix(f"{engine}_") for name in defaults} - {
        "clusters",
        "take_over",
        "new_passwords",
    }


def test_short_form_and_list() -> None:
    assert list_keys(declare()) == ["etcd/etcd"]
    assert list_keys(declare({"clusters": [{"name": "a"}]}, name="db", clusters=[{"name": "b", "namespace": "c"}])) == [
        "etcd/a",
        "pg/db",
        "c/b",
    ]
    assert declare(name="db", clusters=[{"name": "db", "storage": "2Gi"}])[1]["storage"] == "2Gi"
    assert list_keys(declare(name="db", clusters=[{"name": "db", "namespace": "test"}]))[1:] == ["pg/db", "test/db"]


def test_etcd_of_a_postgresql() -> None:
    entries = [{"name": "a"}, {"name": "b", "etcd": "second"}, {"name": "c", "etcd": "else/where"}]
    found = declare({"name": "first", "clusters": [{"name": "second"}]}, clusters=entries)
    assert [each["etcd"] for each in found[2:]] == ["etcd/first", "etcd/second", "else/where"]


@pytest.mark.parametrize(
    ("clusters", "words"),
    [
        ("orders", "must be a list"),
        (["orders"], "must be a list"),
        ([{"storage": "1Gi"}], "with a name"),
        ([{"name": "a", "postgresql_storage": "1Gi"}], "has postgresql_storage. It can have backup_hour"),
        ([{"name": "a"}, {"name": "a"}], "has pg/a twice"),
        ([{"name": "etcd", "namespace": "etcd"}], "has etcd/etcd twice"),
        ([{"name": "a", "etcd": "absent"}], "has no PostgreSQL or etcd absent"),
    ],
)
def test_mistakes(clusters: Any, words: str) -> None:
    with pytest.raises(AnsibleFilterError, match=words):
        declare(clusters=clusters)


def test_only_postgresql_is_the_default() -> None:
    assert choose_database(declare(name="db"), "")["key"] == "pg/db"
    with pytest.raises(AnsibleFilterError, match="has several databases"):
        choose_database(declare({"clusters": [{"name": "a"}, {"name": "b"}]}, name="db"), "")


def test_choice() -> None:
    entries = declare(clusters=[{"name": "a"}, {"name": "a", "namespace": "other"}])
    assert choose_databases(entries, "") == entries and choose_database(entries[:1], "") == entries[0]
    assert [choose_database(entries, name)["key"] for name in ("etcd", "other/a", "not/here")] == [
        "etcd/etcd",
        "other/a",
        "not/here",
    ]
    for name, words in (
        ("", "has several databases"),
        ("a", "Name one of pg/a, other/a"),
        ("b", "no PostgreSQL or etcd b"),
        ("a/", "no PostgreSQL or etcd a/"),
    ):
        with pytest.raises(AnsibleFilterError, match=words):
            choose_database(entries, name)
