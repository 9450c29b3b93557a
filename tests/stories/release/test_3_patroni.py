"""Test that the patches fit both ends of the range of Patroni versions that the documentation promises."""

import sys
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.patroni import patches
from lab.system import run


@pytest.mark.parametrize("version", ["4.0.7", "4.0.*", "4.1.*"])
def test_patches_fit(version: str, tmp_path: Path) -> None:
    """Check that the patches for Patroni apply to this version from PyPI.

    For a version with a star, pip takes the newest one that matches.
    """
    requirements = [f"patroni[etcd3]=={version}", "psycopg2-binary"]
    run([sys.executable, "-m", "pip", "install", "--target", str(tmp_path), *requirements], what="install Patroni")
    command = ["env", f"PYTHONPATH={tmp_path}", sys.executable, "-SP", patches.__file__]
    assert run(command, what="apply the patches").stdout.strip() == patches.FITS
