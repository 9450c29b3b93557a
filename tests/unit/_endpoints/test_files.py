"""Test that a file for clients replaces whatever another user could change later."""

import os
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._endpoints.files import _File


def test_link_to_an_equal_file_is_replaced(tmp_path: Path) -> None:
    original = _File(tmp_path / "original", "text", 0o644)
    original.write()
    file = _File(tmp_path / "link", "text", 0o644)
    file.path.symlink_to(original.path)
    assert original.is_written() and not file.is_written()
    file.write()
    assert file.is_written() and not file.path.is_symlink()


def test_file_of_another_user_does_not_count(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = _File(tmp_path / "file", "text", 0o600)
    file.write()
    monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 1)
    assert not file.is_written()
