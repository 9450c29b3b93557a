# Private to this collection.
"""Update the list of disabled contexts in the operator's Deployments, with Helm or with a patch.

Helm works from its own record of the release. Neither method needs a chart repository, an image, a hook, DNS, or access
to a dead cluster.
"""

from __future__ import annotations

import copy
import json
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .._helm.releases import has_server_side_apply, list_releases, read_release, run_helm_in, unpack_chart
from .._kube.client import STRATEGIC_MERGE_PATCH, Client
from .._kube.errors import ModuleError
from .._kube.objects import parse_yaml
from .._kubeblocks.operator import list_operator_deployments
from .._kubeblocks.rules.operator import (
    CONTEXTS_FLAG,
    find_manual_change,
    find_unexpected_change,
    get_flag,
    replace_disabled_contexts,
)

HELM = "helm"
PATCH = "patch"
AUTO = "auto"


@dataclass(frozen=True)
class UpdateMethod:
    """Describe how the marks will be written to the operator: with Helm, or by patching its Deployments."""

    name: str  # HELM or PATCH
    reason: str  # why Helm is not used, or ""
    record: Mapping[str, Any]  # Helm's record of the release, empty if there is none
    values: Mapping[str, Any]  # the values of the release, with the new list of disabled contexts


@dataclass(frozen=True)
class OperatorRelease:
    """Change the disabled contexts of the operator's Helm release in one control plane."""

    client: Client
    namespace: str
    release: str
    helm: str  # the name or path of the helm program

    def choose_method(self, requested: str, marked: Sequence[str]) -> UpdateMethod:
        """Choose whether Helm or a patch of the Deployments writes the list of marked contexts to the operator.

        ``requested`` is ``auto``, ``helm`` or ``patch``. Unless a patch is requested, Helm is chosen if a dry run shows
        that it works and would change only that list. Nothing is written. Raises ModuleError if Helm was requested and
        cannot be used.
        """
        record, reason = self._read_record()
        values = set_disabled_in_values(record.get("config") or {}, marked)
        if not reason and requested != PATCH:
            reason = self._find_obstacle(record, values, marked)
        if requested == PATCH and not reason:
            reason = "it was requested"
        if requested == HELM and reason:
            raise ModuleError(
                f"{self.client.context}: cannot write the mark with Helm release {self.namespace}/{self.release}: "
                f"{reason}."
            )
        return UpdateMethod(PATCH if reason else HELM, reason, record, values)

    def set_disabled_contexts(self, method: UpdateMethod, marked: Sequence[str]) -> None:
        """Set the list of disabled contexts in the operator's Deployments, and change nothing else.

        This restarts the operator, and does not wait for it. With Helm, the list comes from the values in ``method``,
        which must have been chosen for the same ``marked``. Raises ModuleError or ApiError.
        """
        if method.name == HELM:
            self._require_unchanged(method.record)
            self._run_helm_upgrade(method.record, method.values, ["--description", _describe_marks(marked)])
            return
        for deployment in list_operator_deployments(self.client, self.namespace, self.release):
            containers = [
                {"name": container["name"], "args": replace_disabled_contexts(container["args"], marked)}
                for container in deployment["spec"]["template"]["spec"]["containers"]
                if get_flag(container.get("args") or [], CONTEXTS_FLAG)
            ]
            body = {"spec": {"template": {"spec": {"containers": containers}}}}
            path = f"/apis/apps/v1/namespaces/{self.namespace}/deployments/{deployment['metadata']['name']}"
            self.client.patch(path, body, STRATEGIC_MERGE_PATCH)

    def _require_unchanged(self, record: Mapping[str, Any]) -> None:
        """Raise ModuleError if Helm's newest record of the release is no longer the record that was checked.

        Helm would write the chart and the values of the checked record, and so undo a later upgrade.
        """
        newest, _reason = self._read_record()
        if newest != record:
            raise ModuleError(
                f"{self.client.context}: cannot upgrade Helm release {self.namespace}/{self.release}: somebody else "
                f"changed it during this run (revision {record['version']}, now {newest.get('version', 'none')}). That "
                "change was kept. Run again."
            )

    def _read_record(self) -> tuple[Mapping[str, Any], str]:
        """Return Helm's newest record of the release, and why Helm cannot upgrade from it, or "" if Helm can.

        The record is empty if the release has none. Helm also cannot upgrade if the record is not ``deployed``, or if
        its chart has dependencies.
        """
        releases = [each for each in list_releases(self.client, self.namespace) if each["name"] == self.release]
        if not releases:
            return {}, "it has no record in the cluster"
        record = read_release(self.client, self.namespace, releases[0]["secret"])
        if releases[0]["status"] != "deployed":
            return record, f"its newest record is {releases[0]['status']}"
        if record["chart"]["metadata"].get("dependencies"):
            return record, "its chart has dependencies, which Helm does not record"
        return record, ""

    def _find_obstacle(self, record: Mapping[str, Any], values: Mapping[str, Any], marked: Sequence[str]) -> str:
        """Run Helm's upgrade as a dry run, and return why it must not write the marks, or "" if it may.

        Helm must not be used if it fails, would undo a manual change, or would change more than the disabled contexts.
        ``record`` is Helm's record of the release, and ``values`` are the new Helm values, which disable ``marked``.
        """
        try:
            output = self._run_helm_upgrade(record, values, ["--dry-run=server", "--output", "json"])
            rendered = parse_yaml(json.loads(output)["manifest"])
        except (ModuleError, ValueError, KeyError) as problem:
            return str(problem).rstrip(".")
        recorded = parse_yaml(record["manifest"])
        deployments = list_operator_deployments(self.client, self.namespace, self.release)
        return find_manual_change(recorded, deployments) or find_unexpected_change(recorded, rendered, marked)

    def _run_helm_upgrade(self, record: Mapping[str, Any], values: Mapping[str, Any], options: Sequence[str]) -> str:
        """Run ``helm upgrade`` without hooks, with the chart from Helm's record, and return its output.

        ``options`` are further arguments for Helm. Unless they ask for a dry run, the release is really upgraded to
        ``values``. Raises ModuleError if Helm fails.
        """
        with tempfile.TemporaryDirectory(prefix="kubeblocks.multicluster.") as folder:
            unpack_chart(record["chart"], Path(folder))
            command = [self.helm, "upgrade", self.release, folder, "--namespace", self.namespace, "--values", "-"]
            if has_server_side_apply(self.helm):
                command.append("--server-side=false")
            return run_helm_in(self.client, [*command, "--no-hooks", *options], values)


def set_disabled_in_values(values: Mapping[str, Any], marked: Sequence[str]) -> dict[str, Any]:
    """Return a copy of the operator's Helm values in which exactly these contexts are disabled.

    They are set in ``multiCluster.contextsDisabled``, joined by commas.
    """
    changed = copy.deepcopy(dict(values))
    changed["multiCluster"] = {**(changed.get("multiCluster") or {}), "contextsDisabled": ",".join(marked)}
    return changed


def _describe_marks(marked: Sequence[str]) -> str:
    """Return the description of a Helm revision, which names the marked contexts.

    It is ``marked as unavailable: a, b``, or ``no context is marked as unavailable``.
    """
    return f"marked as unavailable: {', '.join(marked)}" if marked else "no context is marked as unavailable"
