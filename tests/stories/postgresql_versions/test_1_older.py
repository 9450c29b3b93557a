"""Check PostgreSQL 14 with etcd 3.5 and a fourth data plane, from a killed site to an interrupted uninstall."""

import json
from typing import Any

import pytest
import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PASSWORDS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import PROBE_LABEL
from helpers.etcd_repairs import MESH, run, succeed
from helpers.killed_runs import kill_run
from helpers.kubeblocks import make_cluster
from helpers.labs import inject_faults
from helpers.playbooks import SITE, call_module, kubectl, make_contexts
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    add_postgresql,
    await_leader,
    await_no_postgresql,
    await_writes,
    check_rows,
    enable_authentication,
    move_leader,
    query,
    read_status,
    run_in_postgresql,
    signal_member,
    start_writers,
    stop_writers,
)
from helpers.uninstall import await_same_objects, list_before_site
from helpers.waiting import wait_for
from lab import faults
from lab.build.packages import tools
from lab.build.programs import OLDER_ETCD_VERSION
from lab.inventory import ACCEPTED
from lab.settings import Lab

OLDER: dict[str, Any] = {
    **MESH,
    "etcd_version": OLDER_ETCD_VERSION,
    "postgresql_version": 14,
    "etcd_placement": [*MEMBERS],
}


@pytest.fixture(scope="module", autouse=True)
def before(larger_lab: Lab) -> set[str]:
    """Return the objects that the clusters have before site has run."""
    return list_before_site(larger_lab)


@pytest.fixture(scope="module")
def lab(larger_lab: Lab) -> Lab:
    """Return a lab with writers and a PostgreSQL 14 whose first run of site was killed."""
    add_postgresql(larger_lab, **OLDER)
    succeed(larger_lab, "site", "--check")
    kill_run(larger_lab, "Create or update each PostgreSQL, and wait until it works", "9")
    succeed(larger_lab, "site")
    start_writers(larger_lab)
    return larger_lab


def test_created_although_site_is_killed(lab: Lab) -> None:
    assert query(lab, await_leader(lab), "SHOW server_version").startswith("14.")
    assert query(lab, await_leader(lab), "SELECT has_schema_privilege('exporter', 'public', 'CREATE')") == "f"


def test_data_plane_without_a_member(lab: Lab) -> None:
    """Check that a data plane without a member has proxies that lead to the primary, but no Secret.

    Also check that status fails when these proxies are gone.
    """
    address = kubectl(lab, "k8s-4", "get", "pods", "-n", NAMESPACE, "-o", "jsonpath={.items[0].status.podIP}")
    login = f"PGPASSWORD=$(cat {PASSWORDS}/rewinder)"
    script = f"{login} PGHOSTADDR={address} psql -h db -U rewinder postgres -XAtc 'SELECT pg_is_in_recovery()'"
    assert run_in_postgresql(lab, "k8s-1", "sh", "-c", script) == "f\n"
    assert kubectl(lab, "k8s-4", "get", "secrets", "-n", NAMESPACE, "-o", "name") == ""
    wait_for(lambda: read_status(lab), lambda report: report["failures"] == [])
    scale = ("scale", "-n", NAMESPACE, "deployment/db-proxy")
    kubectl(lab, "k8s-4", *scale, "--replicas=0")
    closed = "postgresql/db: in k8s-4, db.postgresql.svc does not lead to the primary on port 5432"
    wait_for(lambda: read_status(lab), lambda report: report["failures"] == [closed])
    kubectl(lab, "k8s-4", *scale, "--replicas=2")


@pytest.fixture(scope="module")
def removed(lab: Lab) -> None:
    """Remove the fourth data plane with site."""
    hosts = yaml.safe_load((lab.inventory / "hosts.yml").read_text())
    hosts["removed_data_plane"] = {"hosts": {"k8s-4": hosts["data_plane"]["hosts"].pop("k8s-4")}}
    (lab.inventory / "hosts.yml").write_text(yaml.safe_dump(hosts))
    succeed(lab, "site", kubeblocks_accept=[*ACCEPTED, "inventory.context_dropped"])


