#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Create or change an etcd whose members run in several data planes."""

from __future__ import annotations

DOCUMENTATION = r"""
module: etcd_cluster
short_description: Create an etcd across several clusters
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates or updates the KubeBlocks Cluster of an etcd whose members run in the contexts of O(placement), in that
    order.
  - Waits until the definition is Available, because otherwise the operator ignores the new Cluster permanently.
  - A new etcd gets its own configuration with a unique cluster token, in a ConfigMap. The ConfigMap is kept when the
    Cluster is deleted, because backups refer to it.
  - Refuses to change the placement or the number of members of an existing etcd, because that does not move, add or
    remove etcd members correctly across clusters.
  - Refuses to create an etcd while one of O(contexts) has a volume or a copy of an earlier Cluster with this name, until
    V(cluster.name_taken=ID) is accepted. The message has the ID.
  - With O(tls), makes a CA in the Secret C(NAME-ca) unless that exists, and the certificates. Renews them after a year,
    without a restart. If that Secret has another CA, changes to it when V(tls.new_ca=ID) is accepted.
  - Without O(contexts), only these objects are written. The other steps need the data planes.
  - For another O(version), creates the Pods again one after the other, the leader last. Refuses versions that the data
    does not allow. An interrupted update is continued.
  - Waits until the members form one etcd, and fails if they do not.
  - Chooses heartbeat interval and election timeout by the round trips between the members, and sets quota and retention.
    If something changes, the members restart one after the other.
  - Before each restart all members must be healthy. None restarts while a context with members is marked as unavailable.
  - Closes all ports of the members but those of etcd with a NetworkPolicy, and checks that from a temporary Pod. Fails if
    KubeBlocks' agent may be open, until the id in the message is accepted.
  - Saves a copy of the Cluster in each data plane with members, for M(kubeblocks.multicluster.cluster_takeover).
extends_documentation_fragment:
  - kubeblocks.multicluster._auth
  - kubeblocks.multicluster._contexts
  - kubeblocks.multicluster._database.credentials
  - kubeblocks.multicluster._lease
  - kubeblocks.multicluster._pods
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.writes
options:
  namespace:
    description: Namespace of the Cluster. It must exist in every context.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  placement:
    description:
      - Contexts of the members. Member N runs in entry N modulo the length of the list.
      - By default an existing Cluster keeps its placement, and a new one uses all data planes of O(contexts).
    type: list
    elements: str
    default: []
  contexts:
    required: false
    default: []
  replicas:
    description: Number of members.
    type: int
    default: 3
  version:
    description: Version of etcd. Empty for the default of the definition.
    type: str
    default: ""
  definition:
    description: Name of the ComponentDefinition, or a prefix of it.
    type: str
    default: etcd-3
  storage:
    description: Size of a member's volume. A new etcd needs 1.5Gi or more.
    type: str
    default: 2Gi
  storage_class:
    description: StorageClass of the volumes. Empty for the default of each cluster.
    type: str
    default: ""
  resources:
    description: Requests and limits of a member, as in a Pod.
    type: dict
    default: {}
  termination_policy:
    description: What the operator does to the volumes when the Cluster is deleted.
    type: str
    default: Delete
    choices: [DoNotTerminate, Delete, WipeOut]
  tls:
    description: Whether members and clients must use TLS, and show certificates. It cannot be changed for an existing Cluster.
    type: bool
    default: true
  tls_names:
    description: More host names and addresses for the certificate of the members.
    type: list
    elements: str
    default: []
  peer_exposure:
    description:
      - How the members reach each other across clusters.
      - V(mesh) uses global Services of a mesh, V(load_balancer) a load balancer for each member. It cannot be changed
        for an existing Cluster.
    type: str
    default: mesh
    choices: [mesh, load_balancer]
  peer_clouds:
    description:
      - Clouds whose annotations the load balancers get. Use several for clusters in different clouds; each cloud
        ignores the others' annotations.
      - Leave it empty if the load balancers need no annotations, as with MetalLB.
    type: list
    elements: str
    default: []
    choices: [ack, vke, aws, gke, aks]
  peer_scope:
    description: Whether the load balancers get internal or public addresses.
    type: str
    default: internal
    choices: [internal, internet]
  peer_annotations:
    description:
      - Additional annotations of the members' peer Services.
      - By default peers in a mesh get C(service.cilium.io/global).
    type: dict
  accept:
    description: Ids of findings to accept, such as V(exposure.plain_internet).
    type: list
    elements: str
    default: []
  heartbeat_interval:
    description: In milliseconds. V(0) chooses it by the distance.
    type: int
    default: 0
  election_timeout:
    description: In milliseconds, at least five times O(heartbeat_interval). V(0) uses ten times as much.
    type: int
    default: 0
  quota:
    description:
      - Size of the database, such as V(4Gi), at which etcd refuses writes. V(0) is etcd's default of 2 GiB.
      - Empty to keep the present one.
    type: str
    default: ""
  retention:
    description:
      - How long old versions of keys are kept, in hours or as V(30m). Empty to keep the present one.
    type: str
    default: ""
  wait_timeout:
    description: Seconds for each step, such as until a member works again.
    type: int
    default: 300
  probe_image:
    description: Image of the temporary Pod that checks the ports. It needs Bash 5.
    type: str
    default: docker.io/apecloud/bash-busybox:1.37.0-musl-curl
  operator_release:
    description: Name of the operator's Helm release.
    type: str
    default: kubeblocks
"""

