# Private to this collection.
"""Make the etcd configuration of one database, which replaces the configuration of the addon.

With the addon's configuration, Clusters of the same name have the same cluster token, and so the same cluster ID and
member IDs. Members of a deleted Cluster that return would join the new etcd and destroy it. Here each database has its
own token. The functions are pure.
"""

from __future__ import annotations

from typing import Any

from ..._kube.ownership import OWN_LABELS
from ..._kubeblocks.rules.tls import MEMBER_NAME
from .services import CLIENT_PORT, PEER_PORT
from .settings import choose_quota

TLS_FOLDER = "/etc/pki/tls"  # where the addon mounts the certificates
# A member with TLS also has these ports, which only programs in its Pod reach. They need no certificate, so they also
# work when the certificates have expired.
LOCAL_CLIENT_PORT = 2381
LOCAL_PEER_PORT = 2382
METRICS_PORT = 2383  # this port serves none of etcd's keys, and so needs no certificate

# The addon's start script replaces lines that begin with an unquoted key. It ignores quoted keys, which etcd reads all
# the same. The operator replaces the text in braces. The other values are the addon's, except strict-reconfig-check:
# with it etcd refuses membership changes that would cost the quorum.
_TEMPLATE = """\
name: etcd
data-dir: {{ .DATA_DIR }}
LISTENERS
"listen-metrics-urls": http://0.0.0.0:METRICS
initial-advertise-peer-urls: http://127.0.0.1:2380
advertise-client-urls: http://127.0.0.1:2379
initial-cluster: etcd=http://127.0.0.1:2380
initial-cluster-state: new
"initial-cluster-token": "TOKEN"
strict-reconfig-check: true
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: QUOTA
snapshot-count: 10000
max-snapshots: 5
max-wals: 5
auto-compaction-mode: periodic
auto-compaction-retention: "1"
log-level: info
"""
_PLAIN = f"""\
listen-peer-urls: http://0.0.0.0:{PEER_PORT}
listen-client-urls: http://0.0.0.0:{CLIENT_PORT}
client-transport-security:
peer-transport-security:"""
_FILES = f"""\
  cert-file: {TLS_FOLDER}/cert.pem
  key-file: {TLS_FOLDER}/key.pem
  trusted-ca-file: {TLS_FOLDER}/ca.pem
  client-cert-auth: true"""
# The same CA signs for clients, so peers must show a common name that clients lack. Authority.issue explains why
# key.pem also contains a certificate.
_WITH_TLS = f"""\
"listen-peer-urls": https://0.0.0.0:{PEER_PORT},http://127.0.0.1:{LOCAL_PEER_PORT}
"listen-client-urls": https://0.0.0.0:{CLIENT_PORT},http://127.0.0.1:{LOCAL_CLIENT_PORT}
"client-transport-security":
{_FILES}
"peer-transport-security":
{_FILES}
  client-cert-file: {TLS_FOLDER}/key.pem
  client-key-file: {TLS_FOLDER}/key.pem
  allowed-cn: [{MEMBER_NAME}]"""


def get_config_map_name(cluster: str) -> str:
    """Return ``CLUSTER-etcd-configuration``, the ConfigMap with a Cluster's etcd.conf in the control plane."""
    return f"{cluster}-etcd-configuration"


def make_reference(cluster: str) -> dict[str, Any]:
    """Return the entry for a component's ``configs`` that makes the operator use the etcd's own configuration.

    ``cluster`` is the name of the Cluster. The entry refers to the ConfigMap ``CLUSTER-etcd-configuration``.
    """
    return {"name": "config", "externalManaged": False, "configMap": {"name": get_config_map_name(cluster)}}


def make_config_map(namespace: str, cluster: str, token: str, volume: str = "", *, has_tls: bool) -> dict[str, Any]:
    """Return the ConfigMap with the etcd.conf of a new etcd, for the Cluster with the name ``cluster``.

    ``token`` is its initial cluster token. ``volume`` is the size of each member's volume, such as ``2Gi``, from which
    the quota is chosen.
    """
    text = _TEMPLATE.replace("LISTENERS", _WITH_TLS if has_tls else _PLAIN).replace("METRICS", str(METRICS_PORT))
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "namespace": namespace,
            "name": get_config_map_name(cluster),
            "labels": dict(OWN_LABELS),
        },
        "data": {"etcd.conf": text.replace("TOKEN", token).replace("QUOTA", str(choose_quota(volume)))},
    }
