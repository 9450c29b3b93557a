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
from ..pod.election import MEMBERS
from ..pod.places import API_PORT, GUARD_PORT, GUARDED, PATRONI_FILE, PORT, PROGRAMS, TEMPORARY, VOLUME
from .programs import START, read_programs
from .settings import ETCD_PORT, POSTGRESQL, get_programs, make_file, make_settings

DEFINITION = "multicluster-patroni-"
ANNOTATION = "kubeblocks.multicluster/postgresql"
LABEL = ANNOTATION  # on what this collection creates for a PostgreSQL, with the name of its Cluster
POD_SECURITY = {"runAsUser": 101, "runAsGroup": 103, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
CONTAINER_SECURITY = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
PORTS = {"postgresql": PORT, "patroni": API_PORT, "guard": GUARD_PORT}
# Key in the Secret → its variable.
ACCOUNTS = {**GUARDED, "patroni": "PATRONI_RESTAPI_PASSWORD", "etcd": "PATRONI_ETCD3_PASSWORD"}
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True)
class Setup:
    """What a PostgreSQL was created with. It is in an annotation of its Cluster, and so in the copies for a new control
    plane. Only the last two ever change. ``scope``: its name in etcd. ``etcd``: namespace/name."""

    scope: str
    etcd: str
    version: int
    image: str
    storage: str
    storage_class: str
    resources: Mapping[str, Any]
    parameters: Mapping[str, Any]
    failover_seconds: int

    @property
    def definition(self) -> str:
        """ComponentDefinitions cannot be changed, so each image has its own. Increase the number with any other
        change."""
        return f"{DEFINITION}2-{self.version}-{make_id(self.image)[:8]}"

    @property
    def prefix(self) -> str:
        """Of its keys in etcd."""
        return f"/service/{self.scope}/"

    @property
    def settings(self) -> dict[str, Any]:
        return make_settings(self.parameters, parse_size(self.storage), self.failover_seconds)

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
            f"{ANNOTATION}. It is another database, or one from an earlier version of this collection. Set "
            "another postgresql_name."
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
                "containers": [make_container(setup.image, setup.version)],
                "volumes": [{"name": "shared-memory", "emptyDir": {"medium": "Memory"}}],
            },
        },
    }


def make_container(image: str, version: int) -> dict[str, Any]:
    fields = {"PATRONI_NAME": "metadata.name", "NAMESPACE": "metadata.namespace"}
    values = {
        "PATRONI_POSTGRESQL_CONNECT_ADDRESS": f"$(PATRONI_NAME).$(NAMESPACE).svc:{PORT}",
        "PATRONI_RESTAPI_CONNECT_ADDRESS": f"$(PATRONI_NAME).$(NAMESPACE).svc:{API_PORT}",
        "PATRONI_ETCD3_USE_PROXIES": "true",  # the names that etcd advertises only work in its own namespace
        "PATRONI_SUPERUSER_USERNAME": "postgres",
        "PATRONI_REPLICATION_USERNAME": "replicator",
        "PATRONI_RESTAPI_USERNAME": "patroni",
        "PATRONICTL_CONFIG_FILE": str(PATRONI_FILE),
        "PATH": f"{PROGRAMS}:{get_programs(version)}:{_PATH}",
        "PYTHONPATH": str(PROGRAMS.parent),
        "PGHOST": str(TEMPORARY),
    }
    own = [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()]
    return {
        "name": POSTGRESQL,
        "image": image,
        "command": START,
        "env": [*own, *make_variables(values)],
        "ports": [{"name": name, "containerPort": port} for name, port in PORTS.items()],
        "securityContext": CONTAINER_SECURITY,
        "readinessProbe": {
            "httpGet": {"path": "/readiness", "port": API_PORT},
            "periodSeconds": 5,
            "timeoutSeconds": 3,
        },
        # Patroni opens its port only when it has etcd, and data or a source for it. Restarts would not help.
        "startupProbe": {"tcpSocket": {"port": API_PORT}, "periodSeconds": 2, "failureThreshold": 1800},
        "livenessProbe": {
            "httpGet": {"path": "/liveness", "port": API_PORT},
            "timeoutSeconds": 5,
            "failureThreshold": 6,
        },
        "volumeMounts": [
            {"name": "data", "mountPath": str(VOLUME)},
            {"name": "programs", "mountPath": str(PROGRAMS), "readOnly": True},
            {"name": "shared-memory", "mountPath": "/dev/shm"},  # noqa: S108 - in a container
        ],
    }


def make_cluster(database: Database, setup: Setup, etcd: Mapping[str, Any], policy: str) -> dict[str, Any]:
    """``etcd``: its Cluster. The members use the same mesh. ``policy``: the terminationPolicy."""
    store = parse_database(etcd, "etcd")
    hosts = dict.fromkeys([*(store.members_in(context)[0] for context in database.placement), *store.pods])
    values = {
        "CONFIGURATION": make_file(setup.version, setup.settings, database.pods[0]),
        "PATRONI_SCOPE": setup.scope,
        "PATRONI_ETCD3_USERNAME": setup.scope,
        "PATRONI_ETCD3_HOSTS": ",".join(f"{pod}.{store.namespace}.svc:{ETCD_PORT}" for pod in hosts),
    }
    passwords = [make_password_variable(name, database, key) for key, name in ACCOUNTS.items()]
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
        "volumes": make_volumes(database),
        "volumeClaimTemplates": [make_claim(setup.storage, setup.storage_class)],
    }
    cluster = make_placed_cluster(database.namespace, database.name, database.placement, policy, component)
    cluster["metadata"]["annotations"][ANNOTATION] = str(setup)
    return cluster


def make_programs(database: Database) -> dict[str, Any]:
    """A ConfigMap that is named by its content, so that the files of a running member never change."""
    name = f"{database.name}-programs-{make_id(json.dumps(read_programs()))[:10]}"
    metadata = make_metadata(database, name)
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "immutable": True, "data": read_programs()}


def make_volumes(database: Database) -> list[dict[str, Any]]:
    """Of the component."""
    source = {"name": make_programs(database)["metadata"]["name"], "defaultMode": 0o555}
    return [{"name": "programs", "configMap": source}]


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
