# Private to this collection.
"""Make a Helm release ready for the next upgrade after the last one has failed or was killed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .releases import list_releases, read_release, release_secret_path, write_release

# kubernetes.core changes nothing if the user's values equal those in Helm's newest record of the release. With this
# additional value in the record, they never do.
_UNFINISHED = {"kubeblocks.multicluster": "unfinished"}


def clear_unfinished(client: Client, record: Mapping[str, Any]) -> None:
    """Change Helm's records of a failed or interrupted release so that the next upgrade can run.

    ``record`` is the newest revision, from ``list_releases``. The record of an interrupted first installation is
    deleted. Any other revision becomes ``failed``, and the last deployed one becomes ``superseded``. Nothing that runs
    is changed, and the call can be repeated after an interruption. Raises ApiError.

    Helm finds out what to remove from the last successful revision. So what only the unfinished upgrade has set would
    remain, and could make the next upgrade fail too. If there is no successful revision, Helm uses the failed one.
    """
    if record["status"] == "pending-install":
        # The upgrade hooks of a chart may need objects that do not exist yet. Helm takes over those that do.
        client.delete(release_secret_path(record["namespace"], record["secret"]))
        return
    _set_status(client, record, "failed", **_UNFINISHED)
    deployed = list_releases(client, record["namespace"], status="deployed")
    for previous in [each for each in deployed if each["name"] == record["name"]]:
        _set_status(client, previous, "superseded")


def _set_status(client: Client, record: Mapping[str, Any], status: str, **values: Any) -> None:
    """Set the status in Helm's record of one revision, and add ``values`` to the user's values in that record."""
    release = read_release(client, record["namespace"], record["secret"])
    release["info"]["status"] = status
    release["config"] = {**(release.get("config") or {}), **values}
    write_release(client, record, release)
