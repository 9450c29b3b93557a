"""Check that applications cannot take the connections that other clients need."""

from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import POOL_SIZE
from helpers.local_faults import diverted, frozen, restart
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.teams import IS_SLEEPING, Teams
from helpers.waiting import wait_for, wait_until
from lab.system import run

HOLD = (Path(__file__).parents[1] / "helpers" / "hold_connections.py").read_text()
COUNT = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'shop'"


def ask(cluster: LocalCluster, user: str, password: str, address: str, statement: str) -> str:
    """Run a SQL statement as this user through the proxy of a cluster, and return the output of ``psql``.

    ``address`` has the port and the SQL database, such as ``6432/shop``.
    """
    return cluster.run("psql", f"postgresql://{user}:{password}@db:{address}", "-XAtc", statement)


@contextmanager
def holding(cluster: LocalCluster, count: int, *addresses: str) -> Iterator[None]:
    """Let the user shop keep ``count`` transactions open at each address during the block, or as many as it gets.

    An address has the port and the SQL database, such as ``6432/shop``.
    """
    uris = [f"postgresql://shop:of-shop@db:{address}" for address in addresses]
    pid = cluster.run("python3", "-c", HOLD, str(count), *uris)
    try:
        yield
    finally:
        cluster.run("kill", pid)


def count_clients(cluster: LocalCluster, password: str, user: str) -> Counter[str]:
    """Count the clients of this user in the PgBouncer of a cluster, for each SQL database.

    ``password`` is that of the superuser. ``SHOW POOLS`` would not do, because it also lists the empty pools that
    earlier tests have left.
    """
    lines = ask(cluster, "postgres", password, "6432/pgbouncer", "SHOW CLIENTS").splitlines()
    rows = [line.split("|") for line in lines]
    return Counter(name for _type, client_user, name, *_others in rows if client_user == user)


def count_pooler_connections(source: LocalCluster, target: LocalCluster) -> int:
    """Count the TCP connections from the member in ``source`` to the PgBouncer in ``target``.

    Connections that PgBouncer has not accepted yet count too.
    """
    words = ["ss", "--no-header", "--tcp", "dst", source.member.network.address, "sport", ":6432"]
    return len(run([*target.proxy.network.enter, *words], what="list connections").stdout.splitlines())


def test_pool_has_its_size_and_gives_idle_connections_back(database: LocalPostgreSQL) -> None:
    """Check that the pool size limits a user across two SQL databases, and that idle server connections end.

    The size changes while PgBouncer runs.
    """
    teams = Teams(database)
    primary, password = teams.primary, database.passwords["postgres"]
    teams.declare([{"name": name, "owner": "shop"} for name in ("shop", "second")])
    size = primary.proxy.volumes["settings"] / POOL_SIZE.name
    before = size.read_text()
    size.write_text("3")
    wait_until(lambda: "max_user_connections|3|" in ask(primary, "postgres", password, "6432/pgbouncer", "SHOW CONFIG"))
    with holding(primary, 5, "6432/shop", "6432/second"):
        assert count_clients(primary, password, "shop") == {"shop": 5, "second": 5}
        wait_until(lambda: primary.query(COUNT) == "3")
    ask(primary, "shop", "of-shop", "6432/shop", "SELECT")
    wait_until(lambda: primary.query(COUNT) == "0", timeout=120)  # by default, PgBouncer would wait for 600 s
    size.write_text(before)
    teams.drop_all()


def test_own_accounts_get_into_a_full_server(database: LocalPostgreSQL) -> None:
    teams = Teams(database)
    teams.declare([{"name": "shop", "owner": "shop"}])
    with holding(teams.primary, 200, "5432/shop"):
        assert 100 < int(teams.primary.query(COUNT)) <= 180
        for user in ("postgres", "pooler", "rewinder", "exporter"):
            assert ask(teams.primary, user, database.passwords[user], "5432/postgres", "SELECT user") == user
    teams.drop_all()


def test_cancel_requests_that_arrive_together_all_reach_the_other_pooler(database: LocalPostgreSQL) -> None:
    """Check that a pooler forwards six simultaneous requests to cancel to the pooler that has the sessions.

    The proxy of another cluster stands in for the second Pod behind the Service. Its pools have the smallest size.
    """
    primary, other, _third = database.await_healthy()
    password = database.passwords["postgres"]
    peer = f"{primary.proxy.network.address} db-poolers.postgresql.svc\n"
    hosts = other.proxy.folder / "etc/hosts"
    size = other.proxy.volumes["settings"] / POOL_SIZE.name
    uri = f"postgresql://postgres:{password}@db:6432/postgres"
    start = 'psql "$0" -c "SELECT pg_sleep(500)" >/dev/null 2>&1 & echo $!'
    with ExitStack() as stack:
        stack.callback(restart, other.proxy)
        for path, text in ((size, "1"), (hosts, hosts.read_text() + peer)):
            stack.callback(path.write_text, path.read_text())
            path.write_text(text)
        restart(other.proxy)  # a container copies its /etc/hosts when it starts
        database.await_writes(other)
        clients = [primary.run("sh", "-c", start, uri) for _client in range(6)]
        wait_until(lambda: len(primary.query(IS_SLEEPING).split()) == len(clients))
        stack.enter_context(diverted(primary.member, primary.proxy, other.proxy, [6432]))
        with frozen(other.proxy, "pgbouncer"):
            primary.run("kill", "-INT", *clients)
            wait_until(lambda: count_pooler_connections(primary, other) == len(clients))
        wait_for(lambda: primary.query(IS_SLEEPING).split(), lambda sleeping: not sleeping)
