"""Test which versions of helm are supported."""

from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import (
    get_supported_helm,
    render_charts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.cluster import check_tools

# Version of kubernetes.core → the helm versions that it supports.
SUPPORTED = {
    "": ["v3.17.0", "v3.22.2"],
    "6.2.0": ["v3.17.0", "v3.22.2"],
    "6.3.0": ["v3.17.0", "v3.22.2"],
    "6.4.0": ["v3.17.0", "v3.22.2", "v4.0.0", "v4.3.1"],
    "7.0.0": ["v3.17.0", "v3.22.2", "v4.0.0", "v4.3.1"],
}


@pytest.mark.parametrize("kubernetes_core", SUPPORTED)
def test_supported_helm(kubernetes_core: str, tmp_path: Path) -> None:
    supported = []
    for version in ("v3.16.9", "v3.17.0", "v3.22.2", "v4.0.0", "v4.3.1", "v5.0.0"):
        helm = tmp_path / version
        helm.write_text(f"#!/bin/sh\necho {version}\n")
        helm.chmod(0o755)
        problems = render_charts(str(helm), [], "kb-system", get_supported_helm(kubernetes_core)).problems
        if not problems:
            supported.append(version)
            continue
        (finding,) = check_tools(problems)
        assert finding.id == "helm.version"
        assert ("6.4 or newer" in str(finding)) is (len(SUPPORTED[kubernetes_core]) == 2)
    assert supported == SUPPORTED[kubernetes_core]