EXAMPLES = r"""
- name: Create etcd across three clusters
  kubeblocks.multicluster.etcd_cluster:
    context: control
    namespace: etcd
    name: etcd
    placement: [k8s-1, k8s-2, k8s-3]
"""

RETURN = r"""
objects:
  description: The objects that were written.
  returned: success
  type: list
  elements: dict
  contains:
    api_version: {description: API version., type: str, returned: always}
    kind: {description: Kind., type: str, returned: always}
    namespace: {description: 'Namespace, empty for cluster-wide objects.', type: str, returned: always}
    name: {description: Name., type: str, returned: always}
    method: {description: 'What was done (V(create) or V(apply)).', type: str, returned: always}
    changed: {description: Whether it was written., type: bool, returned: always}
cluster:
  description: Namespace and name of the Cluster.
  returned: success
  type: dict
version:
  description: The version of the Cluster, or what it would be in check mode. Empty if it does not exist.
  returned: with O(contexts)
  type: str
updated:
  description: The members whose Pods were created again. Empty in check mode.
  returned: with O(contexts)
  type: list
  elements: str
settings:
  description: The settings that the members have, or would have in check mode. Empty if this module cannot change them.
  returned: with O(contexts)
  type: dict
round_trip:
  description: The longest typical round trip between two members in milliseconds. 0 if it is unknown.
  returned: with O(contexts)
  type: float
restarted:
  description: The members that were restarted, or would be in check mode.
  returned: with O(contexts)
  type: list
  elements: str
copies:
  description: Contexts where the copy was missing or outdated.
  returned: with O(contexts)
  type: list
  elements: str
"""

