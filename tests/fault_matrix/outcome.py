"""Parse the result of a playbook, and describe it for the table of the fault matrix.

The functions are pure.
"""

import json
import re
from dataclasses import dataclass, field
from typing import Any

_FINDING_ID = re.compile(r"\[((?:failover|failback|identity)\.[a-z_]+)\]")
_MARK_TASK = "Mark | Check, update the operator, and wait for it"
# Message → what the table says. These errors are not findings, so they have no id.
_ERRORS = {
    r"cannot (tell|check) whether (these )?clusters are dead": "no certain verdict",
    r"the operator does not work with .* marked": "the operator does not work with the mark",
    r"(\S+): cannot .* does not respond": r"\1 does not respond",
}


@dataclass
class Outcome:
    """Hold the result of one run of a playbook."""

    code: int  # the exit code
    result: dict[str, Any] = field(default_factory=dict)  # what the module context_mark has returned
    changed: int = 0  # the number of changed tasks on all hosts
    errors: str = ""  # the messages of all tasks that have failed or refused
    ended_at: str = ""  # when context_mark ended, in ISO 8601

    @property
    def refusals(self) -> list[str]:
        """Return the sorted ids of the findings that stopped the playbook, or an empty list if it has succeeded.

        Only the ids that begin with ``failover.``, ``failback.`` or ``identity.`` are recognized.
        """
        return sorted(set(_FINDING_ID.findall(self.errors))) if self.code else []


def parse_output(code: int, output: str) -> Outcome:
    """Return the outcome of a playbook from its exit code and the output of Ansible's JSON callback.

    If the output has no JSON report, the outcome only has the exit code.
    """
    begin = re.search(r"^\{$", output, re.M)
    if not begin:
        return Outcome(code)
    report = json.JSONDecoder().raw_decode(output[begin.start() :])[0]
    outcome = Outcome(code, changed=sum(host["changed"] for host in report["stats"].values()))
    for task in (task for play in report["plays"] for task in play["tasks"]):
        for result in task["hosts"].values():
            if task["task"]["name"].endswith(_MARK_TASK):
                outcome.result, outcome.ended_at = result, task["task"]["duration"]["end"]
            # A refusal does not fail its own task, and the task that stops the run repeats only its first line.
            if result.get("failed") or result.get("refused"):
                outcome.errors += f"{result.get('msg', '')}\n"
    return outcome


def describe_outcome(outcome: Outcome) -> str:
    """Return a short phrase for the table that says what a run of ``failover`` or ``failback`` did.

    An example is ``marked k8s-3 by helm``. A refusal is described by the ids of its findings instead of their messages.
    """
    if outcome.refusals:
        return f"refused by {', '.join(outcome.refusals)}"
    if outcome.code:
        return f"failed: {_describe_error(outcome.errors)}"
    result = outcome.result
    if not result.get("changed"):
        return "changed nothing" if result.get("marked") else "marked nothing"
    reason = f", because {result['why_not_helm']}" if result.get("why_not_helm") else ""
    return f"marked {', '.join(result['marked'])} by {result['method']}{reason}"


def _describe_error(errors: str) -> str:
    for pattern, description in _ERRORS.items():
        if match := re.search(pattern, errors):
            return match.expand(description)
    lines = [line.strip() for line in errors.splitlines() if line.strip()]
    return lines[-1] if lines else "no message"
