# Private to this collection.
"""Render the Kubernetes objects for the members of a PostgreSQL from its setup.

The functions are pure.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ..._guard import launcher, places
from ..._guard.election import pre_stop
from ..._guard.election.election import MEMBERS
from ..._guard.places import (
    API_PORT,
    DEFINITION_VARIABLE,
    GUARD_PORT,
    PATRONI_FILE,
    PORT,
    PROGRAMS,
    REWINDER,
    TEMPORARY,
    VOLUME,
)
from ..._kube.ownership import OWN_LABELS
from ..._kube.pod_template import METADATA, make_template
from ..._kube.quantities import parse_size
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.cluster_object import make_claim, make_placed_cluster
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.services import make_ports
from ..._kubeblocks.rules.tls import get_files_name
from .accounts import OF_MEMBERS, list_keys
from .pools import choose_pool_size
from .programs import make_command, read_programs
from .settings import POSTGRESQL, get_programs, make_bootstrap, make_configuration
from .setup import ANNOTATION, Setup

LABEL = ANNOTATION  # a label on all that this collection creates for a PostgreSQL, with the name of its Cluster
POD_SECURITY = {"runAsUser": 101, "runAsGroup": 103, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
CONTAINER_SECURITY = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
PORTS = {"postgresql": PORT, "patroni": API_PORT, "guard": GUARD_PORT}
CONTAINER_PORTS = [{"name": name, "containerPort": port} for name, port in PORTS.items()]
TOOLS_VOLUME = {"name": "tools", "emptyDir": {}}
TOOLS_MOUNT = {"name": "tools", "mountPath": str(places.RCLONE.parent)}
SETTINGS_MOUNT = {"name": "settings", "mountPath": str(places.SETTINGS), "readOnly": True}
TLS_MOUNT = {"name": "tls", "mountPath": str(places.TLS), "readOnly": True}
PASSWORDS_MOUNT = {"name": "passwords", "mountPath": str(places.PASSWORDS), "readOnly": True}
_SLASH = "--"  # stands for a slash in a key of a ConfigMap, which cannot have one
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True)
class Rendering:
    """Hold the objects that the members of one PostgreSQL are made from."""

    definition: dict[str, Any]  # The ComponentDefinition, for the control plane.
    cluster: dict[str, Any]  # The Cluster, for the control plane.
    config_maps: list[dict[str, Any]]  # The programs and the settings, for each data plane with a member.


def render(database: Database, setup: Setup, policy: str) -> Rendering:
    """Return the ComponentDefinition, the Cluster and the ConfigMaps of a PostgreSQL with this setup.

    ``policy`` is the terminationPolicy of the Cluster. The name of the definition has a hash of all that goes into a
    Pod, so it changes when the members need new Pods.
    """
    configuration = json.dumps(make_configuration(setup.version, database.pods[0]), indent=1)
    programs = make_files(database, "programs", {**read_programs(), places.CONFIGURATION.name: configuration})
    settings = _make_settings(database, setup)
    volumes = [make_volume("programs", programs), make_settings_volume(database), make_tls_volume(database)]
    volumes += [
        _make_secret_volume("etcd", get_etcd_secret_name(database)),
        make_passwords_volume(database, OF_MEMBERS),
    ]
    spec = _make_definition_spec(setup, _make_container(database, setup), volumes)
    template = make_template(spec["runtime"], setup.pod_settings)
    spec["runtime"] = template["spec"]
    if setup.backup_image:
        _add_backups(spec["runtime"], database, setup)
    name = setup.definitions + make_id(json.dumps([spec, setup.resources, template["metadata"]], sort_keys=True))[:8]
    spec["runtime"]["containers"][0]["env"] += make_variables({DEFINITION_VARIABLE: name})
    annotations = {"kubeblocks.io/crd-api-version": "apps.kubeblocks.io/v1"}
    metadata = {"name": name, "labels": dict(OWN_LABELS), "annotations": annotations}
    definition = {
        "apiVersion": "apps.kubeblocks.io/v1",
        "kind": "ComponentDefinition",
        "metadata": metadata,
        "spec": spec,
    }
    return Rendering(definition, _make_cluster(database, setup, definition, policy), [programs, settings])


def _make_settings(database: Database, setup: Setup) -> dict[str, Any]:
    """Return the ConfigMap with the settings that must reach Pods that already run.

    The settings are the section ``bootstrap`` of Patroni's file, the size of the reserve on a volume, the pool size and
    the source of a restore. Because they change in place, this is the one ConfigMap that is not named by its content.
    """
    bootstrap = make_bootstrap(setup.settings, is_restored=bool(setup.restore))
    data = {
        places.BOOTSTRAP.name: json.dumps(bootstrap, indent=1, sort_keys=True),
        places.RESERVE_BYTES.name: str(min(parse_size(setup.storage) // 16, 2**30)),
        places.POOL_SIZE.name: str(choose_pool_size(setup.pool_size, setup.user_count, setup.all_parameters)),
    }
    if setup.restore:
        data[places.RESTORE_SOURCE.name] = json.dumps(setup.restore, sort_keys=True)
    metadata = make_metadata(database, _get_settings_name(database))
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def _make_definition_spec(setup: Setup, container: Mapping[str, Any], volumes: list[dict[str, Any]]) -> dict[str, Any]:
    """Return the spec of the ComponentDefinition, with this container and these volumes.

    The spec has no roles and no actions. With them, KubeBlocks would add an agent that runs the actions for anybody who
    reaches it.
    """
    service = {"publishNotReadyAddresses": True, "ports": make_ports(PORTS)}
    return {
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
            "enableServiceLinks": False,  # the variables for a Service named patroni would look like settings
            "terminationGracePeriodSeconds": setup.drain_seconds + places.STOP_SECONDS,
            "containers": [container],
            "volumes": [{"name": "shared-memory", "emptyDir": {"medium": "Memory"}}, *volumes],
        },
    }


def _add_backups(runtime: dict[str, Any], database: Database, setup: Setup) -> None:
    """Add rclone and the Secret of the store to ``runtime``, the Pod spec of the members, which is changed in place.

    The Secret is optional, so that a member also starts without it.
    """
    secret = {"secretName": get_store_secret_name(database), "optional": True, "defaultMode": 0o440}
    runtime["initContainers"] = [make_rclone_container(setup)]
    runtime["volumes"] += [TOOLS_VOLUME, {"name": "store", "secret": secret}]
    (container,) = runtime["containers"]
    container["env"] += make_variables({places.MEMBER_VARIABLE: "$(PATRONI_NAME)"})
    container["volumeMounts"] += [
        TOOLS_MOUNT,
        {"name": "store", "mountPath": str(places.STORE_SETTINGS.parent), "readOnly": True},
    ]


def make_rclone_container(setup: Setup) -> dict[str, Any]:
    """Return the init container that copies the program rclone into TOOLS_VOLUME.

    Its requests equal its limits, so that the Pod keeps its quality of service class.
    """
    resources = {"cpu": "100m", "memory": "128Mi"}
    return {
        "name": "rclone",
        "image": setup.backup_image,
        "command": ["cp", "/usr/local/bin/rclone", str(places.RCLONE)],
        "resources": {"requests": resources, "limits": resources},
        "securityContext": CONTAINER_SECURITY,
        "volumeMounts": [TOOLS_MOUNT],
    }


def _make_environment(database: Database, setup: Setup) -> list[dict[str, Any]]:
    """Return the environment variables of a member's container.

    None of them is in the Cluster, because KubeBlocks gives the variables of a Cluster to each container of the Pod.
    """
    fields = {"PATRONI_NAME": "metadata.name", "NAMESPACE": "metadata.namespace"}
    values = {
        "PATRONI_POSTGRESQL_CONNECT_ADDRESS": f"$(PATRONI_NAME).$(NAMESPACE).svc:{PORT}",
        "PATRONI_RESTAPI_CONNECT_ADDRESS": f"$(PATRONI_NAME).$(NAMESPACE).svc:{API_PORT}",
        "PATRONI_ETCD3_USE_PROXIES": "true",  # the names that etcd advertises only work in its own namespace
        "PATRONI_SUPERUSER_USERNAME": "postgres",
        "PATRONI_REPLICATION_USERNAME": "replicator",
        "PATRONI_REWIND_USERNAME": REWINDER,
        "PATRONI_SCOPE": setup.scope,
        "PATRONI_ETCD3_USERNAME": setup.scope,
        "PATRONI_ETCD3_HOSTS": ",".join(setup.etcd_hosts),
        "PATRONICTL_CONFIG_FILE": str(PATRONI_FILE),
        "PATH": f"{PROGRAMS}:{get_programs(setup.version)}:{_PATH}",
        "PYTHONPATH": str(PROGRAMS.parent),
        "PGHOST": str(TEMPORARY),
        **places.VERIFIED,
    }
    own = [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()]
    return [*own, *make_variables(values)]


def _make_container(database: Database, setup: Setup) -> dict[str, Any]:
    """Return the container of a member, which runs Patroni, PostgreSQL and the guard."""
    restart = {"terminationGracePeriodSeconds": places.STOP_SECONDS}  # a restart by a probe waits for no turn
    return {
        "name": POSTGRESQL,
        "image": setup.image,
        "command": make_command(launcher),
        "env": _make_environment(database, setup),
        "ports": CONTAINER_PORTS,
        "securityContext": CONTAINER_SECURITY,
        "lifecycle": {"preStop": {"exec": {"command": make_command(pre_stop, str(setup.drain_seconds))}}},
        "readinessProbe": {
            "httpGet": {"path": "/readiness", "port": API_PORT, "scheme": "HTTPS"},
            "periodSeconds": 5,
            "timeoutSeconds": 3,
        },
        # Patroni opens its port only when it has etcd, and data or a source for it. Restarts would not help.
        "startupProbe": {"tcpSocket": {"port": API_PORT}, "periodSeconds": 2, "failureThreshold": 1800, **restart},
        "livenessProbe": {
            "httpGet": {"path": "/liveness", "port": API_PORT, "scheme": "HTTPS"},
            "timeoutSeconds": 5,
            "failureThreshold": 6,
            **restart,
        },
        "volumeMounts": [
            {"name": "data", "mountPath": str(VOLUME)},
            {"name": "programs", "mountPath": str(PROGRAMS), "readOnly": True},
            SETTINGS_MOUNT,
            TLS_MOUNT,
            PASSWORDS_MOUNT,
            {"name": "etcd", "mountPath": str(places.ETCD_TLS), "readOnly": True},
            {"name": "shared-memory", "mountPath": str(places.SHARED_MEMORY)},
        ],
    }


def _make_cluster(database: Database, setup: Setup, definition: Mapping[str, Any], policy: str) -> dict[str, Any]:
    """Return the Cluster that uses this ComponentDefinition, with the setup in an annotation."""
    service = {"name": "member", "podService": True, "serviceType": "ClusterIP", "annotations": dict(setup.mesh)}
    component = {
        "name": POSTGRESQL,
        "componentDef": definition["metadata"]["name"],
        "serviceVersion": definition["spec"]["serviceVersion"],
        "replicas": MEMBERS,
        # If a cluster is lost during a rolling update, KubeBlocks cannot create the Pod that it has just deleted.
        "instanceUpdateStrategy": {"type": "OnDelete"},
        "resources": format_resources(setup.resources),
        "services": [] if setup.has_balancers else [service],  # see links.py
        "volumeClaimTemplates": [make_claim(setup.storage, setup.storage_class)],
        **setup.pod_settings.get(METADATA, {}),
    }
    cluster = make_placed_cluster(database.namespace, database.name, database.placement, policy, component)
    cluster["metadata"]["annotations"][ANNOTATION] = str(setup)
    return cluster


def format_resources(resources: Mapping[str, Any]) -> dict[str, Any]:
    """Return requests and limits in a form that a Cluster accepts, such as ``500m`` for 0.5.

    A Cluster takes whole numbers and texts, but no fractions.
    """
    return {kind: _format_quantities(each) for kind, each in resources.items()}


def _format_quantities(quantities: Mapping[str, Any]) -> dict[str, Any]:
    """Return these quantities with each floating-point number written in thousandths, such as ``500m``."""
    return {name: f"{round(1000 * each)}m" if isinstance(each, float) else each for name, each in quantities.items()}


def make_files(database: Database, purpose: str, files: Mapping[str, str]) -> dict[str, Any]:
    """Return an immutable ConfigMap with these files, whose name has ``purpose`` and a hash of the content.

    ``files`` maps relative paths to contents. Other files get another ConfigMap, so the files of a running Pod never
    change.
    """
    metadata = make_metadata(database, f"{database.name}-{purpose}-{make_id(json.dumps(files))[:10]}")
    data = {path.replace("/", _SLASH): text for path, text in files.items()}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "immutable": True, "data": data}


def make_volume(name: str, config_map: Mapping[str, Any]) -> dict[str, Any]:
    """Return a Pod volume that provides the files of a ConfigMap from ``make_files`` as executable files.

    ``name`` is that of the volume, and ``config_map`` is the whole manifest. The files get their relative paths back.
    """
    items = [{"key": key, "path": key.replace(_SLASH, "/")} for key in sorted(config_map["data"])]
    return {"name": name, "configMap": {"name": config_map["metadata"]["name"], "defaultMode": 0o555, "items": items}}


def _get_settings_name(database: Database) -> str:
    """Return the name of the ConfigMap with the settings that can change while a Pod runs."""
    return f"{database.name}-settings"


def make_settings_volume(database: Database) -> dict[str, Any]:
    """Return the Pod volume for the ConfigMap with the settings that can change while the Pod runs."""
    return {"name": "settings", "configMap": {"name": _get_settings_name(database), "defaultMode": 0o555}}


def make_tls_volume(database: Database) -> dict[str, Any]:
    """Return the Pod volume for the Secret with the certificate of the database, its key and the trusted CAs."""
    return _make_secret_volume("tls", get_files_name(database.name))


def _make_secret_volume(name: str, secret: str) -> dict[str, Any]:
    """Return a Pod volume for a Secret, whose files only root and the Pod's group may read.

    PostgreSQL accepts a private key that belongs to root if only its group may also read it.
    """
    return {"name": name, "secret": {"secretName": secret, "defaultMode": 0o440}}


def make_temporary_volume(name: str, setup: Setup) -> dict[str, Any]:
    """Return a Pod volume with the size and StorageClass of a member's volume, which is deleted with its Pod."""
    template = {"spec": make_claim(setup.storage, setup.storage_class)["spec"]}
    return {"name": name, "ephemeral": {"volumeClaimTemplate": template}}


