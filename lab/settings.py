"""Compute the names, addresses and folders of a lab from its name and its address range."""

import ipaddress
import json
import os
import re
from dataclasses import asdict, dataclass, fields
from functools import cached_property
from pathlib import Path

CONTROL = "control"
KUBERNETES = "1.34"  # the default minor version: the newest that is installed, not compiled
OLDEST_KUBERNETES = "1.30"  # the oldest minor version that the lab can run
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
    """Report to the user what has failed in the lab, why, and what to do.

    The message is printed without a traceback.
    """


def choose_name() -> str:
    """Return the name of the lab that commands use by default: ``$KUBEBLOCKS_LAB``, or else ``lab``."""
    return os.environ.get("KUBEBLOCKS_LAB", "lab")


def cache_root() -> Path:
    """Return the folder of all builds: ``$KUBEBLOCKS_LAB_CACHE``, or else ``~/.cache/kubeblocks-lab``."""
    path = os.environ.get("KUBEBLOCKS_LAB_CACHE")
    return Path(path) if path else Path.home() / ".cache" / "kubeblocks-lab"


@dataclass(frozen=True)
class Node:
    """Describe one cluster of the lab, whose only node is a network namespace with processes and folders."""

    lab: str  # the name of the lab
    range: int
    index: int  # 0 is the control plane, and the data planes start at 1
    # "pods": a complete cluster. "api": API server, etcd and controllers. "servers": only an API server, which shares
    # the etcd of the control plane.
    profile: str
    own_identity: bool
    network: str = ROUTES
    kubernetes: str = KUBERNETES
    kubeblocks: str = KUBEBLOCKS_VERSION

    @property
    def name(self) -> str:
        """Return the name of the node and of its context: ``control``, or ``k8s-1``, ``k8s-2`` and so on."""
        return CONTROL if self.index == 0 else f"k8s-{self.index}"

    @property
    def address(self) -> str:
        """Return the node's IP address on the lab's bridge, such as ``172.31.250.11``."""
        return str(host_network(self.range)[10 + self.index])

    @property
    def _number(self) -> int:
        return 32 * self.range + (0 if self.network == SEPARATE else self.index)

    @property
    def pod_network(self) -> str:
        """Return the network of the cluster's Pods, such as ``10.1.0.0/16``.

        With the network ``separate``, all clusters of the lab have the same Pod network.
        """
        return f"10.{self._number}.0.0/16"

    @property
    def service_network(self) -> str:
        """Return the network of the cluster's Services, such as ``10.17.0.0/16``."""
        return f"10.{self._number + 16}.0.0/16"

    @property
    def api_service(self) -> str:
        """Return the IP address of the Service ``kubernetes``, through which Pods reach the API server."""
        return str(ipaddress.ip_network(self.service_network)[1])

    @property
    def pool(self) -> str | None:
        """Return the range of eight addresses on the lab's bridge that this cluster's load balancers can use.

        The range looks like ``172.31.250.108-172.31.250.115``. Returns None in the profile ``servers``, which has no
        controllers.
        """
        if self.profile == "servers":
            return None
        network, first = host_network(self.range), 100 + 8 * self.index
        return f"{network[first]}-{network[first + 7]}"

    @property
    def server(self) -> str:
        """Return the URL of the cluster's API server."""
        return f"https://{self.address}:{API_PORT}"

    @property
    def runs_etcd(self) -> bool:
        """Return whether this node runs an etcd for its API server, instead of sharing that of the control plane."""
        return self.profile != "servers" or self.index == 0

    @property
    def etcd_url(self) -> str:
        """Return the URL of the etcd in which the API server keeps its objects."""
        return f"http://{host_network(self.range)[10] if self.profile == 'servers' else '127.0.0.1'}:2379"

    @property
    def namespace(self) -> str:
        """Return the name of the node's Linux network namespace, such as ``kbl-lab-k8s-1``."""
        return f"kbl-{self.lab}-{self.name}"

    @property
    def uplink(self) -> str:
        """Return the name of the host's interface that connects the node to the bridge.

        Linux allows at most 15 characters for such a name.
        """
        return f"kbl-{self.range}-{self.index}"

    @property
    def folder(self) -> Path:
        """Return the folder with the node's certificates, configuration, logs and data."""
        return STATE_ROOT / self.lab / self.name

    @property
    def data(self) -> Path:
        """Return the folder with the complete state of the cluster.

        Without this folder, the node starts as a new cluster.
        """
        return self.folder / "data"

    @property
    def volumes(self) -> Path:
        """Return the folder that has one subfolder for each PersistentVolume of the cluster."""
        return self.data / "volumes"

    @property
    def cni_programs(self) -> Path:
        """Return the folder in which the node's containerd finds its CNI plugins.

        With Cilium, each node has its own folder, because Cilium installs its plugin there.
        """
        return self.folder / "cni" if self.network == CILIUM else Path("/usr/lib/cni")

    @property
    def cni_configuration(self) -> Path:
        """Return the folder from which the node's containerd reads its CNI configuration."""
        return self.folder / "etc" / "cni"

    @property
    def cgroup(self) -> str:
        """Return the name of the cgroup with all processes of the node, such as ``kubeblocks-lab/lab/k8s-1``."""
        return f"kubeblocks-lab/{self.lab}/{self.name}"

    @property
    def zone(self) -> str:
        """Return the value of the node's label ``topology.kubernetes.io/zone``, such as ``zone-1``.

        Without ``own_identity``, all nodes are in ``zone-0``.
        """
        return f"zone-{self.index}" if self.own_identity else "zone-0"


