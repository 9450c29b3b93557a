"""Format the defaults and the argument specs of the roles, from the specs that declare their variables."""

import json
import textwrap
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from typing import Any

import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from ansible_collections.kubeblocks.multicluster.plugins.filter.operator_rules import version_defaults
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec import variables
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import (
    UNSET,
    Option,
    Spec,
    describe_type,
    list_options,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from publish.files import ROOT, format_yaml
from publish.options import list_specs

ROLES = sorted(path.name for path in (ROOT / "roles").iterdir())
_MADE = "# Made by make generate from plugins/module_utils/_spec. Change that."
_OPTIONS_MADE = "# The options are made by make generate from plugins/module_utils/_spec. Change them there."


def _list_bound(spec: type[Spec]) -> Iterator[Option]:
    """Yield the options of a spec class that have a variable, including those of its nested records."""
    for declared in list_options(spec).values():
        if declared.variable:
            yield declared
        elif declared.record:
            yield from _list_bound(declared.record)


@cache
def _list_all() -> dict[str, Option]:
    """Return the declaration of every variable by name: first those of variables.py, then those of the modules."""
    found: dict[str, Option] = {}
    for member in vars(variables).values():
        if isinstance(member, type) and issubclass(member, Spec):
            found |= list_options(member)
    specs: list[type[Spec]] = [SharedSpec, *list_specs().values()]
    for spec in specs:
        for declared in _list_bound(spec):
            default = declared.default if declared.role_default is UNSET else declared.role_default
            found.setdefault(declared.variable, replace(declared, default=default))
    return found


def list_variables(role: str) -> dict[str, Option]:
    """Return the declarations of the variables of a role, by name. Those that no other role has belong to common."""
    if role != "common":
        return {name: declared for name, declared in _list_all().items() if name.startswith(f"{role}_")}
    prefixes = tuple(f"{each}_" for each in ROLES)
    return {name: declared for name, declared in _list_all().items() if not name.startswith(prefixes)}


def format_defaults(role: str) -> str:
    """Return the content of a role's ``defaults/main.yml``."""
    defaults = {name: each.default for name, each in list_variables(role).items() if each.default is not UNSET}
    return f"---\n{_MADE}\n{format_yaml(defaults, width=200)}"


def _evaluate_defaults(role: str) -> dict[str, Any]:
    """Return the defaults of a role as they are for an empty inventory, with the results of their templates."""
    loader = DataLoader()
    shared = loader.load(trust_as_template((ROOT / "roles/common/vars/main.yml").read_text()))
    shared |= loader.load(trust_as_template(format_defaults("common")))
    own = loader.load(trust_as_template(format_defaults(role)))
    facts = {name: name.upper() for name in ("inventory_hostname", "inventory_dir", "inventory_file")}
    # The filters that compute these variables are not loaded here.
    filtered = {
        "__common_databases": [{"namespace": "etcd"}],
        "__common_of_version": version_defaults(shared["kubeblocks_version"]),
    }
    evaluated = Templar(variables=facts | shared | own | filtered).template(own)
    return dict(json.loads(json.dumps(evaluated)))


def describe_variables(role: str) -> dict[str, dict[str, Any]]:
    """Return the variables of a role by name, in the form that its argument spec has."""
    defaults = _evaluate_defaults(role)
    options = {}
    for name, declared in list_variables(role).items():
        entry = {"description": declared.description, **describe_type(declared)}
        if declared.entries and any(each.is_secret for each in list_options(declared.entries).values()):
            entry["elements"] = "raw"  # Ansible would show an invalid element, and so a password
        if name in defaults:
            entry["default"] = defaults[name]
        options[name] = entry
    return options


def format_argument_specs(role: str) -> str:
    """Return the content of a role's ``meta/argument_specs.yml``.

    The descriptions of the entry points are written by hand in that file, and are kept. All of them get the same
    options.
    """
    written = yaml.safe_load((ROOT / "roles" / role / "meta" / "argument_specs.yml").read_text())["argument_specs"]
    text = f"---\n{_OPTIONS_MADE}\nargument_specs:\n"
    for position, (name, entry_point) in enumerate(written.items()):
        described = {key: value for key, value in entry_point.items() if key != "options"}
        text += textwrap.indent(format_yaml({name: described}), 2 * " ")
        if position > 0:
            text += "    options: *options\n"
            continue
        text += "    options: &options\n" if len(written) > 1 else "    options:\n"
        text += textwrap.indent(format_yaml(describe_variables(role), width=80), 6 * " ")
    return text
