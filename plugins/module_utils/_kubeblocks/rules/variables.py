# Private to this collection.
"""Check the names and the values of the Ansible variables that a person has set.

No message shows the value of a variable, because that could be a password. The functions are pure.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import Any

from ansible.module_utils.common import validation

from ..._findings import catalog
from ..._findings.finding import Finding, Severity
from ..._kube.quantities import is_quantity, is_size
from ..._report import MIN_SECRET

# The variables of the roles, and of the playbooks that use the role failover, begin with these prefixes.
PREFIXES = (
    *("backup_", "cluster_mesh_", "control_plane_", "data_plane_", "endpoints_", "etcd_", "failover_", "kubeblocks_"),
    *("load_balancer_", "metrics_", "postgresql_", "preflight_", "repair_", "report_", "restore_", "switchover_"),
    *("uninstall_", "drill_", "failback_"),
)
# No argument spec has these: the results of the roles, and a switch for tests.
OTHER_NAMES = {
    *(f"{role}_result" for role in ("backup", "endpoints", "etcd", "failover", "metrics", "postgresql", "preflight")),
    *(f"{role}_result" for role in ("repair", "report", "restore", "switchover", "uninstall")),
    *(f"{role}_images" for role in ("cluster_mesh", "control_plane", "load_balancer", "metrics", "postgresql")),
    *("cluster_mesh_connectivity_result", "failover_peers_result", "report_mesh"),
    "kubeblocks_in_process",
}
_NEAR, _NEAR_WITHOUT_PREFIX = 0.8, 0.9  # the similarity (see _compare) from which a name counts as misspelled
_TYPES: dict[str, tuple[Callable[[Any], Any], str, str]] = {
    "int": (validation.check_type_int, "a whole number", "3"),
    "float": (validation.check_type_float, "a number", "14"),
    "bool": (validation.check_type_bool, "true or false", "true"),
    "dict": (validation.check_type_dict, "a dictionary", "{key: value}"),
    "list": (validation.check_type_list, "a list", "[one, two]"),
}
_EXAMPLES = {
    "postgresql_parameters": "{work_mem: 16MB}",
    "postgresql_users": "[{name: shop, secret_namespaces: [shop]}]",
    "postgresql_databases": "[{name: shop, owner: shop}]",
    "postgresql_slots": "[{name: debezium, database: shop}]",
    **dict.fromkeys(("postgresql_clusters", "etcd_clusters"), "[{name: orders}]"),
    **dict.fromkeys(("backup_s3", "postgresql_backup_s3", "restore_s3"), "{bucket: backups, secret: default/s3}"),
}
_SIZES = ("postgresql_storage", "etcd_storage", "etcd_quota")
# Each message has some of these words. A password among them would be hidden there, and so be given away.
_OWN_WORDS = "postgresql kubeblocks password database"


def _get_shared_prefix(name: str, known: str) -> str:
    """Return the entry of PREFIXES with which both names of variables begin, or "" if there is none."""
    return next((each for each in PREFIXES if name.startswith(each) and known.startswith(each)), "")


def _compare(name: str, known: str) -> float:
    """Return how similar the names of two variables are, from 0 to 1. A prefix that both have does not count.

    After such a prefix, the same letters in another order give 1, and a name that lacks one word gets at least 0.8.
    """
    shared = _get_shared_prefix(name, known)
    first = name.removeprefix(shared)
    second = known.removeprefix(shared)
    if shared and sorted(first) == sorted(second):  # letters or words have changed places
        return 1
    similarity = SequenceMatcher(None, first, second).ratio()
    words = name.split("_")
    all_words = known.split("_")
    lacks_one_word = shared and any(words == all_words[:at] + all_words[at + 1 :] for at in range(len(all_words)))
    return max(similarity, _NEAR) if lacks_one_word else similarity


def check_name(name: str, known: Collection[str], *, is_given: bool, is_strict: bool) -> Finding | None:
    """Return a finding that suggests the nearest known name if the name of a variable seems to be misspelled.

    A name that is not ``known`` counts as misspelled if it has one of our prefixes, or is very similar to a known name.
    For other names, for OTHER_NAMES and for names that begin with ``_`` or ``ansible_``, the result is None.

    The finding stops the run if the variable comes from the command line (``is_given``). In a playbook that creates or
    deletes databases (``is_strict``), it also stops the run if the name has one of our prefixes and is near a known
    name. Otherwise it is a warning.
    """
    if name in known or name in OTHER_NAMES or name.startswith(("_", "ansible_")):
        return None
    has_prefix = name.lower().startswith(PREFIXES)
    candidates = [each for each in known if has_prefix or abs(len(each) - len(name)) <= 2]
    candidates = [each for each in candidates if _get_shared_prefix(name.lower(), each)] or candidates
    scores = {each: _compare(name.lower(), each) for each in sorted(candidates)}
    nearest = max(scores, key=scores.__getitem__, default="")
    is_near = scores.get(nearest, 0) >= (_NEAR if has_prefix else _NEAR_WITHOUT_PREFIX)
    if not (has_prefix or is_near):
        return None
    stops = is_given or (is_strict and has_prefix and is_near)
    return Finding(
        f"inventory.variable={name}",
        "command line" if is_given else "inventory",
        f"this collection has no variable {name}",
        f"the nearest one is {nearest}",
        "Correct the name. If it is meant for something else, add this id to kubeblocks_accept",
        Severity.FAIL if stops else Severity.WARN,
    )


def find_unreadable(name: str, value: object, options: Mapping[str, Any], shown: str = "") -> Iterator[str]:
    """Yield a message for each part of a variable's value that has a wrong type or form, or is a weak password.

    ``options`` maps each variable to its argument spec. ``shown`` is what the messages call the variable, by default
    ``name``. A value of None is always accepted.
    """
    shown = shown or name
    option = options[name]
    if value is None:
        return
    if form := _find_wrong_form(name, value, option):
        default = json.dumps(option["default"]) if option.get("default") else _TYPES[option["type"]][2]
        yield f"{shown} is not {form}. Write it like this: {_EXAMPLES.get(name, default)}"
    elif name in _SIZES and value != "" and not is_size(str(value)):
        yield f"{shown} is not a size. Write it like this: 10Gi"
    elif name.endswith("_resources") and isinstance(value, Mapping):
        yield from _find_wrong_quantities(shown, value)
    elif name == "postgresql_users" and isinstance(value, list):
        yield from (text for user in value for text in _find_wrong_password(shown, user))
    elif name.endswith("_clusters") and isinstance(value, list):
        yield from (text for entry in value for text in _find_unreadable_keys(name, entry, options))


def _find_unreadable_keys(name: str, entry: Mapping[str, Any], options: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each invalid value in one entry of a list such as ``etcd_clusters``.

    Each key of the entry stands for a variable of the same role. A key for which ``options`` has no variable is
    skipped.
    """
    for key, value in entry.items():
        variable = f"{name.removesuffix('clusters')}{key}"
        if variable in options:
            yield from find_unreadable(variable, value, options, f"{key} in the entry {entry.get('name')} of {name}")


