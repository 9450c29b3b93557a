# Private to this collection.
"""Make the admission policy that protects databases while a context is marked as unavailable.

The operator reports every write to a marked context as successful but does nothing there, so a change of a database is
lost in that context without an error. The policy denies such changes. Clusters have their placement in an annotation.
OpsRequests only name a Cluster, so the names of the affected Clusters are part of the policy. The functions are pure.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ..._kube.release_series import CURRENT, ReleaseSeries

with suppress(ImportError):  # comes with the package kubernetes; _execute.execute reports if that is missing
    import yaml

POLICY_NAME = "kubeblocks-multicluster-guard"  # kept, because existing clusters have objects with this name
API_VERSION = "admissionregistration.k8s.io/v1"
ALLOW_ANNOTATION = "kubeblocks.multicluster/allow-while-marked"

_MAX_NAMES = 500  # in one expression. A name has up to 127 characters

# The lists of names are empty here, and make_policy fills them. Each variable may use those above it.
_POLICY = r"""
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kubeblocks-multicluster-guard
  labels: {app.kubernetes.io/managed-by: kubeblocks.multicluster}
spec:
  failurePolicy: Fail
  # Requests in another version of these APIs are converted to this one first.
  matchConstraints:
    resourceRules:
    - {apiGroups: [apps.kubeblocks.io], apiVersions: [v1], resources: [clusters], operations: [CREATE, UPDATE, DELETE]}
    - {apiGroups: [operations.kubeblocks.io], apiVersions: [v1alpha1], resources: [opsrequests], operations: [CREATE]}
  matchConditions:
  - name: not-allowed
    expression: >-
      (request.operation == "DELETE" ? dyn(oldObject) : dyn(object))
      .metadata.?annotations[?"kubeblocks.multicluster/allow-while-marked"].orValue("") != "true"
  variables:
  - {name: marked, expression: "[]"}    # marked contexts
  - {name: affected, expression: "[]"}  # Clusters with members there, as namespace/name
  - {name: former, expression: "[]"}    # deleted Clusters whose members are still there
  - name: is_cluster
    expression: request.resource.resource == "clusters"
  - name: target
    expression: 'request.operation == "DELETE" ? dyn(oldObject) : dyn(object)'
  - name: database
    expression: >-
      variables.target.metadata.namespace + "/" +
      (variables.is_cluster ? variables.target.metadata.name
      : variables.target.spec.?clusterName.orValue(variables.target.spec.?clusterRef.orValue("")))
  - name: old_placement
    expression: >-
      request.operation == "CREATE" ? "" :
      dyn(oldObject).metadata.?annotations[?"apps.kubeblocks.io/multi-cluster-placement"].orValue("")
  - name: new_placement
    expression: >-
      request.operation == "DELETE" ? "" :
      dyn(object).metadata.?annotations[?"apps.kubeblocks.io/multi-cluster-placement"].orValue("")
  - name: placement
    expression: variables.old_placement.split(",") + variables.new_placement.split(",")
  # The operator chooses a placement for such a Cluster, which may include any context.
  - name: has_no_placement
    expression: variables.is_cluster && request.operation == "CREATE" && variables.new_placement == ""
  - name: is_name_taken
    expression: >-
      variables.is_cluster && request.operation == "CREATE"
      && (variables.database in variables.affected || variables.database in variables.former)
      && dyn(object).metadata.?annotations[?"kubeblocks.multicluster/name-taken-accepted"].orValue("") != "true"
  # The marked contexts that this request concerns. If there are none, everything is allowed.
  - name: contexts
    expression: >-
      variables.is_cluster
      ? variables.marked.filter(c, variables.has_no_placement || variables.is_name_taken || c in variables.placement)
      : (variables.database in variables.affected ? variables.marked : [])
  # Components and shardings in one list, so that the same rules apply to both.
  - name: old_parts
    expression: >-
      dyn(oldObject).spec.?componentSpecs.orValue([]).map(c, {
        "name": dyn(c.?name.orValue("")), "spec": dyn(c), "shards": dyn(1), "sharding": dyn("")
      }) + dyn(oldObject).spec.?shardings.orValue([]).map(s, {
        "name": dyn("sharding " + s.name), "spec": dyn(s.template), "shards": dyn(s.shards),
        "sharding": dyn(s.?shardingDef.orValue(""))
      })
  - name: new_parts
    expression: >-
      dyn(object).spec.?componentSpecs.orValue([]).map(c, {
        "name": dyn(c.?name.orValue("")), "spec": dyn(c), "shards": dyn(1), "sharding": dyn("")
      }) + dyn(object).spec.?shardings.orValue([]).map(s, {
        "name": dyn("sharding " + s.name), "spec": dyn(s.template), "shards": dyn(s.shards),
        "sharding": dyn(s.?shardingDef.orValue(""))
      })
  # Parts of each message.
  - name: cannot
    expression: 'variables.contexts.join(", ") + ": cannot "'
  - name: while_marked
    expression: '" Cluster " + variables.database + " while marked as unavailable: "'
  - name: or_allow
    expression: >-
      ", or set the annotation kubeblocks.multicluster/allow-while-marked: \"true\" on the "
      + (variables.is_cluster ? "Cluster." : "OpsRequest.")
  validations:
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "DELETE")
    messageExpression: >-
      variables.cannot + "delete" + variables.while_marked
      + "its members there would keep running without an owner. Run failback first" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !variables.is_name_taken
    messageExpression: >-
      variables.cannot + "create" + variables.while_marked
      + "members of a deleted Cluster with this name are still there, and would answer under the names of the "
      + "new ones. Choose another name" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !variables.has_no_placement
    messageExpression: >-
      variables.cannot + "create" + variables.while_marked
      + "it has no placement, and the operator may choose this context, where no members would be created. "
      + "Set a placement without this context" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "CREATE")
    messageExpression: >-
      variables.cannot + "create" + variables.while_marked
      + "its members there would not be created. Remove this context from the placement" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_placement == "" && variables.new_placement != "")
    messageExpression: >-
      variables.cannot + "place" + variables.while_marked
      + "its members there would not be created. Remove this context from the placement" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_placement != "" && variables.old_placement != variables.new_placement)
    messageExpression: >-
      variables.cannot + "change the placement of" + variables.while_marked
      + "its members there would keep running while members with the same names start in other contexts. "
      + "Run failback first" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_parts.exists(old, !variables.new_parts.exists(new, new.name == old.name
      && new.shards >= old.shards && new.spec.replicas >= old.spec.replicas)))
    messageExpression: >-
      variables.cannot + "remove members from" + variables.while_marked
      + "removed members there would keep running. Run failback first" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.new_parts.exists(new, !variables.old_parts.exists(old, new.name == old.name
      && new.shards <= old.shards && new.spec.replicas <= old.spec.replicas)))
    messageExpression: >-
      variables.cannot + "add members to" + variables.while_marked
      + "each new member counts for the quorum at once, and one that cannot start may stop all writes permanently. "
      + "Run failback first" + variables.or_allow
  # Members are named after their instance template, which has a number of replicas and may have fixed ordinals.
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_parts.exists(old, variables.new_parts.exists(new, new.name == old.name && (
      !new.spec.?instances.orValue([]).map(i, [dyn(i.name), dyn(i.?replicas.orValue(1)), dyn(i.?ordinals.orValue({}))])
      .all(t, t in
      old.spec.?instances.orValue([]).map(i, [dyn(i.name), dyn(i.?replicas.orValue(1)), dyn(i.?ordinals.orValue({}))]))
      || !old.spec.?instances.orValue([])
      .map(i, [dyn(i.name), dyn(i.?replicas.orValue(1)), dyn(i.?ordinals.orValue({}))])
      .all(t, t in
      new.spec.?instances.orValue([]).map(i, [dyn(i.name), dyn(i.?replicas.orValue(1)), dyn(i.?ordinals.orValue({}))]))
      ))))
    messageExpression: >-
      variables.cannot + "change the instances of" + variables.while_marked
      + "removed members there would keep running. Run failback first" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_parts.exists(old, variables.new_parts.exists(new, new.name == old.name && (
      !new.spec.?offlineInstances.orValue([]).all(i, i in old.spec.?offlineInstances.orValue([]))
      || !old.spec.?offlineInstances.orValue([]).all(i, i in new.spec.?offlineInstances.orValue([]))))))
    messageExpression: >-
      variables.cannot + "take members offline or online in" + variables.while_marked
      + "other members would get other contexts, and those there would keep running. Run failback first"
      + variables.or_allow
  # The operator replaces a prefix by the full name of the definition, and sets a version if there was none.
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_parts.exists(old, variables.new_parts.exists(new, new.name == old.name && (
      !new.spec.?componentDef.orValue("").startsWith(old.spec.?componentDef.orValue(""))
      || !new.sharding.startsWith(old.sharding)))))
    messageExpression: >-
      variables.cannot + "change the definition of" + variables.while_marked
      + "its members there would not be changed. Run failback first" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_parts.exists(old, variables.new_parts.exists(new, new.name == old.name
      && old.spec.?serviceVersion.orValue("") != ""
      && old.spec.?serviceVersion.orValue("") != new.spec.?serviceVersion.orValue(""))))
    messageExpression: >-
      variables.cannot + "change the version of" + variables.while_marked
      + "its members there would keep the old version. Run failback first" + variables.or_allow
  - expression: >-
      variables.contexts.size() == 0 || !(variables.is_cluster && request.operation == "UPDATE"
      && variables.old_parts.exists(old, variables.new_parts.exists(new, new.name == old.name
      && new.spec.?stop.orValue(false) && !old.spec.?stop.orValue(false))))
    messageExpression: >-
      variables.cannot + "stop" + variables.while_marked
      + "its members there would keep running. Run failback first" + variables.or_allow
  # A backup reads the members and changes nothing. All other operations do.
  - expression: >-
      variables.contexts.size() == 0 || !(!variables.is_cluster && !(variables.target.spec.type in ["Backup"]))
    messageExpression: >-
      variables.cannot + "run this OpsRequest for" + variables.while_marked
      + "its members there would be skipped, but it could still be reported as successful. Run failback first"
      + variables.or_allow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kubeblocks-multicluster-guard
  labels: {app.kubernetes.io/managed-by: kubeblocks.multicluster}
