"""Test that what a cluster returns as a host, a URL or an address is only used if it is valid."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import (
    complete_range,
    is_host,
    is_url,
)

HOSTS = ["10.0.0.1", "fd00::1", "::", "etcd-0", "a.example.org", "a.example.org.", "UPPER.example", "a_b.example", "1"]
NO_HOSTS = [
    "",
    " ",
    "10.0.0.2\n{ id; } #",
    "10.0.0.2 ",
    "a b",
    "a;b",
    "$(id)",
    "`id`",
    "fe80::1%$(id)",
    "fe80::1%eth0",
    "-a",
    "a/b",
    "a:1",
    "a" * 300,
    "a" * 64,
    "a..b",
    "\N{KELVIN SIGN}.example",
    "ä.example",
]
URLS = ["http://a:2380", "https://10.0.0.1:2380", "http://[fd00::1]:2380", "HTTP://etcd-0.etcd.svc:1"]
NO_URLS = [
    "",
    "http://a",
    "http://a:2380/",
    "http://a:2380?|;1e COMMAND;#",
    "http://a:2380\n",
    "http://a:2380,http://b:2380",
    "http://user@a:2380",
    "http://a b:2380",
    "unix://a:2380",
    "http://[$(id)]:2380",
    "http://a:123456",
    "http://a:65536",
    "http://[1]:2380",
    "http://[10.0.0.1]:2380",
]


@pytest.mark.parametrize("text", [*HOSTS, *NO_HOSTS])
def test_hosts(text: str) -> None:
    assert is_host(text) == (text in HOSTS)


@pytest.mark.parametrize("text", [*URLS, *NO_URLS])
def test_urls(text: str) -> None:
    assert is_url(text) == (text in URLS)


def test_single_addresses() -> None:
    ranges = {"192.0.2.8": "192.0.2.8/32", "fd00::8": "fd00::8/128", "192.0.2.8/29": "192.0.2.8/29"}
    ranges |= {"192.0.2.8-192.0.2.9": "192.0.2.8-192.0.2.9"}
    assert {text: complete_range(text) for text in ranges} == ranges
