# Private to this collection.
"""Run helm to render charts, and read and write the records of releases that Helm keeps in a cluster.

The records show which releases need no upgrade, without starting helm. In doubt, a release counts as outdated, so that
Helm decides. A release whose last upgrade has failed or was killed is made ready for the next one.
"""

from __future__ import annotations

import base64
import gzip
import io
import json
import re
import shutil
import subprocess
import zlib
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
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
_OLDEST_HELM = (3, 17)
_FIRST_UNSUPPORTED_HELM = (5, 0)
# kubernetes.core changes nothing if the user's values equal those in Helm's newest record of the release. With this
# additional value in the record, they never do.
_UNFINISHED = {"kubeblocks.multicluster": "unfinished"}
Body = Mapping[str, Any]
_WORKLOADS = ("Deployment", "DaemonSet", "StatefulSet", "Job", "CronJob")


@dataclass
class RenderedCharts:
    """Hold the manifests that helm has rendered, and the problems that occurred."""

    # Each problem has ``kind``, ``what`` (the program or the chart) and ``message``. The kind is helm if the program
    # cannot be run, helm_version if its version is not supported, or chart.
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


def choose_repository(repository: str, chart: str) -> str:
    """Return ``repository`` if a chart is given by its name, and "" if it is a directory, an archive or a URL."""
    return repository if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_-]*", chart) else ""


def render_charts(helm: str, charts: Iterable[Mapping[str, Any]], namespace: str) -> RenderedCharts:
    """Render charts for a namespace with ``helm template``, without contacting a cluster.

    ``helm`` is the name or path of the binary. Each chart has ``ref``, and optionally ``version``, ``repo``,
    ``release`` and ``values``.

    The result has a YAML text in ``manifests`` for each chart that was rendered. Failures are not raised, but listed in
    its ``problems``, each with ``kind``, ``what`` and ``message``. An unsupported version of helm is such a
    problem too, but the charts are still rendered.
    """
    if shutil.which(helm) is None:
        return RenderedCharts([{"kind": "helm", "what": helm, "message": f"{helm}: command not found"}])
    rendered = RenderedCharts()
    version = _read_helm_version(helm)
    if not _OLDEST_HELM <= parse_minor(version) < _FIRST_UNSUPPORTED_HELM:
        rendered.problems.append({"kind": "helm_version", "what": helm, "message": version})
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

    ``command`` must begin with the helm binary. ``values`` are the values of a chart, which helm gets as JSON if the
    command has ``--values -``. ``settings`` are additional environment variables. Raises OSError if helm cannot be
    started, and TimeoutExpired after HELM_TIMEOUT seconds.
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

    ``command`` must begin with the helm binary. ``values`` are the values of a chart, which helm gets on its standard
    input if the command has ``--values -``. The client's kubeconfig and context are set in the environment. Raises
    ModuleError if this process may not write any more, or if helm cannot be run or fails.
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


def has_server_side_apply(helm: str) -> bool:
    """Return whether this helm uses server-side apply unless it is turned off, as Helm 4 does.

    It must be turned off. Otherwise Helm refuses to change a field that a patch has set, such as the operator's marks.
    """
    return parse_minor(_read_helm_version(helm)) >= (4, 0)


def _read_helm_version(helm: str) -> str:
    """Return the version of helm, such as ``v3.19.0``, or else whatever it prints or why it cannot be run."""
    try:
        command = [helm, "version", "--template", "{{.Version}}"]
        process = run_helm(command)
    except (OSError, subprocess.TimeoutExpired) as problem:
        return str(problem)
    return (process.stdout or process.stderr).strip()


def _make_template_command(helm: str, chart: Mapping[str, Any], namespace: str) -> Sequence[str]:
    """Return the command ``helm template`` for one chart, which reads the values from its standard input.

    The result is a list of words that begins with ``helm``, the binary. ``chart`` has ``ref``, and optionally
    ``release``, ``version`` and ``repo``.
    """
    command = [helm, "template", chart.get("release") or "release", chart["ref"], "--namespace", namespace]
    command += ["--values", "-"]
    command += ["--version", chart["version"]] if chart.get("version") else []
    command += ["--repo", chart["repo"]] if chart.get("repo") else []
    return command


