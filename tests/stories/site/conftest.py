"""The run of ``site.yml`` that most of these tests need. The first three files leave the clusters empty."""

from __future__ import annotations

import pytest

from helpers.playbooks import SITE, PlaybookResult, run_playbook
from lab.settings import Lab


@pytest.fixture(scope="session")
def site(empty_lab: Lab) -> PlaybookResult:
    return run_playbook(empty_lab, SITE)


@pytest.fixture(scope="session")
def lab(empty_lab: Lab, site: PlaybookResult) -> Lab:
    assert site.code == 0, site.output
    return empty_lab
