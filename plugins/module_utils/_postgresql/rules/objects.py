# Private to this collection.
"""The ComponentDefinition and the Cluster of a PostgreSQL. Pure functions."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

from ..._kube.errors import ModuleError
from ..._kube.ownership import OWN_LABELS
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.cluster_object import (
    get_member_service,
    make_claim,
    make_placed_cluster,
    parse_database,
    parse_size,
)
from ..._kubeblocks.rules.database import Database
from .settings import API_PORT, ETCD_PORT, MEMBERS, PORT, POSTGRESQL, TEMPORARY, VOLUME, make_file, make_settings

DEFINITION = "multicluster-patroni-"
ANNOTATION = "kubeblocks.multicluster/postgresql"
LABEL = ANNOTATION  # on what this collection creates for a PostgreSQL, with the name of its Cluster
POD_SECURITY = {"runAsUser": 101, "runAsGroup": 103, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
CONTAINER_SECURITY = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
PORTS = {"postgresql": PORT, "patroni": API_PORT}
# Key in the Secret → section of Patroni's configuration.
ACCOUNTS = {"postgres": "SUPERUSER", "replicator": "REPLICATION", "patroni": "RESTAPI", "etcd": "ETCD3"}
_START = """
mkdir -p "$PYTHONPATH" && cd "$PYTHONPATH" && printf %s "$ADJUSTMENTS" >adjustments.py &&
  printf 'import sys\\nif sys.argv[0].endswith(("patroni", "patronictl")): import adjustments' >sitecustomize.py &&
  printf %s "$CONFIGURATION" >"$PATRONICTL_CONFIG_FILE" && exec patroni "$PATRONICTL_CONFIG_FILE"
"""
# Python runs this before patroni and patronictl.
_ADJUSTMENTS = """
import os, urllib.request, urllib3
from patroni.dcs import etcd3
from patroni.request import PatroniRequest

def is_down(host):
    try:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{host}/version", timeout=2).close()
    except OSError:
        return True
    return False

# Patroni does not start if the first host is down. The one in its own cluster is the best.
hosts, own = os.environ["PATRONI_ETCD3_HOSTS"].split(","), int(os.environ["PATRONI_NAME"][-1])
os.environ["PATRONI_ETCD3_HOSTS"] = ",".join(sorted(hosts[own:] + hosts[:own], key=is_down))

# Before 4.1.1 it only understands errors in the form of etcd 3.5, and so would never replace an expired token.
if not hasattr(etcd3.Etcd3Client, "authenticate_on_start"):
    def translate(data, status=None, parse=etcd3._raise_for_data):
        if isinstance(data, dict):
            error = data.setdefault("error", data.get("message"))
            if isinstance(error, dict):
                error.setdefault("grpc_code", error.get("code"))
        return parse(data, status)
    etcd3._raise_for_data = translate
    etcd3.Etcd3Client.lease_keepalive = etcd3._handle_auth_errors(etcd3.Etcd3Client.lease_keepalive)

# Each election waits for a connection to the lost member. One that is not reached has no vote, so less time is safe.
def request(self, member, *words, send=PatroniRequest.__call__, **options):
    if not words and options == {"timeout": 2, "retries": 0}:
        options["timeout"] = urllib3.Timeout(connect=0.8, read=2)
    return send(self, member, *words, **options)
