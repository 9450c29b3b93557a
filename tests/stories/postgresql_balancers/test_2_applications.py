"""Check users, their Secrets and their drivers, in clusters that only have load balancers between them."""

import asyncio
import json
import resource
import ssl
import threading
import time
from collections.abc import Collection
from pathlib import Path
from typing import Any

import asyncpg
import psycopg
import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import rotation
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.accounts import ACCOUNTS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.users import Users
from helpers import applications
from helpers.applications import LOGIN, SHOP
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object, retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.labs import inject_faults
from helpers.local_pods import killed_after
from helpers.playbooks import PATIENT, SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    add_postgresql,
    apply_postgresql,
    await_leader,
    enable_authentication,
    read_status,
    run_in_postgresql,
)
from helpers.postgresql_changes import replace_control_plane
from helpers.uninstall import list_everything
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import CREATE_TABLE, LIST_KEYS, LOCAL, POOL, find_longest_gap, find_missing_rows, have_written
from lab import faults, system
from lab.settings import Lab

GIVEN = "of the other team: p@ss w/'#$%\"é"
USERS: list[dict[str, Any]] = [
    {"name": SHOP, "secret_namespaces": [SHOP]},
    {"name": "Other Team", "password": GIVEN, "secret_namespaces": ["other"]},
]
DATABASES = [{"name": SHOP, "owner": SHOP, "extensions": ["pg_trgm"]}, {"name": "other", "owner": "Other Team"}]
ROOT: dict[str, Any] = {"kubeblocks_credentials_secret": "root"}
LIST_OTHER = ["get", "secrets", "-n", "other", "-o", "name"]
# The tests of the drivers need several rounds, because each request to cancel reaches one of two proxies.
PORTS, ROUNDS = [5432, 6432], 8


@pytest.fixture(scope="module")
def first_output(empty_lab: Lab) -> str:
    """Run site for the first time, and return its full output."""
    add_postgresql(empty_lab)
    entries = {"postgresql_clusters": [{"name": "db", "users": USERS, "databases": DATABASES}]}
    (empty_lab.inventory / "group_vars/all/users.yml").write_text(json.dumps(entries))
    return succeed(empty_lab, "site", "-vvv", "--diff")


@pytest.fixture(scope="module")
def lab(empty_lab: Lab, first_output: str) -> Lab:
    """Return a lab whose etcd requires a password, with an application in each data plane that has only its Secret."""
    enable_authentication(empty_lab)
    table = f"SET ROLE {SHOP}; {CREATE_TABLE}"
    run_in_postgresql(empty_lab, await_leader(empty_lab), "psql", SHOP, "-Xc", table)
    command = applications.make_application(LOGIN, *PORTS)
    for context in MEMBERS:
        applications.start_pod(empty_lab, context, SHOP, command, "db-login-shop")
    return empty_lab


