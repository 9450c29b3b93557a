"""List mutations of the rules for restores of etcd.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

_LOSS = ("_etcd/restore/rules/quorum_loss.py", "_etcd/restore/rules/test_quorum_loss.py")
MUTATIONS: Mutations = {
    (*_LOSS, "test_findings"): [
        ("if voter.state == MemberCondition.UNCLEAR]", "if False]", "it is not clear"),
        (
            "if any(member.state == MemberCondition.QUORUM for member in members):\n        return [_report",
            "if False:\n        return [_report",
            "one member has a quorum",
        ),
        (
            "if len(responding) >= quorum(len(voters)):\n        findings",
            "if len(responding) > quorum(len(voters)):\n        findings",
            "two respond without a leader",
        ),
        ("elif survivor is None and not findings:", "elif False:", "nobody responds"),
        ("if member.state != MemberCondition.LEARNER and", "if", "a learner and one of two voters"),
        ("if sorted(given_up) != lost:", "if not given_up:", "only one named"),
        ("if sorted(given_up) != lost:", "if not {*lost} <= {*given_up}:", "one more named"),
        ("if sorted(given_up) != lost:", "if {*given_up} != {*lost}:", "named twice"),
        ("if sorted(given_up) != lost:", "if given_up and sorted(given_up) != lost:", "not named"),
    ],
    (*_LOSS, "test_lost_clusters_must_be_marked"): [
        ("if member.state == MemberCondition.LOST and not member.is_cut_off", "if False", None),
        ("if member.state == MemberCondition.LOST and not member.is_cut_off", "if not member.is_cut_off", None),
    ],
    (*_LOSS, "test_survivor"): [
        ("if voter.state == MemberCondition.ALONE]", "]", "the best is lost"),
        ("(voter.revision, voter.pod)", "voter.pod", "the first"),
    ],
    (*_LOSS, "test_lost_members_that_may_start"): [
        ("len(may_start) >= quorum(voters)", "True", "one of three"),
        ("len(may_start) >= quorum(voters)", "len(may_start) > quorum(voters)", "two of three"),
        ("if member.context not in used and", "if", "three of five"),
    ],
    (*_LOSS, "test_members_that_were_given_up_before"): [
        (" if member.pod not in former]", "]", None),
        ("(survivor.peers if survivor else ()) or ", "", None),
    ],
    (*_LOSS, "test_members_of_another_etcd"): [
        ("and member.cluster_id != survivor.cluster_id", "", None),
        (
            "if survivor is None or any(member.state == MemberCondition.QUORUM for member in members):",
            "if survivor is None:",
            None,
        ),
    ],
    (*_LOSS, "test_names_of_lost_members"): [
        ("if voter.state == MemberCondition.LOST)", ")", None),
    ],
    (
        "_etcd/restore/rules/progress.py",
        "_etcd/restore/rules/test_progress.py",
        "test_data_is_never_replaced_with_a_quorum",
    ): [
        ("if has_quorum:", "if has_quorum and progress == NONE:", "prepared"),
    ],
    ("_etcd/restore/rules/progress.py", "_etcd/restore/rules/test_progress.py", "test_every_start_leads_to_the_end"): [
        ("in (PREPARED, REPLACED)", "in (PREPARED,)", "replaced"),
        ("in (PREPARED, REPLACED)", "in (REPLACED,)", "prepared"),
        ("in (PREPARED, REPLACED)", "in (PREPARED, REPLACED, OUTDATED)", "outdated"),
    ],
    ("_etcd/restore/rules/new_database.py", "_etcd/restore/rules/test_new_database.py", "test_findings"): [
        ("if missing and not was_begun:", "if missing:", "an interrupted run, without a quorum"),
        ("if missing and not was_begun:", "if False:", "a member is missing"),
        ("if keys and not was_begun:", "if keys:", "an interrupted run, with keys"),
        ("if keys and not was_begun:", "if False:", "it has keys"),
        ("if voter.state != MemberCondition.QUORUM]", "if False]", "a member is missing"),
    ],
}
