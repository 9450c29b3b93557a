"""Define the command lines and configuration files of the processes that run on a node."""

import json
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab.build import kubernetes
from lab.build.oci import REGISTRY
from lab.build.packages import DNS
from lab.build.programs import program
from lab.build.unpacked import STORE
from lab.settings import API_PORT, CILIUM, SEPARATE, Node

STORAGE_CLASS = "local-path"
DELAY_QUEUE = 1


@dataclass(frozen=True)
class Process:
    """Describe a program that supervisord runs."""

    name: str
    command: tuple[str, ...]
    wait_for: str = ""  # a shell condition that must be true before the program starts
    autostart: bool = True


def processes(node: Node) -> list[Process]:
    """Return the processes that the node has in its profile, in the order in which they start."""
    result = [_etcd(node)] if node.runs_etcd else []
    result.append(_api_server(node))
    if node.profile != "servers":
        result.append(_controllers(node))
    if node.profile == "pods":
        result += [*_runtime(node), _scheduler(node), _proxy(node), _dns(node), _provisioner(node)]
    return [*result, _delay()]


def files(node: Node) -> dict[Path, str]:
    """Return the texts of the configuration files that the node's processes need, by their paths."""
    etc = node.folder / "etc"
    texts = {etc / "audit.yaml": json.dumps(_audit_policy())}
    if node.profile == "pods":
        texts |= {
            etc / "containerd.toml": _containerd_settings(node),
            etc / "kubelet.yaml": json.dumps(_kubelet_settings(node), indent=1),
            etc / "kube-proxy.yaml": json.dumps(_proxy_settings(node), indent=1),
            etc / "resolv.conf": "",
            etc / "Corefile": _corefile(node),
            etc / "provisioner.json": json.dumps(_provisioner_settings(node)),
            etc / "helper-pod.yaml": json.dumps(HELPER_POD),
        }
    if node.profile == "pods" and node.network != CILIUM:
        texts[node.cni_configuration / "10-pods.conflist"] = json.dumps(_cni_settings(node), indent=1)
    return texts


def api_is_reachable(node: Node) -> str:
    """Return a Bash condition that is true when the node's API server accepts TCP connections."""
    return f"(exec 3<>/dev/tcp/{node.address}/{API_PORT}) 2>/dev/null"


def _kubernetes(node: Node, name: str, *flags: str) -> tuple[str, ...]:
    return (str(kubernetes.program(node.kubernetes, name)), *flags)


def _etcd(node: Node) -> Process:
    return Process(
        "etcd",
        (
            str(program("etcd")),
            "--name=store",
            f"--data-dir={node.data}/store",
            f"--listen-client-urls={node.etcd_url}",
            f"--advertise-client-urls={node.etcd_url}",
            "--listen-peer-urls=http://127.0.0.1:2380",
            "--initial-advertise-peer-urls=http://127.0.0.1:2380",
            "--initial-cluster=store=http://127.0.0.1:2380",
            "--unsafe-no-fsync",  # the data of a lab need not survive a power failure
            "--log-level=warn",
        ),
    )


# KubeBlocks 1.0.2 processes all events of all data planes after a restart, five per second, and sets the roles of new
# members only after that. With the default of one hour, tests with many failovers leave thousands of events.
_EVENT_TTL = "5m"

# The data planes enable the second plugin, as OpenShift does. The control plane does not, because the lab's operator
# has no permission to change finalizers there.
_ADMISSION_PLUGINS = ("NodeRestriction", "OwnerReferencesPermissionEnforcement")


def _api_server(node: Node) -> Process:
    pki = node.folder / "pki"
    return Process(
        "kube-apiserver",
        _kubernetes(
            node,
            "kube-apiserver",
            f"--etcd-servers={node.etcd_url}",
            f"--etcd-prefix=/{node.name if node.profile == 'servers' else 'registry'}",
            f"--advertise-address={node.address}",
            f"--secure-port={API_PORT}",
            f"--service-cluster-ip-range={node.service_network}",
            "--authorization-mode=Node,RBAC",
            f"--enable-admission-plugins={','.join(_ADMISSION_PLUGINS[: 2 if node.index else 1])}",
            "--allow-privileged=true",
            f"--event-ttl={_EVENT_TTL}",
            f"--client-ca-file={pki}/ca.crt",
            f"--tls-cert-file={pki}/apiserver.crt",
            f"--tls-private-key-file={pki}/apiserver.key",
            f"--kubelet-client-certificate={pki}/kubelet-client.crt",
            f"--kubelet-client-key={pki}/kubelet-client.key",
            "--kubelet-preferred-address-types=InternalIP",
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
            f"--service-account-key-file={pki}/accounts.key",
            f"--service-account-signing-key-file={pki}/accounts.key",
            "--service-account-max-token-expiration=1h",  # the shortest limit; managed clouds have one too
            f"--audit-policy-file={node.folder}/etc/audit.yaml",
            f"--audit-log-path={audit_log(node)}",
            "--audit-log-maxsize=200",
            "--audit-log-maxbackup=2",
            "--profiling=false",
        ),
    )


