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
  - First deletes what deleted Clusters have left in the data planes, because a new Cluster with the same name would use
    it. Deletes nothing of a Cluster that still has a Pod or a PersistentVolumeClaim in any data plane, and nothing at
    all while a data plane is marked as unavailable.
  - Waits until the definition is Available, because otherwise the operator ignores the new Cluster permanently.
  - A new etcd gets its own configuration with a unique cluster token, in a ConfigMap. The ConfigMap is kept when the
    Cluster is deleted, because backups refer to it.
  - Refuses to change the placement or the number of members of an existing etcd, because that does not move, add or
    remove etcd members correctly across clusters.
  - Refuses to create an etcd while one of O(contexts) has a volume or a copy of an earlier Cluster with this name,
    until V(cluster.name_taken=ID) is accepted. The message has the ID.
  - With O(tls), makes a CA in the Secret C(NAME-ca) unless that exists, and the certificates. Renews them after a year,
    without a restart. If that Secret has another CA, changes to it when V(tls.new_ca=ID) is accepted.
  - Without O(contexts), only these objects are written. The other steps need the data planes.
  - For another O(version), creates the Pods again one after the other, the leader last. Refuses versions that the data
    does not allow. An interrupted update is continued.
  - Waits until the members form one etcd, and fails if they do not.
  - Chooses heartbeat interval and election timeout by the round trips between the members, and sets quota and
    retention. If something changes, the members restart one after the other.
  - Before each restart all members must be healthy. None restarts while a context with members is marked as
    unavailable.
  - Closes all ports of the members but those of etcd with a NetworkPolicy, and checks that from a temporary Pod. Fails
    if KubeBlocks' agent may be open, until the id in the message is accepted.
  - Saves a copy of the Cluster in each data plane with members, for M(kubeblocks.multicluster.cluster_takeover).
extends_documentation_fragment:
  - kubeblocks.multicluster._options.etcd_cluster
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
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
succeeded:
  description: The databases that are as requested now, as namespace/name. The other results are those of the last one.
  returned: with O(entries)
  type: list
  elements: str
unfinished:
  description: The databases that have failed. The task then fails too.
  returned: with O(entries)
  type: list
  elements: str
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
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.deleted_clusters import (
    clean_after_deletions,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.members import (
    MembersState,
    check_members,
    read_members_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import (
    save_copies,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import connect_unmarked
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MembersSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import derive

_SETTINGS = ("heartbeat_interval", "election_timeout", "quota", "retention")


def run(module: Module[EtcdSpec]) -> dict[str, Any]:
    """Create or update the Cluster of an etcd, and wait until its members work.

    In this order, it deletes the remains of deleted Clusters, corrects role labels, updates the version, writes the
    Cluster, renews certificates, corrects the member list, waits for the members, applies settings such as the quota,
    saves copies of the Cluster in the data planes, and checks that other Pods cannot reach KubeBlocks' agent. The
    version comes before the Cluster, because KubeBlocks would otherwise restart the members itself. Without the option
    ``contexts``, only the Cluster and the objects that it needs are written, and nothing is waited for.

    Returns the joined results of these steps, such as ``changed``, ``objects``, ``version`` and ``settings``. Raises
    ModuleError if a change is refused, or if the etcd does not work in time.
    """
    spec = module.spec
    key = spec.key
    cleaned = clean_after_deletions(module) if spec.contexts else {"changed": False}
    require_features(module)
    require_requested_tls(module)
    sign = partial(create_certificates, module, list_tls_copies)
    if not spec.contexts:
        if requested := [option for option in _SETTINGS if getattr(spec, option)]:
            raise ModuleError(f"{key}: cannot set {', '.join(requested)}: the members are unknown. Set contexts.")
        return apply_cluster(module, sign)
    if spec.version:
        require_usable_version(module.client(), key, spec.version)
    before = read_members_state(_make_members_spec(spec))
    applied = join_results(_correct_role_labels(module, before), update_version(module), apply_cluster(module, sign))
    applied = join_results(update_certificates(module, list_tls_copies), applied)
    applied = _await_members(module, key, applied, before)
    settings = apply_settings(module)
    return join_results(cleaned, applied, settings, save_copies(module, module.spec), require_closed_ports(module))


def _correct_role_labels(module: Module[EtcdSpec], state: MembersState) -> dict[str, Any]:
    """Correct the role labels of the etcd's Pods if ``state`` shows a wrong one, and return ``{"changed": bool}``.

    A label is wrong if it differs from the role, ``leader`` or ``follower``, that the member itself reports. Marked
    data planes are skipped, and check mode writes nothing. The phase of the Cluster says nothing about the labels,
    because an operator that misses labels does not update the phase either.
    """
    if not any(choose_new_role_label(sample) for sample in state.samples):
        return {"changed": False}
    databases = read_named_databases(module.client(), [module.spec.key])
    return {"changed": update_role_labels(module, connect_unmarked(module), databases)}


def _await_members(module: Module[EtcdSpec], key: str, applied: dict[str, Any], before: MembersState) -> dict[str, Any]:
    """Write moved peer addresses into the member list, and wait until all members of the etcd work.

    A member whose address has moved is restarted. ``applied`` is the module's result so far, and is returned with these
    changes added. ``before`` is the state of the members at the start of the run, which serves as the first check if
    nothing was changed. Raises ModuleError, which names the etcd by ``key``, if it is not healthy after the timeout,
    except in check mode.
    """
    moved = update_peer_urls(module)
    is_changed = applied["changed"] or bool(moved and moved["changed"])
    members = check_members(module, _make_members_spec(module.spec), None if is_changed else before)
    if moved is None:  # etcd had no quorum, and may have got one during that wait
        moved = update_peer_urls(module)
        if moved and moved["changed"]:
            members = check_members(module, _make_members_spec(module.spec))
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


def _make_members_spec(spec: EtcdSpec) -> MembersSpec:
    """Return the options for ``check_members`` that wait for this etcd's members and for the phase of its Cluster.

    The checks are two seconds apart. All other options that both specs have are copied from ``spec``.
    """
    return derive(MembersSpec, spec, wait=True, wait_phase=True, wait_sleep=2.0)


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(EtcdSpec, run)


if __name__ == "__main__":
    main()
