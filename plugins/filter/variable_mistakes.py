"""Provide the filter that finds misspelled variables, and values that cannot be read."""

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.utils.display import Display
from ansible.utils.vars import load_extra_vars

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.variables import (
    check_accepted,
    check_name,
    find_unreadable,
)
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._accepted import (
    LASTING,
    ONCE,
    is_in_inventory,
    parse_ids,
)

_ROLES = Path(__file__).parents[2] / "roles"


@cache
def read_options() -> dict[str, Any]:
    """Return the argument spec of each variable of all roles by its name, from their ``argument_specs.yml``."""
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    options: dict[str, Any] = {}
    for path in _ROLES.glob("*/meta/argument_specs.yml"):
        for entry_point in yaml.load(path.read_text(), loader)["argument_specs"].values():  # noqa: S506 - a safe one
            options |= entry_point["options"]
    return options


def _evaluate(variables: Mapping[str, Any], name: str) -> Any:
    """Return the variable ``name`` of a host as plain data, or None if it is missing or its template fails.

    The template may need the defaults of a role, which Ansible only loads for that role. The role then checks the
    value.
    """
    with suppress(Exception):  # Ansible has no public class for what an undefined part of a value raises
        return json.loads(json.dumps(variables[name], default=str))
    return None


def variable_mistakes(hostvars: Mapping[str, Any], hosts: Sequence[str], *, strict: bool = False) -> list[str]:
    """Return a message for each misspelled variable, unreadable value and wrongly accepted id of these hosts.

    A name seems misspelled if no role of this collection has it, but it has one of our prefixes or is very similar to a
    known name. Only variables from the command line give messages. Such a name in the inventory causes a warning, which
    is displayed and not returned. With ``strict``, the inventory gives messages too: for its values, and for names that
    have our prefix and are near a known one. Accepting ``inventory.variable=NAME`` allows a name.
    """
    known = read_options()
    given = load_extra_vars(DataLoader())
    names: set[str] = set()
    accepted: list[str] = []
    mistakes: list[str] = []
    for variables in (hostvars[host] for host in hosts):
        names.update(variables)
        with suppress(TypeError):
            lasting = parse_ids(_evaluate(variables, LASTING))
            once = parse_ids(_evaluate(variables, ONCE))
            accepted += lasting + once
            mistakes += check_accepted(lasting, once, is_once_in_inventory=is_in_inventory(ONCE, variables))
        for name in variables:
            if name in known and (strict or name in given):
                mistakes += find_unreadable(name, _evaluate(variables, name), known)
    for name in sorted(names):
        finding = check_name(name, known, is_given=name in given, is_strict=strict)
        if finding is None or finding.id in accepted:
            continue
        if finding.severity == Severity.FAIL:
            mistakes.append(str(finding))
        else:
            Display().warning(str(finding))
    return [*dict.fromkeys(mistakes)]


class FilterModule:
    """Register the filter ``variable_mistakes`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``variable_mistakes`` by its name in templates."""
        return {"variable_mistakes": variable_mistakes}
