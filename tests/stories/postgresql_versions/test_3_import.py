"""Run the commands of docs/how-to/import.md and upgrade.md, under a writer and with a hostile owner."""

import json
import re
import subprocess
import time
from contextlib import nullcontext
from itertools import pairwise

import pytest
import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from helpers import applications
from helpers.applications import LOGIN, SHOP
from helpers.etcd_repairs import succeed
from helpers.failover import get_object
from helpers.labs import inject_faults
from helpers.playbooks import ROOT, kubectl, make_environment
from helpers.postgresql import MEMBERS, NAMESPACE, await_leader, move_leader
from helpers.teams import LIST_SUPERUSERS, make_traps
from helpers.waiting import wait_until
from helpers.written_rows import LIST_KEYS, Row, find_missing_rows
from lab import faults
from lab.settings import Lab

IMPORT, UPGRADE = ((ROOT / "docs/how-to" / name).read_text() for name in ("import.md", "upgrade.md"))
LIST_KEYLESS, COPY, WAIT, SWITCH, CLEAN = re.findall(r"```bash\n(.*?)```", IMPORT, re.S)
OLD, NEW = ({"namespace": NAMESPACE, "name": name} for name in ("old", "new"))
OWN = "/tmp/login"  # noqa: S108 - in the Pod of the writer, where a test changes it at once
SCHEMA = """
CREATE TABLE written (id serial PRIMARY KEY, key text UNIQUE);
CREATE TABLE large AS SELECT n, md5(n::text) FROM generate_series(1, 500000) n;
"""
# This script starts the plain server, a PostgreSQL 14 that no operator manages.
PLAIN = f"""
PATH=/usr/lib/postgresql/14/bin:$PATH; set -e; cd /tmp
initdb --auth-host=scram-sha-256 --pwfile=<(echo of-plain) --encoding=UTF8 data
echo 'hostssl all all all scram-sha-256' >>data/pg_hba.conf
exec postgres -D data -k /tmp -h '*' --wal_level=logical --ssl=on \\
  --ssl_cert_file={LOGIN}/cert.pem --ssl_key_file={LOGIN}/key.pem
"""


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Lab:
    """Return a lab with the databases ``old`` and ``new`` of upgrade.md, and a writer that has no database yet."""
    variables = yaml.safe_load(re.findall(r"```yaml\n(.*?)```", UPGRADE, re.S)[0]) | {"postgresql_storage": "2Gi"}
    variables["postgresql_databases"].append({"name": "imported", "owner": SHOP})
    (empty_lab.inventory / "group_vars/all/postgresql.yml").write_text(json.dumps(variables))
    succeed(empty_lab, "site")
    move_leader(empty_lab, "k8s-1", OLD)
    start_writer(empty_lab)
    return empty_lab


def read_variables(lab: Lab) -> str:
    """Run the script of upgrade.md, and return the ``export`` lines that it prints for the other commands."""
    (script,) = re.findall(r"```bash\n(.*?)```", UPGRADE, re.S)
    environment = make_environment(KUBECONFIG=str(lab.kubeconfig))
    return subprocess.run(["bash", "-ec", script], env=environment, capture_output=True, text=True, check=True).stdout


def run(lab: Lab, variables: str, script: str) -> str:
    """Run a bash script in the writer's Pod after the ``export`` lines in ``variables``, and return its output."""
    start = "set -eo pipefail; PATH=/usr/lib/postgresql/18/bin:$PATH; export PGCONNECT_TIMEOUT=5"
    return kubectl(lab, "k8s-1", "exec", "-n", SHOP, SHOP, "--", "bash", "-c", f"{start}\n{variables}\n{script}")


def lead_writer(uri: str) -> str:
    """Return a shell command that makes the writer connect to this URI from then on."""
    return f"echo -n '{uri}' >{OWN}/next && mv {OWN}/next {OWN}/uri"


def read_uri(lab: Lab, name: str) -> str:
    """Return the URI in the Secret of the user shop for the PostgreSQL ``old`` or ``new``.

    The writer has the CAs of both, but not of the plain server.
    """
    return decode_secret(get_object(lab, "secrets", f"{name}-login-shop", SHOP, "k8s-1"))["uri"]


