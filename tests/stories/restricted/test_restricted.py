"""Test an installation on clusters with the restrictions that companies have.

The nodes are tainted, the registry needs a password, each data plane has other StorageClasses, and every Pod must have
a certain label.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from helpers.etcd_repairs import run, succeed
from helpers.failover import retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.lab_backups import DB, make_store, prepare_lab
from helpers.labs import StartLab, inject_faults, make_lab, shorten_restart_pauses
from helpers.playbooks import PATIENT, SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    add_postgresql,
    await_leader,
    await_writes,
    check_rows,
    start_writers,
    stop_writers,
)
from helpers.postgresql_changes import replace_control_plane
from helpers.registry import PULL_NAME, create_pull_secret, get_address, push_images, serving_registry
from lab.cluster.processes import STORAGE_CLASS
from lab.faults import Fault
from lab.settings import Lab

TOLERATION = {"key": "dedicated", "operator": "Equal", "value": "database", "effect": "NoSchedule"}
PROXY_RESOURCES = {"requests": {"cpu": 0.02, "memory": "48Mi"}, "limits": {"memory": "1024Mi"}}
SETTINGS: dict[str, Any] = {
    "kubeblocks_tolerations": [TOLERATION],
    "kubeblocks_node_selector": {"pool": "database"},
    "kubeblocks_priority_class": "high",
    "kubeblocks_pod_labels": {"team": "shop", "cost-center": 7},
    "kubeblocks_pod_annotations": {"linkerd.io/inject": "disabled", "example.com/owner": "Jo <jo@example.com>"},
    "kubeblocks_pull_secrets": [PULL_NAME],
    "etcd_storage_class": "database",
    "postgresql_storage_class": "database",
}
PODS = 6  # in each data plane: two members, their keepers and two proxies
LABEL_POLICY = Path(__file__).with_name("label_policy.yml")
VARIABLES = "group_vars/all/postgresql.yml"


def restrict(lab: Lab, context: str) -> None:
    """Taint the node of this cluster, and rename the StorageClass of a data plane to ``of-CONTEXT``.

    The new StorageClass is not the default one.
    """
    kubectl(lab, context, "taint", "node", context, "dedicated=database:NoSchedule", "--overwrite")
    if context in MEMBERS:
        body = json.loads(kubectl(lab, context, "get", "storageclass", STORAGE_CLASS, "-o", "json"))
        kubectl(lab, context, "create", "-f", "-", stdin=json.dumps(body | {"metadata": {"name": f"of-{context}"}}))
        kubectl(lab, context, "delete", "storageclass", STORAGE_CLASS)


def set_variables(lab: Lab, **variables: Any) -> None:
    """Add these variables to the lab's inventory, or replace their values there."""
    (lab.inventory / VARIABLES).write_text(json.dumps(read_variables(lab) | variables))


def read_variables(lab: Lab) -> dict[str, Any]:
    """Return the variables in the file of the lab's inventory that configures the PostgreSQL."""
    return dict(json.loads((lab.inventory / VARIABLES).read_text()))


