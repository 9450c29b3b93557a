# Private to this collection.
"""Record in a Cluster that a person has moved its leader away from its home."""

from __future__ import annotations

from typing import Any

from .._kube.objects import object_path
from .._module import Module
from .._spec.shared import DatabaseName
from .cluster_copies import save_copies
from .rules.home import MOVED_AWAY, is_moved_away


def note_leader(module: Module, cluster: dict[str, Any], home: str, leader: str) -> bool:
    """Set or remove the annotation of a Cluster that says that its leader is away from its home on purpose.

    ``leader`` is the context in which the leader is to stay. Returns whether the annotation had to change. Except in
    check mode, this patches the Cluster, updates the metadata of ``cluster`` in place, and saves the copies of the
    Cluster in the data planes. Raises ApiError.
    """
    is_away = bool(home) and leader != home
    if is_away == is_moved_away(cluster, home):
        return False
    if not module.check_mode:
        patch = {"metadata": {"annotations": {MOVED_AWAY: home if is_away else None}}}
        cluster["metadata"] = module.client().patch(object_path(cluster), patch)["metadata"]
        save_copies(module, DatabaseName(namespace=cluster["metadata"]["namespace"], name=cluster["metadata"]["name"]))
    return True