def audit_log(node: Node) -> Path:
    """Return the path of the audit log that the node's API server writes."""
    return node.folder / "logs" / "audit.log"


def _audit_policy() -> dict[str, Any]:
    """Return an audit policy that logs requests without their bodies, except those of the lab's own clients."""
    return {
        "apiVersion": "audit.k8s.io/v1",
        "kind": "Policy",
        "omitStages": ["RequestReceived", "ResponseStarted"],
        "rules": [{"level": "None", "users": ["lab", "lab-mesh", "lab-dns"]}, {"level": "Metadata"}],
    }


def _controllers(node: Node) -> Process:
    pki = node.folder / "pki"
    return Process(
        "kube-controller-manager",
        _kubernetes(
            node,
            "kube-controller-manager",
            f"--kubeconfig={pki}/kube-controller-manager.kubeconfig",
            f"--authentication-kubeconfig={pki}/kube-controller-manager.kubeconfig",
            f"--authorization-kubeconfig={pki}/kube-controller-manager.kubeconfig",
            "--bind-address=127.0.0.1",
            "--leader-elect=false",
            "--use-service-account-credentials=true",
            f"--service-account-private-key-file={pki}/accounts.key",
            f"--root-ca-file={pki}/ca.crt",
            f"--cluster-signing-cert-file={pki}/ca.crt",
            f"--cluster-signing-key-file={pki}/ca.key",
            "--allocate-node-cidrs=true",
            f"--cluster-cidr={node.pod_network}",
            "--node-cidr-mask-size=16",
            f"--service-cluster-ip-range={node.service_network}",
        ),
        wait_for=api_is_reachable(node),
    )


def _scheduler(node: Node) -> Process:
    kubeconfig = f"{node.folder}/pki/kube-scheduler.kubeconfig"
    return Process(
        "kube-scheduler",
        _kubernetes(
            node,
            "kube-scheduler",
            f"--kubeconfig={kubeconfig}",
            f"--authentication-kubeconfig={kubeconfig}",
            f"--authorization-kubeconfig={kubeconfig}",
            "--bind-address=127.0.0.1",
            "--leader-elect=false",
        ),
        wait_for=api_is_reachable(node),
    )


def containerd_socket(node: Node) -> Path:
    """Return the path of the Unix socket on which the node's containerd listens."""
    return node.folder / "run" / "containerd.sock"


def _runtime(node: Node) -> list[Process]:
    socket = containerd_socket(node)
    return [
        Process("containerd", ("/usr/bin/containerd", "--config", f"{node.folder}/etc/containerd.toml")),
        Process(
            "kubelet",
            _kubernetes(
                node,
                "kubelet",
                f"--config={node.folder}/etc/kubelet.yaml",
                f"--kubeconfig={node.folder}/pki/kubelet.kubeconfig",
                f"--hostname-override={node.name}",
                f"--node-ip={node.address}",
                f"--node-labels=topology.kubernetes.io/zone={node.zone}",
            ),
            wait_for=f"[ -S {socket} ] && {api_is_reachable(node)}",
        ),
    ]


def _proxy(node: Node) -> Process:
    command = _kubernetes(node, "kube-proxy", f"--config={node.folder}/etc/kube-proxy.yaml")
    return Process("kube-proxy", command, wait_for=api_is_reachable(node))


def _dns(node: Node) -> Process:
    command = (str(DNS.programs / "coredns"), "-conf", f"{node.folder}/etc/Corefile")
    return Process("dns", command, wait_for=api_is_reachable(node))


def _provisioner(node: Node) -> Process:
    return Process(
        "provisioner",
        (
            str(program("kubeblocks", "local-path-provisioner")),
            "start",
            f"--kubeconfig={node.folder}/pki/provisioner.kubeconfig",
            f"--config={node.folder}/etc/provisioner.json",
            f"--helper-pod-file={node.folder}/etc/helper-pod.yaml",
            f"--helper-image={REGISTRY}/lab/busybox:1",
            "--namespace=kube-system",
            "--service-account-name=default",
        ),
        wait_for=api_is_reachable(node),
    )


