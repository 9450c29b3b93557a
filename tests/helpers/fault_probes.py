"""Measure the effects of a fault on one cluster, from the networks of several clusters and of the host."""

import subprocess
import sys
from dataclasses import dataclass

from helpers.etcd_clients import make_tls_options
from helpers.waiting import wait_for
from lab.build.programs import program
from lab.cluster.api import Api
from lab.settings import Lab, Node
from lab.status import ping_times

MEMBER = "etcd-etcd-1"
_PORT = 40404


@dataclass(frozen=True)
class Effects:
    """Describe what works in a cluster: its API, its member, its disk, and packets in both directions."""

    api_from_host: bool
    api_from_control: bool
    peer_port: bool  # k8s-1 reaches the peer port of the member
    linearizable_read: bool
    disk: bool  # the member's volume still has a file that was put there before the fault
    same_uid: bool | None  # the cluster has its earlier identity. None if its API server does not respond
    packets_in: bool
    packets_out: bool
    slow: bool | None  # the fastest ping from the host takes 40 ms or more. None without an answer


class Probes:
    """Probe the cluster that has the member ``etcd-etcd-1`` of the etcd of the playbooks.

    Create the probes before the fault: the constructor notes the cluster's identity, and puts a file on the member's
    volume.
    """

    def __init__(self, lab: Lab, context: str) -> None:
        self.lab = lab
        self.node = lab.node(context)
        self.peer = lab.node("k8s-1")
        self.uid = self._uid()
        self.pod_address = ""
        (volume,) = self.node.volumes.iterdir()
        self.marker = volume / "marker"
        self.marker.touch()

    def measure(self) -> Effects:
        """Run each probe once, and return what works."""
        uid = self._uid()
        self.pod_address = self._address() or self.pod_address
        trips = ping_times(self.node, 3)
        return Effects(
            api_from_host=Api(self.node, timeout=2).ready(),
            api_from_control=self._api_from(self.lab.node("control")) == "True",
            peer_port=self._peer_port(),
            linearizable_read=self._read(),
            disk=self.marker.exists(),
            same_uid=uid == self.uid if uid else None,
            packets_in=self._datagram(self.peer, self.node),
            packets_out=self._datagram(self.node, self.peer),
            slow=trips[0] >= 40 if trips else None,
        )

    def wait_for(self, expected: Effects) -> None:
        """Measure until the effects are as expected, and fail after the timeout.

        On a busy machine, this may take several attempts.
        """
        wait_for(self.measure, lambda effects: effects == expected)

    def _uid(self) -> str:
        """Return the identity of the cluster, or "" if its API server does not respond.

        The identity is read from inside the node, where packet rules do not apply.
        """
        words = "['metadata']['uid'] if Api(node, timeout=2).ready() else ''"
        return self._api_from(self.node, f"Api(node, timeout=2).get('/api/v1/namespaces/kube-system'){words}")

    def _address(self) -> str:
        """Return the address of the member's Pod, which changes when the Pod is created again, or "" if unknown."""
        words = f"'/api/v1/namespaces/etcd/pods/{MEMBER}'"
        return self._api_from(
            self.node, f"((Api(node, timeout=2).get({words}) or {{}}).get('status') or {{}}).get('podIP', '')"
        )

    def _api_from(self, node: Node, expression: str = "Api(node, timeout=2).ready()") -> str:
        code = (
            "from lab.settings import load; from lab.cluster.api import Api; "
            f"node = load({self.lab.name!r}).node({self.node.name!r}); print({expression})"
        )
        return self._inside(node, sys.executable, "-c", code)

    def _peer_port(self) -> bool:
        code = f"import ssl; print(ssl.get_server_certificate(('{self.pod_address}', 2380), timeout=2))"
        return "CERTIFICATE" in self._inside(self.peer, sys.executable, "-c", code)

    def _read(self) -> bool:
        secure = [
            f"--endpoints=https://{self.pod_address}:2379",
            *make_tls_options(self.lab),
            "--insecure-skip-tls-verify",
        ]
        words = [*secure, "--command-timeout=3s", "get", "nothing", "-w", "json"]
        return "cluster_id" in self._inside(self.node, str(program("etcd", "etcdctl")), *words)

    def _datagram(self, sender: Node, receiver: Node) -> bool:
        """Return whether a UDP packet gets from the sender to the receiver.

        UDP needs no packets in the other direction.
        """
        wait = f"import socket; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', {_PORT})); "
        wait += "print('ready', flush=True); input(); s.settimeout(1.5); print(s.recvfrom(9)[0].decode())"
        send = "import socket; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); "
        send += f"[s.sendto(b'arrived', ({receiver.address!r}, {_PORT})) for _ in range(3)]"
        command = ["ip", "netns", "exec", receiver.namespace, sys.executable, "-c", wait]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True) as waiting:
            assert waiting.stdin and waiting.stdout
            assert waiting.stdout.readline().strip() == "ready"
            self._inside(sender, sys.executable, "-c", send)
            waiting.stdin.write("sent\n")
            waiting.stdin.flush()
            return "arrived" in waiting.stdout.read()

    def _inside(self, node: Node, *command: str) -> str:
        """Run a command in the network of a node, and return its output, or "" if it fails or times out."""
        try:
            done = subprocess.run(
                ["ip", "netns", "exec", node.namespace, *command],
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
            )
        except subprocess.TimeoutExpired:
            return ""
        return done.stdout.strip() if done.returncode == 0 else ""


HEALTHY = Effects(True, True, True, True, True, True, True, True, False)
