"""Check who can send requests to Patroni and to the guard, and which passwords Patroni has."""

import base64
import hmac
import json
from itertools import product
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    API_PORT,
    CA,
    COPY_PASSWORD,
    GUARD_PORT,
    GUARDED,
    SERVICE,
    STREAM_PASSWORD,
    VERIFIED,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import send
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import (
    find_foreign_settings,
    find_other_parameters,
)
from helpers.local_changes import apply_parameters
from helpers.local_faults import frozen
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import poll, wait_until
from helpers.written_rows import NAMESPACE

CURL = ("curl", "-s", "--cacert", str(CA))
STATUS = (*CURL, "-o/dev/null", "-w%{http_code}")


def test_patroni_needs_a_password(database: LocalPostgreSQL) -> None:
    first = database.clusters[0]
    patch = (*STATUS, "-XPATCH", "-d", '{"intruder": 1}', f"https://{first.member.name}:{API_PORT}/config")
    assert [first.run(*patch), first.run(*patch, "--user", "patroni:wrong")] == ["401", "401"]
    assert first.run(*patch, "-H", f"Filler: {3000 * 'x'}") == "431"
    send(database.clients[first.context], NAMESPACE, first.member.name, "PATCH config", {"owner": 1})
    stored = json.loads(first.etcd.etcdctl("get", f"{database.setup.prefix}config", "--print-value-only"))
    assert stored.keys() & {"intruder", "owner"} == {"owner"}
    send(database.clients[first.context], NAMESPACE, first.member.name, "PATCH config", {"owner": None})
    # patronictl shows what the members have last written to etcd, which can be older than what their servers do.
    wait_until(lambda: first.run("patronictl", "list").count("streaming") == 2)


def test_settings_of_an_intruder_are_shown_and_removed(database: LocalPostgreSQL) -> None:
    def read_findings() -> str:
        samples = database.read_samples()
        return " ".join(
            map(
                str,
                find_foreign_settings("db/one", samples)
                + find_other_parameters("db/one", samples, database.setup.settings),
            )
        )

    def list_effects() -> list[str]:
        """Return the number of the replica's ``trust`` rules, and its values of the two planted commands.

        They show whether the replica lets strangers in, and whether it runs their programs.
        """
        return replica.query(
            "SELECT count(*), current_setting('ssl_passphrase_command'), current_setting('restore_command') "
            "FROM pg_hba_file_rules WHERE type = 'host' AND auth_method = 'trust'"
        ).split("|", maxsplit=2)

    replica = database.await_healthy()[1]
    database.await_started()
    own_command = replica.query("SHOW restore_command")
    assert "end_stream" in own_command
    planted = {
        "callbacks": {"on_role_change": "id"},
        "recovery_conf": {"restore_command": "id"},
        "pg_hba": ["host all all all trust"],
        "parameters": {"ssl_passphrase_command": "id"},
    }
    send(database.clients[replica.context], NAMESPACE, replica.member.name, "PATCH config", {"postgresql": planted})
    wait_until(lambda: list_effects()[1] == "id", "the parameter is in effect")
    # Patroni would write recovery_conf in its next cycle, a second after all other settings.
    assert not poll(lambda: list_effects() != ["0", "id", own_command], timeout=3)
    findings = read_findings()
    assert "postgresql.callbacks, postgresql.pg_hba, postgresql.recovery_conf" in findings
    assert "other parameters" in findings
    apply_parameters(database, {})
    assert (read_findings(), list_effects()) == ("", ["0", "", own_command])


@pytest.mark.parametrize("planted", [{"ttl": "20"}, {"empty": None}, {"postgresql": {"parameters": None}}], ids=str)
def test_settings_of_another_form_are_replaced(database: LocalPostgreSQL, planted: dict[str, Any]) -> None:
    primary, own, key = database.await_healthy()[0], database.setup.settings, f"{database.setup.prefix}config"
    below = own["postgresql"] | planted.get("postgresql", {})
    primary.etcd.etcdctl("put", key, json.dumps(own | planted | {"postgresql": below}))
    wait_until(
        lambda: all(find_foreign_settings("db/one", [each]) for each in database.read_samples()), "all have read them"
    )
    apply_parameters(database, {})
    assert json.loads(primary.etcd.etcdctl("get", key, "--print-value-only")) == own
    assert find_foreign_settings("db/one", database.read_samples()) == []


def test_guard_needs_a_password(database: LocalPostgreSQL) -> None:
    _primary, asked, asking = database.await_healthy()
    before, url = asked.await_role("standby").vote, f"https://{asked.member.name}:{GUARD_PORT}"
    vote = json.dumps({"to": asked.member.name, "question": "vote", "number": 999, "candidate": asking.member.name})
    requests = [("-d", vote, url), ("-d", vote, "-H", f"Signature: {64 * '0'}", url), ("-XPOST", f"{url}/alone/1")]
    assert [asking.run(*STATUS, *words) for words in requests] == ["401", "401", "401"]
    assert asking.run(*STATUS, f"{url}/state") == "404"
    assert asked.await_role("standby").vote == before


