# Private to this collection.
"""Renders charts with helm, and reads Helm's records in the cluster."""

from __future__ import annotations

import base64
import gzip
import io
import json
import re
import shutil
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .._kube.client import Client, check_write
from .._kube.environment import make_environment
from .._kube.errors import ModuleError
from .._kube.objects import parse_yaml
from .._kube.response import MAX_BYTES
from .._kube.versions import parse_minor
from .._report import hide_secrets

HELM_TIMEOUT = 60  # seconds
_HELM_3 = ((3, 17), (4, 0))  # minimum and upper limit
_HELM_4 = ((3, 17), (5, 0))

HelmVersions = tuple[tuple[int, int], tuple[int, int]]


@dataclass
class RenderedCharts:
    """``problems``: what went wrong, each with ``kind`` (helm, helm_3, helm_4 or chart), ``what`` and ``message``.
    ``manifests``: the rendered charts."""

    problems: list[dict[str, str]] = field(default_factory=list)
    manifests: list[str] = field(default_factory=list)

    def objects(self) -> list[dict[str, Any]]:
        """The objects of all charts, including hooks. Parsing is slow, so this is done only on demand."""
        return [body for text in self.manifests for body in parse_yaml(text)]

    def find_objects(self, kind: str) -> list[dict[str, Any]]:
        """The objects of one kind. Only these are parsed."""
        documents = [document for text in self.manifests for document in text.split("\n---\n")]
        return [body for text in documents if f"\nkind: {kind}\n" in f"\n{text}\n" for body in parse_yaml(text)]


def get_supported_helm(kubernetes_core: str) -> HelmVersions:
    """The versions of helm that a version of the collection kubernetes.core supports."""
    return _HELM_4 if parse_minor(kubernetes_core) >= (6, 4) else _HELM_3


def choose_repository(repository: str, chart: str) -> str:
    """The repository for a chart that is given by name. Empty for a directory, an archive or a URL."""
    return repository if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]*", chart) else ""


def render_charts(
    helm: str, charts: Iterable[Mapping[str, Any]], namespace: str, supported: HelmVersions = _HELM_4
) -> RenderedCharts:
    """Render charts (``ref``, ``version``, ``repo``, ``release``, ``values``) for a namespace. No cluster is
    contacted. ``supported``: versions of helm, others are a problem."""
    if shutil.which(helm) is None:
        return RenderedCharts([{"kind": "helm", "what": helm, "message": f"{helm}: command not found"}])
    rendered = RenderedCharts()
    version = _read_helm_version(helm)
    if not supported[0] <= parse_minor(version) < supported[1]:
        kind = "helm_4" if supported == _HELM_4 else "helm_3"
        rendered.problems.append({"kind": kind, "what": helm, "message": version})
    for chart in charts:
        try:
            process = run_helm(_make_template_command(helm, chart, namespace), chart.get("values") or {})
            message = process.stderr.strip().removeprefix("Error: ") or f"helm ended with {process.returncode}"
            message = message if process.returncode else ""
        except subprocess.TimeoutExpired:
            message = f"helm did not finish within {HELM_TIMEOUT} s"
        except OSError as problem:
            return RenderedCharts([{"kind": "helm", "what": helm, "message": str(problem)}])
        if message:
            message = hide_secrets(message, chart.get("values"))
            rendered.problems.append({"kind": "chart", "what": chart["ref"], "message": message})
        else:
            rendered.manifests.append(process.stdout)
    return rendered


