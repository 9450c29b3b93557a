"""Mutations of failover mark: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_failover/rules/pod_order.py", "_failover/rules/test_pod_order.py", "test_patch"): [
        ("if cluster in affected and policy != _PARALLEL", "if cluster in affected", "affected, never ordered"),
        ("if cluster in affected and policy != _PARALLEL", "if policy != _PARALLEL", "not affected"),
        ("if cluster not in affected and original", "if original", "affected, already changed"),
        ("if cluster not in affected and original", "if cluster not in affected", "not affected, never ordered"),
        (" or _ORDERED\n", "\n", "affected, default policy"),
        ("_make_patch(None, original)", "_make_patch(original, original)", "no longer affected"),
    ],
    ("_failover/rules/other_contexts.py", "_failover/rules/test_other_contexts.py", "test_refusals"): [
        ("(DEAD, API_DOWN)", "(API_DOWN,)", "dead"),
        ("(DEAD, API_DOWN)", "(DEAD,)", "only its API server is down"),
        ("verdict in UNREACHABLE or ", "", "dead"),
        (" or context in not_responding", "", "unknown, does not respond"),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark.py", "test_refusals"): [
        ("        if context not in facts.operator_contexts\n    ]", "        if False\n    ]", "an unknown context"),
        (
            "if context in facts.operator_contexts and context not in facts.credentials",
            "if False",
            "no kubeconfig entry",
        ),
        (
            "if context in facts.operator_contexts and context not in",
            "if context not in",
            "an unknown context is marked",
        ),
        (
            "[*facts.operator_contexts, *facts.marked] if change.to_mark else []",
            "[]",
            "no kubeconfig entry for another",
        ),
        (
            "[*facts.operator_contexts, *facts.marked] if change.to_mark",
            "[*facts.operator_contexts] if change.to_mark",
            "an unknown context is marked",
        ),
        (" if change.to_mark else []", "", "no kubeconfig entry for another, no restart"),
        (
            "dict.fromkeys([*looked_up, *change.known, *marked_after])",
            "looked_up",
            "no kubeconfig entry for a marked context",
        ),
        (
            "dict.fromkeys([*looked_up, *change.known, *marked_after])",
            "[*looked_up, *change.known, *marked_after]",
            "no kubeconfig entry",
        ),
        ("*looked_up, *change.known, *marked_after]", "*looked_up, *change.known]", "an unknown context"),
        (
            "*looked_up, *change.known, *marked_after]",
            "*looked_up, *marked_after]",
            "no kubeconfig entry for two marked contexts",
        ),
        ("[*without_entry, *unknown]", "[*unknown, *without_entry]", "everything"),
        ("        *_check_control_plane(facts),\n", "", "another control plane"),
        ("    if uid and uid == recorded_uid:", "    if uid:", "another control plane"),
        ("    if uid and uid == recorded_uid:", "    if uid == recorded_uid:", "an unknown control plane"),
        ('{}).get("uid") or uid\n', '{}).get("uid")\n', "a new control plane"),
        ("        *_check_identities(change, facts),\n", "", "rebuilt"),
        (
            "for context in change.to_mark or change.known:\n",
            "for context in change.to_mark:\n",
            "rebuilt, already marked",
        ),
        (
            "for context in change.to_mark or change.known:\n",
            "for context in facts.identities:\n",
            "another was rebuilt",
        ),
        (
            "for context in change.to_mark or change.known:\n",
            "for context in change.known:\n",
            "another was marked and rebuilt",
        ),
        (
            "identity.recorded, identity.observed, control)",
            'identity.recorded, identity.observed, "")',
            "the control plane's own cluster, allowed",
        ),
        ("identity.recorded, identity.observed, control)", "identity.observed, identity.observed, control)", "rebuilt"),
        (
            "identity.recorded, identity.observed, control)",
            "identity.recorded, identity.recorded, control)",
            "rebuilt",
        ),
        ("ContextIdentity())", "next(iter(self.identities.values())))", "no identity"),
        ("elif doubt := find_address_doubt", "elif doubt := None and find_address_doubt", "unreachable, new CA"),
        ("facts.identities, facts.public_cas)", "{}, facts.public_cas)", "unreachable, new address, shared CA"),
        ("facts.identities, facts.public_cas)", "facts.identities, ())", "unreachable, new address, public CA"),
        ("        *_check_duplicates(facts),\n", "", "two others are the same cluster"),
        (
            "[facts.control, *facts.operator_contexts, *facts.identities]",
            "facts.operator_contexts",
            "another is the control plane",
        ),
        (
            "*facts.operator_contexts, *facts.identities])",
            "*facts.operator_contexts])",
            "one outside the operator is the same cluster as another",
        ),
        (
            "[facts.control, *facts.operator_contexts, *facts",
            "[facts.control, *facts",
            "two pairs of duplicates in another order",
        ),
        (
            "[facts.control, *facts.operator_contexts,",
            "[*facts.operator_contexts, facts.control,",
            "another is the control plane",
        ),
        ("for name, uid in uids.items() if uid}", "for name, uid in uids.items()}", "two without any identity"),
        ("planes, facts.may_be_control_plane\n", "planes\n", "another is the control plane, allowed"),
        ("planes, facts.may_be_control_plane\n", "planes, facts.operator_contexts\n", "another is the control plane"),
        ('"control" if name == facts.control else "data"', '"data"', "another is the control plane, allowed"),
        ("sorted(findings, key=lambda finding: order.index(finding.context))", "findings", "two pairs of duplicates"),
        ("        *_check_majority(change, facts),\n", "", "half of all"),
        (
            "        return []\n    if not remaining:",
            "        pass\n    if not remaining:",
            "half of all, already marked",
        ),
        ("    if not remaining:", "    if False:", "the only one"),
        ("2 * (remaining + 1) > total + 1", "2 * remaining > total", "one of two"),
        ("2 * (remaining + 1) > total + 1", "2 * (remaining + 1) >= total + 1", "half of all"),
        ("2 * (remaining + 1) > total + 1", "2 * (remaining + 1) > total + 2", "one of two"),
        ("if context not in to_mark and context not in facts.marked\n", "if context not in to_mark\n", "half of all"),
        (
            "if context not in to_mark and context not in facts.marked\n",
            "if context not in facts.marked\n",
            "the only one",
        ),
        ("        *_check_verdicts(change, facts, purpose),\n", "", "alive"),
        ("if purpose == MAINTENANCE else UNREACHABLE", "if True else UNREACHABLE", "alive"),
        (
            "if purpose == MAINTENANCE else UNREACHABLE",
            "if purpose != FAILURE else UNREACHABLE",
            "alive, for another purpose",
        ),
        (
            "(*UNREACHABLE, ALIVE, DATA_DOWN) if purpose == MAINTENANCE else UNREACHABLE",
            "UNREACHABLE",
            "alive, for maintenance",
        ),
        ("(*UNREACHABLE, ALIVE, DATA_DOWN) if", "(ALIVE,) if", "dead, for maintenance"),
        ("(*UNREACHABLE, ALIVE, DATA_DOWN) if", "(*UNREACHABLE, ALIVE) if", "only members are down, for maintenance"),
        (
            "(*UNREACHABLE, ALIVE, DATA_DOWN) if",
            "(*UNREACHABLE, ALIVE, DATA_DOWN, UNKNOWN) if",
            "unknown, for maintenance",
        ),
        (
            'if database.is_unknown or quorum.get("verdict") == LOST:',
            'if quorum.get("verdict") == LOST:',
            "no member list",
        ),
        ("facts.verdicts.get(context, UNKNOWN) for", 'facts.verdicts.get(context, "DEAD") for', "no verdict"),
        ("UNKNOWN) for context in change.to_mark}", "UNKNOWN) for context in change.known}", "alive, already marked"),
        ("        if verdict in _NOT_DEAD_MESSAGES\n", "        if verdict == ALIVE\n", "only members are down"),
        ("        if verdict in _NOT_DEAD_MESSAGES\n", "        if verdict == DATA_DOWN\n", "alive"),
        ("WEAK_EVIDENCE if has_control_plane_view else NOT_DEAD", "WEAK_EVIDENCE", "unknown, no control plane view"),
        ("WEAK_EVIDENCE if has_control_plane_view else NOT_DEAD", "NOT_DEAD", "this host is isolated"),
        (
            "has_control_plane_view=facts.has_control_plane_view)",
            "has_control_plane_view=True)",
            "this host is isolated, no control plane view",
        ),
        ("        *_check_quorums(change, facts),\n", "", "no quorum"),
        ('quorum.get("verdict") == LOST', "False", "no quorum"),
        ('quorum.get("verdict") == LOST', 'quorum.get("verdict") in (LOST, NO_SPARE)', "no spare"),
        ('quorum.get("verdict") == NO_SPARE and', "", "a spare, and a pending change"),
        (
            'elif quorum.get("verdict") == NO_SPARE and database.has_pending_change',
            'elif quorum.get("verdict") == NO_SPARE',
            "no spare",
        ),
        (
            'elif quorum.get("verdict") == NO_SPARE',
            'elif quorum.get("verdict") == LOST',
            "no spare, and a pending change",
        ),
        ("QUORUM_LOST,\n                    contexts", "NO_SPARE_RISK,\n                    contexts", "no quorum"),
        (
            "NO_SPARE_RISK,\n                    contexts",
            "QUORUM_LOST,\n                    contexts",
            "no spare, and a pending change",
        ),
        (
            "(database, contexts) for database, contexts in affected if contexts)",
            "(database, contexts or change.to_mark) for database, contexts in affected)",
            "no quorum elsewhere",
        ),
        (
            "[context for context in change.to_mark if context in database.contexts]",
            "[*change.to_mark]",
            "an operation elsewhere",
        ),
        (
            (
                "[context for context in change.to_mark if context in database.contexts])\n"
                "        for database in facts.databases\n"
                "    ]\n"
                "    return sorted(\n"
                "        ((database, contexts) for database, contexts in affected if contexts),\n"
                "        key=lambda pair: change.to_mark"
            ),
            (
                "[context for context in change.known if context in database.contexts])\n"
                "        for database in facts.databases\n"
                "    ]\n"
                "    return sorted(\n"
                "        ((database, contexts) for database, contexts in affected if contexts),\n"
                "        key=lambda pair: change.known"
            ),
            "no quorum, already marked",
        ),
        ("key=lambda pair: change.to_mark.index(pair[1][0])", "key=lambda pair: 0", "everything"),
        ("        *_check_operations(change, facts),\n", "", "an operation"),
        (" if database.operations]", "]", "a dead context"),
        ("if database.operations]", "if database.operations and database.quorum]", "an operation, unknown quorum"),
        ("STUCK_OPERATION if is_endless else OPERATION_IN_PROGRESS", "OPERATION_IN_PROGRESS", "an operation"),
        (
            "STUCK_OPERATION if is_endless else OPERATION_IN_PROGRESS",
            "STUCK_OPERATION",
            "an operation, for maintenance",
        ),
        ("context) in UNREACHABLE for", 'context) == "DEAD" for', "an operation, only the API server is down"),
        ("is_endless = all(", "is_endless = any(", "an operation in a dead and an alive context"),
        ("        *_check_unreachable(change, facts),\n", "", "another is dead"),
        (
            "    if not change.to_mark:\n        return []\n    verdicts",
            "    verdicts",
            "another is dead, nothing to mark",
        ),
        ("for name in change.remaining}", "for name in facts.operator_contexts}", "a dead context"),
        (
            "check_other_contexts(verdicts, facts.not_responding)",
            "check_other_contexts(verdicts, ())",
            "another does not respond",
        ),
        ("        *_check_release(facts),\n", "", "the release differs"),
        ("    if not facts.release_problem:", "    if True:", "the release differs"),
        ("    if not facts.release_problem:", "    if False:", "a dead context"),
        ("        *_check_count(change, facts),\n", "", "two at once"),
        ("len(change.to_mark) < 2", "len(change.to_mark) < 3", "two at once"),
        ("len(change.to_mark) < 2", "len(change.known) < 2", "two, one already marked"),
        ("MULTIPLE,\n            facts", "OTHER_UNREACHABLE,\n            facts", "two at once"),
        ("for context in known if context not in facts.marked]", "for context in known]", "alive, already marked"),
        (
            "for context in facts.operator_contexts if context in marked_after]",
            "for context in marked_after if context in facts.operator_contexts]",
            "everything",
        ),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark.py", "test_messages"): [
        ('"" if has_control_plane_view else ", and', '"" if True else ", and', "unknown, no control plane view"),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark.py", "test_message_of_a_lost_quorum"): [
        ('else quorum.get("message", "")', 'else ""', None),
        ('"marking does not restore the database"', '"it takes no writes"', None),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark.py", "test_one_refusal_per_database"): [
        ("{' and '.join(contexts)}: ", "{contexts[0]}: ", ("LOST", "failover.quorum_lost")),
        (
            "QUORUM_LOST,\n                    contexts[0]",
            "QUORUM_LOST,\n                    contexts[-1]",
            ("LOST", "failover.quorum_lost"),
        ),
        (
            "NO_SPARE_RISK,\n                    contexts[0]",
            "NO_SPARE_RISK,\n                    contexts[-1]",
            ("NO_SPARE", "failover.no_spare"),
        ),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark_risks.py", "test_unknown_risks"): [
        ("if risk not in RISKS]", "if risk and risk not in RISKS]", None),
        ("if risk not in RISKS]", "if risk in RISKS]", None),
        ("    TWO_VOTERS,\n", "", None),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark_model.py", "test_data_planes"): [
        ("2 * (remaining + 1) > total + 1", "remaining + 2 > total", (4, "failure")),
        ("2 * (remaining + 1) > total + 1", "remaining > 1", (2, "failure")),
        ("    if not remaining:", "    if remaining < 2:", (2, "failure")),
        ("if context not in to_mark and context not in facts.marked\n", "if context not in known\n", (2, "failure")),
        ("UNKNOWN) for context in change.to_mark}", "UNKNOWN) for context in change.to_mark[:1]}", (2, "failure")),
        (
            "UNKNOWN) for context in change.to_mark}",
            "UNKNOWN) for context in facts.operator_contexts}",
            (2, "maintenance"),
        ),
        (
            "        if verdict not in accepted_verdicts",
            "        if verdict not in facts.verdicts.values()",
            (1, "failure"),
        ),
        ("for name in change.remaining}", "for name in change.remaining[:1]}", (3, "failure")),
        ("len(change.to_mark) < 2", "len(change.to_mark) - len(facts.marked) < 2", (3, "failure")),
        ("len(change.to_mark) < 2", "len(change.to_mark) != 2", (3, "failure")),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark_model.py", "test_databases"): [
        ("== NO_SPARE and database.has_pending_change", "== NO_SPARE or database.has_pending_change", 3),
    ],
    ("_failover/rules/mark.py", "_failover/rules/test_mark_model.py", "test_names_and_order_have_no_effect"): [
        ("[context for context in change.to_mark if context in database.contexts]", "[*change.to_mark[:1]]", None),
        ("for context in facts.operator_contexts if context in marked_after]", "for context in marked_after]", None),
    ],
}
