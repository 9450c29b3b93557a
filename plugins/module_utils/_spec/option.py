# Private to this collection.
# pylint: disable=invalid-field-call  # this file makes the fields for the dataclasses of other files
"""Declare an option once, as a field of a dataclass, and derive all else from that declaration.

A spec is a frozen dataclass whose fields are made by ``option``. The annotation of a field is the type of the option.
This file makes Ansible's argument spec and the typed record from such a class. ``make generate`` makes the modules'
documentation, and the roles' defaults and argument specs. The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, fields, replace
from types import NoneType, UnionType
from typing import Any, get_args, get_origin, get_type_hints

UNSET: Any = object()  # stands for a default that was not given, because None can be one
_TYPE_NAMES: dict[Any, str] = {str: "str", int: "int", float: "float", bool: "bool", dict: "dict", list: "list"}
_LOOKS_SECRET = re.compile("pass|secret|token|key")  # Ansible warns of such names, unless no_log is set either way


@dataclass(frozen=True, kw_only=True)
class Spec:
    """Serve as the base class of all specs."""


@dataclass(frozen=True)
class Option:
    """Hold the declaration of one option."""

    description: str  # in Ansible's markup, such as C(code)
    default: Any = UNSET  # without one, the option is required
    choices: Sequence[Any] = ()
    entries: type[Spec] | None = None  # declares the keys of a dictionary that stays a dictionary
    is_path: bool = False
    is_secret: bool = False
    # The variable of a role that declares this option to users. If a task does not set the option, the action plugin
    # takes the value of that variable.
    variable: str = ""
    role_default: Any = UNSET  # the default of the variable, if it is not ``default``. It may be a template
    is_per_database: bool = False  # whether an entry of etcd_clusters or postgresql_clusters can override the variable
    names_contexts: bool = False  # whether people write contexts here, which may be the names of hosts
    is_for_one_run: bool = False  # whether the variable gives up data, so that an inventory must not have it
    omits_empty: bool = False  # whether an empty or zero variable leaves the option unset
    annotation: Any = None  # the type of the field, without None. ``list_options`` fills it in

    @property
    def record(self) -> type[Spec] | None:
        """Return the spec class of the option's value or of its elements, or None if they are plain data."""
        inner = get_args(self.annotation)[0] if get_origin(self.annotation) is list else self.annotation
        return inner if isinstance(inner, type) and issubclass(inner, Spec) else None

    @property
    def entry_key(self) -> str:
        """Return the variable's name without its first word, such as ``storage`` for ``etcd_storage``.

        With this key, the entry of a database overrides the variable.
        """
        return self.variable.partition("_")[2]


_OPTIONS: dict[type[Spec], dict[str, Option]] = {}


def option(description: str, **details: Any) -> Any:
    """Return a dataclass field that declares one option of a module, for use in the body of a spec class.

    ``description`` is its text in the documentation. ``details`` are further fields of ``Option``, such as ``default``,
    ``choices`` or ``variable``. Without a ``default``, the option is required.
    """
    return _make_field(Option(description, **details))


def with_default(spec: type[Spec], name: str, default: Any) -> Any:
    """Return a dataclass field with which a subclass declares the option ``name`` of ``spec`` with another default."""
    return _make_field(replace(list_options(spec)[name], default=default))


def _make_field(declared: Option) -> Any:
    """Return a dataclass field with the default of ``declared``, and with ``declared`` as ``option`` in its metadata.

    Each instance gets its own copy of the default. An option that is secret or has ``entries`` is left out of ``repr``.
    """
    details: dict[str, Any] = {
        "metadata": {"option": declared},
        "repr": not declared.is_secret and not declared.entries,
    }
    if declared.default is UNSET:
        return field(**details)
    return field(default_factory=lambda: deepcopy(declared.default), **details)


def list_options(spec: type[Spec]) -> dict[str, Option]:
    """Return the options of a spec class by name, with those of its base classes. Other fields are left out."""
    if spec not in _OPTIONS:  # reading the annotations takes a millisecond for each class
        _OPTIONS[spec] = _read_options(spec)
    return _OPTIONS[spec]


def _read_options(spec: type[Spec]) -> dict[str, Option]:
    """Return the declaration of each option of a spec class by name, with the type of its field as ``annotation``.

    ``X | None`` is reduced to ``X``. Fields that are no options are left out. The result is not cached.
    """
    annotations = get_type_hints(spec)
    options = {}
    for each in fields(spec):
        annotation = annotations[each.name]
        if isinstance(annotation, UnionType):
            (annotation,) = (member for member in get_args(annotation) if member is not NoneType)
        if "option" in each.metadata:
            options[each.name] = replace(each.metadata["option"], annotation=annotation)
    return options


def describe_type(declared: Option) -> dict[str, Any]:
    """Return the keys ``type``, ``elements`` and ``choices`` that an option has in Ansible's specs.

    The result is a dictionary. It only has ``elements`` for a list, and ``choices`` if the option has some.
    """
    described: dict[str, Any] = {"type": "path" if declared.is_path else _get_type_name(declared.annotation)}
    if described["type"] == "list":
        described["elements"] = _get_type_name(get_args(declared.annotation)[0])
    if declared.choices:
        described["choices"] = list(declared.choices)
    return described


def _get_type_name(annotation: Any) -> str:
    """Return Ansible's name for the type of an annotation, such as ``list`` for ``list[str]``.

    ``Any`` gives ``raw``. A spec class, and any other type that Ansible does not know, gives ``dict``.
    """
    if annotation is Any:
        return "raw"
    return _TYPE_NAMES.get(get_origin(annotation) or annotation, "dict")


def make_argument_spec(spec: type[Spec]) -> dict[str, dict[str, Any]]:
    """Return the argument spec with which Ansible validates the options of a spec class."""
    argument_spec = {}
    for name, declared in list_options(spec).items():
        entry = describe_type(declared)
        if declared.default is UNSET:
            entry["required"] = True
        elif declared.default is not None:
            entry["default"] = deepcopy(declared.default)
        if declared.is_secret or _LOOKS_SECRET.search(name):
            # Ansible hides each part of such an option in all later output. Of Helm values, that would be "k8s-1" or 1.
            entry["no_log"] = declared.is_secret and entry["type"] == "str"
        if inner := declared.record or declared.entries:
            entry["options"] = make_argument_spec(inner)
        argument_spec[name] = entry
    return argument_spec


def make_spec[SpecT: Spec](spec: type[SpecT], params: Mapping[str, Any]) -> SpecT:
    """Return an instance of the class ``spec`` from ``params``, the options that Ansible has validated.

    An option that is missing or None gets a copy of its default, or None if it has no default. Nested records become
    instances of their spec classes too. Keys of ``params`` that are no options are ignored.
    """
    values = {}
    for name, declared in list_options(spec).items():
        value = params.get(name)
        if value is None and declared.default is not UNSET:
            value = deepcopy(declared.default)
        if value is not None and declared.record and isinstance(value, list):
            value = [make_spec(declared.record, each) for each in value]
        elif value is not None and declared.record:
            value = make_spec(declared.record, value)
        values[name] = value
    return spec(**values)


def derive[SpecT: Spec](spec: type[SpecT], source: Spec, **changes: Any) -> SpecT:
    """Return a new instance of the class ``spec``, with the values of ``source`` in the fields that both have.

    ``changes`` set fields by name, and win over ``source``. All other fields get their defaults. This lets one module
    do a step of another module.
    """
    shared = {each.name for each in fields(spec)} & {each.name for each in fields(source)}
    return spec(**{name: getattr(source, name) for name in shared} | changes)
