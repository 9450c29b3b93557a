"""Test that modules leave no temporary files with private keys behind.

The lab's kubeconfig contains private keys, but OpenSSL reads them only from files.
"""

from pathlib import Path
from typing import Any

import pytest

from helpers.playbooks import make_contexts, run_modules
from lab.settings import Lab


@pytest.mark.parametrize("plugin", ["action", "module"])
def test_no_file_is_left(api_lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, plugin: str) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    assert "client-key-data" in api_lab.kubeconfig.read_text()
    control: dict[str, Any] = {"kubeconfig": str(api_lab.kubeconfig), "context": "control"}
    missing = {"contexts": make_contexts(api_lab), "namespace": "none", "name": "none"}
    calls = [("context_identity_info", control), ("database_repair", control | missing)]
    succeeded, failed = run_modules(api_lab, calls, plugin=plugin)
    assert succeeded["identity"]["uid"] and "none/none: " in failed["msg"]
    assert list(tmp_path.iterdir()) == []
