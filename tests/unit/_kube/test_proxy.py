"""Test which HTTP proxy a request to an API server uses.

tests/stories/api/test_proxy.py has a real HTTP proxy.
"""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.proxy import Proxy, choose_proxy

NAME, ADDRESS = "https://api.corp.test:6443", "https://10.1.2.3:6443"
# What stands in the kubeconfig or in the environment → the proxy.
FORMS = {
    "http://proxy:3128": Proxy("proxy", 3128),
    "proxy:3128": Proxy("proxy", 3128),
    "http://proxy": Proxy("proxy", 80),
    "http://[fd00::1]:3128/": Proxy("fd00::1", 3128),
    "http://me:a%40b@proxy:3128": Proxy("proxy", 3128, "me:a@b"),
    "me:secret@proxy:3128": Proxy("proxy", 3128, "me:secret"),
}
# NO_PROXY → which of the two servers is reached without a proxy.
EXCLUDED = {
    "": [],
    "*": [NAME, ADDRESS],
    "corp.test": [NAME],
    ".corp.test": [NAME],
    "*.corp.test": [NAME],
    "API.corp.test": [NAME],
    "*.api.corp.test": [],
    "orp.test": [],
    "other.test, api.corp.test:6443": [NAME],
    "api.corp.test:443": [],
    "10.0.0.0/8": [ADDRESS],
    "10.1.2.3": [ADDRESS],
    "10.1.2.3:6443": [ADDRESS],
    "10.1.2": [],
    "10.0.0.0/99,fd00::1": [],
}


@pytest.mark.parametrize("text", FORMS)
def test_forms(text: str) -> None:
    assert choose_proxy(NAME, text, {}) == FORMS[text]
    assert choose_proxy(NAME, "", {"https_proxy": text}) == FORMS[text]
    assert FORMS[text].url.startswith("http://") and "secret" not in FORMS[text].url


@pytest.mark.parametrize("text", ["socks5://127.0.0.1:1080", "https://proxy:443"])
def test_unsupported(text: str) -> None:
    with pytest.raises(ValueError, match="is not supported"):
        choose_proxy(NAME, text, {})


@pytest.mark.parametrize("text", EXCLUDED)
def test_excluded_servers(text: str) -> None:
    environment = {"HTTPS_PROXY": "proxy:3128", "NO_PROXY": text}
    assert [server for server in (NAME, ADDRESS) if choose_proxy(server, "", environment) is None] == EXCLUDED[text]
    assert choose_proxy(NAME, "http://own:1", environment) == Proxy("own", 1), "the kubeconfig counts more"


def test_password_that_is_not_escaped() -> None:
    with pytest.raises(ValueError, match="no valid port") as error:
        choose_proxy(NAME, "http://me:pa55/word@proxy:3128", {})
    assert "pa55" not in str(error.value)


def test_variables() -> None:
    assert choose_proxy(NAME, "", {"HTTP_PROXY": "proxy:3128", "ALL_PROXY": "proxy:3128"}) is None
    assert choose_proxy("http://api.corp.test:80", "", {"HTTP_PROXY": "proxy:3128"}) == Proxy("proxy", 3128)
    for server in ("https://localhost:6443", "https://127.0.0.5:6443", "https://[::1]:6443"):
        assert choose_proxy(server, "", {"HTTPS_PROXY": "proxy:3128"}) is None
