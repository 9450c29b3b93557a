# Private to this collection.
"""Choose the cluster whose Cilium is updated before that of the others.

The function is pure.
"""

from __future__ import annotations

from collections.abc import Mapping


def choose_first_update(planned: Mapping[str, str], installed: Mapping[str, str], control: str) -> str:
    """Return the cluster whose Cilium is updated and verified first, or "" if no cluster needs to go first.

    The result is "" if there is only one cluster, if all have their version, or if some have no Cilium yet. Then
    nothing can be verified in between.

    ``planned`` and ``installed`` map each host to a version. A cluster that already has its version is chosen again,
    because an earlier run may have failed there. ``control`` is the control plane, which is only chosen if there is no
    other candidate.
    """
    updated = [name for name, version in planned.items() if installed.get(name) == version]
    if len(planned) < 2 or len(updated) == len(planned) or not all(installed.get(name) for name in planned):
        return ""
    return min(updated or planned, key=lambda name: name == control)
