# Private to this collection.
"""Suggest the command that a person can copy after ``failover`` or ``failback`` was refused.

The functions are pure.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from ..._report import Finding
from .mark import FAILURE
from .unmark import REPORT

# Options that people set for one run, with their defaults.
_OPTIONS: dict[str, Any] = {
    "names": [],
    "purpose": FAILURE,
    "reason": "",
    "orphans": REPORT,
    "delete_claims": [],
    "accept": [],
}


def suggest_command(params: Mapping[str, Any], refusals: Sequence[Finding], *, is_check: bool) -> list[str]:
    """Return two lines: a sentence of advice, and the command that repeats a refused run with the same options.

    ``params`` are the options of the module ``context_mark``. The command accepts the refusals only if all of them are
    risks, so that nothing is accepted while something must be repaired. ``is_check`` adds ``--check``.
    """
    is_acceptable = all(each.acceptable for each in refusals)
    accept = [*params["accept"], *(each.id for each in refusals if is_acceptable)]
    options = {**params, "accept": list(dict.fromkeys(accept))}
    variables = {f"failover_{name}": options[name] for name, default in _OPTIONS.items() if options[name] != default}
    words = [f"kubeblocks.multicluster.{'failover' if params['state'] == 'marked' else 'failback'}"]
    words += (["--check"] if is_check else []) + (["-e", json.dumps(variables)] if variables else [])
    sentence = "If you have checked these risks and accept them, run:" if is_acceptable else "When that is done, run:"
    return [sentence, f"{params['command']} {shlex.join(words)}"]
