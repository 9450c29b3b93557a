"""Provide the run of ``site.yml`` that most tests of this story need.

The first three test files do not use that run, and leave the clusters empty.
"""

import pytest

from helpers.playbooks import SITE, PlaybookResult, run_playbook
from lab.settings import Lab


@pytest.fixture(scope="session")
def site(empty_lab: Lab) -> PlaybookResult:
    """Run ``site.yml`` on the empty clusters, and provide its result, also if it fails."""
    return run_playbook(empty_lab, SITE)


@pytest.fixture(scope="session")
def lab(empty_lab: Lab, site: PlaybookResult) -> Lab:
    """Provide the lab after ``site.yml`` has succeeded on it."""
    assert site.code == 0, site.output
    return empty_lab
