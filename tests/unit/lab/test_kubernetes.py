"""Test which versions of Kubernetes the lab can use."""

import pytest

from lab.build import kubernetes
from lab.settings import KUBERNETES, OLDEST_KUBERNETES, LabError


def test_versions() -> None:
    versions = kubernetes.versions()
    assert {KUBERNETES, OLDEST_KUBERNETES} <= set(versions)
    assert versions[0] == OLDEST_KUBERNETES
    assert all(kubernetes.release(minor).startswith(f"{minor}.") for minor in versions)


def test_unknown_version() -> None:
    with pytest.raises(LabError, match=r"no Kubernetes 1\.9 for the lab: use 1\.30 or 1\.31"):
        kubernetes.prepare("1.9", print)
