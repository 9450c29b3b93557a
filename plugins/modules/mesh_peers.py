#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Remove dead clusters from the peer lists of the other clusters, and add them again when they return.

This needs neither the dead cluster nor a chart. The removed entries are saved in a Secret next to the lists.
"""

from __future__ import annotations

DOCUMENTATION = r"""
module: mesh_peers
short_description: Disconnect dead clusters from a Cilium Cluster Mesh, and reconnect returned ones
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Removes clusters that are marked as dead from the lists of peers of all others. Their backends are removed from
    global Services at once, without waiting for C(clustermesh.cacheTTL). The dead clusters are not contacted.
  - Removed entries are kept in the Secret C(kubeblocks-multicluster-peers). They are restored as soon as the same
    cluster responds again, even if it is still marked, because its members must catch up before the mark can be
    removed.
  - Clusters that are not marked, or that were marked for another reason than being dead, stay connected.
  - Clusters whose Cilium is not managed by this collection are not changed. A warning lists them.
  - No chart is needed, and the role cluster_mesh makes the same lists.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.mesh_peers
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Disconnect dead clusters and reconnect returned ones
  kubeblocks.multicluster.mesh_peers:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
  run_once: true
"""

RETURN = r"""
disconnected:
  description: Members of the mesh that are disconnected.
  returned: success
  type: list
  elements: str
returned:
  description: Members that are marked as dead but respond again.
  returned: success
  type: list
  elements: str
outdated:
  description: Members whose Cilium release does not have a returned cluster. Run the role cluster_mesh there to
    reconnect them.
  returned: success
  type: list
  elements: str
