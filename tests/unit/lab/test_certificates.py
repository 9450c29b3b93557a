"""Test the certificates of the lab's clusters."""

import subprocess
from pathlib import Path

import pytest

from lab.cluster import pki
from lab.settings import Lab


def test_certificates_pass_strict_verification(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that all certificates of a cluster pass strict verification, which Python 3.13 and newer use."""
    monkeypatch.setattr("lab.settings.STATE_ROOT", tmp_path)
    node = Lab().nodes[1]
    pki.create(node)
    folder = node.folder / "pki"
    certificates = [path for path in folder.glob("*.crt") if path.name != "ca.crt"]
    assert len(certificates) >= 10
    command = ["openssl", "verify", "-x509_strict", "-CAfile", *map(str, [folder / "ca.crt", *certificates])]
    output = subprocess.run(command, capture_output=True, text=True, check=False)
    assert output.stdout.count(": OK\n") == len(certificates), output
