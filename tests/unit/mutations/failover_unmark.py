"""List mutations of the rules that decide what ``failback`` may delete, and which members may elect a leader.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_failover/rules/unmark.py", "_failover/rules/test_unmark.py", "test_refusals"): [
        (
            "if orphan_action == DELETE else []",
            "if False else []",
            "delete orphans, claim not listed and another context is unreachable",
        ),
        ("if orphan_action == DELETE else []", "", "adopt orphans, another context is unreachable"),
        ("if orphan_action not in (DELETE, ADOPT) else []", "if False else []", "orphans"),
        (
            "if orphan_action not in (DELETE, ADOPT) else []",
            "if orphan_action == REPORT else []",
            "orphans, unknown action",
        ),
        ("if orphan_action not in (DELETE, ADOPT) else []", "if orphan_action != DELETE else []", "adopt orphans"),
        ("if orphan_action not in (DELETE, ADOPT) else []", "if orphan_action != ADOPT else []", "delete orphans"),
        ("    if not returning.orphans:", "    if False:", "healthy"),
        (
            "if returning.orphans and not returning.all_contexts_answered:",
            "if False:",
            "delete orphans, another context is unreachable",
        ),
        (
            "if returning.orphans and not returning.all_contexts_answered:",
            "if not returning.all_contexts_answered:",
            "no orphans, another context is unreachable",
        ),
        ("if returning.orphans and not returning.all_contexts_answered:", "if returning.orphans:", "delete orphans"),
        (" if claim not in names]", " if not names]", "delete orphans, claim not listed"),
        (" if claim not in names]", "]", "delete orphans"),
        (
            "    if unnamed:",
            "    if unnamed == list(map(remove_kind, returning.claims)):",
            "delete orphans, one of two claims listed",
        ),
        ("{remove_kind(claim) for claim in allowed}", "{*allowed}", "delete orphans, claim listed with its kind"),
        ("in map(remove_kind, returning.claims)", "in returning.claims", "delete orphans"),
    ],
    ("_failover/rules/unmark.py", "_failover/rules/test_unmark.py", "test_empty_disks_of_a_database"): [
        ("empty >= min(2, quorum(voters))", "empty >= 2", "one of one"),
        ("empty >= min(2, quorum(voters))", "empty >= quorum(voters)", "two of nine"),
        ("empty >= min(2, quorum(voters))", "empty > min(2, quorum(voters))", "two of three"),
        ("empty >= min(2, quorum(voters))", "empty >= min(1, quorum(voters))", "one of three"),
        (".get(member.database, 0)", ".get(member.database, 3)", "one of an unknown number"),
        ("= empty_by_database[member.database]", "= len(empty_by_database)", "one of each of two databases"),
        ("in states if member.state == ReturnState.EMPTY", "in states", "one of three"),
    ],
    (
        "_failover/rules/unmark.py",
        "_failover/rules/test_unmark.py",
        "test_members_that_would_start_with_old_data",
    ): [
        ("counts[member.database] >= quorum(member.voters)", "counts[member.database] > 1", "two of five"),
        ("counts[member.database] >= quorum(member.voters)", "len(old) >= quorum(member.voters)", "one of three"),
    ],
}
