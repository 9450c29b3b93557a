"""The lab of this story."""

from __future__ import annotations

import pytest

from helpers.failover import create_canary, create_plain_etcd
from helpers.playbooks import PlaybookResult
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(balanced_lab: Lab, balanced_site: PlaybookResult) -> Lab:
    """With a second etcd without load balancers, and a canary that shows whether the operator works."""
    create_plain_etcd(balanced_lab)
    create_canary(balanced_lab)
    return balanced_lab
