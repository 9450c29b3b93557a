"""Test the HTML page of the status.

The story ``monitoring`` opens the page in a browser.
"""

from ansible_collections.kubeblocks.multicluster.plugins.filter.status_page import status_page
from helpers.hostile_status import HOSTILE, make_overview


def test_all_text_is_escaped() -> None:
    page = status_page(make_overview(), HOSTILE)
    assert page.count("&lt;img") > 15 and "<img" not in page and page.count("<script") == 1
