"""Mutations of failover: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_failover/rules/rollout.py", "_kubeblocks/rules/test_operator.py", "test_progress"): [
        ("!= list(marked)]", "== ['never']]", "not configured"),
        ("    if not deployments:\n        missing.append", "    if False:\n        missing.append", "no Deployments"),
        ('status.get("observedGeneration") == ', "True or ", "not observed"),
        ('== status.get("replicas", 0) == replicas', "== replicas", "an old Pod exists"),
        ('and status.get("updatedReplicas", 0) == ', "and ", "not updated"),
        ('and status.get("readyReplicas", 0) == replicas', "", "not ready"),
        ("if leaderless:", "if False:", "no leader"),
        (
            'if get_arguments({"spec": {"template": pod}}, names) == get_arguments(deployment)\n        and',
            "if",
            "an old Pod is the leader",
        ),
        ("== _get_name(deployment)]", "]", "data protection has no leader"),
        ("and not reconcile_counts.get(name)]", "and False]", "idle controllers"),
        ("not reconcile_counts.get(name)]", "name not in reconcile_counts]", "one idle controller"),
    ],
    ("_failover/rules/rollout.py", "_kubeblocks/rules/test_operator.py", "test_terminating_pod_is_no_leader"): [
        ('and not pod["metadata"].get("deletionTimestamp")', "", None),
    ],
    ("_failover/rules/rollout.py", "_kubeblocks/rules/test_operator.py", "test_progress_without_metrics"): [
        ("elif reconcile_counts is not None:", "else:", None),
        ("frozenset(reached), reconcile_counts is not None,", "frozenset(reached), True,", None),
        (' if rollout["databases"] else None', "", None),
    ],
    ("_failover/rules/stand_in_services.py", "_kubeblocks/rules/test_marks.py", "test_clusters_that_need_stand_ins"): [
        ('service.get("serviceType") == "LoadBalancer"', "True", "ClusterIP"),
        (" and is_unique(service)", "", "mirrored"),
        ('if each["name"] == component]', "]", "of another component"),
    ],
    ("_failover/rules/stand_in_services.py", "_kubeblocks/rules/test_marks.py", "test_context_of_stand_ins"): [
        ("if context not in marked), ", "), ", ("k8s-1",)),
    ],
    ("_failover/rules/stand_in_services.py", "_kubeblocks/rules/test_marks.py", "test_stand_in_service"): [
        ('if entry["port"] == port]', "]", None),
        ('"loadBalancerClass": ABSENT_CLASS,', "", None),
        ("make_valid_name(context)", "make_valid_name(pod)", None),
    ],
    ("_failover/rules/stand_in_services.py", "_kubeblocks/rules/test_marks.py", "test_superfluous_stand_ins"): [
        ("not in kept]", "in kept]", None),
    ],
    ("_failover/rules/admission_policy.py", "_failover/rules/test_admission_policy.py", "test_lists_of_names"): [
        ("sorted({name for name in names if name})", "sorted({*names})", "empty names"),
        ("sorted({name for name in names if name})", "[*filter(None, names)]", "unsorted"),
        ("sorted({name for name in names if name})", "sorted(filter(None, names))", "duplicates"),
        ('"former": former}', '"former": ()}', "one"),
    ],
    (
        "_failover/rules/admission_policy.py",
        "_failover/rules/test_admission_policy.py",
        "test_unicode_is_not_escaped",
    ): [
        (", ensure_ascii=False", "", None),
    ],
    (
        "_failover/rules/admission_policy.py",
        "_failover/rules/test_admission_policy.py",
        "test_long_lists_consist_of_several_variables",
    ): [
        ("_MAX_NAMES = 500", "_MAX_NAMES = 5000", None),
        ("start : start + _MAX_NAMES", "start : start + _MAX_NAMES - 1", None),
        ("[*lists, {", "[{", None),
    ],
    ("_failover/rules/admission_policy.py", "_failover/rules/test_admission_policy.py", "test_matched_resources"): [
        ("[CREATE, UPDATE, DELETE]", "[CREATE, UPDATE]", None),
        ("[opsrequests], operations: [CREATE]", "[opsrequests], operations: [CREATE, UPDATE]", None),
    ],
    ("_failover/rules/admission_policy.py", "_failover/rules/test_admission_policy.py", "test_policy_and_binding"): [
        ("failurePolicy: Fail", "failurePolicy: Ignore", None),
        ("[Deny]", "[Warn]", None),
    ],
    (
        "_failover/rules/admission_policy.py",
        "_failover/rules/test_admission_policy.py",
        "test_messages_have_action_reason_and_remedy",
    ): [
        ("would keep the old version. Run failback first", "would keep the old version", 11),
        ('stop" + variables.while_marked', 'stop"', 12),
    ],
    ("_failover/admission_policy.py", "_failover/rules/test_admission_policy.py", "test_is_supported"): [
        ("} <= served_kinds", "} & served_kinds != set()", "no binding"),
    ],
    ("_failover/rules/orphans.py", "_failover/rules/test_orphans.py", "test_orphans"): [
        ('PLACEMENT_ANNOTATION, "").split(",")', 'PLACEMENT_ANNOTATION, "")', "created for another context"),
        (
            'PLACEMENT_ANNOTATION, "").split(",")',
            'PLACEMENT_ANNOTATION, context).split(",")',
            "created by the context's own operator",
        ),
        ("context not in contexts or", "", "created for another context"),
        ("or ADOPTED_LABEL.items() <= labels.items()", "", "adopted"),
        ("ADOPTED_LABEL.items() <= labels.items()", "ADOPTED_LABEL.keys() <= labels.keys()", "not adopted"),
        ('body["kind"] in SHARED_KINDS and', "False and", "a ServiceAccount that other Clusters may use"),
        ('("RoleBinding", "ServiceAccount")', '("ServiceAccount",)', "a RoleBinding that other Clusters may use"),
        ('body["kind"] in SHARED_KINDS and', "", "a Secret of a deleted Cluster"),
        (
            "for cluster in _select_namespace(clusters, namespace)\n",
            "for cluster in clusters.values()\n",
            "a ServiceAccount that no Cluster can use",
        ),
        ('f"{namespace}/{name}"', 'f"db/{name}"', "a Cluster of the same name in another namespace"),
        ('.get(f"{namespace}/{name}")', '.get(f"{namespace}/{name}", Cluster())', "a member of a deleted Cluster"),
        ("    if context not in cluster.placement:", "    if False:", "a Service of a Cluster without a member here"),
        ("if not workload or any(", "if any(", "a ConfigMap without labels of a Cluster"),
        ("if not workload or any(", "if not workload or not any(", "a headless Service"),
        (
            'labels.get(_WORKLOAD, ""), _select_namespace(clusters, namespace)',
            'labels.get(_WORKLOAD, ""), clusters.values()',
            "a headless Service in another namespace",
        ),
        ("    if not component:", "    if False:", "a Service of a Cluster"),
        (
            "components.get(component)",
            "components.get(component, Database('', '', ''))",
            "a ConfigMap of a deleted component",
        ),
        ("ordinal < database.replicas", "ordinal <= database.replicas", "a member beyond the replicas"),
        (
            "ordinal < database.replicas",
            "ordinal < database.replicas - 1",
            "a member after the placement was reordered",
        ),
        ("ordinal is None or", "ordinal is not None and", "a member of an instance template"),
        ("number != pod and", "", "a Pod of another name"),
        ('if kind == "Pod":', "if True:", "a ConfigMap that ends with a number"),
        (
            'str(((body.get("spec") or {}).get("selector") or {}).get(POD_NAME_LABEL, ""))',
            'str(metadata["name"])',
            "a Service without a selector",
        ),
        ("    if kind == CLAIM_KIND:", "    if False:", "a claim beyond the replicas"),
    ],
    ("_failover/rules/orphans.py", "_failover/rules/test_orphans.py", "test_members_of_all_small_databases"): [
        ("ordinal < database.replicas", "ordinal < len(cluster.placement)", None),
        ("if context not in cluster.placement:", "if context not in cluster.placement[:1]:", None),
    ],
    ("_failover/rules/orphans.py", "_failover/rules/test_orphans.py", "test_order_and_names_of_orphans"): [
        ("(order.index(orphan.kind), orphan.key)", "orphan.key", None),
        ("(order.index(orphan.kind), orphan.key)", "order.index(orphan.kind)", None),
    ],
    ("_failover/orphans.py", "_failover/rules/test_orphans.py", "test_components_of_a_cluster"): [
        (
            'components_by_name[spec["name"]] = ',
            'components_by_name[spec["name"]] = components_by_name.get(spec["name"]) or ',
            "the Component has other replicas",
        ),
        ('+ len(spec.get("offlineInstances") or [])', "", "an offline instance"),
        ('spec.get("flatInstanceOrdinal") or ', "", "ordinals chosen by the user"),
        (' or spec.get("ordinals")', "", "ordinals chosen by the user"),
        ("== (namespace, name):", "!= ():", "a Component of another Cluster"),
        ('placement, _count_ordinals(body["spec"])', "placement, 0", "shards"),
    ],
    ("_failover/orphans.py", "_failover/rules/test_orphans.py", "test_only_listed_claims_are_deleted"): [
        ("orphan.kind != CLAIM_KIND or orphan.key in claims", "True", None),
        ("orphan.kind != CLAIM_KIND or orphan.key in claims", "orphan.key in claims", None),
        ("orphan.kind != CLAIM_KIND or orphan.key in claims", "orphan.kind != CLAIM_KIND", None),
        ("sorted(chosen, key=lambda orphan: order.index(orphan.kind))", "chosen", None),
    ],
}