def make_metadata(database: Database, name: str) -> dict[str, Any]:
    """Return the metadata for an object of this database, with the labels that show to whom it belongs."""
    return {"namespace": database.namespace, "name": name, "labels": {**OWN_LABELS, LABEL: database.name}}


def get_secret_name(database: Database) -> str:
    """Return the name of the Secret with the passwords of our own accounts, such as ``db-passwords``."""
    return f"{database.name}-passwords"


def get_etcd_secret_name(database: Database) -> str:
    """Return the name of the Secret with the client certificate for the coordinator."""
    return f"{database.name}-etcd-client"


def get_store_secret_name(database: Database) -> str:
    """Return the name of the Secret with the settings of the store."""
    return f"{database.name}-store"


def make_secret(database: Database, passwords: Mapping[str, str]) -> dict[str, Any]:
    """Return the Secret with the passwords of our own accounts, such as ``postgres`` and ``replicator``."""
    return make_named_secret(database, get_secret_name(database), passwords)


def make_store_secret(database: Database, settings: str) -> dict[str, Any]:
    """Return the Secret with the settings of the store, for the members and for the control plane.

    ``settings`` is a result of ``make_store_settings`` in rules/backups.py.
    """
    return make_named_secret(database, get_store_secret_name(database), {places.STORE_SETTINGS.name: settings})


def make_named_secret(database: Database, name: str, texts: Mapping[str, str]) -> dict[str, Any]:
    """Return a Secret of this database with this name, and with ``texts`` encoded as its data."""
    data = {key: base64.b64encode(value.encode()).decode() for key, value in texts.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": make_metadata(database, name), "data": data}


def make_passwords_volume(database: Database, accounts: Iterable[str]) -> dict[str, Any]:
    """Return a Pod volume that provides only the passwords of these accounts, from the Secret with all of them.

    Each account has two files, such as ``pooler`` and ``pooler.other``. The second is for a change of its password.
    """
    volume = _make_secret_volume("passwords", get_secret_name(database))
    volume["secret"]["items"] = [{"key": key, "path": key} for key in list_keys(accounts)]
    return volume


def make_variables(values: Mapping[str, str]) -> list[dict[str, Any]]:
    """Return names and values as the list ``env`` of a container."""
    return [{"name": name, "value": value} for name, value in values.items()]
