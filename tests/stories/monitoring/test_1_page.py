"""Test the HTML page of ``status`` in a real browser."""

from pathlib import Path

from selenium.webdriver.common.by import By

from ansible_collections.kubeblocks.multicluster.plugins.filter.status_page import status_page
from helpers.browser import opened, take_pictures
from helpers.hostile_status import HOSTILE, make_overview


def test_hostile_text_stays_text(tmp_path: Path) -> None:
    page = tmp_path / "status.html"
    page.write_text(status_page(make_overview(), HOSTILE))
    with opened(page) as browser:
        text = browser.find_element(By.TAG_NAME, "body").text
        assert text.count(HOSTILE) > 15 and "1337" not in text
        assert len(browser.find_elements(By.CSS_SELECTOR, "script, img, [src], [href], [onerror]")) == 1  # its own
        assert "days ago. It may no longer be true" in text
        take_pictures(browser, "hostile")