@pytest.fixture(scope="module")
def lab(start_lab: StartLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Provide a lab of restricted clusters with a registry and a store, on which ``site`` has not run yet.

    Its inventory has a PostgreSQL with backups, and takes the images from that registry.
    """
    new_lab = start_lab(make_lab())
    shorten_restart_pauses(new_lab)
    for node in new_lab.nodes:
        restrict(new_lab, node.name)
    store = make_store(new_lab, tmp_path_factory.mktemp("store"))
    with serving_registry(new_lab, tmp_path_factory.mktemp("registry")), store.serving():
        prepare_lab(new_lab, store)
        backups = {"backup_s3": store.options, "postgresql_backup_key_file": str(store.key_file)}
        add_postgresql(new_lab, **backups, kubeblocks_image_registry=get_address(new_lab))
        yield new_lab


def list_findings(lab: Lab) -> set[tuple[str, str]]:
    """Run ``preflight``, which must fail, and return the context and the id of each finding that stops it."""
    result = run(lab, "playbooks/preflight.yml", preflight_in_cluster="never")
    refusal = result.output.partition("must be fixed before anything is written")[2]
    assert result.code and refusal, result
    return {*re.findall(r"^ +([a-z0-9-]+): .*\[([a-z_.]+)\]$", refusal, re.MULTILINE)}


def test_preflight_says_what_is_missing(lab: Lab) -> None:
    of_data_planes = {(context, name) for context in MEMBERS for name in ("pods.no_node", "storage.default_class")}
    assert list_findings(lab) == {("control", "pods.no_node"), *of_data_planes}
    set_variables(lab, **SETTINGS)
    names = ("pods.no_node", "pods.priority_class", "image.pull_secret_missing", "storage.class_missing")
    assert list_findings(lab) == {("control", names[2]), *((context, name) for context in MEMBERS for name in names)}


def list_pods(lab: Lab, context: str) -> list[dict[str, Any]]:
    """Return the Pods of this cluster that belong to the installation, and not to the lab or the tests."""
    pods = json.loads(kubectl(lab, context, "get", "pods", "-A", "-o", "json"))["items"]
    return [
        each for each in pods if each["metadata"]["namespace"] != "kube-system" and each["metadata"]["name"] != "writer"
    ]


def list_lasting_pods(lab: Lab, context: str) -> list[dict[str, Any]]:
    """Return the Pods of the installation in this cluster, without those that are being deleted.

    Pods that an earlier update has replaced may still be ending.
    """
    return [each for each in list_pods(lab, context) if not each["metadata"].get("deletionTimestamp")]


@pytest.fixture(scope="module")
def images(lab: Lab) -> set[str]:
    """Run ``site`` with a registry that only has the images that the playbook ``images`` lists, and provide those.

    The clusters and the inventory first get what the restrictions require, such as pull Secrets and PriorityClasses. At
    the end, clients begin to write to the PostgreSQL.
    """
    hosts = yaml.safe_load((lab.inventory / "hosts.yml").read_text())
    create_pull_secret(lab, "control", "kb-system")
    for context, variables in hosts["data_plane"]["hosts"].items():
        variables["kubeblocks_storage_classes"] = {"database": f"of-{context}"}
        kubectl(lab, context, "label", "node", context, "pool=database")
        for name in ("high", "higher"):
            kubectl(lab, context, "create", "priorityclass", name, f"--value={len(name)}")
        for namespace in ("kb-system", "etcd", NAMESPACE, "metallb-system"):
            create_pull_secret(lab, context, namespace)
    (lab.inventory / "hosts.yml").write_text(yaml.safe_dump(hosts, sort_keys=False))
    for node in lab.nodes:
        kubectl(lab, node.name, "create", "-f", "-", stdin=LABEL_POLICY.read_text())
    set_variables(lab, **SETTINGS, postgresql_proxy_resources=PROXY_RESOURCES)
    listed = {*re.findall(r"- image (\S+)", succeed(lab, "images"))}
    push_images(lab, listed)
    succeed(lab, "site")
    start_writers(lab)
    return listed


def test_site_needs_only_the_listed_images(lab: Lab, images: set[str]) -> None:
    specs = [pod["spec"] for node in lab.nodes for pod in list_pods(lab, node.name)]
    assert {
        each["image"] for spec in specs for each in [*spec["containers"], *spec.get("initContainers", [])]
    } == images
    assert all(
        spec["imagePullSecrets"] == [{"name": PULL_NAME}] and TOLERATION in spec["tolerations"] for spec in specs
    )
    check_databases(lab, "high")
    check_metadata(lab, {"team": "shop", "cost-center": "7"}, SETTINGS["kubeblocks_pod_annotations"])
    again = run(lab, SITE)
    assert again.code == 0 and not any(again.changed.values()), again


def check_databases(lab: Lab, priority_class: str) -> None:
    """Check that the Pods of the databases in each data plane have the node selector and this PriorityClass.

    The proxies must also have the configured memory limit, and the volumes the StorageClass ``database``.
    """
    for context in MEMBERS:
        pods = [
            each for each in list_lasting_pods(lab, context) if each["metadata"]["namespace"] in ("etcd", NAMESPACE)
        ]
        specs = [each["spec"] for each in pods]
        assert [(each["nodeSelector"], each["priorityClassName"]) for each in specs] == PODS * [
            ({"pool": "database"}, priority_class)
        ]
        (limits,) = {
            each["containers"][0]["resources"]["limits"]["memory"]
            for each in specs
            if each["containers"][0]["name"] == "haproxy"
        }
        assert limits == "1Gi"
        assert kubectl(lab, context, "get", "pv", "-o", "jsonpath={..storageClassName}").split()[:2] == 2 * ["database"]


def check_metadata(lab: Lab, labels: dict[str, str], annotations: dict[str, str]) -> None:
    """Check that all Pods of the databases have these labels and annotations, and the CronJob's Pods these labels.

    Only the keys that occur in ``SETTINGS`` are compared.
    """
    pods = [each for context in MEMBERS for each in list_lasting_pods(lab, context)]
    found = [each["metadata"] for each in pods if each["metadata"]["namespace"] in ("etcd", NAMESPACE)]
    assert len(found) == PODS * len(MEMBERS)

    def select(metadata: dict[str, Any], kind: str) -> dict[str, str]:
        return {
            key: value for key, value in metadata.get(kind, {}).items() if key in SETTINGS[f"kubeblocks_pod_{kind}"]
        }

    for metadata in found:
        assert (select(metadata, "labels"), select(metadata, "annotations")) == (labels, annotations), metadata["name"]
    job = json.loads(kubectl(lab, "control", "-n", "kb-system", "get", "cronjobs", "-o", "json"))["items"][0]
    assert select(job["spec"]["jobTemplate"]["spec"]["template"]["metadata"], "labels") == labels


@pytest.mark.usefixtures("images")
def test_playbooks_with_temporary_pods(lab: Lab) -> None:
    assert "control: not tested from there" not in succeed(lab, "endpoints")
    assert retry_while_uncertain(lambda: run_with_short_window(lab, "drill", failover_names=["k8s-2"])).code == 0
    succeed(lab, "backup", **DB, backup_restore_test=True)
    succeed(lab, "restore", "--check", **DB)
    succeed(lab, "switchover", **DB, switchover_avoid=[await_leader(lab)])
    replica = min(MEMBERS.keys() - {await_leader(lab)})
    succeed(lab, "repair", **DB, repair_new_volumes=[MEMBERS[replica]])
    check_rows(lab)


@pytest.mark.usefixtures("images")
def test_cluster_is_lost(lab: Lab) -> None:
    """Check that ``failover`` and ``failback`` work in restricted clusters.

    While the cluster is marked, ``site`` must refuse other settings for which members would have to restart.
    """
    with inject_faults(lab, Fault("k8s-3", "partition")):
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0, marked
        refused = run(lab, SITE, "--tags", "etcd", kubeblocks_priority_class="higher")
        assert refused.code and "etcd-etcd-2 is in a marked cluster" in refused.joined_output, refused
    await_writes(lab, MEMBERS)
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback"))


@pytest.mark.usefixtures("images")
def test_another_priority_class(lab: Lab) -> None:
    set_variables(lab, kubeblocks_priority_class="higher")
    succeed(lab, "site")
    check_databases(lab, "higher")
    await_writes(lab, MEMBERS)
    check_rows(lab)


@pytest.mark.usefixtures("images")
def test_labels_and_annotations_are_removed(lab: Lab) -> None:
    """Check that labels and annotations that have left the inventory are removed from the Pods.

    A label that no Pod can have is refused while all members still have their Pods.
    """
    refused = run(lab, SITE, kubeblocks_pod_labels={"team": "shop & bank"})
    assert refused.code and "[pods.metadata]" in refused.joined_output, refused
    set_variables(lab, kubeblocks_pod_labels={"team": "bank"}, kubeblocks_pod_annotations={})
    succeed(lab, "site")
    check_metadata(lab, {"team": "bank"}, {})
    await_writes(lab, MEMBERS)
    check_rows(lab)


@pytest.mark.usefixtures("images")
def test_new_control_plane(lab: Lab) -> None:
    def prepare() -> None:
        restrict(lab, "control")
        create_pull_secret(lab, "control", "kb-system")

    before = {each["metadata"]["uid"] for context in MEMBERS for each in list_lasting_pods(lab, context)}
    replace_control_plane(lab, prepare=prepare)
    assert before == {each["metadata"]["uid"] for context in MEMBERS for each in list_lasting_pods(lab, context)}
    definitions = kubectl(lab, "control", "get", "componentdefinitions", "-o", "jsonpath={..priorityClassName}")
    assert definitions.split() == 2 * [read_variables(lab)["kubeblocks_priority_class"]]
    check_rows(lab)


@pytest.mark.usefixtures("images")
def test_uninstall_deletes_the_copies_of_storage_classes(lab: Lab) -> None:
    stop_writers(lab)
    succeed(lab, "uninstall", uninstall_databases="etcd/etcd,postgresql/db", **PATIENT)
    for context in MEMBERS:
        assert kubectl(lab, context, "get", "storageclasses,pv", "-o", "jsonpath={..metadata.name}") == f"of-{context}"
