# Private to this collection.
"""Updates the list of disabled contexts in the operator's Deployments: by Helm from the release's own record, or by
patching both.

Neither needs a chart repository, an image, a hook, DNS, or access to a dead cluster.
"""

from __future__ import annotations

import copy
import json
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .._helm.releases import list_releases, read_release, run_helm_in, unpack_chart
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

HELM, PATCH, AUTO = "helm", "patch", "auto"


@dataclass(frozen=True)
class UpdateMethod:
    """How a mark will be written. ``reason``: why Helm is not used. ``record``: Helm's record of the release, if there
    is one."""

    name: str
    reason: str
    record: Mapping[str, Any]
    values: Mapping[str, Any]


@dataclass(frozen=True)
class OperatorRelease:
    """The operator's Helm release in a control plane, and the helm program."""

    client: Client
    namespace: str
    release: str
    helm: str

    def choose_method(self, requested: str, marked: Sequence[str]) -> UpdateMethod:
        """Helm if it can be used and would change only the list of disabled contexts, else a patch. Raises ModuleError
        if Helm was requested and cannot be used."""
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
        """Change the list of disabled contexts and nothing else. Raises ModuleError or ApiError."""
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
        """Helm writes the chart and the values of the record that was checked, which would undo a later upgrade."""
        newest, _reason = self._read_record()
        if newest != record:
            raise ModuleError(
                f"{self.client.context}: cannot upgrade Helm release {self.namespace}/{self.release}: somebody else "
                f"changed it during this run (revision {record['version']}, now {newest.get('version', 'none')}). That "
                "change was kept. Run again."
            )

    def _read_record(self) -> tuple[Mapping[str, Any], str]:
        """The newest record of the release, and why Helm cannot work from it."""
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
        try:
            output = self._run_helm_upgrade(record, values, ["--dry-run=server", "--output", "json"])
            rendered = parse_yaml(json.loads(output)["manifest"])
        except (ModuleError, ValueError, KeyError) as problem:
            return str(problem).rstrip(".")
        recorded = parse_yaml(record["manifest"])
        deployments = list_operator_deployments(self.client, self.namespace, self.release)
        return find_manual_change(recorded, deployments) or find_unexpected_change(recorded, rendered, marked)

    def _run_helm_upgrade(self, record: Mapping[str, Any], values: Mapping[str, Any], options: Sequence[str]) -> str:
        with tempfile.TemporaryDirectory(prefix="kubeblocks.multicluster.") as folder:
            unpack_chart(record["chart"], Path(folder))
            command = [self.helm, "upgrade", self.release, folder, "--namespace", self.namespace, "--values", "-"]
            return run_helm_in(self.client, [*command, "--no-hooks", *options], values)


def set_disabled_in_values(values: Mapping[str, Any], marked: Sequence[str]) -> dict[str, Any]:
    """The release's values with these contexts disabled."""
    changed = copy.deepcopy(dict(values))
    changed["multiCluster"] = {**(changed.get("multiCluster") or {}), "contextsDisabled": ",".join(marked)}
    return changed


def _describe_marks(marked: Sequence[str]) -> str:
    return f"marked as unavailable: {', '.join(marked)}" if marked else "no context is marked as unavailable"
