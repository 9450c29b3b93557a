"""List mutations of the rules that decide what ``repair`` deletes, and which member ``switchover`` chooses.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

_STATE, _STEPS, _DISK = (f"_etcd/repair/rules/{name}.py" for name in ("state", "steps", "disk"))
_MODEL = "_etcd/repair/rules/test_steps_model.py"

MUTATIONS: Mutations = {
    ("_etcd/repair/rules/given_up.py", "_etcd/repair/rules/test_given_up.py", "test_all_combinations"): [
        ("if traces.data and goes_on", "if traces.data", "old"),
        ("if traces.data and goes_on", "if goes_on", "unknown"),
        ("WITHOUT_POD if is_marked else UNCLEAR", "UNCLEAR", "new"),
        ("if not traces.has_pod and traces.has_volume:", "if not traces.has_pod and False:", "old"),
    ],
    ("_etcd/repair/rules/volume.py", "_etcd/repair/rules/test_volume.py", "test_all_sets_of_healthy_members"): [
        ("if facts.is_corrupt:", "if False:", None),
        ("replace(facts, members=others)", "facts", None),
        ("healthy < quorum(len(facts.voters))", "False", None),
        ("member.is_healthy and broken", "broken", None),
        ("member.is_healthy and broken", "False", None),
    ],
    (_STATE, "_etcd/repair/rules/test_state.py", "test_safe_changes"): [
        ("if member.is_healthy and not member.is_damaged", "if member.is_healthy", None),
        (' and entry["id"] != without', "", None),
        ('return entry["learner"] or ', "return ", None),
        ("return facts.count_healthy() >= quorum(len(facts.voters))", "return True", None),
        (">= quorum(voters + 1)", ">= quorum(voters)", None),
        (" or voters == 1", "", None),
    ],
    (_STATE, "_etcd/repair/rules/test_state.py", "test_address_of_a_member_with_another_name"): [
        ('not entry["name"] and member.peer_url in', "member.peer_url in", None),
        ('if entry["id"] == member.data_id), None)', "), None)", None),
    ],
    (_STATE, "_etcd/repair/rules/test_state.py", "test_members_with_wrong_data"): [
        ("if count >= quorum(voters)", "if count", "no majority"),
        (" and value[1] == right[1]", "", "compacted elsewhere"),
        ("len(damaged) + counts[right] == len(hashes)", "True", "compacted elsewhere"),
    ],
    (_STATE, "_etcd/repair/rules/test_state.py", "test_state"): [
        ("if member.obstacle:", "if False:", "unavailable"),
        (" if is_unneeded(facts, member) else COPIED", "", "has a copy of another member's data"),
        ("if member.is_damaged:", "if False:", "its data is damaged"),
        ('if own["learner"]:', "if False:", "learner, catches up"),
        ("FINE if member.is_healthy else UNRESPONSIVE", "FINE", "does not respond, or is far behind"),
        ("NOT_ADDED if member.data_id == NO_DATA else REMOVED", "REMOVED", "not in the member list"),
        ("NOT_ADDED if member.data_id == NO_DATA else REMOVED", "NOT_ADDED", "removed from the member list"),
        ('any(entry["name"] for entry in entries)', "entries", "never started"),
    ],
    (_STEPS, _MODEL, "test_all_small_etcds"): [
        ("if not has_quorum(facts):\n        return None", "", 3),
        ("not in (UNAVAILABLE, COPIED)", "not in (COPIED,)", 3),
        ("return member.is_damaged", "return False", 3),
        ("if member.may_join and describe_member(facts, member) == FINE:", "if member.may_join:", 3),
        ("if member.may_join and describe_member(facts, member) == FINE:", "if False:", 3),
        ("return not is_free or", "return False or", 3),
        ("if any(not facts.list_entries(member) for member in available):", "if False:", 4),
        ("if is_promotion_safe(facts):", "if True:", 4),
        ("elif owner.data_id == NO_DATA:", "elif True:", 3),
        ("    if facts.learners:\n        return\n", "", 5),
        ("if not facts.list_entries(member):\n            yield", "if True:\n            yield", 3),
    ],
    (_STEPS, "_etcd/repair/rules/test_state.py", "test_copy_that_runs_in_place_of_the_original"): [
        (" and is_removal_safe(facts, entry)", "", None),
    ],
    (_STEPS, "_etcd/repair/rules/test_state.py", "test_learner_in_a_marked_context_is_only_removed_for_others"): [
        ("if any(not facts.list_entries(member) for member in available):", "if True:", None),
    ],
    (_STEPS, "_etcd/repair/rules/test_state.py", "test_copies_are_left_alone"): [
        ("not in (UNAVAILABLE, COPIED)", "not in (UNAVAILABLE,)", None),
    ],
    (_DISK, "_etcd/repair/rules/test_disk.py", "test_unknown_disks"): [
        ('"end" not in lines or ', "", "cut off"),
        ('lines.get("wal-dir") or ', "", "the log is elsewhere"),
        ('or not lines.get("data-dir")', "", "no data folder"),
        ("fields.get(1) == _METADATA and ", "", "only other records"),
    ],
    (_DISK, "_etcd/repair/rules/test_disk.py", "test_incomplete_configuration"): [
        ("peers.get(pod) != peer_url", "pod not in peers", None),
    ],
    (_DISK, "_etcd/repair/rules/test_disk.py", "test_data"): [
        ("length + padding", "length", None),
        ("field & _LENGTH_MASK", "field", None),
    ],
    ("_kubeblocks/rules/leader.py", "_kubeblocks/rules/test_leader.py", "test_choice"): [
        ("leader.pod == requested or ", "", "the leader is requested although its context is to be avoided"),
        ("not requested and leader.context not in avoided", "not requested", "the leader has to move"),
        ("not requested and leader.context not in avoided", "leader.context not in avoided", "a member is requested"),
        ("if leader.problem:", "if False:", "the leader does not respond"),
        ("if candidate.context in avoided:", "if False:", "a member in a context to avoid is requested"),
        ("if candidate.problem:", "if False:", "all others are behind"),
        ("if not candidate.is_voter:", "if False:", "a learner is requested"),
        ('"" if candidate.is_ready else "it has not caught up"', '""', "all others are behind"),
    ],
}
