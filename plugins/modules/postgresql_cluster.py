#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Create, change or restore a PostgreSQL over three data planes."""

from __future__ import annotations

DOCUMENTATION = r"""
module: postgresql_cluster
short_description: Create or change a PostgreSQL over three data planes
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates three members with Patroni, of which two have each commit, and a proxy in each data plane. Waits until they work.
  - Before any member gets an image or parameters, an empty PostgreSQL is started with them in a temporary Pod.
  - Changes an existing one. Members that need it get new Pods one after the other, the primary last, and then the
    proxies. An interrupted run is continued.
  - Larger volumes grow in place. If their StorageClass cannot do that, they are replaced after the risk that the message names
    is accepted. So must be fewer days of backups, another store, and the drop of a database with tables.
  - Refuses another O(version), O(placement) or O(storage_class), and smaller volumes.
  - Makes O(users), O(databases) and O(slots) last. A restore leaves them as they were in the backup.
  - With O(backup), it does not create an empty database while the bucket has backups of that name.
extends_documentation_fragment:
  - kubeblocks.multicluster._auth
  - kubeblocks.multicluster._contexts
  - kubeblocks.multicluster._cluster
  - kubeblocks.multicluster._database.credentials
  - kubeblocks.multicluster._lease
  - kubeblocks.multicluster._pods
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
options:
  etcd: {description: 'The etcd for Patroni, as namespace/name. An existing PostgreSQL keeps its own.', type: str, required: true}
  placement: {description: Three data planes. By default the first three of the etcd., type: list, elements: str, default: []}
  primary:
    description: The data plane to which the primary is moved, unless its member cannot take over, its node is cordoned, or
      M(kubeblocks.multicluster.database_leader) has moved the primary away.
    type: str
    default: ""
  version: {description: Major version of PostgreSQL., type: int, default: 18}
  image: {description: 'Image with PostgreSQL, Patroni and PgBouncer, laid out like Spilo.', type: str, required: true}
  proxy_image: {description: Image with HAProxy and a shell., type: str, required: true}
  storage: {description: Size of the volume of each member., type: str, default: 10Gi}
  storage_class: {description: Its StorageClass. Empty for the default of each cluster., type: str, default: ""}
  resources: {description: Resources of each member., type: dict, default: {}}
  proxy_resources: {description: Resources of HAProxy and of PgBouncer., type: dict, default: {}}
  pool_size: {description: How many connections each PgBouncer keeps for one user. V(0) chooses what fits the server., type: int, default: 0}
  parameters: {description: Parameters of PostgreSQL., type: dict, default: {}}
  users:
    description: Its users. An entry for one of this collection's own accounts can only have a password.
    type: list
    elements: dict
    default: []
    suboptions:
      name: {description: Name of the role., type: str, required: true}
      password: {description: By default one is generated., type: str}
      role_attr_flags: {description: 'Such as V(CREATEDB,NOINHERIT). Those that are not named stay as they are.', type: str, default: ""}
      conn_limit: {description: How many connections it may have., type: int}
      databases: {description: 'To which it may connect, besides its own.', type: list, elements: str, default: []}
      secret_namespaces: {description: These get a Secret with its login in each data plane., type: list, elements: str, default: []}
      secret_database:
        description: The database in these Secrets. By default they keep the one that they have, and new ones get its first.
        type: str
        default: ""
      state: {description: Only V(absent) drops it., type: str, default: present, choices: [present, absent]}
  databases:
    description: Its databases.
    type: list
    elements: dict
    default: []
    suboptions:
      name: {description: Name of the database., type: str, required: true}
      owner: {description: Without one the database must belong to a superuser. A new one then belongs to C(postgres)., type: str, default: ""}
      encoding: {description: By default UTF8. It cannot be changed., type: str, default: ""}
      lc_collate: {description: By default C.UTF-8. It cannot be changed., type: str, default: ""}
      lc_ctype: {description: By default C.UTF-8. It cannot be changed., type: str, default: ""}
      icu_locale: {description: 'Such as V(de-DE), from PostgreSQL 15 on. It cannot be changed.', type: str, default: ""}
      template: {description: From which a new one is copied., type: str, default: ""}
      conn_limit: {description: How many connections it may have., type: int}
      extensions: {description: 'Each is a name, or a dictionary with C(name) and C(state).', type: list, elements: raw, default: []}
      state: {description: 'Only V(absent) drops it. If it has tables, that must be accepted.', type: str, default: present, choices: [present, absent]}
  slots:
    description: Replication slots that all members keep.
    type: list
    elements: dict
    default: []
    suboptions:
      name: {description: Name of the slot., type: str, required: true}
      database: {description: Of a logical slot. Without one it is physical., type: str, default: ""}
      plugin: {description: Of a logical slot., type: str, default: pgoutput}
      state: {description: Only V(absent) drops it., type: str, default: present, choices: [present, absent]}
  new_passwords:
    description: Users and accounts that get a new generated password in this run.
    type: list
    elements: str
    default: []
  failover_seconds: {description: 'For how long both replicas must hear nothing of the primary before they replace it. 2 to 15.', type: int, default: 3}
  drain_seconds: {description: 'For how long a member that is evicted waits until the others can do without it. 0 to 3600.', type: int, default: 600}
  termination_policy:
    description: What happens when the Cluster is deleted.
    type: str
    default: Delete
    choices: [DoNotTerminate, Delete, WipeOut]
  client_exposure:
    description: How clients outside of the clusters connect. By default as O(contexts) says for each data plane.
    type: str
    choices: [none, node_port, load_balancer, mesh]
  tls_names:
    description: More host names and addresses for its certificate, such as a name for its load balancers.
    type: list
    elements: str
    default: []
  load_balancer_class: {description: Class of their load balancers., type: str, default: ""}
  backup:
    description: The members archive their WAL, and take a base backup each day.
    type: dict
    suboptions:
      s3:
        description: The store. Without it, or without both O(backup.s3.secret) and O(backup.key_file), there are no backups.
        type: dict
        suboptions:
          bucket: {description: It must exist., type: str, required: true}
          prefix: {description: Beginning of the names of all objects., type: str, default: ""}
          secret:
            description: A Secret in the control plane with C(AWS_ACCESS_KEY_ID) and C(AWS_SECRET_ACCESS_KEY), as name
              or as namespace/name.
            type: str
          endpoint_url: {description: 'Address of the store as Pods reach it, unless it is that of AWS.', type: str}
          region: {description: Region of the bucket., type: str}
          profile: {description: Only for etcd., type: str}
          ca_cert: {description: PEM file with the CA of the store., type: path}
          addressing_style: {description: Where the name of the bucket is in an address., type: str, choices: [path, virtual]}
      key_file: {description: 'It has the key with which all is encrypted, at least 20 characters.', type: path}
      keep_days: {description: For how many days each second can be restored. V(0) keeps all., type: float, default: 0}
      hour: {description: 'Of the daily base backup, in UTC.', type: int, default: 3}
      image: {description: Image with rclone., type: str, required: true}
  restore:
    description:
      - Create it from the backups of a database in the same namespace. One that exists is never overwritten.
      - Check mode lists the times that can be reached, for which it starts a temporary Pod. Without
        O(restore.backup) and O(restore.target_time), that is all it does.
    type: dict
    suboptions:
      origin: {description: Name of that database. It need not exist., type: str, required: true}
      backup: {description: 'An archive that check mode lists. V(latest) is that of the origin, or the only one if that is gone.', type: str, default: ""}
      target_time: {description: With a zone. Empty for the end., type: str, default: ""}
      timeout: {description: 'Seconds to restore the data, and to copy it to the replicas.', type: int, default: 3600}
  preflight:
    description:
      - Write nothing, and fail if it could not be created. That needs no operator. One that exists is not checked.
      - Most of these are the settings of its etcd, which need not exist yet.
    type: dict
    suboptions:
      in_cluster: {description: Whether temporary Pods try its image and its store., type: bool, default: true}
      placement: {description: Its contexts. By default all data planes., type: list, elements: str, default: []}
      replicas: {description: Number of its members., type: int, default: 3}
      version: {description: 'Its version, if that is known.', type: str, default: ""}
      tls: {description: Whether it has TLS., type: bool, default: true}
      peer_exposure: {description: How its members reach each other., type: str, default: mesh, choices: [mesh, load_balancer]}
      peer_scope: {description: Whether their addresses are internal or public., type: str, default: internal, choices: [internal, internet]}
  wait_timeout: {description: Seconds for each step., type: int, default: 300}
"""

