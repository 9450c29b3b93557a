# Private to this collection.
"""Choose the annotations of load balancers for each cloud, and check how members are exposed through them.

The functions are pure, except that ``is_on_internet`` resolves DNS names. The source of the annotations is the
documentation of the clouds. The scope ``internal`` means an address in the user's own network.
"""

from __future__ import annotations

import ipaddress
import re
import socket
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain

from .._findings.finding import Finding, Severity
from .._report import shorten_list

INTERNAL = "internal"
INTERNET = "internet"
MESH = "mesh"
LOAD_BALANCER = "load_balancer"
NODE_PORT = "node_port"
NONE = "none"
CLIENT_EXPOSURES = (NONE, NODE_PORT, LOAD_BALANCER, MESH)
GLOBAL_SERVICE = {"service.cilium.io/global": "true"}
PLAIN_HTTP = "exposure.plain_internet"
CLIENT_PORT_ON_INTERNET = "exposure.client_port_internet"
ONE_LOAD_BALANCER = "exposure.one_load_balancer"
NO_VKE_SUBNET = "exposure.vke_subnet"
OTHER_CLOUD = "exposure.other_cloud"
_KEY = "service.beta.kubernetes.io/"
_GKE = "networking.gke.io/"
VKE_SUBNET = f"{_KEY}volcengine-loadbalancer-subnet-id"
# Cloud → scope → annotations of a Service. Clouds ignore each other's annotations, so several can be combined.
CLOUDS: dict[str, dict[str, dict[str, str]]] = {
    "ack": {
        INTERNAL: {f"{_KEY}alibaba-cloud-loadbalancer-address-type": "intranet"},
        INTERNET: {f"{_KEY}alibaba-cloud-loadbalancer-address-type": "internet"},
    },
    "vke": {
        INTERNAL: {f"{_KEY}volcengine-loadbalancer-address-type": "PRIVATE"},
        INTERNET: {f"{_KEY}volcengine-loadbalancer-address-type": "PUBLIC"},
    },
    "aws": {
        scope: {
            f"{_KEY}aws-load-balancer-type": "external",
            f"{_KEY}aws-load-balancer-nlb-target-type": "ip",
            f"{_KEY}aws-load-balancer-scheme": scheme,
        }
        for scope, scheme in ((INTERNAL, "internal"), (INTERNET, "internet-facing"))
    },
    "gke": {
        INTERNAL: {
            f"{_GKE}load-balancer-type": "Internal",
            # Members in other regions connect too.
            f"{_GKE}internal-load-balancer-allow-global-access": "true",
        },
        INTERNET: {},
    },
    "aks": {
        INTERNAL: {f"{_KEY}azure-load-balancer-internal": "true"},
        INTERNET: {f"{_KEY}azure-load-balancer-internal": "false"},
    },
}
# Start of the providerID of nodes → name of the annotations of their cloud.
PROVIDERS = {"aws": "aws", "azure": "aks", "gce": "gke", "alicloud": "ack", "volcengine": "vke"}
_ACK_ID = re.compile(r"[a-z]{2}-[a-z]+[a-z0-9-]*\.i-")  # a providerID of Alibaba Cloud: region and ID of the machine
# These providers create no load balancers on the internet. Every other provider may.
_WITHOUT_CLOUD = (
    "k3s",
    "rke2",
    "kind",
    "minikube",
    "k0s",
    "talos",
    "vsphere",
    "metal3",
    "proxmox",
    "tinkerbell",
)
# Services with the same value of one of these annotations share a load balancer or address.
SHARING_ANNOTATIONS = frozenset(
    {
        f"{_KEY}alibaba-cloud-loadbalancer-id",
        f"{_KEY}volcengine-loadbalancer-id",
        f"{_KEY}aws-load-balancer-eip-allocations",
        f"{_KEY}aws-load-balancer-private-ipv4-addresses",
        f"{_KEY}aws-load-balancer-name",
        f"{_KEY}azure-load-balancer-ipv4",
        f"{_KEY}azure-pip-name",
        f"{_GKE}load-balancer-ip-addresses",
        "metallb.io/loadBalancerIPs",
        "metallb.io/allow-shared-ip",
        "metallb.universe.tf/loadBalancerIPs",
        "metallb.universe.tf/allow-shared-ip",
        "lbipam.cilium.io/ips",
        "lbipam.cilium.io/sharing-key",
    }
)


def make_annotations(clouds: Iterable[str], scope: str, annotations: Mapping[str, str]) -> dict[str, str]:
    """Return the annotations of a LoadBalancer Service: the presets of these clouds, overridden by ``annotations``.

    ``clouds`` are keys of CLOUDS, such as ``aws`` or ``gke``. ``scope`` is ``internal`` or ``internet``, and selects
    the preset of each cloud that asks for such an address.
    """
    presets = chain.from_iterable(CLOUDS[cloud][scope].items() for cloud in clouds)
    return {**dict(presets), **annotations}