def unpack_chart(chart: Mapping[str, Any], folder: Path) -> None:
    """Write the chart from Helm's record of a release into a directory that helm can read.

    ``chart`` is the field ``chart`` of that record, and ``folder`` must exist. Raises ModuleError if a file of the
    chart would be outside the directory.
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

    The record includes ``chart``, ``config`` (the user's values), ``manifest`` and ``info``. Raises ApiError. If the
    record is damaged or too large, this raises ValueError, KeyError, or an error of gzip such as OSError or EOFError.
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


def list_outdated(client: Client, namespace: str, charts: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the names of the Helm releases that are not deployed, or may differ from their chart and values.

    Each entry of ``charts`` has the name of its ``release``, the chart's ``ref`` and ``version``, and the ``values``.
    Raises ApiError. Only the releases in ``charts`` are considered, in that order. A release whose record is invalid
    counts as outdated.
    """
    deployed = {
        each["name"]: each["secret"] for each in list_releases(client, namespace) if each["status"] == "deployed"
    }

    def is_current(chart: Mapping[str, Any]) -> bool:
        try:
            release = read_release(client, namespace, deployed[chart["release"]])
            has_values = (release.get("config") or {}) == chart["values"]
            return bool(has_values) and _is_same_chart(release["chart"], chart["ref"], chart["version"])
        except EOFError, LookupError, OSError, TypeError, ValueError, zlib.error:
            return False

    return [chart["release"] for chart in charts if not is_current(chart)]


def _is_same_chart(recorded: Mapping[str, Any], ref: str, version: str | None) -> bool:
    """Return whether ``recorded``, the chart in Helm's record of a release, is the chart that ``ref`` names.

    For a published chart, given by its name or with ``oci://``, only the name and ``version`` are compared. For a
    directory, the files are compared, but a new file outside of ``templates`` is not noticed. Any other URL never
    counts as the same chart, nor does a directory with subcharts, whose files Helm does not record. Raises OSError for
    a local archive, or if a file is missing.
    """
    folder = Path(ref).expanduser()
    metadata = recorded["metadata"]
    if not folder.exists():
        is_published = "/" not in ref or ref.startswith("oci://")
        return is_published and (metadata["name"], metadata["version"]) == (folder.name, version)
    (own,) = parse_yaml((folder / "Chart.yaml").read_text())
    paths = [path for path in (folder / "templates").rglob("*") if path.is_file()]
    paths += [folder / entry["name"] for entry in recorded.get("files") or [] if _is_inside(folder, entry["name"])]
    entries = [*recorded["templates"], *(recorded.get("files") or [])]
    return (
        all(own.get(key) == metadata.get(key) for key in ("name", "version", "appVersion"))
        and not (folder / "charts").exists()
        and parse_yaml((folder / "values.yaml").read_text()) == [recorded["values"]]
        and {str(path.relative_to(folder)): path.read_bytes() for path in paths}
        == {entry["name"]: base64.b64decode(entry["data"]) for entry in entries}
    )


def _is_inside(folder: Path, name: str) -> bool:
    """Return whether a relative path stays inside a folder, which matters because the path comes from a cluster."""
    return (folder / name).resolve().is_relative_to(folder.resolve())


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
    """Set the status in Helm's record of one revision, and add ``values`` to the user's values in that record.

    ``record`` is an entry from ``list_releases``. The Secret of that revision is read, and written back to the cluster.
    """
    release = read_release(client, record["namespace"], record["secret"])
    release["info"]["status"] = status
    release["config"] = {**(release.get("config") or {}), **values}
    write_release(client, record, release)


def _find_containers(value: Any) -> Iterator[Body]:
    """Yield the containers and init containers of a Pod or of a Pod template that is nested in dictionaries."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from (inner or []) if key in ("containers", "initContainers") else _find_containers(inner)


def _select_releases(releases: Sequence[Body], versions: Collection[str]) -> list[Body]:
    """Return those of the ``releases`` of ComponentVersions whose ``serviceVersion`` is one of ``versions``.

    These are not Helm releases. The version "" selects the newest one, as it does in KubeBlocks. A version that is not
    offered is ignored.
    """
    offered = [each["serviceVersion"] for each in releases]
    newest = max(offered, key=lambda version: [*map(int, re.findall(r"\d+", version))], default="")
    return [each for each in releases if each["serviceVersion"] in {version or newest for version in versions}]


def list_images(objects: Iterable[Body], versions: Collection[str]) -> set[str]:
    """Return the images that the workloads and the KubeBlocks addons among these rendered objects use.

    An addon offers several versions of its database. Only the images for ``versions`` are returned, where "" means the
    newest.
    """
    by_kind: dict[str, list[Body]] = {}
    for body in objects:
        by_kind.setdefault(body.get("kind", ""), []).append(body)
    offered = [each for body in by_kind.get("ComponentVersion", []) for each in body["spec"]["releases"]]
    releases = _select_releases(offered, versions)
    replaced = {name for each in releases for name in each["images"]}
    containers = [each for kind in _WORKLOADS for body in by_kind.get(kind, []) for each in _find_containers(body)]
    for body in by_kind.get("ComponentDefinition", []):
        containers += [each for each in _find_containers(body) if each["name"] not in replaced]
    images = {image for each in releases for image in each["images"].values()}
    return images | {each["image"] for each in containers if each.get("image")}
