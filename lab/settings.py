"""Names, addresses and folders of a lab, computed from its name and its address range."""

from __future__ import annotations

import ipaddress
import json
import os
import re
from dataclasses import asdict, dataclass, fields
from functools import cached_property
from pathlib import Path

CONTROL = "control"
KUBERNETES = "1.34"  # the default minor version: the newest that is installed, not compiled
OLDEST_KUBERNETES = "1.30"  # the oldest one
KUBEBLOCKS_VERSION, OLDER_KUBEBLOCKS = KUBEBLOCKS_VERSIONS = ("1.0.2", "0.9.0")
API_PORT = 6443
# Profile → maximum number of data planes: the networks of all Pods and Services must fit into the lab's range.
MAX_DATA_PLANES = {"pods": 14, "api": 14, "servers": 20}
MAX_RANGE = 7
# Network between the clusters: plain routes with a stand-in for global Services; Cilium, installed by site.yml; or
# none between Pods, which have the same addresses in all clusters.
ROUTES, CILIUM, SEPARATE = NETWORKS = ("routes", "cilium", "separate")
STATE_ROOT = Path("/var/lib/kubeblocks-lab")
RANGE_VARIABLE = "KUBEBLOCKS_LAB_RANGE"


class LabError(Exception):
    """A message for the user: what failed, why, and what to do. Printed without a traceback."""


def choose_name() -> str:
    """The lab that commands work on: ``KUBEBLOCKS_LAB`` or ``lab``."""
    return os.environ.get("KUBEBLOCKS_LAB", "lab")


def cache_root() -> Path:
    """The folder of all builds: ``KUBEBLOCKS_LAB_CACHE`` or ``~/.cache/kubeblocks-lab``."""
    path = os.environ.get("KUBEBLOCKS_LAB_CACHE")
    return Path(path) if path else Path.home() / ".cache" / "kubeblocks-lab"


@dataclass(frozen=True)
class Node:
    """One cluster of the lab. It has one node: a network namespace with processes and folders.

    ``index``: 0 is the control plane, data planes start at 1. ``profile``: pods (a complete cluster), api (API server,
    etcd and controllers) or servers (API servers only, which share the etcd of the control plane).
    """

    lab: str
    range: int
    index: int
    profile: str
    own_identity: bool
    network: str = ROUTES
    kubernetes: str = KUBERNETES
    kubeblocks: str = KUBEBLOCKS_VERSION

    @property
    def name(self) -> str:
        return CONTROL if self.index == 0 else f"k8s-{self.index}"

    @property
    def address(self) -> str:
        return str(host_network(self.range)[10 + self.index])

    @property
    def _number(self) -> int:
        return 32 * self.range + (0 if self.network == SEPARATE else self.index)

    @property
    def pod_network(self) -> str:
        return f"10.{self._number}.0.0/16"

    @property
    def service_network(self) -> str:
        return f"10.{self._number + 16}.0.0/16"

    @property
    def api_service(self) -> str:
        return str(ipaddress.ip_network(self.service_network)[1])

    @property
    def pool(self) -> str | None:
        """Eight addresses of the lab's network for load balancers; None in profile ``servers`` (no controllers)."""
        if self.profile == "servers":
            return None
        network, first = host_network(self.range), 100 + 8 * self.index
        return f"{network[first]}-{network[first + 7]}"

    @property
    def server(self) -> str:
        return f"https://{self.address}:{API_PORT}"

    @property
    def runs_etcd(self) -> bool:
        return self.profile != "servers" or self.index == 0

    @property
    def etcd_url(self) -> str:
        """URL of the etcd that the API server uses."""
        return f"http://{host_network(self.range)[10] if self.profile == 'servers' else '127.0.0.1'}:2379"

    @property
    def namespace(self) -> str:
        return f"kbl-{self.lab}-{self.name}"

    @property
    def uplink(self) -> str:
        """Name of the interface that connects the node to the bridge (at most 15 characters)."""
        return f"kbl-{self.range}-{self.index}"

    @property
    def folder(self) -> Path:
        return STATE_ROOT / self.lab / self.name

    @property
    def data(self) -> Path:
        """The complete state of the cluster: without this folder it starts as a new cluster."""
        return self.folder / "data"

    @property
    def volumes(self) -> Path:
        return self.data / "volumes"

    @property
    def cni_programs(self) -> Path:
        """Folder of containerd's CNI plugins. Cilium installs its own plugin there."""
        return self.folder / "cni" if self.network == CILIUM else Path("/usr/lib/cni")

    @property
    def cni_configuration(self) -> Path:
        return self.folder / "etc" / "cni"

    @property
    def cgroup(self) -> str:
        return f"kubeblocks-lab/{self.lab}/{self.name}"

    @property
    def zone(self) -> str:
        return f"zone-{self.index}" if self.own_identity else "zone-0"