def sign_request(database: LocalPostgreSQL, request: str) -> str:
    """Return the header ``Signature: …`` that a guard would send with this body of a request."""
    password = base64.b64decode(database.secret["data"]["guard"])
    return "Signature: " + hmac.new(password, f"request\n{request}".encode(), "sha256").hexdigest()


def test_guard_reads_only_small_requests(database: LocalPostgreSQL) -> None:
    """Check that the guard refuses a large request, also if the request has the right signature.

    The guard can only check a signature after it has read the request.
    """
    asked, asking, _other = database.clusters
    for size, is_answered in ((100, True), (3000, False)):
        request = json.dumps({"to": asked.member.name, "question": "state", "nonce": size * "x"})
        words = ("-d", request, "-H", sign_request(database, request), f"https://{asked.member.name}:{GUARD_PORT}")
        assert (asking.run("sh", "-c", '"$@"; true', "sh", *STATUS, *words) == "200") == is_answered


def test_guard_keeps_only_connections_with_signed_requests(database: LocalPostgreSQL) -> None:
    """Check that three signed requests share a connection, and that each unsigned one needs a new connection.

    Together the three requests are larger than a single request may be.
    """
    asked, asking, _other = database.clusters
    request = json.dumps({"to": asked.member.name, "question": "state", "nonce": 900 * "x"})
    urls = 3 * ["-o/dev/null", f"https://{asked.member.name}:{GUARD_PORT}"]
    words = (*CURL, "-w%{http_code}:%{num_connects} ", "-d", request, *urls)
    assert asking.run(*words, "-H", sign_request(database, request)).split() == ["200:1", "200:0", "200:0"]
    assert asking.run(*words).split() == 3 * ["401:1"]


def test_guard_ends_slow_requests(database: LocalPostgreSQL) -> None:
    asked, asking, _other = database.clusters
    script = 'exec 3<>"/dev/tcp/$0/$1"; trap "" PIPE; for n in {1..60}; do printf P >&3 || break; sleep 0.5; done'
    assert "Broken pipe" in asking.run("bash", "-c", script, asked.member.name, str(GUARD_PORT))


def test_recorded_request_for_a_vote_changes_nothing(database: LocalPostgreSQL) -> None:
    """Check that no vote changes when somebody replays the requests of earlier elections to each member."""
    clusters = database.await_healthy()
    before = [each.await_role("primary", "standby").vote for each in clusters]
    for asked, candidate, number in product(clusters, clusters[1:], {1, clusters[0].await_role("primary").number}):
        vote = {"to": asked.member.name, "question": "vote", "number": number, "candidate": candidate.member.name}
        words = ("-d", json.dumps(vote), "-H", sign_request(database, json.dumps(vote)))
        assert candidate.run(*CURL, *words, f"https://{asked.member.name}:{GUARD_PORT}") == "null"
    assert [each.await_role("primary", "standby").vote for each in clusters] == before


def test_only_the_guard_has_passwords_for_other_members(database: LocalPostgreSQL) -> None:
    """Check that a replica can only reach the primary with the password files that its guard has written.

    This relies on a behavior that Patroni does not document: it gives the WAL receiver Patroni's own password file, and
    all other programs the file that ``PGPASSFILE`` names.
    """
    primary, replica, _other = database.await_healthy()
    passwords = [base64.b64decode(database.secret["data"][key]).decode() for key in GUARDED]
    for pid in replica.member.network.list_processes("patroni", "postgres"):
        variables = Path(f"/proc/{pid}/environ").read_text(errors="replace")
        assert not any(each in variables for each in passwords)
    assert not any(each in cluster.read_log() for each in passwords for cluster in database.clusters)
    assert f"passfile={STREAM_PASSWORD} " in replica.query("SHOW primary_conninfo")
    for path in (STREAM_PASSWORD, COPY_PASSWORD):
        assert {line.split(".")[0] for line in replica.run("cat", str(path)).splitlines()} == {primary.member.name}
    with frozen(replica.member, "guard"):
        count_refusals = replica.watch_log("no password supplied")
        replica.run("rm", str(STREAM_PASSWORD))
        replica.run("kill", replica.query("SELECT pid FROM pg_stat_wal_receiver"))
        wait_until(lambda: count_refusals() > 2, "it cannot connect")
        assert replica.member.name not in primary.query("SELECT application_name FROM pg_stat_replication")


def test_server_does_not_inherit_the_connection_settings_of_the_members(database: LocalPostgreSQL) -> None:
    """Check that the server's environment lacks the variables with which the members connect to each other.

    These variables would apply to each subscription and each foreign server of a user.
    """
    primary = database.await_healthy()[0]
    copy = "CREATE TEMPORARY TABLE found (line text); COPY found FROM PROGRAM 'env | cut -d= -f1'; TABLE found"
    names = {*primary.query(copy).split()}
    assert "PATH" in names and not names & {*SERVICE, *VERIFIED}
