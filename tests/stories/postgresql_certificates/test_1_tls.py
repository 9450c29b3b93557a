"""Check what the network between the clusters shows, and the renewal of certificates in time and too late."""

import os
import re
import subprocess
import time
from datetime import timedelta
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates
from helpers.capture import capturing_lab
from helpers.certificates import list_containers, read_secret, shorten_certificates
from helpers.etcd_repairs import run, run_in_member, succeed
from helpers.lab_backups import DB, await_base
from helpers.labs import inject_faults
from helpers.load_balancers import ETCD
from helpers.playbooks import ROOT, kubectl
from helpers.postgresql import (
    DATABASE,
    LOCAL,
    MEMBERS,
    NAMESPACE,
    POOL,
    await_leader,
    await_writes,
    check_rows,
    read_status,
)
from helpers.postgresql_changes import watching
from helpers.s3_store import S3Store
from helpers.waiting import wait_for
from lab.build.postgresql import SERVERS
from lab.faults import Fault
from lab.settings import Lab

STATUS = "playbooks/status.yml"


def plant(lab: Lab, context: str) -> None:
    """Write marked data from this cluster: a row through each of the ports 5432 and 6432, and a key in etcd.

    The rows begin with ``planted-row``, and the key is ``planted-key``, so that a capture can be searched for them.
    """
    for address in (LOCAL, POOL):
        psql = [
            "psql",
            f"postgresql://postgres@{address}",
            "-c",
            "INSERT INTO written SELECT 'planted-row' || random()",
        ]
        kubectl(lab, context, "exec", "-n", NAMESPACE, "writer", "--", *psql)
    run_in_member(
        lab, context, MEMBERS[context].replace("db-postgresql", "etcd-etcd"), "etcdctl", "put", "planted-key", "x"
    )


def test_network_shows_no_row_and_no_key(lab: Lab, store: S3Store) -> None:
    await_base(store)
    lost = await_leader(lab)
    others = sorted(MEMBERS.keys() - {lost})
    with capturing_lab(lab, "planted-row", "planted-key", "/service/db-", "planted-in-the-open") as capture:
        plant(lab, others[0])
        with inject_faults(lab, Fault(lost, "partition")):
            await_writes(lab, others)
            plant(lab, others[1])
        await_leader(lab)
        succeed(lab, "backup", **DB)
        script = f"echo planted-in-the-open >/dev/tcp/{MEMBERS[lost]}/5432"
        kubectl(lab, others[0], "exec", "-n", NAMESPACE, "writer", "--", "bash", "-c", script)
    print(capture)
    assert capture.found == {"planted-in-the-open"}


def test_client_outside_verifies_each_load_balancer(lab: Lab, tmp_path: Path) -> None:
    output = succeed(lab, "endpoints", endpoints_render=["env"], endpoints_directory=os.path.relpath(tmp_path, ROOT))
    assert "no certificate for clients is written" in output and not (tmp_path / "etcd-client.pem").exists()
    (hosts,) = re.findall(r"EXTERNAL_URL=.*@(.*)/postgres", (tmp_path / "postgresql.env").read_text())
    assert len(hosts.split(",")) == 3
    urls = [f"postgresql://postgres@{host}/postgres?sslmode=verify-full" for host in hosts.split(",")]
    urls += [url.replace(":5432", port) for url in urls for port in (":5433", ":6432")]
    script = '. ./postgresql.env; for url in "$POSTGRESQL_EXTERNAL_URL" "$@"; do psql "$url" -XAtc "SELECT 1"; done'
    variables = {"PATH": f"{SERVERS[-1].programs}:{os.environ['PATH']}"}
    variables["PGPASSWORD"] = read_secret(lab, DATABASE, "passwords")["postgres"]
    done = subprocess.run(
        ["bash", "-c", script, "bash", *urls], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False
    )
    assert done.stdout.split() == 10 * ["1"], done.stderr


def test_renewal_restarts_nothing(lab: Lab) -> None:
    shorten_certificates(lab, 20)
    lines = [line for line in read_status(lab)["problems"] if "a certificate expires in 20.0 days" in line]
    assert sorted(line.partition(":")[0] for line in lines) == ["etcd/etcd", "postgresql/db"]
    containers = list_containers(lab, NAMESPACE, ETCD["namespace"])
    with watching(lab) as effect:
        assert "a certificate expires" not in succeed(lab, "site")
    assert (effect.direct, effect.pooled) == (0, 0) and containers <= list_containers(lab, NAMESPACE, ETCD["namespace"])


def test_status_fails_in_the_last_quarter_until_site_has_run(lab: Lab) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(certificates, "_CLOCK_TOLERANCE", timedelta(days=550))
        shorten_certificates(lab, 180)
    failed = run(lab, STATUS)
    late = "a certificate has less than a quarter of its life left"
    assert failed.code and f"etcd/etcd: {late}, and postgresql/db: {late}" in failed.joined_output, failed.output
    succeed(lab, "site")
    assert "a certificate" not in succeed(lab, "status")


def test_way_back_after_they_have_expired(lab: Lab) -> None:
    """Check that site makes both databases work again after their certificates have expired.

    Existing connections would go on working, so the test restarts all members after the expiry.
    """
    shorten_certificates(lab, 100 / 86400)
    time.sleep(100)
    for context, pod in MEMBERS.items():
        kubectl(lab, context, "delete", "-n", NAMESPACE, "pod", pod, "--grace-period=5", "--wait=false")
        kubectl(lab, context, "delete", "-n", ETCD["namespace"], "pods", "--all", "--wait=false")
    expected = {f"{name}: a certificate has expired" for name in ("etcd/etcd", "postgresql/db")}
    wait_for(lambda: read_status(lab), lambda report: expected <= {*report["failures"]}, pause=5)
    assert run(lab, STATUS).code
    assert "a certificate" not in succeed(lab, "site")
    await_writes(lab, MEMBERS)
    check_rows(lab)
