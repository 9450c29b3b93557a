"""Check that a PostgreSQL survives the loss of its coordinator and of a volume, while clients write to it."""

import json
import re
import time

from helpers.etcd_repairs import run, succeed
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    await_writes,
    check_rows,
    delete_volume,
    move_leader,
)
from helpers.waiting import wait_until
from lab.settings import Lab


def test_etcd_is_deleted_and_created_again(lab: Lab) -> None:
    """Check that the steps in docs/how-to/recover.md replace the coordinator without losing a row.

    One Service outlasts the last PersistentVolumeClaim, and the operator then does not go on with the deletion.
    """
    service = ("-n", "etcd", "service", "etcd-etcd-headless")
    finalizer = [{"op": "add", "path": "/metadata/finalizers/-", "value": "example.com/slow"}]
    kubectl(lab, "k8s-1", "patch", *service, "--type=json", "-p", json.dumps(finalizer))
    kubectl(lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", "etcd", "etcd", "--wait=false")
    # The Pod of the keeper stays until site has run, and must not create a member again.
    of_members = ("-n", "etcd", "pods,pvc", "-l", "app.kubernetes.io/managed-by=kubeblocks", "-o", "name")
    wait_until(lambda: not any(kubectl(lab, context, "get", *of_members) for context in MEMBERS))
    time.sleep(20)  # the operator handles its last event, so that no event is left to make it go on
    kubectl(lab, "k8s-1", "patch", *service, "-p", '{"metadata": {"finalizers": null}}')
    stopped = run(lab, SITE, "--tags", "etcd").output
    accept = re.findall(r"cluster\.name_taken=\w+", stopped)
    assert accept, stopped
    succeed(lab, "site", kubeblocks_accept_once=accept)
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_replica_gets_a_new_volume(lab: Lab) -> None:
    """Check that the steps in docs/how-to/recover.md give a replica a new volume, with which it can be the primary.

    Like a new cluster, the replica's cluster also lacks a ConfigMap that the operator creates only once.
    """
    context = max(MEMBERS.keys() - {await_leader(lab)})
    settings = "configmap/db-postgresql-env"
    kubectl(lab, context, "patch", "-n", NAMESPACE, settings, "-p", '{"metadata": {"finalizers": null}}')
    delete_volume(lab, context, settings)
    succeed(lab, "site", "--tags", "postgresql")
    move_leader(lab, context)
    check_rows(lab)
