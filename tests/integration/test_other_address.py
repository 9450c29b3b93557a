"""Test two Ansible hosts that know a cluster by different addresses, on real API servers."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import urlsplit

from helpers.playbooks import call_module, kubectl, make_contexts
from lab.settings import Lab

NAMESPACE, CONTEXT = "address-test", "k8s-2"


@contextmanager
def open_other_address(lab: Lab) -> Iterator[str]:
    """Forward a loopback port to the API server of k8s-2, and yield its URL.

    The certificate of the API server is also valid for the loopback address.
    """
    target = urlsplit(lab.node(CONTEXT).server)

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def accept(listener: socket.socket) -> None:
        with suppress(OSError):  # the listener was closed
            while True:
                client, _address = listener.accept()
                server = socket.create_connection((target.hostname, target.port))
                for pair in ((client, server), (server, client)):
                    Thread(target=copy, args=pair, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        Thread(target=accept, args=(listener,), daemon=True).start()
        yield f"https://127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)


def run_site_modules(lab: Lab, kubeconfig: Path) -> tuple[list[bool], list[str]]:
    """Run the module ``operator_contexts`` with this kubeconfig, and return two lists with two items each.

    The first list says whether the record of contexts and the operator's credentials changed. The second list has the
    address of k8s-2 in the record and in the credentials.
    """
    auth = {"context": "control", "kubeconfig": str(kubeconfig), "request_timeout": 60}
    contexts = [{**entry, "kubeconfig": str(kubeconfig)} for entry in make_contexts(lab)]
    options: dict[str, Any] = {**auth, "operator_namespace": NAMESPACE, "contexts": contexts}
    result = call_module("operator_contexts", options)
    assert "failed" not in result, result
    servers = {token["context"]: token["server"] for token in result["tokens"]}
    kinds = [diff["after"]["kind"] for diff in result["diff"]]
    return ["ConfigMap" in kinds, "Secret" in kinds], [result["contexts"][CONTEXT]["server"], servers[CONTEXT]]


def test_operator_keeps_its_address_while_it_works(api_lab: Lab, tmp_path: Path) -> None:
    own, other = api_lab.node(CONTEXT).server, tmp_path / "kubeconfig"
    for node in api_lab.nodes:
        kubectl(api_lab, node.name, "create", "namespace", NAMESPACE)
        kubectl(api_lab, node.name, "create", "serviceaccount", "-n", NAMESPACE, "kubeblocks-operator")
    try:
        with open_other_address(api_lab) as server:
            other.write_text(api_lab.kubeconfig.read_text().replace(own, server))
            assert run_site_modules(api_lab, other) == ([True, True], [server, server])
            assert run_site_modules(api_lab, api_lab.kubeconfig) == ([False, False], [server, server])
        assert run_site_modules(api_lab, api_lab.kubeconfig) == ([True, True], [own, own])
    finally:
        for node in api_lab.nodes:
            kubectl(api_lab, node.name, "delete", "namespace", NAMESPACE, "--wait=false")
