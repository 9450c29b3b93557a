# Private to this collection.
"""Suggest the command that a person can copy after ``failover`` or ``failback`` was refused.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._findings import catalog
from ..._findings.commands import Command
from ..._findings.finding import Finding
from ..._spec.failover import FailoverSpec
from .mark import FAILURE
from .unmark import REPORT


def suggest_command(spec: FailoverSpec, refusals: Sequence[Finding], *, is_check: bool) -> list[str]:
    """Return two lines: a sentence of advice, and the command that repeats a refused run with the same options.

    ``spec`` are the options of the module ``context_mark``. The command accepts the refusals only if all of them are
    risks, so that nothing is accepted while something must be repaired. ``is_check`` adds ``--check``.
    """
    accepted = [each for each in spec.accept if catalog.get_acceptance(each) == catalog.ONCE]
    advice = "When that is done, run:"
    if all(each.acceptable for each in refusals):
        accepted += [each.id for each in refusals]
        advice = "If you have checked these risks and accept them, run:"
    variables = {
        "failover_names": ",".join(spec.names),
        "failover_purpose": "" if spec.purpose == FAILURE else spec.purpose,
        "failover_reason": spec.reason,
        "failover_orphans": "" if spec.orphans == REPORT else spec.orphans,
        "failover_delete_claims": ",".join(spec.delete_claims),
        "kubeblocks_accept_once": ",".join(dict.fromkeys(accepted)),
    }
    playbook = "failover" if spec.state == "marked" else "failback"
    command = Command(playbook, {name: value for name, value in variables.items() if value}, is_check)
    return [advice, f"{spec.command} kubeblocks.multicluster.{command}"]
