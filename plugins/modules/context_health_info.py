#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Check from several vantages whether clusters are dead, and what their loss means for each database."""

from __future__ import annotations

DOCUMENTATION = r"""
module: context_health_info
short_description: Check whether clusters are dead, and what that means for each etcd
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Takes samples for a while from this host, from a Pod in the control plane, and from the members' Pods in every
    cluster that responds. Returns a verdict on each data plane, with all samples.
  - V(ALIVE) its API server and its members respond. V(API_DOWN) its API server does not respond, but other members
    reach its members. V(DATA_DOWN) its API server responds, but its members are not reachable. V(DEAD) neither responds
    to at least two vantages, and no vantage disagrees. V(OBSERVER_ISOLATED) this host reaches less than a majority of
    all clusters. V(UNKNOWN) anything else.
  - KubeBlocks' own status is not used, because it can stay C(Running) while a cluster is lost.
  - Calculates for each etcd how many voters would be left without each data plane.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.context_health_info
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
"""

EXAMPLES = r"""
- name: Check whether clusters are dead
  kubeblocks.multicluster.context_health_info:
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    probe_image: docker.io/apecloud/kubeblocks-tools:1.0.2
  register: health
"""

RETURN = r"""
verdicts:
  description:
    - "Data plane to C(verdict), C(message), C(seconds) and C(samples) (for how long it has been stable), and
      C(observations) (what each vantage observed last)."
  returned: success
  type: dict
quorums:
  description:
    - Etcd (namespace/name) to data plane to the state without it, and under an empty name the current state.
    - C(voters), C(learners), C(quorum), C(voters_by_domain), C(healthy_by_domain), C(healthy_outside), C(spare_now),
      C(spare), C(spare_after_next) (by declared failure domain), C(verdict) (V(SAFE), V(NO_SPARE) or V(LOST)) and
      C(message).
    - An etcd is missing if no member returned the member list.
  returned: success
  type: dict
members:
  description: "Etcd to its members. C(name), C(id), C(peer_url), C(domain), C(voter), C(healthy), and C(by_quorum),
    which says whether the quorum returned the list."
  returned: success
  type: dict
not_checked:
  description: What was not queried, and why.
  returned: success
  type: list
  elements: str
marked:
  description: Contexts that are disabled in the operator.
  returned: success
  type: list
  elements: str
samples:
  description: "The samples. C(at) (seconds), C(views) (vantage to context to C(api) and C(data)), C(members),
    C(problems)."
  returned: success
  type: list
  elements: dict
table:
  description: The result as a table, line by line.
  returned: success
  type: list
  elements: str
"""

from dataclasses import asdict
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.observe import (
    HealthReport,
    format_verdicts,
    observe_health,
    require_long_observation,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules import verdict as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import HealthSpec


def run(module: Module[HealthSpec]) -> dict[str, Any]:
    """Observe all data planes until their verdicts are stable, and display the verdicts as a table.

    The result has the ``verdicts`` by data plane, the ``members`` of each database, its ``quorums`` now and without
    each data plane, the ``marked`` contexts, the raw ``samples``, and lines in ``not_checked`` and ``table``. This can
    create a temporary Pod in the control plane, but sets no mark. A dead cluster is no error. Raises ModuleError if the
    options ``window`` and ``samples`` are too small for a verdict.
    """
    require_long_observation(module.spec)
    health = observe_health(module)
    result = _make_result(health)
    module.display(*result["table"] + result["not_checked"])
    return result


def _make_result(health: HealthReport) -> dict[str, Any]:
    """Turn a health report into the result of the module.

    The keys are ``verdicts``, ``quorums``, ``members``, ``marked``, ``not_checked``, ``samples`` and ``table``.
    ``quorums`` leaves out the databases whose members are unknown. The table has the verdicts, and then the quorum of
    each database without each of its data planes that is not alive.
    """
    suspects = [context for context, verdict in health.verdicts.items() if verdict.verdict != rules.Health.ALIVE]
    quorums = {key: _calculate_quorums(health, key) for key, members in health.members.items() if members}
    lines = [
        f"{key} without {context}: {quorums[key][context]['message']}"
        for key in quorums
        for context in suspects
        if any(member["domain"] == context for member in health.members[key])
    ]
    sample_keys = ("at", "views", "members", "problems")
    not_etcd = [database.key for database in health.databases.others if database.placement]
    reason = health.no_pod_reason
    return {
        "verdicts": {context: asdict(verdict) for context, verdict in health.verdicts.items()},
        "quorums": quorums,
        "members": dict(health.members),
        "marked": health.marked,
        "not_checked": ([f"control plane: not checked from a Pod: {reason}"] if reason else [])
        + [f"{key}: its members are not checked, because it is not an etcd" for key in not_etcd],
        "samples": [{key: value for key, value in sample.items() if key in sample_keys} for sample in health.samples],
        "table": format_verdicts(health.verdicts) + lines,
    }


def _calculate_quorums(health: HealthReport, key: str) -> dict[str, Any]:
    """Map each data plane to the quorum that the database ``key`` would have without it, as a dictionary.

    The current quorum is under the empty name. If the database has a coordinator, the weaker of the two quorums counts.
    The result is empty if the members of the database or of its coordinator are unknown.
    """
    lost = {"": list[str](), **{context: [context] for context in health.verdicts}}
    quorums = {context: health.quorum_without(key, without) for context, without in lost.items()}
    return {context: quorum.as_dict() for context, quorum in quorums.items() if quorum}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(HealthSpec, run)


if __name__ == "__main__":
    main()
