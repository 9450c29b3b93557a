"""Mutations of the rules by which a new control plane takes databases over: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

_FILES = ("_failover/rules/takeover.py", "_failover/rules/test_takeover.py")
MUTATIONS: Mutations = {
    (*_FILES, "test_all_small_databases"): [
        (" and database.get_context(pod) == context", "", 3),
        ("if pod in database.pods and database", "if database", 5),
        ("<= database.replicas", "< database.replicas", 2),
        ("2 * len(fitting)", "len(fitting)", 3),
    ],
    (*_FILES, "test_reasons"): [("if not lines and ", "if ", None)],
    (*_FILES, "test_pods_that_no_cluster_has"): [
        ("pod not in fitting and ", "", None),
        ("and re.fullmatch(", "or False and re.fullmatch(", None),
    ],
    (*_FILES, "test_objects_that_are_no_members"): [
        ('        and body["kind"] in _MEMBER_KINDS\n', "", None),
        ('if body["kind"] in _MEMBER_KINDS\n', "if True\n", None),
        ('body["metadata"]["namespace"] == database.namespace', "True", None),
        ("and database.labels.items()", "and {}.items()", None),
        ('body["kind"] in _MEMBER_KINDS and name', "name", None),
        (" and name:", ":", None),
    ],
    (*_FILES, "test_renamed_contexts"): [("(context, context) not in names", "context != name", None)],
    (*_FILES, "test_owners_of_the_lost_control_plane_are_replaced"): [("if updated != references", "if True", None)],
    (*_FILES, "test_copy_that_a_person_must_accept"): [
        ("len({*copies, *members})", "len(copies)", {"k8s-1": "same", "k8s-2": "same"}),
        ("select_accepted(accept, _COPY_RISK)", "()", {"k8s-1": "written by a tenant"}),
    ],
}
