"""List mutations of the rules that decide whose volumes and Pods are deleted.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_kubeblocks/rules/database.py", "_kubeblocks/rules/test_database.py", "test_pod_of_a_volume"): [
        ("labels.get(POD_NAME_LABEL) or ", "", "its label counts"),
        ("{template}-", "data-", "another template"),
    ],
    ("_kubeblocks/rules/former_members.py", "_kubeblocks/rules/test_former_members.py", "test_former_clusters"): [
        ("recorded_uid and metadata", "metadata", "a recorded Cluster without a UID"),
        ('metadata.get("uid") != recorded_uid', "False", "a Cluster that was created again"),
        ("metadata is None or", "metadata is not None and", "a deleted Cluster"),
        ('key.partition(" ")[0]', "key", "two components"),
        ('{**entry.get("clusters", {}), **of_databases}', "of_databases", "a deleted Cluster with shards"),
    ],
}
