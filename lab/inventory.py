"""Write the lab's kubeconfig with all contexts, and its Ansible inventory."""

import json
from pathlib import Path

import yaml

from lab.build import crds, kubeblocks09
from lab.build.charts import metallb_chart
from lab.build.oci import REGISTRY
from lab.build.packages import tools
from lab.build.programs import ETCD_VERSION
from lab.cluster import pki
from lab.settings import API_PORT, CILIUM, CONTROL, OLDER_KUBEBLOCKS, SEPARATE, Lab, Node, write_atomically

CHARTS = Path(__file__).parent / "charts"
ACCEPTED = ["network_policy.ignored"]  # the risks that a lab without Cilium must accept
_SEPARATE = {"kubeblocks_network": "load_balancer", "load_balancer_addresses": "{{ lab_pool | default([]) }}"}


def write(lab: Lab) -> None:
    """Write the file ``kubeconfig`` and the Ansible inventory ``inventory/`` into the lab's folder."""
    merged: dict[str, object] = {"apiVersion": "v1", "kind": "Config", "current-context": CONTROL}
    parts = [pki.kubeconfig(node, "admin") for node in lab.nodes]
    merged |= {key: [part[key][0] for part in parts] for key in ("clusters", "users", "contexts")}
    write_atomically(lab.kubeconfig, json.dumps(merged, indent=1), 0o600)
    (lab.inventory / "group_vars" / "all").mkdir(parents=True, exist_ok=True)
    control, *planes = lab.nodes
    hosts = {
        "control_plane": {"hosts": {control.name: _mesh_variables(control) if lab.network == CILIUM else None}},
        "data_plane": {"hosts": {node.name: _host_variables(node) for node in planes}},
    }
    _write_yaml(lab, "hosts.yml", hosts)
    _write_yaml(lab, "group_vars/all/ansible.yml", _connection_variables())
    _write_yaml(lab, "group_vars/all/kubeblocks.yml", _collection_variables(lab))


def _write_yaml(lab: Lab, name: str, content: object) -> None:
    write_atomically(lab.inventory / name, yaml.safe_dump(content, sort_keys=False, explicit_start=True))


def _host_variables(node: Node) -> dict[str, object] | None:
    pool: dict[str, object] = {"lab_pool": [node.pool]} if node.pool else {}
    return {**pool, **(_mesh_variables(node) if node.network == CILIUM else {})} or None


def _mesh_variables(node: Node) -> dict[str, object]:
    """Return a host's variables for Cilium, with the chart values that a node in a network namespace needs."""
    return {
        "cluster_mesh_id": node.index + 1,
        "cluster_mesh_pod_cidrs": [node.pod_network],
        "cluster_mesh_api_server": f"{node.address}:{API_PORT}",
        "cluster_mesh_values": {
            "cni": {"binPath": str(node.cni_programs), "confPath": str(node.cni_configuration)},
            "securityContext": {"privileged": True},
        },
    }


def _connection_variables() -> dict[str, object]:
    return {
        "ansible_connection": "local",
        "ansible_python_interpreter": "{{ ansible_playbook_python }}",
    }


def _list_older_variables() -> dict[str, object]:
    return {
        "kubeblocks_version": OLDER_KUBEBLOCKS,
        "kubeblocks_chart_ref": str(kubeblocks09.get_chart()),
        "kubeblocks_etcd_chart_ref": str(kubeblocks09.ETCD_CHART),
        "kubeblocks_crds": str(kubeblocks09.CRDS.file),
        "etcd_version": "",
        "etcd_tls": False,
    }


def _collection_variables(lab: Lab) -> dict[str, object]:
    """Return the variables of the collection, with the lab's charts and images instead of the public ones."""
    return {
        "kubeblocks_kubeconfig": str(lab.kubeconfig),
        "kubeblocks_helm_binary": str(tools() / "helm"),
        "kubeblocks_chart_ref": str(CHARTS / "kubeblocks"),
        "kubeblocks_etcd_chart_ref": str(CHARTS / "etcd"),
        "load_balancer_chart_ref": str(metallb_chart()),
        "kubeblocks_crds": str(crds.KUBEBLOCKS.file),
        "kubeblocks_image_registry": REGISTRY,
        "kubeblocks_accept": [] if lab.network == CILIUM else ACCEPTED,
        "etcd_version": ETCD_VERSION,
        **(_list_older_variables() if lab.kubeblocks == OLDER_KUBEBLOCKS else {}),
        **(_SEPARATE if lab.network == SEPARATE else {}),
        "cluster_mesh_chart_ref": str(CHARTS / "cilium"),
        # The lab has no image of Cilium's certificate Job, and its images differ from the digests in the public chart.
        "cluster_mesh_certificates": "managed",
        "cluster_mesh_image_digests": False,
    }