@dataclass(frozen=True)
class Lab:
    """The settings of a lab. Without ``own_identity`` all nodes have the same machine ID, boot ID and zone."""

    name: str = "lab"
    range: int = 0
    data_planes: int = 3
    profile: str = "pods"
    own_identity: bool = True
    network: str = ROUTES
    kubernetes: str = KUBERNETES
    kubeblocks: str = KUBEBLOCKS_VERSION

    def __post_init__(self) -> None:
        problems = []
        if not re.fullmatch(r"[a-z][a-z0-9]{0,7}", self.name):
            problems.append(f"name {self.name!r}: use 1 to 8 lower-case letters and digits, a letter first")
        if not 0 <= self.range <= MAX_RANGE:
            problems.append(f"range {self.range}: use 0 to {MAX_RANGE}, one for each lab that runs at the same time")
        limit = MAX_DATA_PLANES.get(self.profile, max(MAX_DATA_PLANES.values()))
        if not 1 <= self.data_planes <= limit:
            problems.append(f"{self.data_planes} data planes: use 1 to {limit}")
        if self.profile not in MAX_DATA_PLANES:
            problems.append(f"profile {self.profile!r}: use {' or '.join(MAX_DATA_PLANES)}")
        if self.network not in NETWORKS:
            problems.append(f"network {self.network!r}: use {' or '.join(NETWORKS)}")
        if self.network == CILIUM and self.profile != "pods":
            problems.append(f"network {CILIUM} needs Pods: use the profile pods")
        if problems:
            raise LabError("cannot describe the lab: " + "; ".join(problems))

    @cached_property
    def nodes(self) -> tuple[Node, ...]:
        return tuple(
            Node(
                self.name,
                self.range,
                index,
                self.profile,
                self.own_identity,
                self.network,
                self.kubernetes,
                self.kubeblocks,
            )
            for index in range(self.data_planes + 1)
        )

    def node(self, context: str) -> Node:
        for node in self.nodes:
            if node.name == context:
                return node
        names = ", ".join(node.name for node in self.nodes)
        raise LabError(f"there is no context {context!r} in lab {self.name!r}: it has {names}")

    @property
    def folder(self) -> Path:
        return STATE_ROOT / self.name

    @property
    def bridge(self) -> str:
        return f"kbl-{self.range}"

    @property
    def host_address(self) -> str:
        """Address of the Ansible host on the lab's bridge."""
        return str(host_network(self.range)[1])

    @property
    def mesh_address(self) -> str:
        """Address of the stand-in for global Services."""
        return str(host_network(self.range)[2])

    @property
    def mesh_namespace(self) -> str:
        return f"kbl-{self.name}-mesh"

    @property
    def mesh_cgroup(self) -> str:
        return f"kubeblocks-lab/{self.name}/mesh"

    @property
    def kubeconfig(self) -> Path:
        return self.folder / "kubeconfig"

    @property
    def inventory(self) -> Path:
        return self.folder / "inventory"

    def save(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        write_atomically(self.folder / "lab.json", json.dumps(asdict(self), indent=2) + "\n")


def host_network(number: int) -> ipaddress.IPv4Network:
    """The network of the nodes' addresses: 172.31.250.0/24 for range 0, .249 for range 1, …"""
    return ipaddress.IPv4Network(f"172.31.{250 - number}.0/24")


def load(name: str) -> Lab | None:
    """The saved settings of this lab, or None if it does not exist."""
    try:
        saved = json.loads((STATE_ROOT / name / "lab.json").read_text())
    except FileNotFoundError:
        return None
    # All checkouts on a machine share this folder, and a newer one can have more settings.
    return Lab(**{each.name: saved[each.name] for each in fields(Lab) if each.name in saved})


def all_labs() -> list[Lab]:
    """All labs on this machine."""
    names = sorted(path.parent.name for path in STATE_ROOT.glob("*/lab.json"))
    return [lab for name in names if (lab := load(name)) is not None]


def write_atomically(path: Path, text: str, mode: int = 0o644) -> None:
    """Write to a temporary file and rename it, so that no reader sees a partial file."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    temporary.touch(mode=mode)
    temporary.write_text(text)
    temporary.replace(path)
