"""Test who gets into an etcd with TLS, which ports its members open, and how they are probed."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.members import (
    make_member_command,
    read_member,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import parse_member_view
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import find_first_expiry
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import CERTIFICATE, CLIENT
from helpers.attacks import INTRUDER, ON_ETCD, get_peer_pem, get_server_pem, make_input
from helpers.local_faults import dropped
from helpers.local_pods import LocalPods, run_etcd
from helpers.networks import Network
from helpers.waiting import TIMEOUT, wait_for

ROOT = "--user=root:of-root"


@pytest.fixture(scope="module", params=["etcd", "etcd35"])
def etcd(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalPods]:
    """Provide a running etcd with three members, TLS and authentication, once for each version.

    Authentication prevents none of the attacks in this file.
    """
    with run_etcd(tmp_path_factory.mktemp("tls"), 3, request.param) as pods:
        for words in ("user add root:of-root", "user grant-role root root", "auth enable"):
            pods.pods[0].etcdctl(*words.split())
        yield pods


@pytest.fixture(scope="module")
def stranger(etcd: LocalPods) -> Network:
    """Provide a network namespace for the attacker, from which the members of the etcd are reachable."""
    return etcd.switch.add_network(50)


def list_working_attacks(etcd: LocalPods, stranger: Network, pem: str) -> list[str]:
    """Run each attack on the leader from the stranger's network, and return those that have written their key.

    ``pem`` is the attacker's certificate with its key, or "" if the attacker has none.
    """
    keys = {attack: uuid4().hex for attack in ON_ETCD}
    leader = next(pod for pod in etcd.pods if is_leader(pod))
    for attack, key in keys.items():
        text = make_input(attack, pem, host=leader.address, key=key)
        subprocess.run([*stranger.enter, *INTRUDER], input=text, text=True, timeout=TIMEOUT, check=True)
    leader.etcdctl(ROOT, "put", "after", "them")  # proposals get no answer, so this write waits for them
    return [attack for attack, key in keys.items() if leader.etcdctl(ROOT, "get", key)]


def is_leader(pod: Any) -> bool:
    """Wait until this member reports its state, and return whether it is the leader."""
    state = wait_for(lambda: read_member(pod, "db", pod.name, 10), bool)
    assert state
    return state["member_id"] == state["leader_id"]


def test_stranger_gets_nothing(etcd: LocalPods, stranger: Network) -> None:
    other = create_authority().make_files(etcd.names, has_clients=True)
    for pem in ("", other[CLIENT], get_server_pem(other), get_peer_pem(other)):
        assert list_working_attacks(etcd, stranger, pem) == []


def test_client_is_no_member(etcd: LocalPods, stranger: Network) -> None:
    """Check that a client certificate does not let an attacker propose writes as a member.

    The attack with a nested transaction works with that certificate, which is why ``endpoints`` keeps the certificate
    back.
    """
    assert list_working_attacks(etcd, stranger, etcd.files[CLIENT]) == ["put_in_nested_transaction"]
    assert "propose_as_member" in list_working_attacks(etcd, stranger, get_peer_pem(etcd.files))


def test_ports_without_tls_are_only_in_the_pod_or_only_have_metrics(etcd: LocalPods) -> None:
    listing = subprocess.run([*etcd.pods[0].enter, "ss", "-Hltn"], capture_output=True, text=True, check=True).stdout
    assert {line.split()[3] for line in listing.splitlines()} == {
        "*:2379",
        "*:2380",
        "*:2383",  # a NetworkPolicy closes it
        "127.0.0.1:2381",
        "127.0.0.1:2382",
    }
    for path, code in {"metrics": "200", "v3/kv/range": "404", "members": "404", "debug/pprof/": "404"}.items():
        command = ["curl", "-so", "/dev/null", "-w", "%{http_code}", f"http://127.0.0.1:2383/{path}"]
        assert subprocess.check_output([*etcd.pods[0].enter, *command], text=True) == code


def test_member_says_when_its_certificate_expires(etcd: LocalPods) -> None:
    pod: Any = etcd.pods[0]
    state = wait_for(lambda: read_member(pod, "db", pod.name, 10), bool)
    assert state and state["expires"] == find_first_expiry(etcd.files[CERTIFICATE])


def test_probe_reaches_a_member_by_either_port(tmp_path: Path) -> None:
    with run_etcd(tmp_path, 3) as etcd:
        own, other, third = etcd.pods

        def await_peers(*, is_reached: bool) -> None:
            command = make_member_command(own.name, {})
            wait_for(
                lambda: parse_member_view(own.execute("", "", "etcd", command, TIMEOUT)[1])["peers"],
                lambda peers: peers == {other.name: is_reached, third.name: True},
            )

        with dropped([own], [other], 2379):
            await_peers(is_reached=True)
        with dropped([own], [other], 2380):
            await_peers(is_reached=True)
            with dropped([own], [other], 2379):
                await_peers(is_reached=False)
