"""Provide the filter that returns why a Helm task failed, without the secrets in its values."""

from collections.abc import Callable, Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import hide_secrets


def helm_error(result: Mapping[str, Any], values: Mapping[str, Any]) -> str:
    """Return the message of a failed task of ``kubernetes.core.helm``, or "" if the task succeeded.

    A task counts as successful if its ``result`` has ``status``. A failure without a message gives ``no reason given``.
    Tokens, private keys, and the strings of at least six characters in the chart's ``values`` are hidden in the
    message, because they may be secrets.
    """
    if "status" in result:  # only successful tasks return the release
        return ""
    return str(hide_secrets(str(result.get("msg") or "no reason given"), dict(values)))


class FilterModule:
    """Register the filter ``helm_error`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``helm_error`` by its name in templates."""
        return {"helm_error": helm_error}
