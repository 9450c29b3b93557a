"""Read which findings a person has accepted, from the two variables for that."""

from collections.abc import Container
from typing import Any

from ansible.module_utils.common.validation import check_type_list
from ansible.parsing.dataloader import DataLoader
from ansible.utils.vars import load_extra_vars

LASTING = "kubeblocks_accept"
ONCE = "kubeblocks_accept_once"


def parse_ids(value: Any) -> list[str]:
    """Return the ids in a list, or in a text with commas between them, as strings without surrounding spaces.

    None and other empty values give an empty list, and a number gives one id. Raises TypeError for any other value,
    such as a dictionary.
    """
    return [str(each).strip() for each in check_type_list(value or [])]


def is_in_inventory(variable: str, variables_of_host: Container[str]) -> bool:
    """Return whether a variable is among those of a host, but not from the command line."""
    return variable in variables_of_host and variable not in load_extra_vars(DataLoader())