def move(lab: Lab, variables: str, uris: tuple[str, str], fault: faults.Fault | None) -> None:
    """Move a SQL database with the commands of import.md while the writer writes, and check the result.

    ``variables`` has the ``export`` lines for these commands. ``uris`` are the application's URIs before and after the
    move. ``fault`` begins when the subscription exists. Fails if a row is lost, or if a trap of the hostile owner has
    worked. Prints how long the writes have paused at the switch.
    """

    def read_rows() -> list[Row]:
        return [row for row in applications.read_rows(lab, ["k8s-1"]) if row.began > began]

    def await_row() -> None:
        since = time.time()
        wait_until(lambda: any(row.began > since for row in read_rows()))

    def run_as_owner(uri: str, script: str) -> None:
        login = re.sub(r"sslmode=[-a-z]+", "sslmode=require", uri)
        run(lab, "", f"psql '{login}' -Xv ON_ERROR_STOP=1 <<'END'\n{script}\nEND")

    run_as_owner(uris[0], SCHEMA + make_traps("traps"))
    run_as_owner(uris[1], make_traps("own_traps"))
    run(lab, variables, lead_writer(uris[0]))
    began = time.time()
    await_row()
    assert run(lab, variables, LIST_KEYLESS).split() == ["public.large"]
    run_as_owner(uris[0], "ALTER TABLE large REPLICA IDENTITY FULL")
    assert run(lab, variables, LIST_KEYLESS) == ""
    run(lab, variables, COPY)
    with inject_faults(lab, fault) if fault else nullcontext():
        run(lab, variables, WAIT)
        await_row()
        run(lab, variables, SWITCH + lead_writer(uris[1]))
        await_row()  # this row needs the value of the sequence in the new database
        run(lab, variables, CLEAN)
        superusers = run(lab, variables, f'for uri in "$OLD" "$NEW"; do psql "$uri" -XAtc "{LIST_SUPERUSERS}"; done')
        assert superusers.split() == ["postgres", "postgres"]
        run(lab, "", "test ! -e /tmp/trapped")
        rows = read_rows()
        assert not find_missing_rows(rows, run(lab, variables, f'psql "$OWNER" -XAtc "{LIST_KEYS}"'))
    assert run(lab, variables, 'psql "$OWNER" -XAtc "SELECT count(*) FROM large"').strip() == "500000"
    assert len({row.address for row in rows}) == 2
    (gap,) = [other.ended - one.ended for one, other in pairwise(rows) if one.address != other.address]
    print(f"Effect: {gap:.1f} s without writes at the switch, {len(rows)} rows written, none lost")
    run(lab, variables, lead_writer("postgresql://127.0.0.1/nowhere"))


def start_writer(lab: Lab) -> None:
    """Start the writer's Pod in k8s-1, with the CAs of both databases and a URI that leads nowhere."""
    start = f'mkdir {OWN}; {lead_writer("postgresql://127.0.0.1/nowhere")}; exec "$@"'
    command = ["bash", "-c", start, "bash", *applications.make_application(OWN, 5432)]
    applications.start_pod(lab, "k8s-1", SHOP, command, "new-login-shop")
    authorities = [get_object(lab, "configmaps", f"{name}-ca", NAMESPACE, "k8s-1") for name in ("old", "new")]
    run(lab, "", f"echo '{''.join(each['data']['ca.pem'] for each in authorities)}' >{OWN}/ca.crt")


def test_import_while_the_target_fails_over(lab: Lab) -> None:
    files = get_object(lab, "secrets", "old-tls", NAMESPACE) | {"metadata": {"namespace": SHOP, "name": "plain"}}
    kubectl(lab, "k8s-1", "apply", "-f", "-", stdin=json.dumps(files))
    applications.start_pod(lab, "k8s-1", "plain", ["bash", "-c", PLAIN], "plain")
    address = get_object(lab, "pods", "plain", SHOP, "k8s-1")["status"]["podIP"]
    end = f"of-plain@{address}/postgres?sslmode=require&channel_binding=require"
    variables = read_variables(lab).replace("/shop?", "/imported?") + f"export OLD='postgresql://postgres:{end}'"
    create = "CREATE USER shop PASSWORD 'of-plain'"
    give = "ALTER DATABASE postgres OWNER TO shop"
    run(lab, variables, f'until psql "$OLD" -c SELECT; do sleep 1; done; psql "$OLD" -c "{create}" -c "{give}"')
    move_leader(lab, "k8s-2", NEW)
    uris = (
        f"postgresql://shop:{end}".replace("sslmode=require", "sslmode=prefer"),
        read_uri(lab, "new").replace("/shop?", "/imported?"),
    )
    move(lab, variables, uris, faults.Fault("k8s-2", "partition"))


def test_major_version_while_the_target_fails_over(lab: Lab) -> None:
    move_leader(lab, "k8s-3", NEW)
    assert await_leader(lab, OLD) == "k8s-1"
    variables = read_variables(lab)
    versions = run(lab, variables, 'for uri in "$OLD" "$NEW"; do psql "$uri" -XAtc "SHOW server_version"; done')
    assert [each.partition(".")[0] for each in versions.split()] == ["14", "18"]
    move(lab, variables, (read_uri(lab, "old"), read_uri(lab, "new")), faults.Fault("k8s-3", "partition"))
    assert await_leader(lab, NEW) in MEMBERS.keys() - {"k8s-3"}
