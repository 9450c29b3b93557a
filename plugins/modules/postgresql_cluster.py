#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Creates a PostgreSQL over three data planes."""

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
  - Larger volumes grow in place. If their StorageClass cannot do that, they are replaced after V(postgresql.new_volumes=SIZE)
    is accepted.
  - Refuses another O(version), O(placement) or O(storage_class), and smaller volumes.
extends_documentation_fragment:
  - kubeblocks.multicluster._auth
  - kubeblocks.multicluster._contexts
  - kubeblocks.multicluster._cluster
  - kubeblocks.multicluster._database.credentials
  - kubeblocks.multicluster._lease
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
options:
  etcd: {description: 'The etcd for Patroni, as namespace/name. An existing PostgreSQL keeps its own.', type: str, required: true}
  placement: {description: Three data planes. By default the first three of the etcd., type: list, elements: str, default: []}
  version: {description: Major version of PostgreSQL., type: int, default: 18}
  image: {description: 'Image with PostgreSQL, Patroni and PgBouncer, laid out like Spilo.', type: str, required: true}
  proxy_image: {description: Image with HAProxy and a shell., type: str, required: true}
  pull_secrets: {description: imagePullSecrets of the proxies and of temporary Pods., type: list, elements: str, default: []}
  storage: {description: Size of the volume of each member., type: str, default: 10Gi}
  storage_class: {description: Its StorageClass. Empty for the default of each cluster., type: str, default: ""}
  resources: {description: Resources of each member., type: dict, default: {}}
  parameters: {description: Parameters of PostgreSQL., type: dict, default: {}}
  failover_seconds: {description: 'For how long both replicas must hear nothing of the primary before they replace it. 2 to 15.', type: int, default: 3}
  termination_policy:
    description: What happens when the Cluster is deleted.
    type: str
    default: Delete
    choices: [DoNotTerminate, Delete, WipeOut]
  client_exposure:
    description: How clients outside of the clusters connect. By default as O(contexts) says for each data plane.
    type: str
    choices: [none, node_port, load_balancer, mesh]
  load_balancer_class: {description: Class of their load balancers., type: str, default: ""}
  wait_timeout: {description: Seconds for each step., type: int, default: 300}
"""

EXAMPLES = r"""
- name: Create a PostgreSQL
  kubeblocks.multicluster.postgresql_cluster:
    namespace: postgresql
    name: db
    etcd: etcd/etcd
    image: ghcr.io/zalando/spilo-18:4.1-p2
    proxy_image: docker.io/library/haproxy:3.2-alpine
"""

RETURN = r"""
results:
  description: The objects that were written, with C(kind), C(namespace) and C(name).
  returned: success
  type: list
  elements: dict
restarted:
  description: The members that were restarted, in that order.
  returned: if it exists, or was created
  type: list
  elements: str
"""

from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import CONTEXTS_OPTION, Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import open_store
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.members import (
    read_members_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import CLIENT_EXPOSURES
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
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.quorum import (
    QuorumState,
    calculate_quorum,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import AUTH_OPTIONS, Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.change import change, complete
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.cluster import (
    create,
    make_setup,
    plan_new_cluster,
    refuse,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.roll import SetupRoll
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.checks import check_options
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import (
    LEASE_OPTIONS,
    hold_lock,
    make_lock,
)

ARGUMENT_SPEC: dict[str, Any] = {
    **AUTH_OPTIONS,
    **CLUSTER_OPTIONS,
    **LEASE_OPTIONS,
    "contexts": CONTEXTS_OPTION,
    "credentials_secret": CREDENTIALS_SECRET_OPTION,
    "etcd": {"type": "str", "required": True},
    "placement": {"type": "list", "elements": "str", "default": []},
    "version": {"type": "int", "default": 18},
    "image": {"type": "str", "required": True},
    "proxy_image": {"type": "str", "required": True},
    "pull_secrets": {"type": "list", "elements": "str", "default": [], "no_log": False},
    "storage": {"type": "str", "default": "10Gi"},
    "storage_class": {"type": "str", "default": ""},
    "resources": {"type": "dict", "default": {}},
    "parameters": {"type": "dict", "default": {}},
    "failover_seconds": {"type": "int", "default": 3},
    "termination_policy": {"type": "str", "default": "Delete", "choices": ["DoNotTerminate", "Delete", "WipeOut"]},
    "client_exposure": {"type": "str", "choices": list(CLIENT_EXPOSURES)},
    "load_balancer_class": {"type": "str", "default": ""},
    "wait_timeout": {"type": "int", "default": 300},
}


def run(module: Module) -> dict[str, Any]:
    """Raises ModuleError if it is refused, or does not work in time."""
    params, control = module.params, module.client()
    path, stores = cluster_path(params["namespace"], params["name"]), partial(open_store, module, control)
    with ExitStack() as stack:
        lock = make_lock(module, stack)
        if observed := control.get(path):
            return change(module, observed, lock, stores)
        etcd, state = _read_etcd(module, control)
        if module.check_mode and etcd is None:  # the same run would create it
            refuse(module, check_options(params["name"], make_setup(params, None, ())), "create")
            return {"changed": True, "results": []}
        rendering = plan_new_cluster(module, etcd, state)
        if module.check_mode:
            return create(module, rendering, stores)
        with hold_lock(module, control, params["operator_namespace"], []):
            if control.get(path):  # with another scope and other passwords
                raise ModuleError(
                    f"{params['namespace']}/{params['name']}: another run has just created it. Run again."
                )
            created = create(module, rendering, stores)
        return join_results(
            complete(SetupRoll(module, connect_unmarked(module), rendering.cluster, lock), is_new=True), created
        )


def _read_etcd(module: Module, control: Client) -> tuple[dict[str, Any] | None, QuorumState | None]:
    """Its Cluster and its quorum. None if it does not exist."""
    namespace, _slash, name = module.params["etcd"].partition("/")
    cluster = control.get(cluster_path(namespace, name)) if name else None
    if cluster is None:
        return None, None
    etcd = parse_database(cluster, "etcd")
    members = list_voters(etcd, read_members_state(module.params | asdict(etcd)).samples)
    return cluster, calculate_quorum(members, (), Contexts(module.params).failure_domains)


def main() -> None:
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
