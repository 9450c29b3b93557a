"""Check parameters that people have reported trouble with, and the order in which the members restart."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack
from threading import Event
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import CA
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import patroni, roll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.members import read_members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.checks import check_in_use
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import (
    find_member_warnings,
)
from helpers.local_changes import apply_parameters, try_parameters
from helpers.local_faults import frozen_child, stopped
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import POOL, count_failures

# Each pair has parameters that the trial must refuse, and a part of what PostgreSQL or Patroni says about them.
REFUSED: list[tuple[dict[str, Any], str]] = [
    ({"datestyle": "iso, dmy, mdy"}, 'Conflicting "DateStyle" specifications'),
    ({"timezone": "Europe/Nowhere"}, 'invalid value for parameter "TimeZone"'),
    ({"wal_keep_size": "2G"}, 'Valid units for this parameter are "B", "kB"'),
    ({"work_mem": "16M"}, 'invalid value for parameter "work_mem"'),
    ({"maintenance_work_mem": "1Gi"}, 'invalid value for parameter "maintenance_work_mem"'),
    ({"random_page_cost": -1}, "outside the valid range"),
    ({"shared_bufers": "256MB"}, 'unrecognized configuration parameter "shared_bufers"'),
    ({"wal_keep_segments": 8}, "unrecognized configuration parameter"),
    ({"block_size": 4096}, "cannot be changed"),
    ({"shared_preload_libraries": ["pg_stat_statements", "absent"]}, 'could not access file "absent"'),
    ({"session_preload_libraries": "absent"}, 'could not access file "absent"'),
    ({"shared_preload_libraries": "auto_explain", "auto_explain.log_min_duration": "2sec"}, "invalid value"),
    ({"session_preload_libraries": "auto_explain", "auto_explain.sample_rate": 2}, "outside the valid range"),
    ({"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.maxx": 1}, "pg_stat_statements.maxx"),
    ({"wal_level": "minimal"}, "WAL archival cannot be enabled"),
    ({"superuser_reserved_connections": 200}, 'must be less than "max_connections"'),
    ({"ssl_ciphers": "TLS_AES_256_GCM_SHA384"}, "could not set the TLSv1.2 cipher list"),
    ({"ssl_dh_params_file": "/etc/passwd"}, "could not load DH parameters"),
    ({"ssl_groups": "absent"}, "could not set group names"),
    ({"ssl_max_protocol_version": "TLSv1.2", "ssl_ciphers": "aDSS"}, "SSL error"),  # it starts, but takes no client
    ({"logging_collector": True, "ssl_ca_file": "/etc/tls/ca.crt"}, "could not load root certificate file"),
    ({"max_connections": 24}, "Patroni does not allow max_connections = 24"),
]


@pytest.fixture
def tuned(database: LocalPostgreSQL) -> Iterator[LocalPostgreSQL]:
    """Yield a PostgreSQL, and afterwards check that no transaction through PgBouncer failed, and no row is lost."""
    since = time.time()
    yield database
    database.await_writes()
    assert count_failures(database.read_rows(), since, POOL) == 0
    database.check_rows()


def show(database: LocalPostgreSQL, name: str) -> set[str]:
    """Return the distinct values that this parameter has in the members."""
    return {each.query(f"SHOW {name}") for each in database.clusters}


@pytest.mark.parametrize(("parameters", "words"), REFUSED, ids=[",".join(each) for each, _words in REFUSED])
def test_trial_refuses(database: LocalPostgreSQL, parameters: dict[str, Any], words: str) -> None:
    (finding,) = try_parameters(database, parameters)[1]
    assert words in finding.message and not finding.acceptable


def test_trial_takes_tls_settings_that_work(database: LocalPostgreSQL) -> None:
    assert try_parameters(database, {"ssl_min_protocol_version": "TLSv1.3", "ssl_ca_file": str(CA)})[1] == []


def test_trial_names_what_the_image_lacks(database: LocalPostgreSQL) -> None:
    needs = {"extensions": ["pg_trgm", "pg_cron", "absent"], "locales": ["C", "C.UTF-8", "ru_RU.UTF-8"]}
    (finding,) = try_parameters(database, {}, **needs)[1]
    assert finding.message == "it lacks the extension pg_cron, the extension absent, the locale ru_RU.UTF-8"


def test_parameters_without_a_restart(tuned: LocalPostgreSQL) -> None:
    apply_parameters(tuned, {})
    parameters = {"work_mem": "8MB", "search_path": ['"$user"', "public"], "log_line_prefix": "%m 'a\\b' ", "my.own": 1}
    assert apply_parameters(tuned, parameters) == []
    assert (show(tuned, "work_mem"), show(tuned, "search_path")) == ({"8MB"}, {'"$user", public'})
    assert apply_parameters(tuned, {}) == [] and show(tuned, "work_mem") == {"4MB"}


def test_limit_is_raised_on_the_replicas_first_and_lowered_on_the_primary(tuned: LocalPostgreSQL) -> None:
    refusals = [each.watch_log("insufficient parameter settings") for each in tuned.clusters]
    apply_parameters(tuned, {})
    primary, *replicas = (each.member.name for each in tuned.await_healthy())
    assert apply_parameters(tuned, {"max_connections": 250}) == replicas  # the primary restarts in the switchover
    assert show(tuned, "max_connections") == {"250"}
    primary, *replicas = (each.member.name for each in tuned.await_healthy())
    assert apply_parameters(tuned, {}) == [primary, *replicas]
    assert show(tuned, "max_connections") == {"200"}
    assert not any(count() for count in refusals)


def test_primary_is_not_restarted_if_its_checkpoint_does_not_end(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply_parameters(database, {})
    primary = database.await_healthy()[0]
    started = primary.query("SELECT pg_postmaster_start_time()")
    with monkeypatch.context() as patch, frozen_child(primary.member, ": checkpointer"):
        patch.setattr(patroni, "_CHECKPOINT_SECONDS", 3)
        with pytest.raises(ApiError, match="has not ended within 3 s"):
            apply_parameters(database, {"max_connections": 100})
    assert primary.query("SELECT pg_postmaster_start_time()") == started
    apply_parameters(database, {"max_connections": 100})
    assert show(database, "max_connections") == {"100"}
    database.check_rows()


def test_limit_is_lowered_although_the_primary_dies_during_its_checkpoint(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply_parameters(database, {})
    primary, *replicas = database.await_healthy()
    checkpoints = list[str]()

    def kill_the_primary(client: Any, namespace: str, pod: str) -> None:
        checkpoints.append(pod)
        with ExitStack() as stack:
            if pod == primary.member.name:
                stack.enter_context(stopped(primary.member))
                database.await_writes(*replicas)
            patroni.make_checkpoint(client, namespace, pod)

    monkeypatch.setattr(roll, "make_checkpoint", kill_the_primary)
    apply_parameters(database, {"max_connections": 100})
    assert checkpoints == [primary.member.name, database.await_healthy()[0].member.name]
    assert show(database, "max_connections") == {"100"}
    database.check_rows()


def test_primary_is_not_restarted_while_a_replica_that_failed_during_the_checkpoint_is_down(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply_parameters(database, {})
    primary, replica, _other = database.await_healthy()
    started = primary.query("SELECT pg_postmaster_start_time()")
    has_failed = Event()
    with ThreadPoolExecutor(1) as pool:
        with ExitStack() as stack:

            def stop_the_replica(*_arguments: Any) -> None:
                if not has_failed.is_set():
                    stack.enter_context(stopped(replica.member))
                    has_failed.set()

            monkeypatch.setattr(roll, "make_checkpoint", stop_the_replica)
            change = pool.submit(apply_parameters, database, {"max_connections": 100})
            wait_until(has_failed.is_set, "the checkpoint")
            assert not wait([change], 15).done, change.exception()
            assert primary.query("SELECT pg_postmaster_start_time()") == started
        change.result()
    assert show(database, "max_connections") == {"100"}
    database.check_rows()


def test_limit_is_lowered_although_the_restart_outlasts_its_request(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply_parameters(database, {})
    primary = database.await_healthy()[0]
    failed = list[str]()

    def send_to_a_slow_server(client: Any, namespace: str, pod: str, request: str, body: Any) -> None:
        if request != "POST restart":
            return patroni.send(client, namespace, pod, request, body)
        with monkeypatch.context() as patch, frozen_child(primary.member, ": checkpointer"):
            patch.setattr(patroni, "_WRITE_SECONDS", 3.0)
            with pytest.raises(ApiError, match="it does not respond") as caught:
                patroni.send(client, namespace, pod, request, body)
        failed.append(pod)
        raise caught.value

    monkeypatch.setattr(roll, "send", send_to_a_slow_server)
    apply_parameters(database, {"max_connections": 100})
    assert failed == [primary.member.name]
    assert show(database, "max_connections") == {"100"}
    database.check_rows()


def test_restart_that_patroni_refuses_is_an_error(database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    apply_parameters(database, {})

    def spoil(client: Any, namespace: str, pod: str, request: str, body: Any) -> None:
        patroni.send(client, namespace, pod, request, {"role": "replica"} if request == "POST restart" else body)

    with monkeypatch.context() as patch:
        patch.setattr(roll, "send", spoil)
        with pytest.raises(ApiError, match="restart conditions are not satisfied"):
            apply_parameters(database, {"max_connections": 100})
    apply_parameters(database, {"max_connections": 100})
    assert show(database, "max_connections") == {"100"}


def test_one_limit_is_raised_and_another_lowered(tuned: LocalPostgreSQL) -> None:
    refusals = [each.watch_log("insufficient parameter settings") for each in tuned.clusters]
    apply_parameters(tuned, {"max_connections": 50, "max_locks_per_transaction": 128})
    assert (show(tuned, "max_connections"), show(tuned, "max_locks_per_transaction")) == ({"50"}, {"128"})
    assert not any(count() for count in refusals)


def test_limits_are_too_low_for_what_exists(tuned: LocalPostgreSQL) -> None:
    def check(parameters: dict[str, Any]) -> list[str]:
        setup, findings = try_parameters(tuned, parameters)
        assert not findings, findings
        # A busy server does not always answer in time, and site then refuses for that reason.
        members = wait_for(lambda: read_members(tuned.clients, tuned.database), lambda found: not found.unanswered)
        return sorted(each.message.split()[0] for each in check_in_use(setup.values, members.reports))

    enough = {"max_prepared_transactions": 1, "wal_level": "logical"}
    apply_parameters(tuned, enough)
    primary = tuned.await_healthy()[0]
    primary.query("SELECT pg_create_logical_replication_slot('own', 'pgoutput')")
    primary.run("psql", "-c", "BEGIN", "-c", "CREATE TABLE prepared ()", "-c", "PREPARE TRANSACTION 'open'")
    assert check(enough) == [] and check({}) == ["max_prepared_transactions", "wal_level"]
    primary.run("psql", "-c", "ROLLBACK PREPARED 'open'", "-c", "SELECT pg_drop_replication_slot('own')")
    assert check({}) == []
    apply_parameters(tuned, {})


def test_libraries_are_loaded_and_removed(tuned: LocalPostgreSQL) -> None:
    libraries = {"shared_preload_libraries": ["pg_stat_statements", "auto_explain"], "pg_stat_statements.max": 2000}
    apply_parameters(tuned, libraries)
    assert show(tuned, "pg_stat_statements.max") == {"2000"}
    apply_parameters(tuned, {})
    assert show(tuned, "shared_preload_libraries") == {"pg_stat_statements"}


def test_parameter_that_alter_system_overrides(tuned: LocalPostgreSQL) -> None:
    member = tuned.clusters[1]
    member.query("ALTER SYSTEM SET work_mem = '5MB'")
    with pytest.raises(ModuleError, match=f"work_mem in {member.member.name}: ALTER SYSTEM has set it"):
        apply_parameters(tuned, {"work_mem": "16MB"})
    member.query("ALTER SYSTEM RESET work_mem")


def test_parameter_that_was_changed_in_patroni(tuned: LocalPostgreSQL) -> None:
    apply_parameters(tuned, {"work_mem": "6MB"})
    tuned.clusters[0].run("patronictl", "edit-config", "--force", "--quiet", "-p", "work_mem=9MB")
    wait_until(lambda: show(tuned, "work_mem") == {"9MB"}, "the reload")
    assert apply_parameters(tuned, {"work_mem": "6MB"}) == [] and show(tuned, "work_mem") == {"6MB"}


def test_archive_command_that_fails(tuned: LocalPostgreSQL) -> None:
    def is_warned() -> bool:
        return any(
            "archive_command fails or lags" in str(line)
            for line in find_member_warnings("db/one", tuned.read_samples())
        )

    apply_parameters(tuned, {"archive_command": "absent %p"})
    tuned.await_healthy()[0].query("SELECT pg_switch_wal()")
    wait_until(is_warned, "the warning")
    apply_parameters(tuned, {})
    tuned.await_healthy()[0].query("SELECT pg_switch_wal()")
    wait_until(lambda: not is_warned(), "the end of the warning")


def test_wal_does_not_fill_the_smallest_volume(database: LocalPostgreSQL) -> None:
    """Check that a third of each volume stays free after one and a half times its size has been written as WAL."""
    primary = database.await_healthy()[0]
    for _segment in range(96):
        primary.run("psql", "-c", "CREATE TABLE emptied ()", "-c", "DROP TABLE emptied", "-c", "SELECT pg_switch_wal()")
    database.check_rows()
    assert all(each["free"] > each["capacity"] / 3 for each in database.read_samples())
