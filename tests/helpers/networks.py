"""Create networks for local processes.

These networks have no connection to the network of this machine, so any number of tests can have their own.
"""

import subprocess
from contextlib import suppress
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import read_processes
from helpers.waiting import TIMEOUT
from lab.system import run


class Network:
    """Hold Linux namespaces for a network, for mounts and for processes, like the sandbox of a Pod.

    The first process in the namespaces reads a pipe from the process of the tests. So it ends even if the tests are
    killed, and takes all other processes in the namespaces with it.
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
        """Run a command in all these namespaces, and raise an error if it fails."""
        run([*self.enter_all, *command], what=f"run {command[0]} in a network", stdin=stdin)

    def configure(self, *commands: str) -> None:
        """Run these commands of the program ``ip`` in the network.

        ``ip`` only enters the network namespace, because it must see the process IDs of this machine.
        """
        run([*self.enter, "ip", "-batch", "-"], what="configure a network", stdin="\n".join([*commands, ""]))

    def list_processes(self, *programs: str) -> set[int]:
        """Return this machine's PIDs of the processes in the network that have one of these names."""
        own, found = (self._links / "net").readlink(), set()
        for pid, name in read_processes("comm").items():
            with suppress(OSError):  # it has ended
                if name.strip() in programs and Path(f"/proc/{pid}/ns/net").readlink() == own:
                    found.add(pid)
        return found

    def close(self) -> None:
        """End the namespaces, which kills each process that has entered all of them."""
        assert self._holder.stdin and self._holder.stdout
        self._holder.stdin.close()
        self._holder.stdout.close()
        self._holder.wait(TIMEOUT)


class Switch:
    """Connect networks whose addresses begin with ``10.99.0.`` through a bridge."""

    def __init__(self) -> None:
        self._own = Network()
        self._own.configure("link add switch type bridge", "link set switch up")
        self._ports: dict[Network, str] = {}

    def add_network(self, number: int) -> Network:
        """Create a network with the address ``10.99.0.NUMBER``, connect it to the switch, and return it."""
        network, port = Network(f"10.99.0.{number}"), f"port{number}"
        self._ports[network] = port
        self._own.configure(
            f"link add {port} type veth peer name eth0 netns {network.pid}", f"link set {port} master switch up"
        )
        network.configure(f"address add {network.address}/24 dev eth0", "link set lo up", "link set eth0 up")
        return network

    def set_connected(self, network: Network, *, is_connected: bool) -> None:
        """Turn the switch's port for this network on or off."""
        self._own.configure(f"link set {self._ports[network]} {'up' if is_connected else 'down'}")

    def set_rate(self, network: Network, rate: str) -> None:
        """Limit the rate of all data that this network receives, for example to ``1mbit``.

        An empty rate removes the limit.
        """
        port = self._ports[network]
        limit = ["replace", "dev", port, "root", "tbf", "rate", rate, "burst", "16kb", "latency", "100ms"]
        self._own.run("tc", "qdisc", *(limit if rate else ["delete", "dev", port, "root"]))

    def close(self) -> None:
        """Close the switch and all its networks."""
        for network in (*self._ports, self._own):
            network.close()