objects:
  description: The objects that were written, or would be in check mode.
  returned: success
  type: list
  elements: dict
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.agents import (
    PEER_APPS,
    PEER_SECRETS,
    get_mesh_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.collect import (
    NAMESPACE,
    get_configured_peers,
    is_managed,
    make_mesh_config,
    read_cilium,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.peers import (
    find_disconnected,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules import members as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._engines import dismiss_member
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.engine import prepare_return
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import require_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    Change,
    Removal,
    summarize_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import OWN_LABELS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.former_members import (
    stop_former_members,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshPeersSpec

CONNECTED = "connected"
# This Secret has each entry that was removed from a peer list, under the key "<name of the list>.<key of the entry>".
KEPT_SECRET = "kubeblocks-multicluster-peers"  # noqa: S105 - the name of a Secret
_SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"
_PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
# Cilium's Pods get this annotation, because a changed annotation makes the kubelet update the files of a Pod at once.
_DISCONNECTED_ANNOTATION = "kubeblocks.multicluster/peers-cut"
SecretData = dict[str, str]


@dataclass(frozen=True)
class PeerChanges:
    """Hold what must be written in one cluster to update its peer lists. It is false if there is nothing."""

    kept: tuple[SecretData, SecretData]  # the data of the Secret with the removed entries, before and after
    lists: Mapping[str, tuple[SecretData, SecretData]]  # the peer lists that change, by Secret, before and after
    pods: Mapping[str, str]  # the Pods that have to reload their list, each with its current annotation
    disconnected: str  # their new annotation: the names of the disconnected peers, joined by commas

    def __bool__(self) -> bool:
        return bool(self.lists or self.pods or self.kept[0] != self.kept[1])

    def changes(self) -> list[Change | Removal]:
        """Return a Change for each Secret and Pod to write in this cluster, for the module's result and diff.

        The Secret with the removed entries gives a Removal instead if it becomes empty. The diff shows the names of
        peers, and not their entries.
        """
        changes: list[Change | Removal] = []
        before, after = self.kept
        if before and not after:
            changes.append(Removal(_make_secret(KEPT_SECRET, before)))
        elif before != after:
            changes.append(_make_diff(KEPT_SECRET, before, after))
        changes += [_make_diff(name, *entries) for name, entries in self.lists.items()]
        return changes + [
            Change(_make_pod(name, previous), _make_pod(name, self.disconnected))
            for name, previous in self.pods.items()
        ]


def run(module: Module[MeshPeersSpec]) -> dict[str, Any]:
    """Remove dead clusters from Cilium's peer lists in the other clusters, and restore those that have returned.

    With the state ``connected``, no further cluster is removed. Former members, and members that a restore has given
    up, are then stopped first. Only clusters whose Cilium this collection manages are changed.

    Returns ``changed``, ``objects``, and the inventory names of the clusters that are ``disconnected``, have
    ``returned``, or have an ``outdated`` Helm release. Raises ModuleError with every cluster that failed, after all
    others were updated.
    """
    spec = module.spec
    control_plane = module.client()
    contexts = Contexts(spec, by="name")
    members, _marked = get_mesh_members(contexts, control_plane, spec.operator_namespace)
    names = {name: config.cluster for name, entry in contexts.items() if (config := make_mesh_config(entry)).id}
    assume_dead = spec.assume_dead if module.check_mode else ()
    is_connecting = spec.state == CONNECTED
    aside = list[str]()
    if is_connecting:
        # This comes before the clusters are connected again, or these members would respond to clients with old data.
        clients = Contexts(spec).clients()
        aside += stop_former_members(module, control_plane, clients, dismiss_member)
        aside += prepare_return(module, control_plane, clients)
    disconnected, returned = find_disconnected(control_plane, spec.operator_namespace, contexts, names, assume_dead)
    record = read_record(control_plane, spec.operator_namespace) or {}
    reachable = dict.fromkeys([*(member.context for member in members), *returned])
    managed = [name for name in reachable if name not in disconnected and is_managed(contexts[name])]
    # The state "connected" disconnects no cluster, because a cluster that only responds slowly would count as dead.
    lost = [names[name] for name in disconnected]
    disconnected_names, undecided = ([], lost) if is_connecting else (lost, [])

    def update(name: str) -> tuple[list[Change | Removal], bool]:
        """Update one cluster's peer lists, and return the changes and whether its release lacks a returned peer."""
        client = contexts.client(name)
        steps = _plan_changes(client, disconnected_names, list(names.values()), undecided)
        if steps and not module.check_mode:
            require_cluster_uid(client, record.get(client.context, {}).get("uid", ""), "change its peer list")
            _apply(client, steps)
        return steps.changes(), bool(returned) and _is_outdated(
            client, [names[each] for each in returned if each != name]
        )

    answers, problems = query_all(managed, update, spec.deadline)
    changes = [change for cluster_changes, _outdated in answers.values() for change in cluster_changes]
    outdated = [name for name, (_changes, is_outdated) in answers.items() if is_outdated and name not in returned]
    _add_warnings(
        module,
        outdated,
        returned,
        [name for name in names if disconnected and not is_managed(contexts[name])],
        disconnected,
    )
    result = {**summarize_steps(changes), "disconnected": disconnected, "returned": returned, "outdated": outdated}
    result["changed"] = bool(result["changed"] or aside)
    if problems:
        lines = "\n".join(f"  {name}: {problem}" for name, problem in problems.items())
        raise ModuleError(f"cluster_mesh: cannot update the peer lists of these clusters:\n{lines}", **result)
    return result


def _add_warnings(
    module: Module[MeshPeersSpec],
    outdated: Sequence[str],
    returned: Sequence[str],
    unmanaged: Sequence[str],
    disconnected: Sequence[str],
) -> None:
    """Add up to two warnings to the task: one for the ``outdated`` clusters, and one for the ``unmanaged`` ones.

    The first says that their Helm release of Cilium lacks the ``returned`` peers. The second asks the user to remove
    the ``disconnected`` peers there, because this collection does not manage their Cilium. Each is left out if it has
    no cluster. All four lists have inventory hosts.
    """
    if outdated:
        module.warn(
            f"{', '.join(outdated)}: Cilium's release does not contain {', '.join(returned)}, which returned. Run "
            "the playbook failback or site to update it."
        )
    if unmanaged:
        module.warn(
            f"{', '.join(unmanaged)}: this collection does not manage Cilium here. Remove "
            f"{', '.join(disconnected)} from its list of clusters, or global Services send requests to the dead "
            "clusters until clustermesh.cacheTTL has passed."
        )


def _is_outdated(client: Client, returned: Sequence[str]) -> bool:
    """Return whether Cilium's Helm release lacks one of the ``returned`` peers, and so does not know its addresses.

    ``returned`` has names in the mesh. The result is False if the cluster has no Cilium, or its version is unknown.
    """
    cilium = read_cilium(client)
    if not cilium or not cilium["version"]:
        return False
    return not set(returned) <= {str(entry.get("name")) for entry in get_configured_peers(cilium["values"])}


def _plan_changes(
    client: Client, disconnected: Sequence[str], members: Sequence[str], undecided: Sequence[str]
) -> PeerChanges:
    """Return what must change in one cluster so that its peer lists have all ``members`` but the ``disconnected``.

    Only entries that were removed earlier are added. The ``undecided`` peers stay disconnected if they are, and
    otherwise stay connected. All names are those in the mesh.
    """
    kept_before = _read_entries(client, KEPT_SECRET)
    kept_by_list = {
        name: {key.removeprefix(f"{name}."): value for key, value in kept_before.items() if key.startswith(f"{name}.")}
        for name in PEER_SECRETS
    }
    kept_peers = {peer for entries in kept_by_list.values() for peer in entries}
    disconnected = [*disconnected, *(peer for peer in undecided if peer in kept_peers)]
    kept: SecretData = {}
    lists = {}
    for name, entries in kept_by_list.items():
        current = _read_entries(client, name)
        after, removed = rules.split_peers(current, entries, disconnected, members)
        kept |= {f"{name}.{key}": value for key, value in removed.items()}
        if after != current:
            lists[name] = (current, after)
    disconnected_text = ",".join(sorted(disconnected))
    return PeerChanges((kept_before, kept), lists, _find_outdated_pods(client, disconnected_text), disconnected_text)


def _read_entries(client: Client, name: str) -> SecretData:
    """Return the data of a Secret in Cilium's namespace, still in base64, or an empty dictionary if it is missing."""
    return dict((client.get(f"{_SECRETS}/{name}") or {}).get("data") or {})


def _find_outdated_pods(client: Client, disconnected: str) -> dict[str, str]:
    """Return the Pods of Cilium that must reload their peer list, each by its name with its present annotation.

    The annotation has the names of the peers that were disconnected at the Pod's last reload, joined by commas, and
    counts as "" if it is missing. A Pod is returned if that differs from ``disconnected``, which has the same form.
    """
    pods = [pod for program in PEER_APPS for pod in client.list(_PODS, labels=f"k8s-app={program}")]
    annotations = {
        pod["metadata"]["name"]: (pod["metadata"].get("annotations") or {}).get(_DISCONNECTED_ANNOTATION, "")
        for pod in pods
    }
    return {name: value for name, value in annotations.items() if value != disconnected}


def _apply(client: Client, steps: PeerChanges) -> None:
    """Write the new peer lists to one cluster, and annotate Cilium's Pods so that they reload the lists.

    Removed entries are saved in a Secret first and forgotten last, so that the next run finds them if this run is
    killed. That Secret is deleted when it has no entry left.
    """
    before, after = steps.kept
    if after.items() - before.items():
        client.apply(f"{_SECRETS}/{KEPT_SECRET}", _make_secret(KEPT_SECRET, {**before, **after}))
    for name, (current, desired) in steps.lists.items():
        client.patch(f"{_SECRETS}/{name}", {"data": _make_data_patch(current, desired)})
    for name in steps.pods:
        client.patch(
            f"{_PODS}/{name}", {"metadata": {"annotations": {_DISCONNECTED_ANNOTATION: steps.disconnected or None}}}
        )
    if not after and before:
        client.delete(f"{_SECRETS}/{KEPT_SECRET}")
    elif before.keys() - after.keys():
        client.apply(f"{_SECRETS}/{KEPT_SECRET}", _make_secret(KEPT_SECRET, after))


def _make_data_patch(before: SecretData, after: SecretData) -> dict[str, str | None]:
    """Return a merge patch for the data of a Secret: the new data, with None for each key to delete."""
    return {**dict.fromkeys(before), **after}


def _make_diff(name: str, before: SecretData, after: SecretData) -> Change:
    """Return the Change of the Secret ``name`` in Cilium's namespace, from the data ``before`` to the data ``after``.

    Removed keys are None in the desired Secret. If ``before`` is empty, the Secret counts as created.
    """
    return Change(_make_secret(name, before) if before else None, _make_secret(name, _make_data_patch(before, after)))


def _make_secret(name: str, data: Mapping[str, str | None]) -> dict[str, Any]:
    """Return the body of the Secret ``name`` in Cilium's namespace, with ``data``, which must be in base64 already.

    Only the Secret that saves the entries removed from the peer lists gets the labels of this collection.
    """
    metadata: dict[str, Any] = {"namespace": NAMESPACE, "name": name}
    if name == KEPT_SECRET:
        metadata["labels"] = dict(OWN_LABELS)
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": dict(data)}


def _make_pod(name: str, disconnected: str) -> dict[str, Any]:
    """Return a Pod of Cilium for the diff, with only its name and the annotation of the disconnected peers."""
    metadata = {"namespace": NAMESPACE, "name": name, "annotations": {_DISCONNECTED_ANNOTATION: disconnected}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MeshPeersSpec, run)


if __name__ == "__main__":
    main()
