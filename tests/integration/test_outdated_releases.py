"""Test that Helm is only skipped for a release that it would not change."""

import shutil
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import list_outdated
from helpers.failover import run_helm
from helpers.kubeblocks import make_client
from lab.settings import Lab

FILES = {
    "Chart.yaml": "{apiVersion: v2, name: small, version: 1.0.0}",
    "values.yaml": "size: 1",
    "script.sh": "exit 1",
    "templates/one.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: small-1}}",
}


def test_each_difference_is_found(api_lab: Lab, tmp_path: Path) -> None:
    def write_chart(changed: dict[str, str]) -> None:
        shutil.rmtree(tmp_path)
        for name, text in (FILES | changed).items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)

    def is_outdated(**changed: Any) -> bool:
        chart = {"release": "small", "ref": str(tmp_path), "version": "1.0.0", "values": {"size": 2}}
        return bool(list_outdated(make_client(api_lab), "default", [chart | changed]))

    write_chart({})
    assert is_outdated()
    run_helm(api_lab, "install", "small", str(tmp_path), "--set", "size=2", namespace="default")
    try:
        assert not any(is_outdated(ref=ref) for ref in (str(tmp_path), "small", "oci://lab.invalid/small"))
        assert all(is_outdated(ref=ref) for ref in ("other", "/nowhere/small", "https://lab.invalid/small"))
        assert all(is_outdated(ref="small", version=version) for version in ("1.0.1", "^1", None))
        assert all(is_outdated(values=values) for values in ({}, {"size": "2"}, {"size": 2, "more": 1}))
        for name in [*FILES, "templates/new.yaml", "charts/part/Chart.yaml"]:
            write_chart({name: FILES.get(name, "").replace("1", "3")})
            assert is_outdated(), name
    finally:
        run_helm(api_lab, "uninstall", "small", namespace="default")