def try_to_apply(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Apply the PostgreSQL as site does, and return the result of the module, also if the module has failed.

    ``changed`` replaces options of the module. By default the users are ``USERS`` and the SQL databases ``DATABASES``.
    """
    root = {"kubeconfig": str(lab.kubeconfig), "context": "control", "namespace": "etcd", "name": "root"}
    return apply_postgresql(lab, credentials_secret=root, **{"users": USERS, "databases": DATABASES} | changed)


def apply(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Apply the PostgreSQL with these changed options, and return the result of the module, which must succeed."""
    result = try_to_apply(lab, **changed)
    assert not result.get("failed"), result
    return result


def read_login(lab: Lab, context: str = "k8s-1") -> dict[str, str]:
    """Return the decoded contents of the Secret of the user shop in this cluster."""
    return decode_secret(get_object(lab, "secrets", "db-login-shop", SHOP, context))


def read_passwords(lab: Lab, context: str = "control") -> dict[str, str]:
    """Return the decoded contents of the Secret with the passwords of the collection's own accounts."""
    return decode_secret(get_object(lab, "secrets", "db-passwords", NAMESPACE, context))


def list_proxies(lab: Lab, context: str) -> set[str]:
    """Return the proxies in this cluster, as ``pod/name``."""
    pods = kubectl(lab, context, "get", "pods", "-n", NAMESPACE, "-o", "name").split()
    return {pod for pod in pods if "db-proxy" in pod}


def await_writes(lab: Lab, contexts: Collection[str] = MEMBERS) -> None:
    """Wait until the application in each of these clusters has written a new row through ports 5432 and 6432."""
    since = time.time()
    wait_until(lambda: have_written(applications.read_rows(lab, contexts, last=30), contexts, since))


def report_gap(lab: Lab, what: str, since: float, contexts: Collection[str] = MEMBERS) -> None:
    """Wait for new rows in these clusters, and print the longest time without writes on each port.

    ``what`` names the event in the printed line, and ``since`` is its beginning in seconds since the epoch.
    """
    await_writes(lab, contexts)
    gaps = [find_longest_gap(applications.read_rows(lab, contexts), since, address) for address in (LOCAL, POOL)]
    print(f"Effect of {what}: {gaps[0]:.1f} s without writes on 5432, {gaps[1]:.1f} s on 6432")


def check_rows(lab: Lab) -> None:
    """Check that the primary has each row that was acknowledged to the applications."""
    rows = applications.read_rows(lab, MEMBERS)
    assert not find_missing_rows(rows, run_in_postgresql(lab, await_leader(lab), "psql", SHOP, "-XAtc", LIST_KEYS))


@pytest.fixture
def outside(lab: Lab, tmp_path: Path) -> dict[str, Any]:
    """Return the libpq options with which the user shop logs in through the load balancer of k8s-1."""
    login, service = read_login(lab), get_object(lab, "services", "db-external", NAMESPACE, "k8s-1")
    (tmp_path / "ca.crt").write_text(login["ca.crt"])
    address = {"host": service["status"]["loadBalancer"]["ingress"][0]["ip"], "dbname": SHOP, "user": SHOP}
    return address | {"password": login["password"], "sslmode": "verify-full", "sslrootcert": str(tmp_path / "ca.crt")}


def test_site_prints_no_password(empty_lab: Lab, first_output: str) -> None:
    lab = empty_lab
    again = run(lab, SITE, "-vvv", "--diff")
    assert again.code == 0 and not any(again.changed.values()), again
    output = first_output + again.joined_output + succeed(lab, "status", "-vvv") + succeed(lab, "endpoints", "-vvv")
    encoded = get_object(lab, "secrets", "db-login-shop", SHOP, "k8s-1")["data"]
    hidden = ["of the other team", read_login(lab)["password"], encoded["password"], encoded["uri"], "SCRAM-SHA-256$"]
    assert [each for each in hidden if each in output] == []
    assert read_login(lab, "k8s-1") == read_login(lab, "k8s-2") == read_login(lab, "k8s-3")


def test_application_needs_only_its_secret(lab: Lab, outside: dict[str, Any]) -> None:
    await_writes(lab)
    with psycopg.connect(**outside) as connection:
        connection.execute("CREATE TABLE of_the_owner ()")


@pytest.mark.parametrize("port", PORTS)
def test_each_team_has_only_its_own_database(outside: dict[str, Any], port: int) -> None:
    psycopg.connect(**{**outside, "user": "Other Team", "password": GIVEN, "dbname": "other"}, port=port).close()
    for name in ("other", "postgres"):
        with pytest.raises(psycopg.OperationalError, match="permission denied for database"):
            psycopg.connect(**{**outside, "dbname": name}, port=port).execute("SELECT")


@pytest.mark.parametrize("port", [*PORTS, 5433])
def test_psycopg(outside: dict[str, Any], port: int) -> None:
    connections = [psycopg.connect(**outside, port=port, autocommit=True, prepare_threshold=0) for _ in range(ROUNDS)]
    for number, connection in 2 * [*enumerate(connections)]:
        assert connection.execute(f"SELECT %s + {number}", [1]).fetchone() == (number + 1,)
    for connection in connections:
        threading.Timer(1, connection.cancel_safe).start()
        with connection, pytest.raises(psycopg.errors.QueryCanceled):
            connection.execute("SELECT pg_sleep(20)")


async def connect(outside: dict[str, Any], port: int) -> Any:
    """Return a connection of asyncpg to the SQL database shop at this port, which verifies the certificate."""

    login = {name: outside[name] for name in ("host", "user", "password")}
    context = ssl.create_default_context(cafile=outside["sslrootcert"])
    return await asyncpg.connect(**login, port=port, database=SHOP, ssl=context)


@pytest.mark.parametrize("port", PORTS)
def test_asyncpg(outside: dict[str, Any], port: int) -> None:
    async def use(number: int) -> None:
        connection = await connect(outside, port)
        assert [await connection.fetchval(f"SELECT $1::int + {number}", each) for each in (0, 1)] == [
            number,
            number + 1,
        ]
        with pytest.raises(TimeoutError):
            await connection.execute("SELECT pg_sleep(60)", timeout=2)
        assert await asyncio.wait_for(connection.fetchval("SELECT 1"), 30) == 1  # only if the sleep was cancelled
        await connection.close()

    async def use_all() -> None:
        await asyncio.gather(*map(use, range(ROUNDS)))

    asyncio.run(use_all())


@pytest.mark.parametrize("port", PORTS)
def test_jdbc(outside: dict[str, Any], port: int) -> None:
    system.install_packages(system.JDBC)
    url = "jdbc:postgresql://{host}:{port}/{dbname}?sslmode={sslmode}&sslrootcert={sslrootcert}".format(
        **outside, port=port
    )
    command = ["java", "-cp", system.JDBC_DRIVER, str(Path(__file__).with_name("Driver.java"))]
    done = system.run([*command, url, SHOP, outside["password"], str(ROUNDS)], what="use JDBC")
    assert done.stdout.split() == ROUNDS * ["57014"]  # query_canceled


def test_a_thousand_clients_in_one_pod(lab: Lab, outside: dict[str, Any]) -> None:
    async def use_all() -> list[int]:
        connections = [await connect(outside, 6432) for _client in range(1000)]
        answers = await asyncio.gather(*(each.fetchval("SELECT 1") for each in connections))
        await asyncio.gather(*(each.close() for each in connections))
        return answers

    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    kubectl(lab, "k8s-1", "scale", "-n", NAMESPACE, "deployment/db-proxy", "--replicas=1")
    wait_until(lambda: len(list_proxies(lab, "k8s-1")) == 1)
    assert sum(asyncio.run(use_all())) == 1000
    apply(lab)


def test_one_team_does_not_hold_up_the_others(lab: Lab) -> None:
    """Check that a Secret that a team has altered in one cluster does not keep site from writing the others.

    Also check that a user who cannot be dropped keeps its Secrets.
    """
    before = read_login(lab)["password"]
    kubectl(lab, "k8s-1", "patch", "-n", SHOP, "secret/db-login-shop", "-p", '{"metadata": {"labels": null}}')
    # No Pod mounts this Secret. A kubelet that has seen one as immutable keeps its old content.
    other = ("-n", "other", kubectl(lab, "k8s-2", *LIST_OTHER).strip())
    kubectl(lab, "k8s-2", "patch", *other, "-p", '{"immutable": true}')
    result = try_to_apply(lab, new_passwords=[SHOP], users=[USERS[0], USERS[1] | {"password": f"new {GIVEN}"}])
    assert result["failed"] and result["msg"].startswith("k8s-1: ") and "\n" not in result["msg"], result
    assert before != read_login(lab, "k8s-2")["password"] == read_login(lab, "k8s-3")["password"]
    assert decode_secret(json.loads(kubectl(lab, "k8s-2", "get", *other, "-o", "json")))["password"] == f"new {GIVEN}"
    kubectl(lab, "k8s-1", "delete", "-n", SHOP, "secret/db-login-shop")
    absent = {"name": "Other Team", "state": "absent"}
    result = try_to_apply(lab, users=[USERS[0], absent], databases=DATABASES[:1])
    assert "some objects depend on it" in result["msg"] and "db-login" in kubectl(lab, "k8s-3", *LIST_OTHER)
    apply(lab, users=[USERS[0], absent], databases=[DATABASES[0], {"name": "other", "state": "absent"}])
    assert "db-login" not in kubectl(lab, "k8s-3", *LIST_OTHER)
    apply(lab)
    await_writes(lab)


def test_secret_keeps_its_database(lab: Lab) -> None:
    databases = [{"name": "archive", "owner": SHOP}, *DATABASES]
    assert "keep the dbname shop" in str(apply(lab, databases=databases)["warnings"])
    assert read_login(lab)["dbname"] == SHOP
    moved = apply(lab, databases=databases, users=[USERS[0] | {"secret_database": "archive"}, USERS[1]], check=True)
    assert "give the Secrets of shop the dbname archive instead of shop" in str(moved["diff"])
    apply(lab, databases=[*DATABASES, {"name": "archive", "state": "absent"}])


def test_run_does_not_undo_the_secrets_of_a_later_one(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a run of site does not write an old password back after a later run has made a new one.

    The first run has nothing to change when it reads the passwords.
    """
    change_server = Users.change_server
    logins = [read_login(lab)]

    def change_server_late(*arguments: Any) -> set[str]:
        succeed(lab, "site", "--tags", "postgresql", postgresql_new_passwords=SHOP, **ROOT)
        logins.append(read_login(lab))
        return change_server(*arguments)

    monkeypatch.setattr(Users, "change_server", change_server_late)
    assert "another run has just changed its users" in try_to_apply(lab)["msg"]
    assert logins[0] != logins[1] == read_login(lab)


def test_entry_that_fails_locks_nobody_out(lab: Lab, outside: dict[str, Any]) -> None:
    """Check that a new password reaches the Secret of its user, although other entries of the inventory fail.

    The failures do not stop the change of the collection's own passwords either, and no Secret is written for a SQL
    database that is missing.
    """
    before = read_passwords(lab)["postgres"]
    users = [{"name": "late", "secret_namespaces": ["late"]}, *USERS]
    refused_by_server = {"name": "late", "owner": "late", "encoding": "missing"}
    refused_by_site = {"name": "copy", "owner": "late", "template": "missing"}
    databases = [refused_by_server, refused_by_site, *DATABASES]
    result = try_to_apply(lab, new_passwords=[SHOP, "postgres"], users=users, databases=databases)
    assert result["failed"] and "Its template missing does not exist" in result["msg"], result
    assert "cannot create database late" in result["msg"] and "not a valid encoding name" in result["msg"], result
    assert read_passwords(lab)["postgres"] != before and read_login(lab)["password"] != outside["password"]
    psycopg.connect(**{**outside, "password": read_login(lab)["password"]}).close()
    assert kubectl(lab, "k8s-1", "get", "secrets", "-n", "late", "-o", "name") == ""
    apply(lab, users=[*USERS, {"name": "late", "state": "absent"}])
    await_writes(lab)


def test_steps_after_a_leak_end_the_sessions_of_the_thief(lab: Lab, outside: dict[str, Any]) -> None:
    """Check that the steps of "After a leak" in docs/how-to/users.md end the sessions that use a stolen password.

    This thief only uses the proxies of k8s-1, and delays no login.
    """
    stolen: dict[str, Any] = outside | {"user": "Other Team", "password": GIVEN, "dbname": "other"}
    sessions = [psycopg.connect(**stolen, port=port, autocommit=True) for port in PORTS]
    for session in sessions:
        session.execute("SELECT")
    apply(lab, users=[USERS[0], USERS[1] | {"role_attr_flags": "NOLOGIN"}])
    old_proxies = list_proxies(lab, "k8s-1")
    kubectl(lab, "k8s-1", "-n", NAMESPACE, "rollout", "restart", "deployment", "db-proxy")
    wait_until(lambda: old_proxies.isdisjoint(list_proxies(lab, "k8s-1")), "the end of the old proxies")
    renewed: dict[str, Any] = {"password": f"renewed {GIVEN}"}
    apply(lab, users=[USERS[0], USERS[1] | renewed | {"role_attr_flags": "LOGIN"}])
    for port, session in zip(PORTS, sessions, strict=True):
        with psycopg.connect(**stolen | renewed, port=port) as connection:
            connection.execute("SELECT")
        with pytest.raises(psycopg.OperationalError):
            session.execute("SELECT")
        assert session.broken
        with pytest.raises(psycopg.OperationalError, match="authentication failed"):
            psycopg.connect(**stolen, port=port)
    apply(lab)
    await_writes(lab)


def test_own_accounts_get_new_passwords(lab: Lab) -> None:
    before, since = read_passwords(lab), time.time()
    assert apply(lab, new_passwords=[*ACCOUNTS])["restarted"] == []
    report_gap(lab, "new passwords for all own accounts", since)
    after = read_passwords(lab)
    assert not {*before.values()} & {*after.values()} - {""} and after == read_passwords(lab, "k8s-2")
    assert not apply(lab)["changed"] and read_status(lab)["failures"] == []


def test_change_is_killed_and_then_a_cluster_is_lost(lab: Lab) -> None:
    """Check that a change of passwords that was killed survives the loss of the primary's cluster, and is finished.

    When the run is killed, the servers have the new passwords, and the Secret still has the old passwords first. The
    lost cluster then misses the end of that change, and a new password of the user shop.
    """
    lost = await_leader(lab)
    others = [context for context in MEMBERS if context != lost]
    with killed_after(rotation, "_change_servers"):
        apply(lab, new_passwords=[*ACCOUNTS])
    # The killed run still holds the Lease, because its process is the process of this test, which goes on.
    kubectl(lab, "control", "delete", "-n", "kb-system", "lease/kubeblocks-multicluster")
    report = wait_for(lambda: read_status(lab), lambda each: "a change of its passwords is not finished" in str(each))
    assert await_leader(lab) == lost and report["failures"] == []
    old, since = read_login(lab)["password"], time.time()
    with inject_faults(lab, faults.Fault(lost, "partition")):
        report_gap(lab, "a lost cluster", since, others)
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0, marked
        since = time.time()
        succeed(lab, "site", "--tags", "postgresql", postgresql_new_passwords=SHOP, **ROOT)
        assert old != read_login(lab, others[0])["password"] == read_login(lab, others[1])["password"]
        report_gap(lab, "a new password of the application", since, others)
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **ROOT))
    assert (read_login(lab, lost), read_passwords(lab, lost)) == (read_login(lab, others[0]), read_passwords(lab))
    await_writes(lab)
    check_rows(lab)
    wait_for(lambda: read_status(lab), lambda report: report["failures"] == [])


def test_new_control_plane_keeps_the_passwords(lab: Lab) -> None:
    before = read_login(lab)
    replace_control_plane(lab)
    after = read_login(lab)
    # The new control plane adds a CA whose key it has.
    assert before.pop("ca.crt") in after.pop("ca.crt") and after == before
    await_writes(lab)


def test_secrets_go_with_the_database(lab: Lab) -> None:
    for context in MEMBERS:
        kubectl(lab, context, "delete", "pod", "-n", SHOP, SHOP)
    succeed(lab, "uninstall", uninstall_databases="etcd/etcd,postgresql/db", **PATIENT)
    assert [each for each in list_everything(lab) if "db-login" in each] == []
