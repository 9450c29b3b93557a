"""Make the typed options of the collection from dictionaries, for tests that only give those which matter to them."""

from collections.abc import Iterable, Mapping
from dataclasses import fields, replace
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import Spec, list_options, make_spec


def to_spec[SpecT: Spec](spec: type[SpecT], values: Mapping[str, Any]) -> SpecT:
    """Return a record of the class ``spec`` with these values, which may also set fields that are no options.

    Other options have their defaults, and are None if they are required. Nothing is validated.
    """
    internal = {each.name for each in fields(spec)} - list_options(spec).keys()
    return replace(make_spec(spec, values), **{name: values[name] for name in internal & values.keys()})


def to_specs[SpecT: Spec](spec: type[SpecT], entries: Iterable[Mapping[str, Any]]) -> list[SpecT]:
    """Return a record of the class ``spec`` for each of these dictionaries, as ``to_spec`` does."""
    return [to_spec(spec, each) for each in entries]
