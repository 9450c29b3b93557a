"""Build MetalLB's Helm chart from the templates in ``lab/charts`` and the CRDs of its Go module."""

import shutil
from pathlib import Path
from typing import Any

import yaml

from lab.build.crds import METALLB
from lab.build.store import Log, build_once, build_path, content_key

_TEMPLATES = Path(__file__).parent.parent / "charts" / "metallb"
_NAMESPACE = "OF-THE-RELEASE"  # placeholder, replaced by the template expression for the namespace


def metallb_chart() -> Path:
    """Return the folder in the cache in which ``lab build`` creates MetalLB's Helm chart."""
    return build_path("charts", "metallb", _key())


def build_charts(log: Log) -> Path:
    """Build MetalLB's Helm chart with its CRDs unless the cache has it, and return the chart's folder."""
    METALLB.build(log)

    def make(folder: Path) -> None:
        shutil.copytree(_TEMPLATES, folder, dirs_exist_ok=True)
        (folder / "templates" / "crds.yaml").write_text(crd_template(METALLB.read()))

    return build_once("charts", "metallb", _key(), make, log)


def crd_template(crds: list[dict[str, Any]]) -> str:
    """Return the text of a Helm template that creates MetalLB's CRDs if the value ``crds.enabled`` is set.

    A template is needed because Helm does not upgrade the CRDs in a chart's folder ``crds/``.
    """
    converted = [add_conversion(crd, _NAMESPACE) for crd in crds]
    text = yaml.dump_all(converted, Dumper=yaml.CSafeDumper, sort_keys=False, explicit_start=True)
    text = text.replace("{{", '{{ "{{" }}').replace(_NAMESPACE, "{{ .Release.Namespace }}")
    return f"{{{{- if .Values.crds.enabled }}}}\n{text}{{{{- end }}}}\n"


def add_conversion(crd: dict[str, Any], namespace: str) -> dict[str, Any]:
    """Return the CRD with MetalLB's conversion webhook in this namespace, or unchanged if it has one version.

    The files of the Go module lack the block ``conversion``. MetalLB's controller writes its CA into this block, and
    serves no webhooks if the block is missing.
    """
    if len(crd["spec"]["versions"]) == 1:
        return crd
    service = {"name": "metallb-webhook-service", "namespace": namespace, "path": "/convert"}
    versions = [version["name"] for version in crd["spec"]["versions"]]
    webhook = {"clientConfig": {"service": service}, "conversionReviewVersions": versions}
    return crd | {"spec": crd["spec"] | {"conversion": {"strategy": "Webhook", "webhook": webhook}}}


def _key() -> str:
    files = [Path(__file__), *sorted(path for path in _TEMPLATES.rglob("*") if path.is_file())]
    return content_key([str(METALLB.file), *(part for path in files for part in (path.name, path))])
