"""Test which versions of helm are supported."""

from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import (
    render_charts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.cluster import check_tools


def test_supported_helm(tmp_path: Path) -> None:
    supported = []
    for version in ("v3.16.9", "v3.17.0", "v3.22.2", "v4.0.0", "v4.3.1", "v5.0.0"):
        helm = tmp_path / version
        helm.write_text(f"#!/bin/sh\necho {version}\n")
        helm.chmod(0o755)
        problems = render_charts(str(helm), [], "kb-system").problems
        if not problems:
            supported.append(version)
            continue
        (finding,) = check_tools(problems)
        assert finding.id == "helm.version"
    assert supported == ["v3.17.0", "v3.22.2", "v4.0.0", "v4.3.1"]
