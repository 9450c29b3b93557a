"""Mutations of etcd: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_kubeblocks/rules/members.py", "_etcd/rules/test_members.py", "test_missing_members"): [
        ('for sample in samples if sample["error"]]', "for sample in []]", None),
        ("len(samples) < expected", "len(samples) < expected - 1", None),
        ("len(samples) < expected", "len(samples) <= expected", None),
    ],
    ("_kubeblocks/rules/quorum.py", "_etcd/rules/test_placement.py", "test_quorum_and_tolerance"): [
        ("return voters // 2 + 1", "return voters // 2", 3),
        ("return voters // 2 + 1", "return (voters + 1) // 2", 4),
    ],
    ("_etcd/rules/placement.py", "_etcd/rules/test_placement.py", "test_quorum_and_tolerance"): [
        ("voters - quorum(voters)", "quorum(voters) - 1", 4),
    ],
    ("_etcd/rules/placement.py", "_etcd/rules/test_placement.py", "test_placement_table"): [
        ("[placement[ordinal % len(placement)] for", "[placement[ordinal // len(placement)] for", (5, 3)),
        ("<= get_failure_tolerance(", "< get_failure_tolerance(", (3, 3)),
        ("default=0) <= get_failure_tolerance(\n        replicas\n    )", "default=0) <= quorum(replicas)", (4, 3)),
        ("return max(", "return min(", (4, 3)),
        ("largest = max(", "largest = min(", (5, 4)),
        ("replicas - largest - quorum", "replicas - quorum", (5, 5)),
        ("- largest - quorum(replicas)", "- largest - get_failure_tolerance(replicas)", (3, 3)),
    ],
    ("_etcd/rules/placement.py", "_etcd/rules/test_placement.py", "test_declared_domains"): [
        ("Counter(get_failure_domain(context, domains) for", "Counter(context for", "two in one domain"),
    ],
    ("_etcd/rules/etcdctl.py", "_etcd/rules/test_etcdctl.py", "test_reason"): [
        (' and not line.startswith("{")', "", "only log lines"),
        ("*errors[-1:], ", "", "text before the error"),
        (", *lines[-1:]", "", "text without an error"),
        ("lines[-1:]", "lines[:1]", "text without an error"),
    ],
    ("_etcd/rules/members.py", "_etcd/rules/test_members.py", "test_member_state"): [
        ("members if is_linearizable and ", "members if ", None),
        ('and raft["lead"] == raft["id"] else []', "else []", None),
    ],
    ("_etcd/rules/members.py", "_etcd/rules/test_members.py", "test_member_that_does_not_respond"): [
        ("status and version and members", "status and version", "X-Etcd-Cluster-Id"),
    ],
    ("_etcd/rules/members.py", "_etcd/rules/test_members.py", "test_member_problems"): [
        ('for sample in samples if not sample["error"]]', "for sample in samples]", "one Pod is pending"),
        ('if not sample["linearizable"]', "if False", "one member without a quorum"),
        ("len(clusters) > 1", "len(clusters) > 2", "two clusters"),
        ('if "0" in leaders', 'if leaders == ["0"]', "one member without a leader"),
        ("len(leaders) > 1", "len(leaders) > 2", "two leaders"),
        ("if answering and not member_lists", "if not member_lists", "no Pod runs"),
        ("if answering and not member_lists", "if False", "no member list"),
        ("in member_lists[:1]", "in member_lists[:0]", "too few voters"),
        ("in member_lists[:1]", "in member_lists", "only the first member list is used"),
        (' if not member["learner"]', "", "too few voters"),
        ("len(voters) != replicas", "len(voters) < replicas", "too many voters"),
        ("len(voters) != replicas", "len(voters) > replicas", "too few voters"),
        ("not in member_ids]", "in ()]", "a Pod that is not in the member list answers"),
    ],
    ("_kubeblocks/rules/placement.py", "_etcd/rules/test_placement_findings.py", "test_findings"): [
        ("for context in placement\n        if context not in data_planes", "for context in ()", "names: unknown"),
        (
            "for context in operator_contexts\n        if context not in data_planes",
            "for context in ()",
            "dropped: one",
        ),
        (
            "for context in operator_contexts\n        if context not in data_planes",
            "for context in operator_contexts",
            "dropped: none",
        ),
        (
            "not existing or list(existing) == list(requested)",
            "list(existing) == list(requested)",
            "change: no Cluster yet",
        ),
        ("list(existing) == list(requested)", "set(existing) == set(requested)", "change: another order"),
        ("existing is None or existing == requested", "existing == requested", "replicas: no Cluster yet"),
        ("existing is None or existing == requested", "existing is None", "replicas: the same"),
        ("placement.count(context) > 1}", "placement.count(context) > 2}", "names: duplicate"),
        ("if context in marked", "if False", "names: marked"),
        ("if context in marked", "if marked", "names: another context is marked"),
    ],
    ("_etcd/rules/placement.py", "_etcd/rules/test_placement_findings.py", "test_findings"): [
        ("if survives_any_domain_loss(replicas, placement, domains):", "if True:", "spread: four over three"),
        ("if survives_any_domain_loss(replicas, placement, domains):", "if False:", "spread: even"),
        (
            "if survives_any_domain_loss(replicas, placement, domains)",
            "if survives_any_domain_loss(replicas, placement, {})",
            "spread: two share a domain",
        ),
        (
            "for context in placement}) < _MIN_DOMAINS",
            "for context in placement}) <= _MIN_DOMAINS",
            "spread: four over three",
        ),
        ("{domains.get(context, context) for", "{context for", "spread: two share a domain"),
        ("1 <= replicas <= MAX_REPLICAS", "replicas <= MAX_REPLICAS", "number: none"),
        ("1 <= replicas <= MAX_REPLICAS", "1 <= replicas", "number: ten"),
    ],
    ("_etcd/rules/settings.py", "_etcd/rules/test_settings.py", "test_automatic_settings_follow_the_distance"): [
        ("if not round_trip or ", "if ", None),
        ("round_trip <= current <=", "current <=", None),
        ("max(default, _TOO_LONG * round_trip):", "100_000:", None),
        ("max(default, math.ceil", "min(default, math.ceil", None),
        ("_MARGIN * round_trip / _STEP", "round_trip / _STEP", None),
        ("min(best, _MAX_ELECTION // _MIN_HEARTBEATS)", "best", None),
        ("min(_ELECTION_HEARTBEATS * heartbeat, _MAX_ELECTION)", "_ELECTION_HEARTBEATS * heartbeat", None),
        ("if best <= current <= 2 * best else best", "", None),
    ],
    ("_etcd/rules/settings.py", "_etcd/rules/test_settings.py", "test_settings_with_which_etcd_does_not_start"): [
        ("heartbeat < 1 or ", "", "at least 5 times the heartbeat interval (-1 ms)"),
        ("election < _MIN_HEARTBEATS * heartbeat", "False", "at least 5 times the heartbeat interval (500 ms)"),
        ("if election > _MAX_ELECTION", "if False", "must not be more than 50000 ms"),
        ("if requested.quota and not", "if False and not", "the quota '4 GB' is neither"),
        ("if requested.retention and not", "if False and not", "the retention 'a day' is neither"),
    ],
    ("_etcd/rules/settings.py", "_etcd/rules/test_settings.py", "test_round_trip_to_the_farthest_member"): [
        ("(median(tries) for", "(max(tries) for", None),
        ("return max((median", "return min((median", None),
    ],
    ("_etcd/rules/settings.py", "_etcd/rules/test_settings.py", "test_database_is_full_before_its_volume"): [
        ("(size - _LOG_SIZE) // 2", "size // 2", "1Gi"),
        ("(size - _LOG_SIZE) // 2", "size - _LOG_SIZE", "2G"),
        ("quota >= _DEFAULT_QUOTA else quota", "True else quota", "1Gi"),
    ],
    ("_etcd/rules/settings.py", "_etcd/rules/test_settings.py", "test_quota_that_stops_writes"): [
        ('if quota <= size["database"]', 'if quota < size["database"]', None),
        ("elif quota > largest", "elif quota >= largest", None),
    ],
    ("_etcd/rules/services.py", "_kube/test_exposure.py", "test_client_services"): [
        ("database.pods if exposure.kind == MESH else ", "", "a mesh"),
        ("if pods else []", "if True else []", "no member in this context"),
        ("exposure.kind == NONE or", "exposure.kind == MESH or", "a mesh"),
    ],
    ("_etcd/rules/services.py", "_kube/test_exposure.py", "test_client_services_have_no_labels_of_kubeblocks"): [
        ('"labels": {DATABASE_LABEL', '"labels": {**database.labels, DATABASE_LABEL', None),
    ],
    ("_kubeblocks/rules/quorum.py", "_failover/rules/test_mark_model.py", "test_quorums"): [
        ("voters // 2 + 1", "(voters + 1) // 2", 2),
        ('if member["voter"]]', "]", 1),
        ('if member["healthy"]]', "]", 1),
        ('member["domain"] not in lost', "True", 1),
        ("SAFE if spare > 0", "SAFE if spare > -1", 1),
        ("NO_SPARE if spare == 0", "NO_SPARE if spare <= 0", 1),
        ("spare - count for", "spare for", 1),
        ("len(healthy) - required", "len(remaining) - required", 1),
        ("len(members) - len(voters)", "len(members)", 1),
        ('Counter(str(member["domain"]) for member in voters)', "by_domain", 1),
        ('Counter(str(member["domain"]) for member in healthy)', "by_domain", 1),
        ("if left < 0:", "if left <= 0:", 1),
    ],
    ("_kubeblocks/rules/quorum.py", "_health/rules/test_verdict.py", "test_quorum_against_a_model"): [
        ("voters // 2 + 1", "(voters + 1) // 2", None),
        ('if member["voter"]]', "]", None),
        ('if member["healthy"]]', "]", None),
        ('member["domain"] not in lost', "True", None),
        ("SAFE if spare > 0", "SAFE if spare > -1", None),
        ("NO_SPARE if spare == 0", "NO_SPARE if spare <= 0", None),
        ("spare - count for", "spare for", None),
        ("len(healthy) - required", "len(remaining) - required", None),
        ("if left < 0:", "if left <= 0:", None),
    ],
    ("_kubeblocks/rules/quorum.py", "_health/rules/test_verdict.py", "test_loss_of_a_declared_failure_domain"): [
        ("failure_domains or {}", "{}", None),
        ("return declared.get(context, context)", "return context", None),
    ],
    (
        "_kubeblocks/rules/quorum.py",
        "_health/rules/test_verdict.py",
        "test_member_in_an_unknown_domain_counts_as_lost",
    ): [
        ('member["domain"] and member', "member", None),
    ],
    ("_kubeblocks/rules/quorum.py", "_health/rules/test_verdict.py", "test_message_names_fatal_domains"): [
        ("return declared.get(context, context)", 'return declared.get(context, "")', None),
        ("if spare < 0]", "if spare <= 0]", None),
    ],
}