def _delay() -> Process:
    command = shlex.join((str(program("node")), "delay", f"-queue={DELAY_QUEUE}", "-base=75ms", "-jitter=50ms"))
    # This program delays packets with timers, which must be exact. So it does not keep the node's large timer slack.
    script = f"echo 50000 > /proc/$$/timerslack_ns; exec {command}"
    return Process("delay", ("sh", "-c", script), autostart=False)


def _containerd_settings(node: Node) -> str:
    cri = 'plugins."io.containerd.grpc.v1.cri"'
    return f"""version = 2
root = "{node.data}/{STORE}"
state = "{node.folder}/run/containerd"
disabled_plugins = ["io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs",
  "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.devmapper"]
[grpc]
address = "{containerd_socket(node)}"
[{cri}]
sandbox_image = "{REGISTRY}/lab/pause:1"
restrict_oom_score_adj = true
[{cri}.registry]
config_path = "{node.folder}/etc/registries"
[{cri}.cni]
bin_dir = "{node.cni_programs}"
conf_dir = "{node.cni_configuration}"
[{cri}.containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
[{cri}.containerd.runtimes.runc.options]
SystemdCgroup = false
"""


def _cni_settings(node: Node) -> dict[str, Any]:
    """Return the CNI configuration, which gives each Pod a point-to-point connection to its node.

    So the traffic between two Pods of one node also passes the node's packet rules.
    """
    ipam = {
        "type": "host-local",
        "ranges": [[{"subnet": node.pod_network}]],
        "routes": [{"dst": "0.0.0.0/0"}],
        "dataDir": f"{node.data}/addresses",
    }
    plugins = [
        {"type": "ptp", "ipMasq": node.network == SEPARATE, "ipam": ipam},
        {"type": "portmap", "capabilities": {"portMappings": True}},
    ]
    return {"cniVersion": "0.4.0", "name": "pods", "plugins": plugins}


def _kubelet_settings(node: Node) -> dict[str, Any]:
    socket = f"unix://{containerd_socket(node)}"
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": socket,
        "imageServiceEndpoint": socket,
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": f"/{node.cgroup}",
        "failCgroupV1": False,
        "enforceNodeAllocatable": [],
        "failSwapOn": False,
        "localStorageCapacityIsolation": False,
        "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
        "imageGCHighThresholdPercent": 100,
        "imageMinimumGCAge": "24h",
        "clusterDNS": [node.address],
        "clusterDomain": "cluster.local",
        "resolvConf": f"{node.folder}/etc/resolv.conf",
        "authentication": {
            "anonymous": {"enabled": False},
            "webhook": {"enabled": True},
            "x509": {"clientCAFile": f"{node.folder}/pki/ca.crt"},
        },
        "authorization": {"mode": "Webhook"},
        "registerNode": True,
        "maxPods": 100,
        "syncFrequency": "10s",
        "volumePluginDir": f"{node.data}/volume-plugins",
        "shutdownGracePeriod": "0s",
    }


def _proxy_settings(node: Node) -> dict[str, Any]:
    return {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "mode": "iptables",
        "clusterCIDR": node.pod_network,
        "hostnameOverride": node.name,
        "clientConnection": {"kubeconfig": f"{node.folder}/pki/kube-proxy.kubeconfig"},
        "iptables": {"minSyncPeriod": "100ms", "syncPeriod": "30s"},
        # With 0, kube-proxy leaves these limits as they are. They apply to the whole machine.
        "conntrack": {
            "maxPerCore": 0,
            "min": 0,
            "tcpEstablishedTimeout": "0s",
            "tcpCloseWaitTimeout": "0s",
        },
    }


def _corefile(node: Node) -> str:
    """Return the configuration of the node's CoreDNS.

    Besides the names of the cluster, it resolves names such as ``ip-192-0-2-1.lab.test`` to the address that they
    contain. These are for load balancers with host names.
    """
    address = ".".join(f"{{{{ index .Match {number} }}}}" for number in range(1, 5))
    return f""".:53 {{
    errors
    cache 5
    template IN A lab.test {{
        match ^ip-([0-9]+)-([0-9]+)-([0-9]+)-([0-9]+)[.]
        answer "{{{{ .Name }}}} 5 IN A {address}"
    }}
    template ANY ANY lab.test
    kubernetes cluster.local in-addr.arpa {{
        kubeconfig {node.folder}/pki/dns.kubeconfig {node.name}
        pods insecure
    }}
}}
"""


def _provisioner_settings(node: Node) -> dict[str, Any]:
    return {"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [str(node.volumes)]}]}


HELPER_POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "helper-pod"},
    "spec": {
        "containers": [{"name": "helper-pod", "image": f"{REGISTRY}/lab/busybox:1"}],
        "tolerations": [{"operator": "Exists"}],
    },
}
