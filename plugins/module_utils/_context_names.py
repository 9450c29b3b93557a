# Private to this collection.
"""Choose the name that each context has in KubeBlocks.

Names in kubeconfigs can be long, or have characters that Kubernetes does not accept. The functions are pure.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping, Sequence

from ._spec.shared import ContextSpec

RECORD_CONFIG_MAP = "kubeblocks-multicluster-contexts"
# The names are values of labels, keys of a Secret, and names of files.
_MAX_LENGTH = 63
_VALID = re.compile(r"[A-Za-z0-9]([-._A-Za-z0-9]*[A-Za-z0-9])?")
_HASH_LENGTH = 8


def is_valid_name(name: str) -> bool:
    """Check whether KubeBlocks can use this name for a context: it must be a label value, and not empty."""
    return len(name) <= _MAX_LENGTH and bool(_VALID.fullmatch(name))


def make_valid_name(name: str) -> str:
    """Return this name if KubeBlocks can use it for a context, and otherwise a similar name that is valid.

    The similar name ends with a hash of the original, so that it stays unique.
    """
    if is_valid_name(name):
        return name
    digest = hashlib.sha256(name.encode()).hexdigest()[:_HASH_LENGTH]
    words = re.sub(r"[^A-Za-z0-9]+", "-", name)[-(_MAX_LENGTH - _HASH_LENGTH - 1) :]
    return f"{words.strip('-')}-{digest}".lstrip("-")


def is_record_needed(contexts: Sequence[ContextSpec]) -> bool:
    """Return whether the record of contexts must be read to choose the names of these contexts in KubeBlocks.

    That is so if the requested name of any context, or else the name of its host, differs in its valid form from its
    name in the kubeconfig. Otherwise the names in the kubeconfigs are used, and a request is saved. If a name that the
    user had requested was removed from the inventory, the identity of the cluster reveals that.
    """
    return any(_get_new_name(context) != context.context for context in contexts)


def choose_names(contexts: Sequence[ContextSpec], recorded: Mapping[str, str]) -> dict[str, str]:
    """Map each inventory host to the name of its context in KubeBlocks.

    A recorded name never changes, because KubeBlocks would lose the members in that cluster. A new context gets the
    name that the user has requested, or else that of its host, in a valid form.

    ``contexts`` are records with ``name`` (the host), ``context`` (the name in the kubeconfig) and optionally
    ``operator_name`` (the requested name). ``recorded`` maps each recorded name to its host, or to "" if it is the name
    in the kubeconfig.
    """
    claims = {context.name: _find_recorded_name(context, recorded) for context in contexts}
    requests = {context.name: context.operator_name or "" for context in contexts}
    names = {}
    for context in contexts:
        host = context.name
        name = claims[context.name]
        # Two kubeconfigs may use one name for different clusters. Then a request decides which of them was recorded.
        is_taken = any(
            claims[other] == name and (requests[other] == name or requests[host]) for other in claims if other != host
        )
        if not name or is_taken:
            name = requests[host] if requests[host] in recorded else _get_new_name(context)
        names[host] = name
    return names


def make_aliases(contexts: Sequence[ContextSpec]) -> dict[str, str]:
    """Map each name by which people may call a context to the name of that context in KubeBlocks.

    People may use the name in KubeBlocks, the inventory host, and the name in the kubeconfig. A name in KubeBlocks
    always means its own context, and other names are left out if they are ambiguous. Each of ``contexts`` must have the
    chosen name as ``context``, and ``kubeconfig_context``.
    """
    names = {context.context: {context.context} for context in contexts}
    others: dict[str, set[str]] = {}
    for context in contexts:
        for alias in (context.name, context.kubeconfig_context):
            others.setdefault(alias, set()).add(context.context)
    return {alias: next(iter(targets)) for alias, targets in (others | names).items() if len(targets) == 1}


def _get_new_name(context: ContextSpec) -> str:
    """Return the name in KubeBlocks for a context that is not recorded: the requested name, or else its host.

    A name that KubeBlocks would not accept is replaced by a similar one that ends with a hash.
    """
    return make_valid_name(context.operator_name or context.name)


def _find_recorded_name(context: ContextSpec, recorded: Mapping[str, str]) -> str:
    """Return the name under which a context was recorded, or "" if the context is new.

    ``recorded`` maps each recorded name to its inventory host, or to "" if it is the name in the kubeconfig. An entry
    for the context's host wins over one for its name in the kubeconfig.
    """
    by_host = {host: name for name, host in recorded.items() if host}
    by_kubeconfig = {name: name for name, host in recorded.items() if not host}
    return by_host.get(context.name) or by_kubeconfig.get(context.context, "")
