"""Check what a stranger can see of a PostgreSQL on the network, and can get from its members."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    API_PORT,
    DATA,
    GUARD_PORT,
    POOL_PORT,
    PORT,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import may_copy, send
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import PORTS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.tls import list_names
from helpers.attacks import INTRUDER, get_server_pem, make_input
from helpers.capture import capturing
from helpers.local_faults import diverted, request_new_copy
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import NAMESPACE


def run_as_client(cluster: LocalCluster, *command: str, stdin: str = "") -> tuple[int, str]:
    """Run a command in the writer's Pod of this cluster, and return its exit code and its output."""
    return cluster.writer.execute(NAMESPACE, "writer", "writer", command, TIMEOUT, stdin)


@pytest.mark.quick
def test_clients_need_tls(database: LocalPostgreSQL) -> None:
    """Check that clients without TLS are refused, also if somebody has allowed them in Patroni's keys in etcd."""
    primary, other, _third = database.await_healthy()
    patch = partial(send, database.clients[primary.context], NAMESPACE, primary.member.name, "PATCH config")
    patch({"postgresql": {"pg_hba": ["host all all all trust"]}})
    try:
        wait_until(lambda: "trust" in primary.run("cat", str(DATA / "patroni.dynamic.json")), "Patroni has read it")
        for address in (f"db:{PORT}", "db:5433", f"db:{POOL_PORT}", f"{primary.member.name}:{PORT}"):
            url = f"postgresql://postgres@{address}/postgres"
            assert run_as_client(other, "psql", url, "-XAtc", "SELECT 1") == (0, "1\n")
            code, output = run_as_client(other, "psql", f"{url}?sslmode=disable", "-XAtc", "SELECT 1")
            assert code and ("no encryption" in output or "SSL required" in output), output
    finally:
        patch({"postgresql": {"pg_hba": None}})


def test_network_shows_no_row_and_no_key(database: LocalPostgreSQL) -> None:
    primary, replica, other = database.await_healthy()
    networks = [pod.network.enter for each in database.clusters for pod in (each.member, each.proxy, each.etcd)]
    hidden = ("planted-row", "planted-key", database.setup.scope, "HTTP/1.")
    with capturing(networks, "eth0", *hidden, "planted-in-the-open") as capture:
        for port in (PORT, POOL_PORT):
            insert = f"INSERT INTO written VALUES ('planted-row {port}')"  # noqa: S608 - constants
            assert run_as_client(other, "psql", f"postgresql://postgres@db:{port}", "-c", insert)[0] == 0
        primary.etcd.etcdctl("put", "planted-key", "x")
        primary.etcd.etcdctl("del", "planted-key")
        count_copies = replica.watch_log("replica has been created")
        request_new_copy(replica)
        wait_until(count_copies, "a new copy")
        run_as_client(other, "bash", "-c", f"echo planted-in-the-open >/dev/tcp/db/{PORT}")
        database.await_healthy()
    assert capture.found == {"planted-in-the-open"}


def make_pem(database: LocalPostgreSQL, owner: str) -> str:
    """Return a server certificate with its key as PEM, or "" if the owner is ``nobody``.

    The certificate of ``another database`` has the members' names, but another CA. That of ``another name under this
    CA`` has the right CA, but a stranger's name. Any other owner gets the real certificate of the members.
    """
    if owner == "nobody":
        return ""
    if owner == "another database":
        return get_server_pem(create_authority().make_files(list_names(database.database), has_clients=False))
    if owner == "another name under this CA":
        return get_server_pem(database.authority.make_files(["stranger.invalid"], has_clients=False))
    return get_server_pem(database.files)


@pytest.mark.parametrize("owner", ["nobody", "another database", "another name under this CA", "this database"])
def test_stranger_under_the_name_of_a_member(database: LocalPostgreSQL, owner: str) -> None:
    """Check that the primary reveals nothing to a stranger who gets its connections to another member.

    The stranger listens on every port of a member, with a certificate of this owner. The last owner, the database
    itself, shows that the attack would work with the right certificate.
    """
    primary, replica, other = database.await_healthy()
    ports = [*PORTS.values()]
    switchover = {"leader": primary.member.name, "candidate": replica.member.name}
    client = database.clients[primary.context]
    # A false entry in the DNS would not divert them, because Patroni and the guard remember the address of a name.
    with ThreadPoolExecutor(1) as pool, diverted(primary.member, replica.member, other.writer, ports):
        request = make_input("pretend_to_be_member", make_pem(database, owner), ports=ports)
        attack = pool.submit(run_as_client, other, *INTRUDER, stdin=request)
        while not attack.done():
            assert not may_copy(client, NAMESPACE, primary.member.name, replica.member.name)
            with pytest.raises(ApiError, match="no good candidates"):  # Patroni asks the candidate first
                send(client, NAMESPACE, primary.member.name, "POST switchover", switchover)
    connections = [json.loads(line) for line in attack.result()[1].splitlines()]
    assert {port for port, _revealed in connections} == {*ports}
    revealed = {port: text for port, text in connections if text}
    if owner == "this database":
        assert revealed[PORT] == database.passwords["replicator"]
        assert base64.b64encode(f"patroni:{database.passwords['patroni']}".encode()).decode() in revealed[API_PORT]
        assert "Signature" in revealed[GUARD_PORT]
    else:
        assert revealed == {}
