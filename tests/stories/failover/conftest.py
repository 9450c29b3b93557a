"""Provide the lab of the story ``failover``."""

import pytest

from helpers.failover import create_canary, create_plain_etcd
from helpers.playbooks import PlaybookResult
from lab.settings import Lab


@pytest.fixture(scope="session")
def lab(balanced_lab: Lab, balanced_site: PlaybookResult) -> Lab:
    """Provide the lab with an etcd behind load balancers, and add two more etcds to it.

    The second etcd has no load balancers. The third is a canary with one member, which shows whether the operator
    works.
    """
    create_plain_etcd(balanced_lab)
    create_canary(balanced_lab)
    return balanced_lab
