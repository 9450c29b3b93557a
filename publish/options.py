"""Format the documentation of the modules' options, from their specs."""

import importlib
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import (
    UNSET,
    Spec,
    describe_type,
    list_options,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from publish.files import ROOT, format_yaml

_INTRODUCTION = '''# Private to this collection. Made by make generate from plugins/module_utils/_spec. Change that.
"""Document the options of the modules."""


class ModuleDocFragment:
    """Hold the options that all modules accept in DOCUMENTATION, and those of each module under its name."""
'''


def list_specs() -> dict[str, type[Spec]]:
    """Return the spec class of each module, by the name of the module."""
    names = sorted(path.stem for path in (ROOT / "plugins" / "action").glob("*.py"))
    package = "ansible_collections.kubeblocks.multicluster.plugins.action"
    return {name: importlib.import_module(f"{package}.{name}").ActionModule.SPEC for name in names}


def describe_options(spec: type[Spec]) -> dict[str, dict[str, Any]]:
    """Return the options of a spec class by name, in the form that the documentation of a module has."""
    options = {}
    for name, declared in list_options(spec).items():
        description = declared.description
        if declared.variable:
            description += f" If the task does not set it, it is the variable C({declared.variable})."
        entry = {"description": description, **describe_type(declared)}
        if declared.default is UNSET:
            entry["required"] = True
        elif declared.default is not None:
            entry["default"] = declared.default
        if inner := declared.record or declared.entries:
            entry["suboptions"] = describe_options(inner)
        options[name] = entry
    return options


def format_fragments() -> str:
    """Return the Python source of the documentation fragments, in which a module only has what is its own."""
    shared = describe_options(SharedSpec)
    fragments = {"DOCUMENTATION": {"options": shared, "requirements": ["kubernetes >= 37 (Python package)"]}}
    for module, spec in list_specs().items():
        inherited = shared if issubclass(spec, SharedSpec) else {}
        own = {name: entry for name, entry in describe_options(spec).items() if entry != inherited.get(name)}
        fragments[module.upper()] = {"options": own}
    attributes = [f'    {name} = r"""\n{format_yaml(content, width=70)}"""\n' for name, content in fragments.items()]
    return "\n".join([_INTRODUCTION, *attributes])
