"""Mutations of health: see tests/unit/test_mutations.py."""

from __future__ import annotations

import math

from helpers.mutations import Mutations

_STATUS = ("_health/rules/status.py", "_health/rules/test_status.py")
MUTATIONS: Mutations = {
    ("_health/rules/verdict.py", "_health/rules/test_verdict.py", "test_verdicts"): [
        ("agreeing >= min_samples and", "", "dead, one sample too few"),
        ("and seconds >= window", "", "dead, one second too short"),
        ("seconds >= window", "seconds > window", "dead"),
        ("if is_unreachable and", "if False and", "only this host checked the API"),
        ("< _MIN_VANTAGES:", "<= _MIN_VANTAGES:", "dead, two vantages checked the API"),
        ("samples[-agreeing:]) <", "samples[-1:]) <", "down from two vantages, but from others in each sample"),
        (
            "set.intersection(*unreachable_from)",
            "set.union(*unreachable_from)",
            "down from two vantages, but from others in each sample",
        ),
        ("and agreeing == len(meanings))", ")", "dead, then alive in four samples"),
        ("not (verdict == ALIVE and", "not (verdict == DEAD and", "alive, after one sample"),
        ("if each != meanings[-1])", "if each == UNKNOWN)", "alive, then only the API is down in one sample"),
        (" and vantage != context]", "]", "the members reach only themselves"),
        ("_MIXED if len(given) == 2 else", "", "the vantages disagree about the API"),
        ("(_NO, _MIXED): API_DOWN", "(_NO, _MIXED): DEAD", "dead, but one vantage reaches a member"),
        ("(_NO, _YES): API_DOWN", "(_NO, _YES): DEAD", "only the API is down"),
        ("(_YES, _NO): DATA_DOWN", "(_YES, _NO): ALIVE", "only the members are down"),
        ("meaning != ALIVE and is_isolated", "is_isolated", "this host is isolated, but reaches it"),
        ("if meaning != ALIVE and is_isolated(sample, contexts)", "if False", "this host is isolated"),
        ("reached + 1 >= _majority(contexts)", "True", "an isolated vantage is ignored"),
        ("if answer is not None}", "}", "dead"),
    ],
    ("_health/rules/verdict.py", "_health/rules/test_verdict.py", "test_short_observations"): [
        ("if window >= SHORTEST_WINDOW", "if window > SHORTEST_WINDOW", (10.0, 3)),
        ("if window >= SHORTEST_WINDOW", "if True", (-60.0, 5)),
        ("if window >= SHORTEST_WINDOW", "if not window < SHORTEST_WINDOW", (math.nan, 5)),
        ("if min_samples >= FEWEST_SAMPLES", "if min_samples > FEWEST_SAMPLES", (10.0, 3)),
        ("if min_samples >= FEWEST_SAMPLES", "if True", (60.0, -5)),
    ],
    ("_health/rules/verdict.py", "_health/rules/test_verdict.py", "test_verdicts_without_members"): [
        (" or (verdict == API_DOWN and not has_members)", "", None),
        ("(verdict == API_DOWN and not has_members)", "not has_members", None),
        (" if has_members else _MEANINGS_WITHOUT_MEMBERS.get(api, UNKNOWN)", "", None),
        (
            "_MEANINGS_WITHOUT_MEMBERS = {_YES: ALIVE, _NO: API_DOWN}",
            "_MEANINGS_WITHOUT_MEMBERS = {_YES: ALIVE, _NO: DEAD}",
            None,
        ),
    ],
    ("_health/rules/verdict.py", "_health/rules/test_verdict.py", "test_vantage_without_a_route_to_api_servers"): [
        ("if vantage == HOST or any(", "if True or any(", None),
    ],
    ("_health/rules/verdict.py", "_health/rules/test_verdict.py", "test_isolated_host"): [
        ("// 2 + 1", "// 2", (4, 2, True)),
        ("reached < _majority", "reached <= _majority", (3, 2, False)),
    ],
    ("_health/rules/member_probe.py", "_health/rules/test_member_probe.py", "test_context_views_of_a_member"): [
        ("None if is_isolated else ", "", "isolated"),
        ('not view["reads"] and not any', "not any", "the only other one is unreachable"),
        ('and not any(view["peers"].values())', "", "no quorum, but one is reachable"),
        ('bool(entry["data"]) or answers', "answers", "the last of two members in a cluster is unreachable"),
    ],
    ("_health/rules/member_probe.py", "_health/rules/test_member_probe.py", "test_merge_member_views"): [
        ('not view["by_quorum"], ', "", None),
        (', not view["reads"])', ",)", None),
        ('if name in database.pods else ""', "", None),
        ('view["reads"] and view', "view", None),
    ],
    ("_etcd/rules/probe.py", "_health/rules/test_member_probe.py", "test_parse_output"): [
        ('"quorum" if by_quorum else "own"', '"own"', None),
    ],
    (
        "_health/rules/member_probe.py",
        "_health/rules/test_member_probe.py",
        "test_member_of_another_etcd_is_not_healthy",
    ): [
        (' and view["cluster_id"] == cluster_id', "", None),
    ],
    ("_health/rules/member_probe.py", "_health/rules/test_member_probe.py", "test_two_etcds_with_a_quorum"): [
        ("is_one_cluster and _is_healthy", "_is_healthy", "one-etcd-0"),
        ('is_one_cluster and best["by_quorum"]', 'best["by_quorum"]', "one-etcd-1"),
    ],
    (*_STATUS, "test_first_line"): [
        (" and not self.engine.find_alarms(self.counted)", "", "alarm"),
        ('any(sample["linearizable"] for sample in self.counted) and ', "", "no quorum"),
        (" and name not in marked", "", "marked"),
        ('sample.get("free", _FULL) < _FULL', "False", "full"),
        ('sample.get("free", _FULL) < _FULL', "True", "healthy"),
        ('if not any(sample["linearizable"] for', 'if not all(sample["linearizable"] for', "lost disk"),
        ("in found if not can_write]", "in found if False]", "no quorum, and two are dead"),
    ],
    (*_STATUS, "test_only_a_marked_cluster_can_write"): [(' if sample["context"] not in self.marked', "", None)],
    (*_STATUS, "test_absent_database_and_no_cluster"): [
        ("if each.phase == ABSENT]", "if False]", None),
        ("status.counted}) > 1", "status.counted}) > 3", None),
    ],
}