def _find_wrong_form(name: str, value: object, option: Mapping[str, Any]) -> str:
    """Return in words the type that a value should have, such as "a list", or "" if the value has that type.

    A value also passes if Ansible can convert it, such as "3" for a number. A Boolean is no number. Only numbers,
    Booleans, dictionaries and lists are checked, so the result is "" for an option of any other type.
    """
    if option["type"] not in _TYPES:
        return ""
    convert, form, _example = _TYPES[option["type"]]
    try:
        converted = convert(value)
    except TypeError, ValueError, OverflowError:
        return form
    # Python takes false for 0, which means "keep all" or "choose by yourself" to some variables.
    if option["type"] in ("int", "float") and (isinstance(value, bool) or not math.isfinite(converted)):
        return form
    has_entries = option.get("elements") == "dict" or name == "postgresql_users"
    if has_entries and not (isinstance(value, list) and all(isinstance(each, Mapping) for each in value)):
        return "a list of dictionaries"
    return ""


def _find_wrong_quantities(shown: str, resources: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each request or limit in ``resources`` that is not a quantity of Kubernetes."""
    for section in (each for each in resources.values() if isinstance(each, Mapping)):
        for resource, quantity in section.items():
            if not is_quantity(quantity):
                example = "500m" if resource == "cpu" else "2Gi"
                yield f"{resource} in {shown} is not a quantity of Kubernetes. Write it like this: {example}"


def _find_wrong_password(shown: str, user: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message if a user's password is not a string, or is a part of the user's name or of our own words.

    Our own words are those that occur in most messages, such as ``postgresql``. A missing password passes, and so does
    a string of fewer than six characters.
    """
    password = user.get("password")
    start = f"The password of {user.get('name')} in {shown}"
    if isinstance(password, (int, float, list, Mapping)):  # YAML reads an unquoted 01234567 as 342391
        yield f'{start} is not a text. Put it in quotes, like this: password: "0123"'
    elif isinstance(password, str) and len(password) >= MIN_SECRET and password in f"{_OWN_WORDS} {user.get('name')}":
        yield f"{start} is easy to guess, and could not be kept out of messages. Choose another one, or leave it out"


def check_accepted(lasting: Sequence[str], once: Sequence[str], *, is_once_in_inventory: bool) -> list[str]:
    """Return a message for each mistake in the variables ``kubeblocks_accept`` and ``kubeblocks_accept_once``.

    ``lasting`` and ``once`` are the ids in these variables. The mistakes are that ``once`` is set in the inventory,
    that ``once`` has an unknown id, and that ``lasting`` has an id that can only be accepted for one run. An unknown id
    in ``lasting`` has no effect and is no mistake, so that a forgotten line of the inventory cannot stop a failover.
    """
    mistakes = []
    if is_once_in_inventory:
        mistakes.append(
            "kubeblocks_accept_once is set in the inventory, where it would count for every run. Remove it there, and "
            "give it on the command line: -e kubeblocks_accept_once=ID"
        )
    for finding_id in lasting:
        if catalog.get_acceptance(finding_id) == catalog.ONCE:
            mistakes.append(
                f"kubeblocks_accept has {finding_id}, which can only be accepted for one run. Remove it there, and "
                f"give it on the command line: -e kubeblocks_accept_once={finding_id}"
            )
    for finding_id in once:
        if catalog.find_kind(finding_id) is None:
            mistakes.append(
                f"kubeblocks_accept_once has {finding_id}, which is not the id of a finding. Copy the id from the "
                "message that asks for it"
            )
    return mistakes
