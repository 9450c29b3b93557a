"""Open a page in Debian's Chromium, and take screenshots of it."""

import base64
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import product
from pathlib import Path

from selenium.webdriver import Chrome, ChromeOptions, ChromeService

from lab import system
from lab.settings import cache_root

PICTURES = cache_root() / "reports" / "pictures"  # for people to look at
_WIDTHS = {"wide": 1100, "narrow": 400}


@contextmanager
def opened(page: Path) -> Iterator[Chrome]:
    """Open this file in a headless Chromium, and yield the browser.

    The Debian packages of the browser are installed first.
    """
    system.install_packages(system.BROWSER)
    options = ChromeOptions()
    for option in ("headless", "no-sandbox", "disable-gpu", "disable-background-networking", "no-proxy-server"):
        options.add_argument(f"--{option}")
    with Chrome(options, ChromeService("/usr/bin/chromedriver")) as browser:
        browser.get(page.as_uri())
        yield browser


def take_pictures(browser: Chrome, name: str) -> None:
    """Save four screenshots of the open page: wide and narrow, each in the light and the dark scheme.

    The files are ``NAME-SIZE-SCHEME.png`` in ``PICTURES``. Fails if the page is wider than the window.
    """
    PICTURES.mkdir(parents=True, exist_ok=True)
    for (size, width), scheme in product(_WIDTHS.items(), ("light", "dark")):
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
        screen = {"width": width, "height": 300, "deviceScaleFactor": 1, "mobile": False}
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
        browser.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        content = browser.execute_cdp_cmd("Page.getLayoutMetrics", {})["cssContentSize"]
        assert content["width"] <= width
        whole = {"captureBeyondViewport": True, "clip": content | {"scale": 1}}
        picture = browser.execute_cdp_cmd("Page.captureScreenshot", whole)["data"]
        (PICTURES / f"{name}-{size}-{scheme}.png").write_bytes(base64.b64decode(picture))
