"""Provide the filter that passes the variables of the command line on to another run."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from typing import Any

from ansible.parsing.dataloader import DataLoader
from ansible.utils.vars import load_extra_vars


def extra_vars(variables: Mapping[str, Any]) -> str:
    """Return JSON with these variables and all that this run got with ``-e``, for ``-e @FILE`` of another run.

    If a name is in both, the value in ``variables`` wins.
    """
    # Ansible has read them already, also from files that are gone by now. Templates in them stay as they are.
    return json.dumps({**load_extra_vars(DataLoader()), **variables}, default=str)


class FilterModule:
    """Register the filter ``extra_vars`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``extra_vars`` by its name in templates."""
        return {"extra_vars": extra_vars}
