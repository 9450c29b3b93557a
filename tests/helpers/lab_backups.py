"""Set up and restore the backups of a PostgreSQL in a lab.

The store is on this machine, and outlives the clusters.
"""

import json
from pathlib import Path
from typing import Any

from helpers.etcd_repairs import MESH, run, succeed
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import MEMBERS, NAMESPACE, add_postgresql, await_leader
from helpers.s3_store import CREDENTIALS, S3Store
from helpers.waiting import wait_until
from helpers.written_rows import LIST_KEYS
from lab.build.oci import build_image
from lab.build.postgresql import RCLONE, RCLONE_IMAGE
from lab.cluster import machine
from lab.settings import Lab
from lab.system import run as run_command

DB = {"kubeblocks_database": "db"}
ONLY_POSTGRESQL = ("--tags", "postgresql")


def make_store(lab: Lab, folder: Path) -> S3Store:
    """Return a store in this folder, at the address that this machine has in the lab, without starting it."""
    return S3Store(folder, lab.host_address)


def prepare_lab(lab: Lab, store: S3Store) -> None:
    """Prepare a lab for the backups of a PostgreSQL to this store.

    Each data plane gets the image of rclone, and a packet rule that lets its Pods reach the store. The control plane
    gets the Secret for the store, and the inventory gets a PostgreSQL with backups.
    """
    RCLONE.install(print)
    for node in lab.nodes[1:]:
        machine.import_images(node, build_image(RCLONE_IMAGE, print))
        rule = ["POSTROUTING", "--destination", lab.host_address, "-j", "MASQUERADE"]
        run_command(["ip", "netns", "exec", node.namespace, "iptables", "-t", "nat", "-A", *rule], what="add a rule")
    create_store_secret(lab)
    write_inventory(lab, backup_s3=store.options, postgresql_backup_key_file=str(store.key_file))


def create_store_secret(lab: Lab) -> None:
    """Give the control plane the credentials of the store."""
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3"}, "stringData": CREDENTIALS}
    kubectl(lab, "control", "apply", "-n", "default", "-f", "-", stdin=json.dumps(secret))


def write_inventory(lab: Lab, **variables: Any) -> None:
    """Put a PostgreSQL with these variables into the lab's inventory, with a mesh and no load balancers."""
    add_postgresql(lab, **MESH, load_balancer_addresses=[], postgresql_client_exposure="none", **variables)


def await_base(store: S3Store, count: int = 1) -> None:
    """Wait until the store has at least so many complete base backups, of any database."""
    wait_until(lambda: len(store.list_files("**/done/*")) >= count, "a base backup")


def read_keys(lab: Lab, name: str) -> str:
    """Return the keys in the writers' table of the PostgreSQL with this name, one in each line.

    Waits until all members work, and reads from the primary.
    """
    context = await_leader(lab, {"namespace": NAMESPACE, "name": name})
    pod = MEMBERS[context].replace("db", name)
    return kubectl(lab, context, "exec", "-n", NAMESPACE, pod, "--", "psql", "-XAtc", LIST_KEYS)


def restore_in_new_clusters(lab: Lab) -> str:
    """Restore the latest backup into new clusters as the page about backups says, and return the output.

    First, site must refuse to run and must name the command for restore. The result is the output of restore, on one
    line.
    """
    refused = run(lab, SITE)
    assert refused.code and "run restore -e kubeblocks_database=postgresql/db -e restore_backup=latest" in (
        refused.joined_output
    ), refused
    return succeed(lab, "restore", **DB, restore_backup="latest")
