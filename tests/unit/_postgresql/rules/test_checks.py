"""Why a PostgreSQL is refused, and how its settings are changed."""

from __future__ import annotations

import ast
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    UNIQUE,
    UNIQUE_KEY,
    Database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    Member,
    calculate_quorum,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod import patches
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.patches import FITS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.checks import (
    check_change,
    check_domains,
    check_etcd,
    check_image,
    check_options,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import Setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import read_programs
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    find_unsafe_parameters,
    make_file,
    make_patch,
)
from helpers.kubeblocks import make_cluster

SETUP = Setup("db-1", "etcd/etcd", 18, "image", "1Gi", "", {}, {}, 3)
# Contexts of etcd's members, of the healthy ones, more of its component → a part of the message.
ETCDS: dict[str, tuple[str, str, dict[str, Any], str]] = {
    "healthy": ("abc", "abc", {}, ""),
    "five, and one is down": ("abcde", "abcd", {}, ""),
    "no spare member": ("abc", "ab", {}, "if a or b fails too"),
    "no quorum": ("abc", "", {}, "no writes are possible"),
    "four in three clusters": ("abca", "abc", {}, "if a fails too"),
    "other clusters": ("abd", "abd", {}, "no member in c"),
    "TLS": ("abc", "abc", {"tls": True}, "it has TLS"),
    "load balancers": (
        "abc",
        "abc",
        {"services": [{"podService": True, "annotations": {UNIQUE_KEY: UNIQUE}}]},
        "load balancers",
    ),
}


@pytest.mark.parametrize("case", ETCDS)
def test_etcd(case: str) -> None:
    contexts, healthy, more, expected = ETCDS[case]
    cluster = make_cluster(
        "etcd",
        "etcd",
        ",".join(dict.fromkeys(contexts)),
        componentSpecs=[{"name": "etcd", "replicas": len(contexts), **more}],
    )
    state = calculate_quorum(
        [Member(name=each, domain=each, voter=True, healthy=each in healthy) for each in contexts], ()
    )
    assert [expected in each.message for each in check_etcd("etcd/etcd", cluster, state, "abc")] == (
        [True] if expected else []
    )


def test_failure_domains() -> None:
    assert check_domains("abc", {"a": "north"}) == []
    shared = {"a": "north", "b": "north"}
    assert all(check_domains(*each) for each in (("ab", {}), ("abcd", {}), ("abc", shared), ("abcd", shared)))


@pytest.mark.parametrize(
    "change",
    [{"storage": "1023Mi"}, {"parameters": {"fsync": False}}, {"failover_seconds": 1}, {"failover_seconds": 16}],
)
def test_invalid_options(change: dict[str, Any]) -> None:
    assert len(check_options("db", replace(SETUP, **change))) == 1


FIXED = {"version": 14, "image": "other", "storage": "2Gi", "storage_class": "fast", "resources": {"limits": {}}}


@pytest.mark.parametrize("option", FIXED)
def test_option_that_cannot_be_changed(option: str) -> None:
    change: dict[str, Any] = {option: FIXED[option]}
    findings = check_change(Database("db", "db", "postgresql", "abc"), SETUP, replace(SETUP, **change), "abc")
    assert [f"postgresql_{option} is" in each.message for each in findings] == [True]


def test_placement_cannot_be_changed() -> None:
    database, tuned = Database("db", "db", "postgresql", "abc"), replace(SETUP, parameters={"jit": False})
    assert [len(check_change(database, SETUP, tuned, each)) for each in ("abc", "", "acb")] == [0, 0, 1]


@pytest.mark.parametrize("name", ["", "1db", "Db", "db-", "a.b", 31 * "a"])
def test_invalid_names(name: str) -> None:
    assert check_options(name, SETUP) and not check_options("a-1", SETUP)


def test_unsafe_parameters() -> None:
    unsafe = {"Synchronous_Commit": "local", "fsync": False, "synchronous_standby_names": ""}
    assert find_unsafe_parameters(unsafe) == [name.lower() for name in unsafe]
    assert find_unsafe_parameters({"synchronous_commit": True, "fsync": "on", "jit": False}) == []
    assert find_unsafe_parameters(SETUP.settings["postgresql"]["parameters"]) == []


def test_image() -> None:
    outputs = ("patroni 4.0.7", "patroni 10.0.0", "patroni 4.0.6", "", "lacks curl\npatroni 4.1.0")
    assert [len(check_image("image", f"{output}\n{FITS}")) for output in outputs] == [0, 0, 1, 1, 1]
    assert "the patches of this collection fit" in check_image("image", "patroni 10.0.0")[0].message


def test_members_get_all_programs() -> None:
    files = {path.name for path in Path(patches.__file__).parent.glob("*.py")}
    assert {name for name in read_programs() if name.endswith(".py")} == files
    assert "$" not in read_programs()["patches.py"], "Kubernetes would change it in the command of a Pod"
    for name in files:
        ast.parse(read_programs()[name], feature_version=(3, 10))  # as in Spilo


def test_patch_keeps_a_pause_and_removes_parameters() -> None:
    observed = replace(SETUP, parameters={"jit": False}).settings | {"pause": True, "ttl": 30}
    assert make_patch(observed, SETUP.settings) == {"ttl": 20, "postgresql": {"parameters": {"jit": None}}}
    assert make_patch(SETUP.settings, SETUP.settings) == {}


def test_kubernetes_replaces_nothing_in_a_parameter() -> None:
    settings = replace(SETUP, parameters={"archive_command": "echo $(NAMESPACE) $$"}).settings
    assert (
        "$" not in make_file(18, settings, "db-0")
        and yaml.safe_load(make_file(18, settings, "db-0"))["bootstrap"]["dcs"] == settings
    )
