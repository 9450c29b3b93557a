"""Networks for local processes. They have no connection to this machine's, so any number of tests can have theirs."""

from __future__ import annotations

import subprocess
from contextlib import suppress
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import read_processes
from helpers.waiting import TIMEOUT
from lab.system import run


class Network:
    """Namespaces for a network, for mounts and for processes, like the sandbox of a Pod.

    Their first process reads a pipe from this one. So it ends even if the tests are killed, and takes all with it.
    """

    def __init__(self, address: str = "") -> None:
        self.address = address
        kinds = ["--net", "--mount", "--propagation=slave", "--pid", "--fork", "--kill-child"]
        self._holder = subprocess.Popen(["unshare", *kinds, "cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.pid = self._holder.pid
        assert self._holder.stdin and self._holder.stdout
        self._holder.stdin.write(b"\n")
        self._holder.stdin.flush()
        assert self._holder.stdout.readline(), "cannot create namespaces"
        self._links = Path(f"/proc/{self.pid}/ns")
        # The start of a command that only uses the network, and of one that uses all namespaces.
        self.enter = ["nsenter", f"--net={self._links}/net"]
        self.enter_all = [*self.enter, f"--mount={self._links}/mnt", f"--pid={self._links}/pid_for_children"]

    def run(self, *command: str, stdin: str | None = None) -> None:
        run([*self.enter_all, *command], what=f"run {command[0]} in a network", stdin=stdin)

    def configure(self, *commands: str) -> None:
        """Commands of the program ip. It must see this machine's process IDs."""
        run([*self.enter, "ip", "-batch", "-"], what="configure a network", stdin="\n".join([*commands, ""]))

    def list_processes(self, *programs: str) -> set[int]:
        """Those in this network that have one of these names."""
        own, found = (self._links / "net").readlink(), set()
        for pid, name in read_processes("comm").items():
            with suppress(OSError):  # it has ended
                if name.strip() in programs and Path(f"/proc/{pid}/ns/net").readlink() == own:
                    found.add(pid)
        return found

    def close(self) -> None:
        """Kills all processes that have entered all its namespaces."""
        assert self._holder.stdin and self._holder.stdout
        self._holder.stdin.close()
        self._holder.stdout.close()
        self._holder.wait(TIMEOUT)


class Switch:
    """Connects networks whose addresses begin with 10.99.0."""

    def __init__(self) -> None:
        self._own = Network()
        self._own.configure("link add switch type bridge", "link set switch up")
        self._ports: dict[Network, str] = {}

    def add_network(self, number: int) -> Network:
        network, port = Network(f"10.99.0.{number}"), f"port{number}"
        self._ports[network] = port
        self._own.configure(
            f"link add {port} type veth peer name eth0 netns {network.pid}", f"link set {port} master switch up"
        )
        network.configure(f"address add {network.address}/24 dev eth0", "link set lo up", "link set eth0 up")
        return network

    def set_connected(self, network: Network, *, is_connected: bool) -> None:
        self._own.configure(f"link set {self._ports[network]} {'up' if is_connected else 'down'}")

    def set_rate(self, network: Network, rate: str) -> None:
        """Of all that this network receives, such as 1mbit. Empty for no limit."""
        port = self._ports[network]
        limit = ["replace", "dev", port, "root", "tbf", "rate", rate, "burst", "16kb", "latency", "100ms"]
        self._own.run("tc", "qdisc", *(limit if rate else ["delete", "dev", port, "root"]))

    def close(self) -> None:
        """Also its networks."""
        for network in (*self._ports, self._own):
            network.close()
