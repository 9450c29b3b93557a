"""Format the reference page with all variables, from their specs."""

import json
import re
from collections.abc import Mapping
from typing import Any

import yaml

from publish.files import ROOT
from publish.roles import describe_variables

_FIRST_ROLES = ("postgresql", "common", "etcd")
_INTRODUCTION = """# Variables

<!-- Made by make generate from plugins/module_utils/_spec. Change that. -->

Put them into `inventory/group_vars/all`. Those of a role begin with its name. [Some are shared](#common).
`ansible-doc -t role kubeblocks.multicluster.postgresql` shows the same for one role. On the command line, write a list
of names with commas: `-e failover_names=k8s-2,k8s-3`.

Each playbook first looks for misspelled names, and prints the nearest known one. An unknown name with one of these
prefixes stops any playbook if it comes from `-e`. Other roles use such prefixes too, so in an inventory it only causes
a warning. If it is near a known name, it also stops `site`, `restore` and `uninstall`. To keep such a variable, add
`inventory.variable=NAME` to `kubeblocks_accept`.
"""
_MARKUP = re.compile(r"\b[CVEO]\(([^()]*)\)")


def read_spec(role: str) -> dict[str, Any]:
    """Return the argument spec of a role's first entry point. All its entry points have the same options."""
    specs = yaml.safe_load((ROOT / "roles" / role / "meta" / "argument_specs.yml").read_text())["argument_specs"]
    return dict(next(iter(specs.values())))


def format_value(value: object) -> str:
    """Return a value as Markdown code, in JSON unless it is a string, or the word ``none`` for "" and None."""
    if value in ("", None):
        return "none"
    return f"`{value if isinstance(value, str) else json.dumps(value)}`"


def format_row(name: str, option: Mapping[str, Any]) -> str:
    """Return the Markdown table row of one variable, with its name, its default and its meaning.

    Ansible's markup in the description becomes Markdown code. The choices are added unless the description has them
    all.
    """
    meaning = _MARKUP.sub(r"`\1`", " ".join(option["description"].split()))
    choices = [choice for choice in option.get("choices", ()) if choice != ""]
    if any(format_value(choice) not in meaning for choice in choices):
        meaning += f" One of {', '.join(map(format_value, choices))}."
    cells = (f"`{name}`", format_value(option.get("default")), meaning)
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def format_role(role: str) -> str:
    """Return the Markdown section of one role, with its short description and the table of its variables."""
    spec = read_spec(role)
    lines = [f"## {role}", "", f"{spec['short_description']}.", "", "| variable | default | meaning |", "|---|---|---|"]
    lines += [format_row(name, option) for name, option in describe_variables(role).items()]
    return "\n".join(lines) + "\n"


def format_page() -> str:
    """Return the whole Markdown page of variables: the introduction, and then a section for each role."""
    others = sorted({path.name for path in (ROOT / "roles").iterdir()} - {*_FIRST_ROLES})
    return "\n".join([_INTRODUCTION, *map(format_role, [*_FIRST_ROLES, *others])])
