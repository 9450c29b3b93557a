"""List mutations of the rules that keep a new control plane from deleting members.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

_FILES = ("_failover/rules/takeover.py", "_failover/rules/test_takeover.py")
MUTATIONS: Mutations = {
    (*_FILES, "test_all_small_databases"): [
        (" and database.get_context(pod) == context", "", 3),
        ("if pod in database.pods and database", "if database", 5),
        ("<= database.replicas", "< database.replicas", 2),
        ("2 * len(fitting)", "len(fitting)", 3),
    ],
    (*_FILES, "test_pods_that_no_cluster_has"): [
        ("pod not in fitting and ", "", None),
        ("and re.fullmatch(", "or False and re.fullmatch(", None),
    ],
    (*_FILES, "test_owners_of_the_lost_control_plane_are_replaced"): [("if updated != references", "if True", None)],
}
