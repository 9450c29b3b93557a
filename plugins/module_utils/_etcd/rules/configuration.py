# Private to this collection.
"""The etcd configuration of one database, which replaces the addon's. Pure functions.

With the addon's configuration, Clusters of the same name have the same cluster token, and so the same cluster ID and
member IDs. Members of a deleted Cluster that return would join the new one and destroy it. Here each database has its
own token.
"""

from __future__ import annotations

from typing import Any

from ..._kube.ownership import OWN_LABELS
from ..._kubeblocks.rules.tls import MEMBER_NAME
from .services import CLIENT_PORT, PEER_PORT
from .settings import choose_quota

TLS_FOLDER = "/etc/pki/tls"  # of the addon
# With TLS. Only programs in the Pod reach them. They need no certificate, so they also work when that has expired.
LOCAL_CLIENT_PORT, LOCAL_PEER_PORT = 2381, 2382
METRICS_PORT = 2383  # it has no keys, and so needs no certificate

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
# The same CA signs for clients, so peers must have a name that these lack. For key.pem, see Authority.issue.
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
    return f"{cluster}-etcd-configuration"


def make_reference(cluster: str) -> dict[str, Any]:
    """The part of a component's spec that makes the operator use this configuration."""
    return {"name": "config", "externalManaged": False, "configMap": {"name": get_config_map_name(cluster)}}


def make_config_map(namespace: str, cluster: str, token: str, volume: str = "", *, has_tls: bool) -> dict[str, Any]:
    """``volume``: the size of each member's volume."""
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