def check_load_balancers(
    owner: str,
    clouds: Sequence[str],
    scope: str,
    annotations: Mapping[str, str],
    accepted: Iterable[str] = (),
    *,
    several: bool = True,
    has_tls: bool = False,
) -> list[Finding]:
    """Return a failure for each problem in the settings of the load balancers that the members of an etcd get.

    The problems are an annotation that would give ``several`` members one address, the cloud ``vke`` without an
    annotation for its subnet, and the ``scope`` ``internet`` without TLS. The last is left out if its id is in
    ``accepted``. ``owner`` is the subject of the findings, and ``annotations`` are the user's.
    """
    findings: list[Finding] = []
    shared = sorted(set(make_annotations(clouds, scope, annotations)) & SHARING_ANNOTATIONS)
    if shared and several:
        findings.append(
            Finding(
                ONE_LOAD_BALANCER,
                owner,
                f"annotation {shorten_list(shared)} would be set on the Service of every member",
                "all members would share one load balancer or address, and connections would reach any of them",
                "Remove it, so that each Service gets its own load balancer",
            )
        )
    if "vke" in clouds and VKE_SUBNET not in annotations:
        findings.append(
            Finding(
                NO_VKE_SUBNET,
                owner,
                f"the preset vke has no annotation {VKE_SUBNET}",
                "VKE does not create a load balancer without a subnet",
                "Add the annotation with the ID of a subnet",
            )
        )
    if scope == INTERNET and not has_tls and PLAIN_HTTP not in accepted:
        findings.append(
            Finding(
                PLAIN_HTTP,
                owner,
                "etcd would use plain HTTP on addresses that are reachable from the internet",
                "anybody who finds such an address can read and write the database, or join it",
                "Use etcd_tls, internal addresses or a mesh. If a firewall protects these, accept this finding",
            )
        )
    return findings


def check_clouds(
    context: str, providers: Iterable[str], settings: tuple[Iterable[str], str, Mapping[str, str]], prefix: str
) -> list[Finding]:
    """Return a finding for each cloud of the nodes that would get no annotation for an internal load balancer.

    Many clouds create a public load balancer without that annotation. ``providers`` are the prefixes of the nodes'
    ``providerID``. ``settings`` are the named clouds, the scope and the user's annotations. ``prefix`` begins the name
    of the variable with those annotations, such as ``etcd_peer``.

    Only clouds that are not among the named ones get a finding. There is none at all if the scope is ``internet``, or
    if one of the user's annotations seems to ask for an internal load balancer.
    """
    clouds, scope, annotations = settings
    if scope == INTERNET or any(map(_selects_internal, annotations.items())):
        return []
    found = find_clouds(providers)
    return [
        Finding(
            OTHER_CLOUD,
            context,
            f"its nodes run in a cloud ({provider}) that kubeblocks_clouds does not name",
            "the cloud may create load balancers on the internet, where anybody could read and write the database",
            f"Add {name} to kubeblocks_clouds" if name else f"Add its annotation for this to {prefix}_annotations",
        )
        for provider, name in found.items()
        if name not in clouds
    ]


def _selects_internal(annotation: tuple[str, str]) -> bool:
    """Guess from the words in its key and value whether an annotation asks for an internal load balancer.

    ``annotation`` is a pair of key and value. It counts if it contains a word such as ``internal``, ``intranet`` or
    ``private``, unless its value is ``false``.
    """
    # Hetzner's "use-private-ip" is about the nodes' addresses: the load balancer's own stays public.
    text = "=".join(map(str, annotation)).lower().replace("use-private-ip", "")
    words = ("internal", "intranet", "private", "disable-public-network")
    return any(word in text for word in words) and not text.endswith("=false")


def find_clouds(providers: Iterable[str]) -> dict[str, str]:
    """Map the cloud providers of nodes to the names of their presets in CLOUDS, or to "" if there is no preset.

    ``providers`` are the prefixes of the nodes' ``providerID``. Providers that are no cloud are left out, so ``gce``,
    ``hcloud`` and ``k3s`` give ``{"gce": "gke", "hcloud": ""}``.
    """
    clouds = {}
    for provider in filter(None, providers):
        known = next((prefix for prefix in PROVIDERS if provider.startswith(prefix)), "")
        known = "alicloud" if _ACK_ID.match(provider) else known
        if provider not in _WITHOUT_CLOUD:
            clouds[known or provider] = PROVIDERS.get(known, "")
    return clouds


def check_client_port(scope: str) -> list[Finding]:
    """Return a note that etcd's client port stays closed if ``scope`` is ``internet``, and else an empty list.

    ``scope`` is that of the members' load balancers. The port is only opened there if the user accepts this finding.
    """
    if scope != INTERNET:
        return []
    return [
        Finding(
            CLIENT_PORT_ON_INTERNET,
            "peers",
            "port 2379 is not opened on the peers' load balancers, because they are reachable from the internet",
            "the client URLs that the members advertise do not work; clients need the Services for clients",
            "Accept this finding to open the port",
            severity=Severity.INFO,
        )
    ]


def check_database_ports(key: str) -> list[Finding]:
    """Return a list with the one finding that the load balancers of a PostgreSQL are on the internet.

    The finding is always returned, so the caller decides whether it applies. ``key`` is the database as
    ``namespace/name``.
    """
    return [
        Finding(
            CLIENT_PORT_ON_INTERNET,
            key,
            "the load balancers of its members and of its etcd are on the internet",
            "anybody could try passwords on port 5432, and read its state and its parameters on port 8008",
            "Use internal addresses. Or let only your clusters reach them, and accept this finding",
        )
    ]


def is_on_internet(scope: str, addresses: Iterable[str]) -> bool:
    """Return whether a Service is on the internet, because its scope says so or one of its addresses is public.

    Addresses that are DNS names are resolved. A name that does not resolve counts as not public.
    """
    return scope == INTERNET or any(_is_public_address(address) for address in addresses)


def _is_public_address(address: str) -> bool:
    """Return whether an IP address is public, or whether a DNS name resolves to a public address.

    The load balancers of AWS have DNS names. The result is False for a name that does not resolve yet.
    """
    try:
        return any(ipaddress.ip_address(entry[4][0]).is_global for entry in socket.getaddrinfo(address, None))
    except OSError, ValueError:
        return False
