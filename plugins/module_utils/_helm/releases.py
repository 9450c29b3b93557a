# Private to this collection.
"""Run helm to render charts, and read and write the records of releases that Helm keeps in a cluster."""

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
_HELM_3 = ((3, 17), (4, 0))  # the lowest supported version of helm, and the first unsupported one
_HELM_4 = ((3, 17), (5, 0))

HelmVersions = tuple[tuple[int, int], tuple[int, int]]


@dataclass
class RenderedCharts:
    """Hold the manifests that helm has rendered, and the problems that occurred."""

    # Each problem has ``kind``, ``what`` (the program or the chart) and ``message``. The kind is helm if the program
    # cannot be run, helm_3 or helm_4 if its version is outside that supported range, or chart.
    problems: list[dict[str, str]] = field(default_factory=list)
    manifests: list[str] = field(default_factory=list)  # the YAML text of each rendered chart

    def objects(self) -> list[dict[str, Any]]:
        """Parse and return the objects of all rendered charts, including hooks.

        Parsing is slow, so it is done only on demand.
        """
        return [body for text in self.manifests for body in parse_yaml(text)]

    def find_objects(self, kind: str) -> list[dict[str, Any]]:
        """Return the rendered objects of one kind, without parsing the others."""
        documents = [document for text in self.manifests for document in text.split("\n---\n")]
        return [body for text in documents if f"\nkind: {kind}\n" in f"\n{text}\n" for body in parse_yaml(text)]


def get_supported_helm(kubernetes_core: str) -> HelmVersions:
    """Return the range of helm versions that a version of the collection kubernetes.core supports.

    The range is the lowest supported and the first unsupported version, each as major and minor number.
    """
    return _HELM_4 if parse_minor(kubernetes_core) >= (6, 4) else _HELM_3


def choose_repository(repository: str, chart: str) -> str:
    """Return ``repository`` if a chart is given by its name, and "" if it is a directory, an archive or a URL."""
    return repository if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]*", chart) else ""


def render_charts(
    helm: str, charts: Iterable[Mapping[str, Any]], namespace: str, supported: HelmVersions = _HELM_4
) -> RenderedCharts:
    """Render charts for a namespace with ``helm template``, without contacting a cluster.

    Each chart has ``ref``, and optionally ``version``, ``repo``, ``release`` and ``values``. Failures are not raised,
    but listed in the ``problems`` of the result. A version of helm outside ``supported`` is such a problem too.
    """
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
    """Run a helm command with ``values`` on its standard input, and return the process whatever its exit code.

    ``settings`` are additional environment variables. Raises OSError if helm cannot be started, and TimeoutExpired
    after HELM_TIMEOUT seconds.
    """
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
    """Run a helm command against the cluster of this client, and return its standard output.

    Raises ModuleError if this process may not write any more, or if helm cannot be run or fails.
    """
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
    """Return the version of helm, such as ``v3.19.0``, or else whatever it prints or why it cannot be run."""
    try:
        command = [helm, "version", "--template", "{{.Version}}"]
        process = run_helm(command)
    except (OSError, subprocess.TimeoutExpired) as problem:
        return str(problem)
    return (process.stdout or process.stderr).strip()


def _make_template_command(helm: str, chart: Mapping[str, Any], namespace: str) -> Sequence[str]:
    """Return the command ``helm template`` for one chart, which reads the values from its standard input."""
    command = [helm, "template", chart.get("release") or "release", chart["ref"], "--namespace", namespace]
    command += ["--values", "-"]
    command += ["--version", chart["version"]] if chart.get("version") else []
    command += ["--repo", chart["repo"]] if chart.get("repo") else []
    return command


def unpack_chart(chart: Mapping[str, Any], folder: Path) -> None:
    """Write the chart from Helm's record of a release into a directory that helm can read.

    Raises ModuleError if a file of the chart would be outside the directory.
    """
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
    """Return the API path of one Secret in which Helm records a release, or of all Secrets of the namespace."""
    return f"/api/v1/namespaces/{namespace}/secrets" + (f"/{secret}" if secret else "")


def list_releases(client: Client, namespace: str, status: str = "") -> list[dict[str, Any]]:
    """Return the newest revision of each Helm release in a namespace, or the newest one with this ``status``.

    Each entry has ``name``, ``namespace``, ``status``, ``revision`` and ``secret``, the name of the Secret with Helm's
    record of that revision. The list is sorted by name. Raises ApiError.
    """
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
    """Read Helm's record of one revision from its Secret, or return an empty dictionary if the Secret is gone.

    The record includes ``chart``, ``config`` (the user's values), ``manifest`` and ``info``. Raises ApiError, and
    ValueError or OSError if the record is damaged or too large.
    """
    body = client.get(release_secret_path(namespace, secret))
    if body is None:
        return {}
    packed = base64.b64decode(base64.b64decode(body["data"]["release"]))
    # One megabyte can unpack to a thousand. What is cut off here is invalid JSON.
    release: dict[str, Any] = json.loads(gzip.GzipFile(fileobj=io.BytesIO(packed)).read(MAX_BYTES))
    return release


def write_release(client: Client, record: Mapping[str, Any], release: Mapping[str, Any]) -> None:
    """Overwrite Helm's record of one revision in its Secret, and update the Secret's label ``status``.

    ``record`` is an entry from ``list_releases``. ``release`` is the result of ``read_release``, with changes. Raises
    ApiError.
    """
    packed = base64.b64encode(base64.b64encode(gzip.compress(json.dumps(release).encode()))).decode()
    body = {"metadata": {"labels": {"status": release["info"]["status"]}}, "data": {"release": packed}}
    client.patch(release_secret_path(record["namespace"], record["secret"]), body)
