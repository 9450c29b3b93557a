# Private to this collection.
"""Interpret the output and the exit codes of etcdctl and etcdutl.

The functions are pure.
"""

from __future__ import annotations

import json
from typing import Any

_USER_CURE = "Set credentials_secret to a Secret with a user of this etcd who has the role root."
# Part of etcdctl's message → what to do about it.
_CURES = {
    "user name is empty": _USER_CURE,
    "permission denied": _USER_CURE,
    "authentication failed": "Check the user and password in the Secret of credentials_secret.",
    "context deadline exceeded": "Check that this member runs, and that a majority of the members does.",
    "no leader": "Wait until a majority of the members runs.",
    "database space exceeded": "The database has reached its quota. The playbook repair compacts and defragments it.",
    "unhealthy cluster": "Wait until all members are connected, then run again.",
    "command not found": "Check that this container has the image of etcd.",
}
_KILLED = 137  # 128 + SIGKILL
_PREFIX = "Error: "


def parse_output(text: str) -> Any:
    """Return the JSON value at the beginning of a command's output, or None if it begins with something else.

    Log lines may follow the value.
    """
    try:
        return json.JSONDecoder().raw_decode(text.lstrip())[0]
    except ValueError:
        return None


def explain_exit(code: int, output: str) -> str:
    """Return a line that says why a command has failed, from its exit code and its output.

    The code 137 means that the command was killed. For any other code, the line is the output's last ``Error:`` line
    without that word, or else its last line that is no JSON.
    """
    if code == _KILLED:
        return "it was killed, because the container ended or has too little memory"
    return find_reason(output)


def find_reason(text: str) -> str:
    """Return the line of a command's output that says why the command failed.

    That is the last line that begins with ``Error:``, without this word, or else the last line. Log lines, which are
    JSON, are ignored. If no line is left, the result is "no reason given".
    """
    lines = [line.strip() for line in text.splitlines() if line.strip() and not line.startswith("{")]
    errors = [line.removeprefix(_PREFIX) for line in lines if line.startswith(_PREFIX)]
    return next(iter([*errors[-1:], *lines[-1:]]), "no reason given")


def suggest_cure(reason: str) -> str:
    """Return a sentence that says what to do about an error of etcdctl, or "" if there is no advice.

    ``reason`` is searched for known texts, such as "no leader", "permission denied" or "database space exceeded".
    """
    return next((cure for part, cure in _CURES.items() if part in reason), "")


def is_user_missing(reason: str) -> bool:
    """Check whether an error says that etcd needs a user for the command, or a user with more rights.

    That is so if ``reason`` contains "user name is empty" or "permission denied". A wrong password does not count.
    """
    return suggest_cure(reason) == _USER_CURE
