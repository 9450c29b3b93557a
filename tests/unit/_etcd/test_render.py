"""Test how the same lists of etcd endpoints are rendered in each format."""

import re
import shlex

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.render import FORMATS, LEADER, NOT_REACHED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.engine import RenderSettings
from helpers.endpoints import ENDPOINT_LISTS, endpoint

SETTINGS = RenderSettings(name="etcd", namespace="demo", bind="127.0.0.1:2379")

# Name of the list → ETCDCTL_ENDPOINTS.
ENV: dict[str, str] = {
    "three": "http://192.0.2.1:2379,http://192.0.2.2:2379,http://192.0.2.3:2379",
    "one member": "http://192.0.2.1:2379",
    "no member": "",
    "one not reached": "http://192.0.2.1:2379,http://192.0.2.3:2379,http://192.0.2.2:2379",
    "nothing reached": "http://192.0.2.1:2379,http://192.0.2.2:2379",
    "IPv6 too": "http://[2001:db8::1]:2379,http://192.0.2.3:2379,http://[2001:db8::2]:2379",
    "a DNS name": "http://192.0.2.1:2379,http://b.example.org:2379",
    "https": "https://192.0.2.1:2379,https://192.0.2.2:2379",
    "ports": "http://192.0.2.1:30001,http://192.0.2.2:30002,http://192.0.2.3:30001",
}
_TLS = "check-ssl verify required ca-file etcd-ca.pem crt etcd-client.pem"
_DNS = "check resolvers demo-etcd init-addr last,libc,none"
_EKS = "arn:aws:eks:eu-1:123:cluster-Prod.etcd-etcd-0"
# Name of the list → servers.
HAPROXY: dict[str, list[str]] = {
    "three": [f"k8s-{number}.etcd-etcd-{number - 1} 192.0.2.{number}:2379 check" for number in (1, 2, 3)],
    "no member": [],
    "one not reached": [f"k8s-{number}.etcd-etcd-{number - 1} 192.0.2.{number}:2379 check" for number in (1, 2, 3)],
    "nothing reached": [f"k8s-{number}.etcd-etcd-{number - 1} 192.0.2.{number}:2379 check" for number in (1, 2)],
    "IPv6 too": [
        "k8s-1.etcd-etcd-0 [2001:db8::1]:2379 check",
        "k8s-2.etcd-etcd-1 [2001:db8::2]:2379 check",
        "k8s-3.etcd-etcd-2 192.0.2.3:2379 check",
    ],
    "a DNS name": ["k8s-1.etcd-etcd-0 192.0.2.1:2379 check", f"k8s-2.etcd-etcd-1 b.example.org:2379 {_DNS}"],
    "https": [f"k8s-{number}.etcd-etcd-{number - 1} 192.0.2.{number}:2379 check {_TLS}" for number in (1, 2)],
    "odd contexts": [f"{_EKS} 192.0.2.1:2379 check", f"{_EKS.replace(':', '-')} 192.0.2.1:2379 check"],
}


def render(kind: str, name: str, settings: RenderSettings = SETTINGS) -> list[str]:
    """Render the list of endpoints ``name`` in the format ``kind``, and return the lines."""
    text = FORMATS[kind](ENDPOINT_LISTS[name], settings)
    assert text.endswith("\n")
    return text.splitlines()


@pytest.mark.parametrize("name", ENV)
def test_env(name: str) -> None:
    *_, assigned, exported = render("env", name)
    assert shlex.split(assigned) == [f"ETCDCTL_ENDPOINTS={ENV[name]}"]
    assert exported == "export ETCDCTL_ENDPOINTS"


@pytest.mark.parametrize("name", HAPROXY)
def test_haproxy(name: str) -> None:
    lines = render("haproxy", name)
    servers = [line.removeprefix("    server ") for line in lines if line.startswith("    server ")]
    assert servers == HAPROXY[name]
    assert ("resolvers demo-etcd" in lines) == any("resolvers" in server for server in servers)
    assert any("TLS here is only for the checks" in line for line in lines) == any(
        "check-ssl" in server for server in servers
    )


def test_server_names_of_haproxy_are_unique() -> None:
    contexts = ("a/b", "a b", "a-b")
    text = FORMATS["haproxy"]([endpoint(1, context=context) for context in contexts], SETTINGS)
    assert re.findall(r"^    server (\S+)", text, re.M) == [f"a-b.etcd-etcd-0{end}" for end in ("", "-2", "-3")]


@pytest.mark.parametrize("kind", FORMATS)
@pytest.mark.parametrize("name", ENDPOINT_LISTS)
def test_comments_on_unreachable_members_and_the_leader(kind: str, name: str) -> None:
    lines = render(kind, name)
    notes = {note: [line for line in lines if note in line] for note in (NOT_REACHED, LEADER)}
    assert all(line.lstrip().startswith("#") for noted in notes.values() for line in noted)
    assert len(notes[NOT_REACHED]) == sum(not entry["reached"] for entry in ENDPOINT_LISTS[name])
    leaders = sum(entry["leader"] for entry in ENDPOINT_LISTS[name]) if kind == "haproxy" else len(notes[LEADER])
    assert len(notes[LEADER]) == leaders


@pytest.mark.parametrize("bind", ["127.0.0.1:2379", "[::1]:23790", "*:2379", ":2379"])
def test_bind_address(bind: str) -> None:
    assert f"    bind {bind}" in render("haproxy", "three", RenderSettings("etcd", "demo", bind))
