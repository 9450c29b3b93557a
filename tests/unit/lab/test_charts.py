"""Test the CRDs in the lab's chart of MetalLB, and the versions that the charts install."""

from typing import Any

import yaml

from lab.build.charts import add_conversion, crd_template
from lab.build.programs import ETCD_VERSION, METALLB_VERSION, MODULES, OLDER_ETCD_VERSION
from lab.inventory import CHARTS


def make_crd(*versions: str, **more: Any) -> dict[str, Any]:
    """Return a CRD with these versions, each of which also has the fields in ``more``."""
    return {"metadata": {"name": "a"}, "spec": {"versions": [{"name": name, **more} for name in versions]}}


def test_conversion_webhook_for_several_versions() -> None:
    one, two = make_crd("v1"), make_crd("v1beta1", "v1beta2")
    assert add_conversion(one, "ns") == one
    converted = add_conversion(two, "ns")
    webhook = converted["spec"].pop("conversion")
    assert converted == two == make_crd("v1beta1", "v1beta2")
    assert webhook == {
        "strategy": "Webhook",
        "webhook": {
            "clientConfig": {"service": {"name": "metallb-webhook-service", "namespace": "ns", "path": "/convert"}},
            "conversionReviewVersions": ["v1beta1", "v1beta2"],
        },
    }


def test_template_of_crds() -> None:
    first, *lines, last = crd_template([make_crd("v1", pattern="^{{2}}$"), make_crd("v1", "v2")]).splitlines()
    assert (first, last) == ("{{- if .Values.crds.enabled }}", "{{- end }}")
    rendered = "\n".join(lines).replace("{{ .Release.Namespace }}", "ns").replace('{{ "{{" }}', "{{")
    assert list(yaml.safe_load_all(rendered)) == [
        make_crd("v1", pattern="^{{2}}$"),
        add_conversion(make_crd("v1", "v2"), "ns"),
    ]


def test_versions_of_metallb_are_the_same() -> None:
    chart = yaml.safe_load((CHARTS / "metallb" / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (METALLB_VERSION, f"v{METALLB_VERSION}")
    assert f"\tgo.universe.tf/metallb v{METALLB_VERSION} " in (MODULES / "metallb" / "go.mod").read_text()


def test_users_get_the_versions_of_etcd_that_the_lab_builds() -> None:
    variables = yaml.safe_load((CHARTS.parents[1] / "roles/control_plane/vars/main.yml").read_text())
    expected = [{"version": each, "imageTag": f"v{each}"} for each in (ETCD_VERSION, OLDER_ETCD_VERSION)]
    assert variables["__control_plane_etcd_values"]["etcdVersions"] == expected