def run_helm(
    command: Sequence[str], values: Mapping[str, Any] | None = None, settings: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run helm with values on its standard input and additional environment variables. Raises OSError or
    TimeoutExpired if it cannot be run."""
    # run_command of AnsibleModule does not exist in action plugins, and has no timeout.
    return subprocess.run(  # pylint: disable=ansible-bad-function
        command,
        input=json.dumps(values or {}),
        env=make_environment() | dict(settings or {}),
        capture_output=True,
        text=True,
        timeout=HELM_TIMEOUT,
        check=False,
    )


def run_helm_in(client: Client, command: Sequence[str], values: Mapping[str, Any] | None = None) -> str:
    """Its output, in the cluster of this client. Raises ModuleError."""
    check_write()
    settings = {"KUBECONFIG": str(client.config.kubeconfig), "HELM_KUBECONTEXT": client.config.context}
    try:
        process = run_helm(command, values, settings)
    except (OSError, subprocess.TimeoutExpired) as problem:
        raise ModuleError(f"{command[0]} cannot be run: {problem}") from problem
    if process.returncode:
        raise ModuleError(f"helm ended with {process.returncode}: {process.stderr.strip().removeprefix('Error: ')}")
    return process.stdout


def _read_helm_version(helm: str) -> str:
    """The version of helm, such as ``v3.19.0``, or its output if that is something else."""
    try:
        command = [helm, "version", "--template", "{{.Version}}"]
        process = run_helm(command)
    except (OSError, subprocess.TimeoutExpired) as problem:
        return str(problem)
    return (process.stdout or process.stderr).strip()


def _make_template_command(helm: str, chart: Mapping[str, Any], namespace: str) -> Sequence[str]:
    command = [helm, "template", chart.get("release") or "release", chart["ref"], "--namespace", namespace]
    command += ["--values", "-"]
    command += ["--version", chart["version"]] if chart.get("version") else []
    command += ["--repo", chart["repo"]] if chart.get("repo") else []
    return command


def unpack_chart(chart: Mapping[str, Any], folder: Path) -> None:
    """Write a chart from Helm's record into a directory that helm can read."""
    (folder / "Chart.yaml").write_text(json.dumps(chart["metadata"]))
    (folder / "values.yaml").write_text(json.dumps(chart.get("values") or {}))
    if chart.get("schema"):
        (folder / "values.schema.json").write_bytes(base64.b64decode(chart["schema"]))
    for entry in [*(chart.get("templates") or []), *(chart.get("files") or [])]:
        path = (folder / entry["name"]).resolve()
        if folder.resolve() not in path.parents:
            raise ModuleError(f"cannot unpack the recorded chart: it has a file outside its directory: {entry['name']}")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(base64.b64decode(entry["data"]))


def release_secret_path(namespace: str, secret: str = "") -> str:
    return f"/api/v1/namespaces/{namespace}/secrets" + (f"/{secret}" if secret else "")


def list_releases(client: Client, namespace: str, status: str = "") -> list[dict[str, Any]]:
    """The newest revision of each Helm release in a namespace, or the newest one with this status: name, namespace,
    status, revision and Secret."""
    selector = f"owner=helm,status={status}" if status else "owner=helm"
    newest: dict[str, dict[str, Any]] = {}
    for item in client.list(release_secret_path(namespace), metadata_only=True, labels=selector):
        labels = item["metadata"]["labels"]
        record = {
            "name": labels["name"],
            "namespace": namespace,
            "status": labels["status"],
            "revision": int(labels["version"]),
            "secret": item["metadata"]["name"],
        }
        previous = newest.get(record["name"])
        if previous is None or record["revision"] > previous["revision"]:
            newest[record["name"]] = record
    return [newest[name] for name in sorted(newest)]


def read_release(client: Client, namespace: str, secret: str) -> dict[str, Any]:
    """Helm's record of a release with ``chart``, ``config`` (the user's values) and ``manifest``. Empty if it is
    gone."""
    body = client.get(release_secret_path(namespace, secret))
    if body is None:
        return {}
    packed = base64.b64decode(base64.b64decode(body["data"]["release"]))
    # One megabyte can unpack to a thousand. What is cut off here is invalid JSON.
    release: dict[str, Any] = json.loads(gzip.GzipFile(fileobj=io.BytesIO(packed)).read(MAX_BYTES))
    return release


def write_release(client: Client, record: Mapping[str, Any], release: Mapping[str, Any]) -> None:
    """Replace Helm's record of a revision. ``record``: as listed. ``release``: as read, with changes."""
    packed = base64.b64encode(base64.b64encode(gzip.compress(json.dumps(release).encode()))).decode()
    body = {"metadata": {"labels": {"status": release["info"]["status"]}}, "data": {"release": packed}}
    client.patch(release_secret_path(record["namespace"], record["secret"]), body)
