"""Provide the filter with which a role reads a list that a person may have written with commas."""

from collections.abc import Callable
from typing import Any

from ansible.module_utils.common.validation import check_type_list


def as_list(value: Any) -> list[Any]:
    """Return a list as it is, and split a text at its commas, as Ansible does for the options of a module.

    None and other empty values give an empty list. Spaces around the commas are kept. Raises TypeError for a dictionary
    that is not empty.
    """
    return list(check_type_list(value or []))


class FilterModule:
    """Register the filter ``as_list`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``as_list`` by its name in templates."""
        return {"as_list": as_list}