@dataclass(frozen=True)
class Lab:
    """Hold the settings of a lab, and derive its nodes, names and folders from them.

    Creating the object starts nothing. It raises LabError if a setting is invalid.
    """

    name: str = "lab"
    range: int = 0  # the number of the address range. Each lab that runs at the same time needs its own
    data_planes: int = 3
    profile: str = "pods"
    own_identity: bool = True  # if False, all nodes have the same machine ID, boot ID and zone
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
        """Return the nodes of all clusters of the lab: first the control plane, then the data planes."""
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
        """Return the node of the cluster with this context, or raise LabError if the lab has no such context."""
        for node in self.nodes:
            if node.name == context:
                return node
        names = ", ".join(node.name for node in self.nodes)
        raise LabError(f"there is no context {context!r} in lab {self.name!r}: it has {names}")

    @property
    def folder(self) -> Path:
        """Return the folder with all files of the lab, such as ``/var/lib/kubeblocks-lab/lab``."""
        return STATE_ROOT / self.name

    @property
    def bridge(self) -> str:
        """Return the name of the Linux bridge that connects the lab's nodes and the host, such as ``kbl-0``."""
        return f"kbl-{self.range}"

    @property
    def host_address(self) -> str:
        """Return the IP address of the Ansible host on the lab's bridge."""
        return str(host_network(self.range)[1])

    @property
    def mesh_address(self) -> str:
        """Return the IP address of ``lab.service_mirror``, the lab's stand-in for global Services."""
        return str(host_network(self.range)[2])

    @property
    def mesh_namespace(self) -> str:
        """Return the name of the network namespace in which ``lab.service_mirror`` runs."""
        return f"kbl-{self.name}-mesh"

    @property
    def mesh_cgroup(self) -> str:
        """Return the name of the cgroup in which ``lab.service_mirror`` runs."""
        return f"kubeblocks-lab/{self.name}/mesh"

    @property
    def kubeconfig(self) -> Path:
        """Return the path of the kubeconfig that has an administrator's context for each cluster of the lab."""
        return self.folder / "kubeconfig"

    @property
    def inventory(self) -> Path:
        """Return the folder of the lab's Ansible inventory."""
        return self.folder / "inventory"

    def save(self) -> None:
        """Write these settings to ``lab.json`` in the lab's folder, where ``load`` finds them."""
        self.folder.mkdir(parents=True, exist_ok=True)
        write_atomically(self.folder / "lab.json", json.dumps(asdict(self), indent=2) + "\n")


def host_network(number: int) -> ipaddress.IPv4Network:
    """Return the network of the nodes' addresses in the address range with this number.

    Range 0 has ``172.31.250.0/24``, range 1 has ``172.31.249.0/24``, and so on.
    """
    return ipaddress.IPv4Network(f"172.31.{250 - number}.0/24")


def load(name: str) -> Lab | None:
    """Return the saved settings of the lab with this name, or None if there is no such lab."""
    try:
        saved = json.loads((STATE_ROOT / name / "lab.json").read_text())
    except FileNotFoundError:
        return None
    # All checkouts on a machine share this folder, and a newer one can have more settings.
    return Lab(**{each.name: saved[each.name] for each in fields(Lab) if each.name in saved})


def all_labs() -> list[Lab]:
    """Return the saved settings of all labs on this machine, sorted by name."""
    names = sorted(path.parent.name for path in STATE_ROOT.glob("*/lab.json"))
    return [lab for name in names if (lab := load(name)) is not None]


def write_atomically(path: Path, text: str, mode: int = 0o644) -> None:
    """Write a text to a temporary file and rename that to ``path``, so that no reader sees a partial file."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    temporary.touch(mode=mode)
    temporary.write_text(text)
    temporary.replace(path)
