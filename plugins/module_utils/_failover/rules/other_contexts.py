# Private to this collection.
"""Decide whether an unreachable, unmarked context would keep the operator from starting again.

The operator restarts after each change of the marks. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ..._findings.finding import Finding
from ..._health.rules.verdict import Health

OTHER_UNREACHABLE = "failover.other_unreachable"  # a risk, which users can accept
UNREACHABLE = (Health.DEAD, Health.API_DOWN)  # the operator does not start while such a context is not marked


def check_other_contexts(verdicts: Mapping[str, Health], not_responding: Collection[str]) -> list[Finding]:
    """Return a risk for each context that stays unmarked and is unreachable, so the operator would not start.

    ``verdicts`` has the verdict of every context that stays unmarked. One of them is unreachable if it is DEAD or
    API_DOWN, or is in ``not_responding``, whatever its verdict.
    """
    return [
        Finding(
            OTHER_UNREACHABLE,
            context,
            f"it does not respond (verdict {verdict}), and would stay unmarked",
            "the operator is restarted, and does not start while an unreachable context is not marked",
            "Mark it in the same run or before, or wait until it has returned",
        )
        for context, verdict in verdicts.items()
        if verdict in UNREACHABLE or context in not_responding
    ]