@pytest.mark.usefixtures("removed")
def test_data_plane_is_removed(lab: Lab, before: set[str]) -> None:
    await_same_objects(lab, before, ["k8s-4"])


@pytest.mark.usefixtures("removed")
def test_member_starts_while_the_first_cluster_is_lost(lab: Lab) -> None:
    move_leader(lab, "k8s-1")
    with inject_faults(lab, faults.Fault("k8s-1", "partition")):
        await_writes(lab, ["k8s-2", "k8s-3"])
        (replica,) = (each for each in ("k8s-2", "k8s-3") if query(lab, each, "SELECT pg_is_in_recovery()") == "t")
        signal_member(lab, replica, "STOP")
        wait_for(lambda: read_status(lab), lambda report: "writes wait for a replica" in report["summary"][0])
        run_in_postgresql(lab, replica, "bash", "-c", "(sleep 1; kill -9 -1) >/dev/null 2>&1 &")
        await_writes(lab, ["k8s-2", "k8s-3"])
    check_rows(lab)


@pytest.fixture(scope="module")
def without_probes(lab: Lab) -> None:
    """Wait until Kubernetes has deleted any probe Pod that the killed run has left.

    The Job of a probe may last for twelve minutes.
    """
    words = ("get", "jobs,pods", "-n", NAMESPACE, "-l", PROBE_LABEL, "-o", "name")
    wait_for(lambda: "".join(kubectl(lab, each, *words) for each in MEMBERS), lambda left: not left, timeout=900)


@pytest.mark.usefixtures("removed", "without_probes")
def test_cluster_is_deleted_with_kubectl(lab: Lab) -> None:
    stop_writers(lab)
    enable_authentication(lab)
    kubectl(lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", NAMESPACE, "db")
    refused = run(lab, SITE, "--tags", "postgresql")
    assert refused.code != 0 and "cluster.name_taken=" in refused.output, refused.output
    succeed(lab, "site", "--tags", "etcd", "-e", "kubeblocks_credentials_secret=root", postgresql_name="")
    await_no_postgresql(lab)
    succeed(lab, "site", "--tags", "postgresql", "-e", "kubeblocks_credentials_secret=root")
    kubectl(lab, "control", "delete", "secret", "-n", "etcd", "root")


@pytest.mark.usefixtures("removed")
def test_interrupted_uninstall(lab: Lab, before: set[str], monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that uninstall removes everything although each of its runs is killed after four new writes.

    At first, somebody else's Cluster keeps the CRDs from being deleted.
    """
    request, writes, earlier = Client._request, set[str](), set[str]()

    def request_until_killed(client: Client, verb: str, path: str, **options: Any) -> Any:
        if len(writes - earlier) >= 4:
            raise ModuleError("killed")
        if verb in ("patch", "delete"):
            writes.add(f"{client.context} {verb} {path}")
        return request(client, verb, path, **options)

    def uninstall() -> dict[str, Any]:
        earlier.update(writes)
        options = {
            "record": str(lab.inventory / ".uninstall-hosts.yml.json"),
            "helm_binary": str(tools() / "helm"),
            "run_id": "test",
        }
        return call_module(
            "uninstall", {"contexts": make_contexts(lab)[:4], "databases": ["etcd/etcd", "postgresql/db"], **options}
        )

    stop_writers(lab)
    monkeypatch.setattr(Client, "_request", request_until_killed)
    other = make_cluster("default", "other", componentSpecs=[{"name": "x", "componentDef": "unknown", "replicas": 1}])
    kubectl(lab, "control", "apply", "-f", "-", stdin=json.dumps(other))
    for is_kept in (True, False):
        result = next(each for _run in range(300) if "killed" not in (each := uninstall()).get("msg", ""))
        assert not result.get("failed"), result
        if is_kept:
            words = ("clusters.apps.kubeblocks.io", "other")
            kubectl(lab, "control", "patch", *words, "--type=merge", "-p", '{"metadata": {"finalizers": null}}')
            kubectl(lab, "control", "delete", *words)
    await_same_objects(lab, before)
