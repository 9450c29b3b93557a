"""Compute the hashes of all that goes into the Pods of a PostgreSQL, for a fixed setup.

Members and proxies get new Pods when their hash changes, so a diff of the committed hashes shows that in advance.
"""

import json

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.agreement import make_id
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.proxy import make_proxy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import Setup

_DATABASE = Database("postgresql", "db", "postgresql", ["k8s-1", "k8s-2", "k8s-3"], 3)
_SETUP = Setup(
    scope="db-1",
    etcd="etcd/etcd",
    etcd_hosts=["etcd-etcd-0.etcd.svc:2379"],
    mesh={},
    version=18,
    storage_class="",
    storage="10Gi",
    resources={},
    image="postgresql",
    proxy_image="haproxy",
    pull_secrets=[],
    parameters={},
    failover_seconds=3,
    backup_image="rclone",
)


def format_hashes() -> str:
    """Return the text of the file ``hashes.txt``, with one hash for the members and one for the proxies."""
    definition = render(_DATABASE, _SETUP, "Delete").definition
    deployment = make_proxy(_DATABASE, _SETUP, "k8s-1", "a CA")[-1]
    return (
        "# Made by make generate. If a hash changes, the next run of site replaces these Pods of each PostgreSQL.\n"
        f"members {make_id(json.dumps(definition['spec'], sort_keys=True))}\n"
        f"proxies {make_id(json.dumps(deployment['spec']['template'], sort_keys=True))}\n"
    )
