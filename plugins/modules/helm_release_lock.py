#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Let only one run at a time change Helm releases, and clear what an interrupted run has left."""

from __future__ import annotations

DOCUMENTATION = r"""
module: helm_release_lock
short_description: Lock Helm releases, so that only one run changes them
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Acquires a Lease and records which releases this run will change.
  - Clears a release that is C(pending-*) because such a run was killed. Fails if somebody else left it pending.
  - Also clears a release that is C(failed), because kubernetes.core does not upgrade it if its values are unchanged.
  - Only Helm's records are changed, so that the next upgrade also removes what the unfinished one has added. No other
    object is changed.
  - The Lease of a killed run on this host can be acquired at once. Otherwise it expires.
  - The Lease itself does not count as a change.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.helm_release_lock
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Lock the Helm releases
  kubeblocks.multicluster.helm_release_lock:
    context: control
    releases: [kubeblocks, kb-addon-etcd]
  register: locked
"""

RETURN = r"""
identity:
  description: For tasks of kubernetes.core, as from M(kubeblocks.multicluster.context_identity_info).
  returned: with O(contexts) and O(state=locked)
  type: dict
outdated:
  description: Releases of O(charts) that Helm may have to change. The others have this chart and these values.
  returned: with O(charts) and O(state=held)
  type: list
  elements: str
server_side_apply:
  description: Whether a release is outdated, and helm would use server-side apply for it unless that is turned off.
  returned: with O(charts) and O(state=held)
  type: bool
cleared:
  description: Releases of an interrupted run that were cleared.
  returned: when O(state=locked)
  type: list
  elements: str
releases:
  description: "The releases that exist, by name: C(status), C(revision)."
  returned: success
  type: dict
marked_contexts:
  description: >-
    Contexts that are marked as unavailable. Without those of an interrupted failover that did not change the operator.
  returned: success
  type: list
  elements: str
"""

import datetime
from collections.abc import Mapping
from typing import Any, NoReturn

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import (
    clear_unfinished,
    has_server_side_apply,
    list_outdated,
    list_releases,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.identity import describe_identity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import read_contexts_to_disable
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_run_id
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import (
    acquire_lease,
    find_interrupted_releases,
    list_unfinished,
    make_lost_lease_error,
    read_lease,
    release_lease,
    require_free_lease,
    wait_for_helm,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import ReleaseLockSpec


def run(module: Module[ReleaseLockSpec]) -> dict[str, Any]:
    """Acquire, check or release the Lease that protects the Helm releases, as the option ``state`` says.

    With ``locked``, unfinished releases are cleared, which is the only thing that counts as a change. The result then
    has the ``cleared`` releases, the status and revision of the requested ``releases``, the ``marked_contexts``, and
    with ``contexts`` the ``identity``. With the other states, ``releases`` and ``marked_contexts`` are empty, and
    ``outdated`` lists the releases that may differ from the option ``charts``, if that is set. Raises ModuleError if
    another run has the Lease, or if another Helm has left a release pending.
    """
    client = module.client()
    namespace = module.spec.namespace
    run_id = module.spec.run_id or str(get_run_id())
    if module.spec.state != "locked":
        if not module.check_mode:
            _check_or_release(module, client, namespace, run_id)
        return {"releases": {}, "marked_contexts": [], **_compare_releases(module, client)}
    identity = {"identity": describe_identity(module)} if module.spec.contexts else {}
    cleared = _lock(module, client, namespace, module.spec.releases, run_id)
    records = {record["name"]: record for record in list_releases(client, namespace)}
    requested = [records[name] for name in module.spec.releases if name in records]
    fields = ("status", "revision")
    return {
        **identity,
        "changed": bool(cleared),
        "cleared": [f"{record['name']} revision {record['revision']} ({record['status']})" for record in cleared],
        "releases": {record["name"]: {key: record[key] for key in fields} for record in requested},
        "marked_contexts": read_contexts_to_disable(client, namespace),
        "diff": {
            "before": {record["name"]: record["status"] for record in cleared},
            "after": {record["name"]: "cleared" for record in cleared},
        },
    }


def _compare_releases(module: Module[ReleaseLockSpec], client: Client) -> dict[str, Any]:
    """Return the results ``outdated`` and ``server_side_apply`` for the option ``charts``, or none without charts."""
    spec = module.spec
    if not spec.charts:
        return {}
    outdated = list_outdated(client, spec.namespace, spec.charts)
    return {"outdated": outdated, "server_side_apply": bool(outdated) and has_server_side_apply(spec.helm_binary)}


def _check_or_release(module: Module[ReleaseLockSpec], client: Client, namespace: str, run_id: str) -> None:
    """Check that this run has not lost the Lease while Helm worked, and release it unless ``state`` is ``held``.

    A released Lease keeps the names of those releases in the option ``releases`` that are still pending, so that the
    next run may clear them. Raises ModuleError if another run holds the Lease, and with ``held`` also if nobody does.
    """
    holder = (read_lease(client, namespace) or {"spec": {}})["spec"].get("holderIdentity")
    is_needed = module.spec.state == "held"
    if holder != run_id and (holder or is_needed):
        raise make_lost_lease_error(client, namespace, holder or "nobody")
    if not is_needed:
        release_lease(client, namespace, run_id, list_unfinished(client, namespace, module.spec.releases))


def _lock(
    module: Module[ReleaseLockSpec], client: Client, namespace: str, releases: list[str], run_id: str
) -> list[dict[str, Any]]:
    """Acquire the Lease, clear those of ``releases`` that are interrupted or failed, and return Helm's records of them.

    This first waits for helm processes of a killed run. To clear a release means to change Helm's records so that the
    next upgrade can run. Each returned record has ``name``, ``namespace``, ``status``, ``revision`` and ``secret``, as
    they were before. Check mode neither waits nor writes, and returns what it would clear.

    Raises ModuleError if another run holds the Lease, or if a release is pending, but not because a run of this
    collection was interrupted.
    """
    if not module.check_mode:
        wait_for_helm(module, client, releases)
    accept = module.spec.accept
    now = datetime.datetime.now(datetime.UTC)
    interrupted = find_interrupted_releases(read_lease(client, namespace), now, run_id, accept)
    records = {record["name"]: record for record in list_releases(client, namespace)}
    pending = [
        records[name]
        for name in releases
        # A failed release is cleared too: Helm would upgrade it, but kubernetes.core skips it if its values are
        # unchanged.
        if name in records and (records[name]["status"].startswith("pending-") or records[name]["status"] == "failed")
    ]
    foreign = [record for record in pending if record["name"] not in interrupted and record["status"] != "failed"]
    if foreign:
        require_free_lease(client, namespace, run_id, accept)  # another run may be changing the release
        _refuse_other_helm(client, foreign[0])
    if not module.check_mode:
        acquire_lease(client, namespace, releases, run_id, module.spec.duration, accept)
        for record in pending:
            clear_unfinished(client, record)
    return pending


def _refuse_other_helm(client: Client, record: Mapping[str, Any]) -> NoReturn:
    """Raise a ModuleError that says that another Helm has left a release pending, and suggests ``helm rollback``.

    ``record`` has the ``namespace``, ``name`` and ``status`` of the release. Nothing is checked here.
    """
    raise ModuleError(
        f"{client.context}: cannot use Helm release {record['namespace']}/{record['name']}: it is {record['status']}, "
        "but not by an interrupted run of this collection. Wait until the other Helm has finished, or clear the "
        f"release: helm rollback {record['name']} -n {record['namespace']}."
    )


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ReleaseLockSpec, run)


if __name__ == "__main__":
    main()