spec:
  policyName: kubeblocks-multicluster-guard
  validationActions: [Deny]
"""


def make_policy(
    marked: Sequence[str], affected: Sequence[str], former: Sequence[str] = (), series: ReleaseSeries = CURRENT
) -> list[dict[str, Any]]:
    """Return the ValidatingAdmissionPolicy for marked contexts and its binding, in the order of their creation.

    The policy denies changes that marked contexts would miss, such as creating, deleting or scaling a Cluster with
    members there, and its OpsRequests other than backups.

    ``affected`` names the Clusters with members in the ``marked`` contexts, and ``former`` the Clusters that were
    deleted while they had members there, both as ``namespace/name``. ``series`` is the release series of KubeBlocks,
    which determines the API groups and versions that the policy matches.
    """
    policy, binding = yaml.safe_load_all(_POLICY)
    for rule in policy["spec"]["matchConstraints"]["resourceRules"]:
        group, version = series.get_api(f"{rule['apiGroups'][0]}/{rule['apiVersions'][0]}").split("/")
        rule |= {"apiGroups": [group], "apiVersions": [version]}
    names = {"marked": marked, "affected": affected, "former": former}
    policy["spec"]["variables"] = [
        each
        for variable in policy["spec"]["variables"]
        for each in (_make_list(variable["name"], names[variable["name"]]) if variable["name"] in names else [variable])
    ]
    return [policy, binding]


def _make_list(variable: str, names: Sequence[str]) -> list[dict[str, str]]:
    """Return the variables of the policy that define ``variable`` as a sorted list of names.

    Each variable has a ``name`` and a CEL ``expression``. Up to 500 names need only one. More are split into
    ``variable_0``, ``variable_1`` and so on, which a last one joins, because an expression may have 100,000 characters.
    Empty names and duplicates are dropped.
    """
    ordered = sorted({name for name in names if name})
    if len(ordered) <= _MAX_NAMES:
        return [{"name": variable, "expression": _format_list(ordered)}]
    parts = [ordered[start : start + _MAX_NAMES] for start in range(0, len(ordered), _MAX_NAMES)]
    lists = [{"name": f"{variable}_{number}", "expression": _format_list(part)} for number, part in enumerate(parts)]
    return [*lists, {"name": variable, "expression": " + ".join(f"variables.{part['name']}" for part in lists)}]


def _format_list(names: Sequence[str]) -> str:
    """Format names as a list in CEL, such as ``["a", "b"]``.

    Unicode is not escaped, because CEL does not support JSON's escapes of characters beyond 16 bits.
    """
    return json.dumps(names, ensure_ascii=False)
