"""List mutations of the rules that decide which orphans are deleted.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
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