EXAMPLES = r"""
- name: Create a PostgreSQL
  kubeblocks.multicluster.postgresql_cluster:
    namespace: postgresql
    name: db
    etcd: etcd/etcd
    image: ghcr.io/zalando/spilo-18:4.1-p2
    proxy_image: docker.io/library/haproxy:3.2.21-alpine
"""

RETURN = r"""
objects:
  description: The objects that were written, with C(kind), C(namespace) and C(name).
  returned: success
  type: list
  elements: dict
summary:
  description: From which archive it was restored, up to when, and with which databases.
  returned: after a restore
  type: str
exists:
  description: Whether the database exists.
  returned: if it only lists times
  type: bool
restarted:
  description: The members that were restarted, in that order.
  returned: if it exists, or was created
  type: list
  elements: str
"""

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.bucket import BUCKET_OPTION
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import CONTEXTS_OPTION, Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import open_store
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.members import (
    read_members_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import lines
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import (
    CLIENT_EXPOSURES,
    INTERNAL,
    MESH,
    PEER_EXPOSURES,
    SCOPES,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import (
    CLUSTER_OPTIONS,
    cluster_path,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import (
    CREDENTIALS_SECRET_OPTION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import connect_unmarked
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    parse_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.members import list_voters
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import POD_OPTIONS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumState,
    calculate_quorum,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.store import OpenStore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import AUTH_OPTIONS, Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.change import change, complete, serve
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.cluster import (
    check_request,
    create,
    make_setup,
    plan_new_cluster,
    refuse,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.from_backup import (
    check_restore,
    continue_restore,
    finish_restore,
    show_times,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.preflight import check_new_database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.roles import PRESENT, STATES
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import remember_secrets
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import (
    LEASE_OPTIONS,
    hold_lock,
    make_lock,
)

_ENTRY = {"name": {"type": "str", "required": True}, "state": {"type": "str", "default": PRESENT, "choices": [*STATES]}}
_NAMES = {"type": "list", "elements": "str", "default": []}
_TEXT = {"type": "str", "default": ""}
_USER = {
    **_ENTRY,
    "password": {"type": "str", "no_log": True},
    "role_attr_flags": _TEXT,
    "conn_limit": {"type": "int"},
    "databases": _NAMES,
    "secret_namespaces": {**_NAMES, "no_log": False},
    "secret_database": {**_TEXT, "no_log": False},
}
_DATABASE = {
    **_ENTRY,
    **dict.fromkeys(("owner", "encoding", "lc_collate", "lc_ctype", "icu_locale", "template"), _TEXT),
    "conn_limit": {"type": "int"},
    "extensions": {"type": "list", "elements": "raw", "default": []},
}
_SLOT = {**_ENTRY, "database": _TEXT, "plugin": {"type": "str", "default": "pgoutput"}}
ARGUMENT_SPEC: dict[str, Any] = {
    **POD_OPTIONS,
    **AUTH_OPTIONS,
    **CLUSTER_OPTIONS,
    **LEASE_OPTIONS,
    "contexts": CONTEXTS_OPTION,
    "credentials_secret": CREDENTIALS_SECRET_OPTION,
    "etcd": {"type": "str", "required": True},
    "placement": {"type": "list", "elements": "str", "default": []},
    "primary": {"type": "str", "default": ""},
    "version": {"type": "int", "default": 18},
    "image": {"type": "str", "required": True},
    "proxy_image": {"type": "str", "required": True},
    "storage": {"type": "str", "default": "10Gi"},
    "storage_class": {"type": "str", "default": ""},
    "resources": {"type": "dict", "default": {}},
    "proxy_resources": {"type": "dict", "default": {}},
    "pool_size": {"type": "int", "default": 0},
    "parameters": {"type": "dict", "default": {}},
    "users": {"type": "list", "elements": "dict", "default": [], "options": _USER},
    "databases": {"type": "list", "elements": "dict", "default": [], "options": _DATABASE},
    "slots": {"type": "list", "elements": "dict", "default": [], "options": _SLOT},
    "new_passwords": {**_NAMES, "no_log": False},
    "failover_seconds": {"type": "int", "default": 3},
    "drain_seconds": {"type": "int", "default": 600},
    "termination_policy": {"type": "str", "default": "Delete", "choices": ["DoNotTerminate", "Delete", "WipeOut"]},
    "client_exposure": {"type": "str", "choices": list(CLIENT_EXPOSURES)},
    "tls_names": {"type": "list", "elements": "str", "default": []},
    "load_balancer_class": {"type": "str", "default": ""},
    "backup": {
        "type": "dict",
        "options": {
            "s3": BUCKET_OPTION,
            "key_file": {"type": "path", "no_log": False},
            "keep_days": {"type": "float", "default": 0},
            "hour": {"type": "int", "default": 3},
            "image": {"type": "str", "required": True},
        },
    },
    "restore": {
        "type": "dict",
        "options": {
            "origin": {"type": "str", "required": True},
            "backup": {"type": "str", "default": ""},
            "target_time": {"type": "str", "default": ""},
            "timeout": {"type": "int", "default": 3600},
        },
    },
    "preflight": {
        "type": "dict",
        "options": {
            "placement": {"type": "list", "elements": "str", "default": []},
            "in_cluster": {"type": "bool", "default": True},
            "replicas": {"type": "int", "default": 3},
            "version": {"type": "str", "default": ""},
            "tls": {"type": "bool", "default": True},
            "peer_exposure": {"type": "str", "default": MESH, "choices": list(PEER_EXPOSURES)},
            "peer_scope": {"type": "str", "default": INTERNAL, "choices": list(SCOPES)},
        },
    },
    "wait_timeout": {"type": "int", "default": 300},
}


def run(module: Module) -> dict[str, Any]:
    """Create or restore the PostgreSQL that the options describe, or change it if its Cluster exists.

    With the option ``preflight``, this only checks that the database could be created. In check mode, a ``restore``
    that names neither a backup nor a time only displays the times that can be reached. RETURN describes the result.
    Raises ModuleError if the request is refused, or if the database does not work in time.
    """
    params, control = module.params, module.client()
    remember_secrets(user["password"] for user in params["users"] if user["password"])
    control.line.require(f"{params['namespace']}/{params['name']}", lines.POSTGRESQL)
    observed = control.get(cluster_path(params["namespace"], params["name"]))
    restore, stores = params["restore"], partial(open_store, module, control)
    if params["preflight"]:
        if not observed:
            check_new_database(module, control.get(cluster_path(*params["etcd"].split("/"))))
        return {"changed": False}
    if restore and module.check_mode and not (restore["backup"] or restore["target_time"]):
        show_times(module)
        return {"changed": False, "exists": bool(observed)}
    check_restore(module, observed)
    with ExitStack() as stack:
        lock = make_lock(module, stack)
        if observed:
            return (continue_restore if restore else change)(module, observed, lock, stores)
        return _create(module, lock, stores)


def _create(module: Module, lock: Callable[[], object], stores: OpenStore) -> dict[str, Any]:
    """Create a PostgreSQL that has no Cluster yet, empty or from a backup, and wait until it serves clients.

    Returns the result of the module. ``lock`` takes the Lease for the rest of the task, and ``stores`` opens the
    coordinator.
    """
    params, control = module.params, module.client()
    path, restore = cluster_path(params["namespace"], params["name"]), params["restore"]
    etcd, state = _read_etcd(module, control)
    if module.check_mode and etcd is None and not restore:  # a real run would have created the etcd by now
        refuse(module, check_request(module, make_setup(params, None, ())), "create")
        return {"changed": True, "objects": []}
    rendering, settings = plan_new_cluster(module, etcd, state)
    if module.check_mode:
        return create(module, rendering, settings, stores)
    with hold_lock(module, control, params["operator_namespace"], []):
        if control.get(path):  # another run's Cluster would have another scope and other passwords
            raise ModuleError(f"{params['namespace']}/{params['name']}: another run has just created it. Run again.")
        created = create(module, rendering, settings, stores)
    if restore:
        return join_results(created, finish_restore(module, rendering.cluster, lock, stores))
    roll = SetupRoll(module, connect_unmarked(module), rendering.cluster, lock)
    return join_results(complete(roll, is_new=True), serve(roll, stores), created)


def _read_etcd(module: Module, control: Client) -> tuple[dict[str, Any] | None, QuorumState | None]:
    """Return the Cluster and the quorum of the PostgreSQL's coordinator, or twice None if it does not exist.

    Raises ModuleError if a data plane or a member does not respond, so that the quorum is unknown.
    """
    namespace, _slash, name = module.params["etcd"].partition("/")
    cluster = control.get(cluster_path(namespace, name)) if name else None
    if cluster is None:
        return None, None
    etcd = parse_database(cluster, "etcd")
    state = read_members_state(module.params | asdict(etcd))
    if state.unanswered:  # site repeats this task after a timeout
        reasons = "; ".join(each.rstrip(".") for each in state.unanswered)
        raise ModuleError(f"{etcd.key}: cannot tell whether all its members work: {reasons}. Run again.")
    return cluster, calculate_quorum(list_voters(etcd, state.samples), (), Contexts(module.params).failure_domains)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
