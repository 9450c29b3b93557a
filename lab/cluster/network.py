"""Create and delete a lab's network: a bridge, a network namespace for each node, and routes to the Pods."""

import json
from collections.abc import Iterable
from pathlib import Path

from lab.settings import ROUTES, STATE_ROOT, Lab, Node, all_labs
from lab.system import run

UPLINK = "uplink"  # the interface of a node's namespace, connected to the bridge
# The first `ip netns add` after a boot mounts this folder on itself. The mount stays until something unmounts it.
_NAMESPACES = Path("/run/netns")
_MOUNT_MARK = STATE_ROOT / ".netns-mount"


def ip(*words: str, namespace: str | None = None, check: bool = True) -> str:
    """Run the command ``ip``, in a network namespace if one is named, and return its output.

    Raises LabError if the command fails and ``check`` is set.
    """
    option = ["-n", namespace] if namespace else []
    return run(["ip", *option, *words], what=f"run ip {' '.join(words)}", check=check).stdout


def namespaces() -> set[str]:
    """Return the names of all named network namespaces on this machine."""
    return {line.split()[0] for line in ip("netns", "list").splitlines() if line.strip()}


def links() -> set[str]:
    """Return the names of the host's network interfaces."""
    return {link["ifname"] for link in json.loads(ip("-j", "link", "show") or "[]")}


def create_bridge(lab: Lab) -> None:
    """Create the lab's bridge unless it exists, give it the host's address, and set it up."""
    if lab.bridge not in links():
        ip("link", "add", lab.bridge, "type", "bridge", "stp_state", "0", "forward_delay", "0")
    ip("addr", "replace", f"{lab.host_address}/24", "dev", lab.bridge)
    ip("link", "set", lab.bridge, "up")


def create_namespace(namespace: str, link: str, bridge: str, address: str) -> None:
    """Create a network namespace with this IP address, and connect it to the bridge.

    ``link`` is the name of the host's end of the veth pair. Only what is missing is created, so the call can be
    repeated.
    """
    if not _is_mounted(_NAMESPACES):
        _MOUNT_MARK.touch()
    if namespace not in namespaces():
        ip("netns", "add", namespace)
    if link not in links():
        ip("link", "add", link, "type", "veth", "peer", "name", UPLINK, "netns", namespace)
    ip("addr", "replace", f"{address}/24", "dev", UPLINK, namespace=namespace)
    ip("link", "set", link, "master", bridge, "up")
    ip("link", "set", "lo", "up", namespace=namespace)
    ip("link", "set", UPLINK, "up", namespace=namespace)


def connect(node: Node, peers: Iterable[Node], bridge: str, host_address: str) -> None:
    """Create the node's network namespace, connect it to the bridge, and set its routes.

    The default route leads to the host. Routes to the Pods of the other nodes are only added with the network
    ``routes``.
    """
    create_namespace(node.namespace, node.uplink, bridge, node.address)
    settings = ["net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0"]
    command = ["ip", "netns", "exec", node.namespace, "sysctl", "-q", "-w", *settings]
    run(command, what=f"set up routing in {node.namespace}")
    ip("route", "replace", "default", "via", host_address, namespace=node.namespace)
    for peer in peers:
        if peer != node and node.network == ROUTES:
            ip("route", "replace", peer.pod_network, "via", peer.address, namespace=node.namespace)


def disconnect(namespace: str, link: str) -> None:
    """Delete a network namespace and the host's interface ``link`` that leads to it, as far as they exist."""
    if link in links():
        ip("link", "del", link)
    if namespace in namespaces():
        ip("netns", "del", namespace)


def _is_mounted(folder: Path) -> bool:
    """Return whether the folder is a mount point.

    ``os.path.ismount`` does not detect a folder that is mounted on itself.
    """
    entries = Path("/proc/self/mountinfo").read_text().splitlines()
    return str(folder) in {entry.split()[4] for entry in entries}


def unmount_namespaces() -> None:
    """Unmount ``/run/netns`` if a lab has caused that mount, and no lab and no network namespace is left."""
    if not _MOUNT_MARK.exists() or all_labs() or namespaces():
        return
    if _is_mounted(_NAMESPACES):
        run(["umount", str(_NAMESPACES)], what=f"unmount {_NAMESPACES}")
        _NAMESPACES.rmdir()
    _MOUNT_MARK.unlink()


def remove_bridge(lab: Lab) -> None:
    """Delete the lab's bridge if it exists."""
    if lab.bridge in links():
        ip("link", "del", lab.bridge)