PatroniRequest.__call__ = request
"""


@dataclass(frozen=True)
class Setup:
    """What a PostgreSQL was created with. It is in an annotation of its Cluster, and so in the copies for a new control
    plane. Only ``parameters`` ever change. ``scope``: its name in etcd. ``etcd``: namespace/name."""

    scope: str
    etcd: str
    version: int
    image: str
    storage: str
    storage_class: str
    resources: Mapping[str, Any]
    parameters: Mapping[str, Any]

    @property
    def definition(self) -> str:
        """ComponentDefinitions cannot be changed, so each image has its own. Increase the number with any other
        change."""
        return f"{DEFINITION}1-{self.version}-{make_id(self.image)[:8]}"

    @property
    def prefix(self) -> str:
        """Of its keys in etcd."""
        return f"/service/{self.scope}/"

    @property
    def settings(self) -> dict[str, Any]:
        return make_settings(self.parameters, parse_size(self.storage))

    def __str__(self) -> str:
        return json.dumps(asdict(self), sort_keys=True)


def get_setup(body: Mapping[str, Any]) -> Setup:
    """``body``: the Cluster. Raises ModuleError if this collection did not create it."""
    metadata = body["metadata"]
    try:
        return Setup(**json.loads(metadata["annotations"][ANNOTATION]))
    except (LookupError, TypeError, ValueError) as problem:
        raise ModuleError(
            f"{metadata['namespace']}/{metadata['name']}: cannot work on this Cluster: it has no valid annotation "
            f"{ANNOTATION}. If it is another database, set another postgresql_name."
        ) from problem


def make_definition(setup: Setup) -> dict[str, Any]:
    """Without roles and actions. With them, KubeBlocks would add an agent that runs them for anybody who reaches it."""
    service = {"publishNotReadyAddresses": True, "ports": make_ports(PORTS)}
    return {
        "apiVersion": "apps.kubeblocks.io/v1",
        "kind": "ComponentDefinition",
        "metadata": {
            "name": setup.definition,
            "labels": dict(OWN_LABELS),
            "annotations": {"kubeblocks.io/crd-api-version": "apps.kubeblocks.io/v1"},
        },
        "spec": {
            "provider": "kubeblocks.multicluster",
            "description": "PostgreSQL with Patroni, with a member in each of three Kubernetes clusters",
            "serviceKind": POSTGRESQL,
            "serviceVersion": f"{setup.version}.0.0",  # required. The image decides the minor version
            "podManagementPolicy": "Parallel",
            "volumes": [{"name": "data"}],
            "services": [{"name": "member", "podService": True, "disableAutoProvision": True, "spec": service}],
            "runtime": {
                "securityContext": {**POD_SECURITY, "fsGroup": 103, "fsGroupChangePolicy": "OnRootMismatch"},
                "automountServiceAccountToken": False,
                "enableServiceLinks": False,  # those of a Service named patroni would look like settings
                "terminationGracePeriodSeconds": 60,
                "containers": [make_container(setup.image)],
                "volumes": [{"name": "shared-memory", "emptyDir": {"medium": "Memory"}}],
            },
        },
    }


def make_container(image: str) -> dict[str, Any]:
    fields = {"PATRONI_NAME": "metadata.name", "NAMESPACE": "metadata.namespace"}
    values = {
        "PATRONI_POSTGRESQL_CONNECT_ADDRESS": f"$(PATRONI_NAME).$(NAMESPACE).svc:{PORT}",
        "PATRONI_RESTAPI_CONNECT_ADDRESS": f"$(PATRONI_NAME).$(NAMESPACE).svc:{API_PORT}",
        "PATRONI_ETCD3_USE_PROXIES": "true",  # the names that etcd advertises only work in its own namespace
        "PATRONICTL_CONFIG_FILE": f"{TEMPORARY}/patroni.yml",
        "PYTHONPATH": f"{TEMPORARY}/python",
        "ADJUSTMENTS": _ADJUSTMENTS,
        "PGHOST": TEMPORARY,
    }
    own = [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()]
    return {
        "name": POSTGRESQL,
        "image": image,
        "command": ["sh", "-c", _START],
        "env": [*own, *make_variables(values)],
        "ports": [{"name": name, "containerPort": port} for name, port in PORTS.items()],
        "securityContext": CONTAINER_SECURITY,
        "readinessProbe": {
            "httpGet": {"path": "/readiness", "port": API_PORT},
            "periodSeconds": 5,
            "timeoutSeconds": 3,
        },
        # Patroni opens its port only when it has reached etcd. Restarts would only delay that.
        "startupProbe": {"tcpSocket": {"port": API_PORT}, "periodSeconds": 2, "failureThreshold": 1800},
        "livenessProbe": {
            "httpGet": {"path": "/liveness", "port": API_PORT},
            "timeoutSeconds": 5,
            "failureThreshold": 6,
        },
        "volumeMounts": [
            {"name": "data", "mountPath": VOLUME},
            {"name": "shared-memory", "mountPath": "/dev/shm"},  # noqa: S108 - in a container
        ],
    }


def make_cluster(database: Database, setup: Setup, etcd: Mapping[str, Any], policy: str) -> dict[str, Any]:
    """``etcd``: its Cluster. The members use the same mesh. ``policy``: the terminationPolicy."""
    store = parse_database(etcd, "etcd")
    hosts = dict.fromkeys([*(store.members_in(context)[0] for context in database.placement), *store.pods])
    values = {
        "CONFIGURATION": make_file(setup.version, setup.settings),
        "PATRONI_SCOPE": setup.scope,
        "PATRONI_ETCD3_HOSTS": ",".join(f"{pod}.{store.namespace}.svc:{ETCD_PORT}" for pod in hosts),
    }
    values |= {f"PATRONI_{part}_USERNAME": setup.scope if key == "etcd" else key for key, part in ACCOUNTS.items()}
    passwords = [make_password_variable(f"PATRONI_{part}_PASSWORD", database, key) for key, part in ACCOUNTS.items()]
    annotations = get_member_service(etcd, "etcd").get("annotations") or {}
    component = {
        "name": POSTGRESQL,
        "componentDef": setup.definition,
        "replicas": MEMBERS,
        # If a cluster is lost during a rolling update, KubeBlocks cannot create the Pod that it has just deleted.
        "instanceUpdateStrategy": {"type": "OnDelete"},
        "env": [*make_variables(values), *passwords],
        "resources": setup.resources,
        "services": [{"name": "member", "podService": True, "serviceType": "ClusterIP", "annotations": annotations}],
        "volumeClaimTemplates": [make_claim(setup.storage, setup.storage_class)],
    }
    cluster = make_placed_cluster(database.namespace, database.name, database.placement, policy, component)
    cluster["metadata"]["annotations"][ANNOTATION] = str(setup)
    return cluster


def make_metadata(database: Database, name: str) -> dict[str, Any]:
    return {"namespace": database.namespace, "name": name, "labels": {**OWN_LABELS, LABEL: database.name}}


def get_secret_name(database: Database) -> str:
    return f"{database.name}-passwords"


def make_secret(database: Database, passwords: Mapping[str, str]) -> dict[str, Any]:
    data = {key: base64.b64encode(value.encode()).decode() for key, value in passwords.items()}
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": make_metadata(database, get_secret_name(database)),
        "data": data,
    }


def make_password_variable(name: str, database: Database, key: str) -> dict[str, Any]:
    return {"name": name, "valueFrom": {"secretKeyRef": {"name": get_secret_name(database), "key": key}}}


def make_variables(values: Mapping[str, str]) -> list[dict[str, Any]]:
    return [{"name": name, "value": value} for name, value in values.items()]


def make_ports(ports: Mapping[str, int]) -> list[dict[str, Any]]:
    """Of a Service."""
    return [{"name": name, "port": port, "targetPort": port} for name, port in ports.items()]
