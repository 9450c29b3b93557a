"""Test the checks that refuse the options, image or coordinator of a PostgreSQL, and how settings change."""

import ast
import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.patroni import patches
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.patroni.patches import FITS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    UNIQUE,
    UNIQUE_KEY,
    Database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.formats import (
    FORMAT,
    check_format,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumMember,
    calculate_quorum,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.checks import (
    Trial,
    check_change,
    check_domains,
    check_etcd,
    check_etcd_version,
    check_options,
    check_quantities,
    check_trial,
    check_unknown_use,
    parse_trial,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.pools import (
    check_pools,
    choose_pool_size,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import (
    make_checks,
    read_pooler,
    read_programs,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.proxy import make_proxy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    list_foreign_settings,
    make_patch,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup, parse_setup
from helpers.kubeblocks import make_cluster

SETUP = Setup("db-1", "etcd/etcd", [], {}, 18, "", "1Gi", {"limits": {"memory": "2Gi"}}, "image", "proxy", [], {}, 3)
DATABASE = Database("db", "db", "postgresql", "abc", 3)
# Each case has the contexts of the etcd's members (one letter each), the contexts of the healthy members, further
# fields of the etcd's component, and a part of the expected message. "" means that the etcd is accepted.
ETCDS: dict[str, tuple[str, str, dict[str, Any], str]] = {
    "healthy": ("abc", "abc", {}, ""),
    "five, and one is down": ("abcde", "abcd", {}, ""),
    "no spare member": ("abc", "ab", {}, "if a or b fails too"),
    "no quorum": ("abc", "", {}, "no writes are possible"),
    "four in three clusters": ("abca", "abc", {}, "if a fails too"),
    "other clusters": ("abd", "abd", {}, "no member in c"),
    "no TLS": ("abc", "abc", {"tls": False}, "it has no TLS"),
    "load balancers": (
        "abc",
        "abc",
        {"services": [{"podService": True, "annotations": {UNIQUE_KEY: UNIQUE}}]},
        "",
    ),
}


@pytest.mark.parametrize("case", ETCDS)
def test_etcd(case: str) -> None:
    contexts, healthy, more, expected = ETCDS[case]
    cluster = make_cluster(
        "etcd",
        "etcd",
        ",".join(dict.fromkeys(contexts)),
        componentSpecs=[{"name": "etcd", "replicas": len(contexts), "tls": True, **more}],
    )
    state = calculate_quorum(
        [QuorumMember(name=each, domain=each, voter=True, healthy=each in healthy) for each in contexts], ()
    )
    assert [expected in each.message for each in check_etcd("etcd/etcd", cluster, state, "abc")] == (
        [True] if expected else []
    )


def test_failure_domains() -> None:
    assert check_domains("abc", {"a": "north"}) == []
    shared = {"a": "north", "b": "north"}
    assert all(check_domains(*each) for each in (("ab", {}), ("abcd", {}), ("abc", shared), ("abcd", shared)))


INVALID: list[tuple[dict[str, Any], str]] = [
    ({"storage": "1023Mi"}, "the WAL would fill it"),
    ({"failover_seconds": 1}, "Use 2 to 15"),
    ({"failover_seconds": 16}, "Use 2 to 15"),
    ({"resources": {"memory": "2Gi"}}, "something else than requests and limits"),
    ({"resources": {"limits": {"memory": "2GB"}}}, "is no quantity"),
    ({"resources": {"limits": {"mem": "2Gi"}}}, "mem in postgresql_resources is no resource"),
    ({"resources": {"limits": {"memory": "128Mi"}}}, "it needs 256.0 MiB"),
    ({"resources": {"requests": {"cpu": 2}, "limits": {"cpu": "1500m"}}}, "requested with 2, but its limit is 1500m"),
]
INVALID_PARAMETERS: list[tuple[dict[Any, Any], str]] = [
    ({"fsync": False}, "commits could be lost"),
    ({"Synchronous_Commit": "local"}, "commits could be lost"),
    *(
        ({name: "a"}, "this collection or Patroni sets it")
        for name in ("synchronous_standby_names", "hba_file", "ident_file")
    ),
    *(
        ({name: "a"}, "this collection or Patroni sets it")
        for name in ("include_dir", "data_directory", "primary_conninfo")
    ),
    # For any parameter of recovery, Patroni would drop the restore_command that the election relies on.
    ({"recovery_min_apply_delay": "1h"}, "this collection or Patroni sets it"),
    ({"archive_cleanup_command": "true"}, "this collection or Patroni sets it"),
    ({"promote_trigger_file": "/run/promote"}, "this collection or Patroni sets it"),
    ({"recovery_target_timeline": "latest"}, "this collection or Patroni sets it"),
    ({"primary_slot_name": "one"}, "this collection or Patroni sets it"),
    ({"archive_command": "/bin/true\n"}, "line break"),
    ({"search_path": ["a", "b\rc"]}, "line break"),
    ({"default_transaction_isolation": "Serializable"}, "elect no primary"),
    ({"wal_receiver_status_interval": "0s"}, "not confirm commits"),
    ({"superuser_reserved_connections": 0}, "no connection for Patroni"),
    ({"allow_alter_system": False}, "the guard could not set"),
    ({"allow_alter_system": "FALS"}, "the guard could not set"),
    ({"update_process_title": 0}, "repair could not see"),
    ({"work_mem": None}, "not a text"),
    ({"pg_stat_statements": {"max": 1}}, "not a text"),
    ({"work-mem": "1MB"}, "not the name of a parameter"),
    ({"a = 1\nfsync": "off"}, "not the name of a parameter"),
    ({"shared_buffers": "4GB"}, "shared_buffers is 4.0 GiB, but a member has 2.0 GiB"),
    ({"shared_buffers": 262144}, "shared_buffers is 2.0 GiB, but a member has 2.0 GiB"),
    ({"shared_buffers": "4e3MB"}, "shared_buffers is 3.9 GiB"),
    ({"work_mem": "0x200000"}, "work_mem is 2.0 GiB"),
    ({"maintenance_work_mem": "2 GB"}, "maintenance_work_mem is 2.0 GiB"),
    ({"max_wal_size": "1GB"}, "allow 1.2 GiB of WAL, but a volume has 1.0 GiB"),
    ({"wal_keep_size": 1024}, "allow 1.2 GiB of WAL, but a volume has 1.0 GiB"),
    ({"archive_command": ""}, "the WAL would be kept"),
    ({"max_slot_wal_keep_size": -1}, "has no limit"),
]


@pytest.mark.parametrize(
    ("change", "words"), INVALID + [({"parameters": each}, words) for each, words in INVALID_PARAMETERS]
)
def test_invalid_options(change: dict[str, Any], words: str) -> None:
    setup = replace(SETUP, **change)
    (finding,) = check_quantities("db", setup) or check_options("db", setup)
    assert words.lower() in str(finding).lower()


@pytest.mark.parametrize("storage", ["1Gi", "1.5Gi", "10G", "16Ti"])
@pytest.mark.parametrize(
    "resources", [{}, {"limits": {"memory": "256Mi"}}, {"requests": {"memory": "1Ti", "cpu": 0.5}}]
)
def test_defaults_fit(storage: str, resources: dict[str, Any]) -> None:
    assert check_options("db", replace(SETUP, storage=storage, resources=resources)) == []


def test_defaults_follow_memory_and_volume() -> None:
    parameters = replace(
        SETUP, storage="80Gi", parameters={"shared_preload_libraries": ["a", "b"], "JIT": False}
    ).all_parameters
    expected = {"shared_buffers": "512MB", "effective_cache_size": "1536MB", "max_wal_size": "10240MB"}
    assert (
        expected | {"shared_preload_libraries": "pg_stat_statements, a, b", "jit": "off"}
    ).items() <= parameters.items()


@pytest.mark.parametrize(("option", "value"), [("version", 14), ("storage_class", "fast"), ("storage", "1000Mi")])
def test_option_that_cannot_be_changed(option: str, value: Any) -> None:
    (finding,) = check_change(DATABASE, SETUP, replace(SETUP, **{option: value}), "abc")
    assert f"postgresql_{option} is" in finding.message and "pg_dump" in finding.remediation


@pytest.mark.parametrize(
    ("change", "members", "proxies"),
    [
        ({"parameters": {"jit": False}}, False, False),
        ({"storage": "2Gi"}, False, False),
        ({"failover_seconds": 5}, False, False),
        ({"resources": {}}, True, False),
        ({"proxy_image": "other"}, False, True),
        ({"image": "other"}, True, True),
    ],
)
def test_which_pods_a_change_replaces(change: dict[str, Any], members: bool, proxies: bool) -> None:
    changed = replace(SETUP, **change)
    assert check_change(DATABASE, SETUP, changed, "abc") == []
    names = {render(DATABASE, each, "Delete").definition["metadata"]["name"] for each in (SETUP, changed)}
    assert (len(names) == 2, make_proxy(DATABASE, SETUP, "a", "CA") != make_proxy(DATABASE, changed, "a", "CA")) == (
        members,
        proxies,
    )


def test_each_container_has_only_its_passwords() -> None:
    rendering, proxy = render(DATABASE, SETUP, "Delete"), make_proxy(DATABASE, SETUP, "a", "CA")[-1]
    keys = {}
    for pod in (rendering.definition["spec"]["runtime"], proxy["spec"]["template"]["spec"]):
        for container in pod["containers"]:
            mounted = [
                each for each in pod["volumes"] if each["name"] in (m["name"] for m in container["volumeMounts"])
            ]
            mounted = [each for each in mounted if "configMap" not in each]
            keys[container["name"]] = set(re.findall(r"'key': '(\w+)'", str([container, mounted])))
    assert keys == {
        "postgresql": {"replicator", "rewinder", "guard", "patroni", "etcd"},
        "haproxy": set(),
        "pgbouncer": {"pooler"},
    }
    assert "env" not in rendering.cluster["spec"]["componentSpecs"][0]


@pytest.mark.parametrize(
    ("name", "high", "low"),
    [
        ("max_prepared_transactions", "10", "9"),
        ("max_replication_slots", "20", "10"),
        ("wal_level", "logical", "replica"),
    ],
)
def test_limit_is_not_lowered_for_a_member_that_does_not_respond(name: str, high: str, low: str) -> None:
    def check(before: str, after: str, unanswered: list[str]) -> list[str]:
        return [each.subject for each in check_unknown_use({name: before}, {name: after}, unanswered)]

    assert check(high, low, ["db-0"]) == ["db-0"]
    assert check(high, low, []) == check(high, high, ["db-0"]) == check(low, high, ["db-0"]) == []


def test_placement_cannot_be_changed() -> None:
    database, tuned = Database("db", "db", "postgresql", "abc"), replace(SETUP, parameters={"jit": False})
    assert [len(check_change(database, SETUP, tuned, each)) for each in ("abc", "", "acb")] == [0, 0, 1]


@pytest.mark.parametrize("name", ["", "1db", "Db", "db-", "a.b", 31 * "a"])
def test_invalid_names(name: str) -> None:
    assert check_options(name, SETUP) and not check_options("a-1", SETUP)


@pytest.mark.parametrize(
    ("trial", "ids"),
    [
        (Trial(patroni="4.1.0"), []),
        (Trial(patroni="4.1.3"), ["postgresql.patroni=4.1.3"]),
        (Trial(patroni="4.0.6"), ["postgresql.image"]),
        (Trial(patroni="4.2.0"), ["postgresql.image"]),
        (Trial(lacks=["curl"]), ["postgresql.image"]),
        (Trial(patroni="4.1.0", errors=["invalid"]), ["postgresql.option"]),
        *((parse_trial(text), ["postgresql.image"]) for text in ("", "[]", '{"lacks": 1}', '{"patroni": 4}')),
    ],
)
def test_trial(trial: Trial, ids: list[str]) -> None:
    assert [each.id for each in check_trial("image", trial, FITS)] == ids
    assert [each.id for each in check_trial("image", trial, "")] == ["postgresql.image"]


@pytest.mark.parametrize(
    ("patroni", "usable", "refused"),
    [("4.1.0", ["3.5.27", "3.6.8", ""], ["3.5.28", "3.6.9", "3.7.0"]), ("4.1.1", ["3.5.28", "3.6.10"], ["3.7.0"])],
)
def test_version_of_etcd(patroni: str, usable: list[str], refused: list[str]) -> None:
    assert [each for each in usable + refused if check_etcd_version(replace(SETUP, patroni=patroni), each)] == refused


def test_patch_keeps_a_pause_and_removes_parameters() -> None:
    observed = replace(SETUP, parameters={"jit": False}).settings | {"pause": True, "ttl": 30}
    parameters = {"jit": None, "kubeblocks.parameters": SETUP.all_parameters["kubeblocks.parameters"]}
    assert make_patch(observed, SETUP.settings) == {"ttl": 20, "postgresql": {"parameters": parameters}}
    assert make_patch(SETUP.settings, SETUP.settings) == {}


@pytest.mark.parametrize("name", ["callbacks", "recovery_conf", "custom_conf", "create_replica_methods", "pg_ident"])
def test_patch_removes_what_can_run_programs(name: str) -> None:
    observed: dict[str, Any] = SETUP.settings | {
        "standby_cluster": {},
        "slots": {"cdc": {"type": "physical"}},
        "empty": None,
    }
    observed["postgresql"][name] = {"on_start": "id"}
    assert make_patch(observed, SETUP.settings) == {"standby_cluster": None, "empty": None, "postgresql": {name: None}}
    assert list_foreign_settings(observed) == ["empty", f"postgresql.{name}", "standby_cluster"]
    assert list_foreign_settings(SETUP.settings) == list_foreign_settings({}) == []


@pytest.mark.parametrize("version", [14, 18])
@pytest.mark.parametrize("connections", [100, 200, 1000])
def test_default_pools_fit_or_are_refused(version: int, connections: int) -> None:
    parameters = replace(SETUP, version=version, parameters={"max_connections": connections}).all_parameters
    for users in range(50):
        size = choose_pool_size(0, users, parameters)
        is_refused = bool(check_pools("pg/db", 0, users, parameters))
        assert 1 <= size <= 10 and (size == 1 if is_refused else 6 * users * size <= connections - 25)


def test_size_of_the_pools() -> None:
    parameters = SETUP.all_parameters
    assert [choose_pool_size(0, users, parameters) for users in (0, 2, 4, 10)] == [10, 10, 5, 2]
    assert check_pools("pg/db", 13, 2, parameters) == []
    assert [each.id for each in check_pools("pg/db", 14, 2, parameters)] == ["postgresql.pools=pg/db:168"]


def test_pods_get_all_programs_as_they_are_written() -> None:
    folder = Path(patches.__file__).parents[1]
    written = {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*.py")}
    delivered = {path: text for path, text in (read_programs() | read_pooler()).items() if path.endswith(".py")}
    assert delivered | {"trial.py": make_checks()[0][-1]} == written
    for text in written.values():
        ast.parse(text, feature_version=(3, 10))  # the image Spilo has Python 3.10


def test_setup_of_a_later_release_can_be_read() -> None:
    later = json.dumps(json.loads(str(SETUP)) | {"format": FORMAT + 1, "of_a_later_release": 1})
    assert str(parse_setup(later)) == str(replace(SETUP, format=FORMAT + 1))
    assert [each.id for each in check_format("db/one", parse_setup(later).format)] == ["version.format"]
    assert check_format("db/one", parse_setup(str(SETUP)).format) == []
