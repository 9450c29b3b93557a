"""Test updates of an etcd to another version, with the real operator and addon."""

import json
import re
from typing import Any

from helpers.etcd_repairs import MESH, run, succeed
from helpers.failover import is_healthy
from helpers.interrupted_runs import run_until_complete
from helpers.labs import list_databases
from helpers.playbooks import SITE, call_module, kubectl, make_contexts
from helpers.waiting import wait_for, wait_until
from lab.build.programs import ETCD_VERSION, OLDER_ETCD_VERSION
from lab.settings import Lab

NAMES = {"namespace": "older", "name": "older"}
CLUSTER = ("clusters.apps.kubeblocks.io", "older", "-n", "older")
OLDER: dict[str, Any] = {"etcd_namespace": "older", "etcd_name": "older", **MESH}


def read_versions(lab: Lab) -> list[str]:
    """Wait until the etcd ``older/older`` is healthy, and return the version of each member."""
    options = {"contexts": make_contexts(lab), **NAMES}
    found = wait_for(lambda: call_module("database_members_info", options), lambda result: result["healthy"])
    return [member["version"] for member in found["members"]]


def create_older(lab: Lab) -> None:
    """Make sure that the etcd ``older/older`` exists with the older version.

    An etcd of that name that an earlier test has updated is deleted and created again.
    """
    accept = []
    if "older/older" in list_databases(lab):
        if read_versions(lab) == 3 * [OLDER_ETCD_VERSION]:
            return
        kubectl(lab, "control", "delete", *CLUSTER)
        refused = run(lab, SITE, **OLDER, etcd_version=OLDER_ETCD_VERSION)
        accept = re.findall(r"cluster\.name_taken=\w+", refused.output)
        assert refused.code != 0 and accept, f"the data planes have copies of the deleted Cluster: {refused}"
    succeed(lab, "site", **OLDER, etcd_version=OLDER_ETCD_VERSION, kubeblocks_accept_once=accept)


def has_memory(lab: Lab, limit: str) -> bool:
    """Return whether the Pods of all three members of ``older/older`` have this memory limit."""
    members = ("pods", "-n", "older", "-l", "app.kubernetes.io/managed-by=kubeblocks")
    path = (*members, "-o", "jsonpath={.items[*].spec.containers[0].resources.limits.memory}")
    return [kubectl(lab, context, "get", *path) for context in ("k8s-1", "k8s-2", "k8s-3")] == 3 * [limit]


def check_updated(lab: Lab) -> None:
    """Check that all members of ``older/older`` have the new version, and that the update is finished.

    The Cluster must have no temporary settings of the update, and another run of ``site`` must change nothing.
    """
    assert read_versions(lab) == 3 * [ETCD_VERSION]
    cluster = json.loads(kubectl(lab, "control", "get", *CLUSTER, "-o", "json"))
    assert "instanceUpdateStrategy" not in cluster["spec"]["componentSpecs"][0]
    assert not [name for name in cluster["metadata"]["annotations"] if "before-update" in name]
    repeated = run(lab, SITE, **OLDER, etcd_version=ETCD_VERSION)
    assert set(repeated.changed.values()) == {0}, repeated.output


def test_update(lab: Lab) -> None:
    unknown = run(lab, SITE, **OLDER, etcd_version="3.5.99")
    assert f"KubeBlocks has {ETCD_VERSION}, {OLDER_ETCD_VERSION}" in " ".join(unknown.output.split()), unknown.output
    create_older(lab)
    assert read_versions(lab) == 3 * [OLDER_ETCD_VERSION]
    planned = run(lab, SITE, "--check", **OLDER, etcd_version=ETCD_VERSION)
    assert planned.code == 0 and read_versions(lab) == 3 * [OLDER_ETCD_VERSION], planned.output
    updated = run(lab, SITE, **OLDER, etcd_version=ETCD_VERSION)
    assert updated.code == 0, updated.output
    check_updated(lab)
    refused = run(lab, SITE, **OLDER, etcd_version=OLDER_ETCD_VERSION)
    assert "which older versions cannot read" in " ".join(refused.output.split()), refused.output
    assert read_versions(lab) == 3 * [ETCD_VERSION]


def test_version_stays_when_something_else_changes(lab: Lab) -> None:
    """Check that an etcd keeps its version if the inventory names none and its memory changes.

    Without a version in the Cluster, KubeBlocks would choose the newest one at each change.
    """
    create_older(lab)
    resized = run(lab, SITE, **OLDER, etcd_version="", etcd_resources={"limits": {"cpu": "1", "memory": "900Mi"}})
    assert resized.code == 0, resized.output
    wait_until(lambda: has_memory(lab, "900Mi"))
    wait_until(lambda: is_healthy(lab, NAMES))
    assert read_versions(lab) == 3 * [OLDER_ETCD_VERSION]


def test_killed_update(lab: Lab) -> None:
    create_older(lab)
    result, changes = run_until_complete(lab, lab.inventory, "site", **OLDER, etcd_version=ETCD_VERSION)
    assert result.code == 0, result.output
    check_updated(lab)
    assert len([change for change in changes if "delete pod" in change]) == 3, changes