from functools import partial
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._coordinators import require_usable_version
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import (
    list_tls_copies,
    read_named_databases,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.addresses import update_peer_urls
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.cluster import (
    apply_cluster,
    require_features,
    require_requested_tls,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.configured import apply_settings
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.ports import require_closed_ports
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.role_labels import update_role_labels
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import choose_new_role_label
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.tls import (
    create_certificates,
    update_certificates,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.update import update_version
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.members import (
    MembersState,
    check_members,
    read_members_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import (
    CLOUDS,
    INTERNAL,
    MESH,
    PEER_EXPOSURES,
    SCOPES,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import (
    save_copies,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import (
    CREDENTIALS_SECRET_OPTION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import connect_unmarked
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import POD_OPTIONS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import AUTH_OPTIONS, Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import LEASE_OPTIONS

_SETTINGS: dict[str, Any] = {
    "heartbeat_interval": {"type": "int", "default": 0},
    "election_timeout": {"type": "int", "default": 0},
    "quota": {"type": "str", "default": ""},
    "retention": {"type": "str", "default": ""},
}
_WAIT = {"component": "etcd", "wait": True, "wait_phase": True, "wait_sleep": 2.0}
ARGUMENT_SPEC: dict[str, Any] = {
    **POD_OPTIONS,
    **AUTH_OPTIONS,
    **LEASE_OPTIONS,
    **_SETTINGS,
    "namespace": {"type": "str", "required": True},
    "name": {"type": "str", "required": True},
    "placement": {"type": "list", "elements": "str", "default": []},
    "replicas": {"type": "int", "default": 3},
    "version": {"type": "str", "default": ""},
    "definition": {"type": "str", "default": "etcd-3"},
    "storage": {"type": "str", "default": "2Gi"},
    "storage_class": {"type": "str", "default": ""},
    "resources": {"type": "dict", "default": {}},
    "termination_policy": {"type": "str", "default": "Delete", "choices": ["DoNotTerminate", "Delete", "WipeOut"]},
    "tls": {"type": "bool", "default": True},
    "tls_names": {"type": "list", "elements": "str", "default": []},
    "peer_exposure": {"type": "str", "default": MESH, "choices": list(PEER_EXPOSURES)},
    "peer_clouds": {"type": "list", "elements": "str", "default": [], "choices": list(CLOUDS)},
    "peer_scope": {"type": "str", "default": INTERNAL, "choices": list(SCOPES)},
    "peer_annotations": {"type": "dict"},
    "wait_timeout": {"type": "int", "default": 300},
    "probe_image": {"type": "str", "default": "docker.io/apecloud/bash-busybox:1.37.0-musl-curl"},
    "credentials_secret": CREDENTIALS_SECRET_OPTION,
    "operator_release": {"type": "str", "default": "kubeblocks"},
}


def run(module: Module) -> dict[str, Any]:
    """Create or update the Cluster of an etcd, and wait until its members work.

    The steps are the role labels, the version, the Cluster, the certificates, the member list, the settings, the copies
    of the Cluster in the data planes, and the check of the ports. The version comes before the Cluster, because
    KubeBlocks would restart the members itself if the version were changed there. Without the option ``contexts``, only
    the Cluster and the objects that it needs are written.

    Returns the joined results of the steps, as RETURN describes them. Raises ModuleError if a change is refused, or if
    the etcd does not work in time.
    """
    params = module.params
    key = f"{params['namespace']}/{params['name']}"
    require_features(module)
    require_requested_tls(module)
    sign = partial(create_certificates, module, list_tls_copies)
    if not params["contexts"]:
        if requested := [option for option in _SETTINGS if params[option]]:
            raise ModuleError(f"{key}: cannot set {', '.join(requested)}: the members are unknown. Set contexts.")
        return apply_cluster(module, sign)
    if params["version"]:
        require_usable_version(module.client(), key, params["version"])
    before = read_members_state(params | _WAIT)
    applied = join_results(_correct_role_labels(module, before), update_version(module), apply_cluster(module, sign))
    applied = join_results(update_certificates(module, list_tls_copies), applied)
    applied = _await_members(module, key, applied, before)
    return join_results(applied, apply_settings(module), save_copies(module), require_closed_ports(module))


def _correct_role_labels(module: Module, state: MembersState) -> dict[str, Any]:
    """Correct the role labels that are wrong in this state of the members, and return ``changed``.

    The phase of the Cluster says nothing about them, because an operator that misses labels does not update it either.
    """
    if not any(choose_new_role_label(sample) for sample in state.samples):
        return {"changed": False}
    databases = read_named_databases(module.client(), [f"{module.params['namespace']}/{module.params['name']}"])
    return {"changed": update_role_labels(module, connect_unmarked(module), databases)}


def _await_members(module: Module, key: str, applied: dict[str, Any], before: MembersState) -> dict[str, Any]:
    """Write moved peer addresses into the member list, and wait until all members of the etcd work.

    ``before`` is the state of the members at the start of the run. If nothing was changed, they are not asked again.

    Returns the result ``applied`` with these changes added. Raises ModuleError if the etcd is not healthy after the
    timeout, except in check mode.
    """
    moved = update_peer_urls(module)
    is_changed = applied["changed"] or bool(moved and moved["changed"])
    members = check_members(module, module.params | _WAIT, None if is_changed else before)
    if moved is None:  # etcd had no quorum, and may have got one during that wait
        moved = update_peer_urls(module)
        if moved and moved["changed"]:
            members = check_members(module, module.params | _WAIT)
    applied = join_results(moved or {"changed": False}, applied)
    if not (members["healthy"] or module.check_mode):
        for_addresses = " If most of its load balancers have new addresses, give them the old ones back."
        raise ModuleError(
            f"The etcd {key} does not work after {members['waited']} s: {'; '.join(members['problems'])}. Check the "
            "logs and events of the Pods in these contexts, then run again. The run continues from here. If a member "
            f"has lost its disk, run repair.{'' if moved else for_addresses}",
            changed=applied["changed"],
        )
    return applied


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
