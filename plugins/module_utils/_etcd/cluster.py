# Private to this collection.
"""Create or update the Cluster of an etcd, and the ConfigMap with its configuration."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from .._contexts import Contexts
from .._findings.finding import select_blocking
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.exposure import CLOUDS, LOAD_BALANCER, check_load_balancers
from .._kube.objects import Change, collection_path, object_path, plan_changes, summarize_steps
from .._kube.quantities import parse_size
from .._kube.release_series import APPS, ETCD_SETTINGS, POD_SETTINGS, TLS
from .._kubeblocks.cluster_copies import require_unused_name
from .._kubeblocks.definitions import require_version, wait_for_definition
from .._kubeblocks.protection import check_protection, finish_deletion
from .._kubeblocks.rules.cluster_object import get_storage, parse_database
from .._kubeblocks.rules.database import PLACEMENT_ANNOTATION
from .._kubeblocks.rules.former_members import NAME_ACCEPTED_ANNOTATION, NAME_TAKEN
from .._kubeblocks.rules.placement import check_placement_names
from .._kubeblocks.rules.pod_settings import changes_members, check_pod_metadata, make_pod_settings
from .._kubeblocks.stubs import create_stubs
from .._module import Module, join_results
from .._spec.etcd import EtcdSpec
from .._spec.shared import DeclaredSpec
from .pod_settings import prepare_pod_settings, require_unmarked
from .ports import close_ports
from .rules.cluster_changes import require_safe_change, require_same_tls
from .rules.cluster_object import (
    add_pod_settings,
    keep_other_settings,
    make_cluster,
    select_clouds,
)
from .rules.configuration import make_config_map, make_reference
from .rules.placement import check_replicas
from .rules.settings import find_volume_problem
from .rules.versions import find_tls_problem
from .update import get_component


def require_features(module: Module[EtcdSpec]) -> None:
    """Raise ModuleError if the options have invalid Pod metadata, or need a feature that KubeBlocks lacks.

    The features are TLS, a version or settings of etcd, and settings of the Pods. Whether they exist depends on the
    release series. Call this before anything is changed.
    """
    spec = module.spec
    key = spec.key
    if findings := check_pod_metadata(key, spec):
        raise ModuleError("\n".join(str(finding) for finding in findings))
    settings = [spec.version, spec.heartbeat_interval, spec.election_timeout, spec.quota, spec.retention]
    requested = {
        TLS: spec.tls,
        ETCD_SETTINGS: any(settings),
        POD_SETTINGS: changes_members(make_pod_settings(spec)),
    }
    module.client().series.require(key, *filter(requested.get, requested))


def require_requested_tls(module: Module[EtcdSpec]) -> None:
    """Raise ModuleError if the etcd cannot have the TLS setting that the module's options request.

    That is the case if the requested version is too old for TLS, or if an existing etcd has another TLS setting. Call
    this before anything is changed.
    """
    spec = module.spec
    desired = make_cluster(module.spec)
    if problem := find_tls_problem(spec.version) if spec.tls else "":
        raise ModuleError(f"{spec.key}: cannot give it TLS: {problem}.")
    observed = module.client().get(object_path(desired))
    if observed and any(each["name"] == "etcd" for each in observed["spec"].get("componentSpecs") or []):
        require_same_tls(observed, desired)


def apply_cluster(
    module: Module[EtcdSpec], create_certificates: Callable[[dict[str, Any]], dict[str, Any]]
) -> dict[str, Any]:
    """Create or update the Cluster of an etcd from the module's options, unless the change is unsafe.

    Before it writes the Cluster, it writes the stubs, the NetworkPolicies and the configuration, and waits until the
    ComponentDefinition is available. For a new etcd with TLS, it also calls ``create_certificates`` with the Cluster.

    Returns the module's result: ``changed``, ``objects``, ``diff`` if there is one, and ``cluster`` with ``namespace``
    and ``name``. Raises ApiError, and ModuleError if the change is refused.

    It also writes the Pod settings that a Cluster cannot carry, such as the priority class. It does not wait for the
    members. In check mode nothing is written.
    """
    spec = module.spec
    client = module.client()
    observed = client.get(object_path(make_cluster(spec)))
    data_planes = Contexts(spec).data
    placement = _choose_placement(spec, data_planes, observed)
    clouds = _choose_clouds(module, observed)
    desired = make_cluster(replace(spec, placement=placement, peer_clouds=clouds))
    desired["apiVersion"] = client.series.get_api(APPS)
    _require_safe_exposure(spec)
    if observed:
        _require_protection(module, observed)
    require_safe_change(client.context, observed, desired)
    if observed is None:
        _require_creatable(spec, client, desired, placement)
    _keep_resolved_definition(observed, desired)
    if observed is None and ETCD_SETTINGS not in client.series.lacks:
        desired["spec"]["componentSpecs"][0]["configs"] = [make_reference(spec.name)]
    keep_other_settings(observed, desired)
    add_pod_settings(desired, make_pod_settings(spec))
    require_unmarked(module, observed, desired)
    if observed and data_planes:
        _require_growing_volumes(spec, observed)
    if observed is None and NAME_TAKEN in spec.accept:
        desired["metadata"]["annotations"][NAME_ACCEPTED_ANNOTATION] = "true"
    changes = plan_changes([observed], [desired])
    settings = _plan_configuration(client, spec, observed, desired)
    result = summarize_steps([*changes, *settings])
    result["cluster"] = {"namespace": spec.namespace, "name": spec.name}
    if data_planes:  # first, so that no member ever runs without its stub and its NetworkPolicy
        database = parse_database(desired, "etcd")
        result = join_results(create_stubs(module, database), close_ports(module, database), result)
    if observed is None and spec.tls:
        result = join_results(create_certificates(desired), result)
    if module.check_mode:
        return result
    result["changed"] |= prepare_pod_settings(module, observed, desired)
    if changes:
        _require_definition(module)
    # The Cluster is written last. If the run is killed before that, the next one creates a new token, and the operator
    # never reads an old one.
    for change in [*settings, *changes]:
        client.apply(object_path(change.desired), change.desired)
    return result


def _require_creatable(spec: EtcdSpec, client: Client, desired: dict[str, Any], placement: Sequence[str]) -> None:
    """Raise ModuleError if there can be no new etcd with these options.

    The size of the volumes is always checked. If the options name data planes, the placement, the number of replicas,
    and whether the name is unused are checked too.
    """
    if problem := find_volume_problem(spec.storage):
        raise ModuleError(f"cannot create {spec.key}: {problem}.")
    if data_planes := Contexts(spec).data:
        if findings := check_placement_names(placement, data_planes) + check_replicas(spec.replicas):
            raise ModuleError("\n".join(str(finding) for finding in findings))
        require_unused_name(spec, client, desired)


def _require_definition(module: Module[EtcdSpec]) -> None:
    """Wait until a ComponentDefinition whose name begins with the option ``definition`` is Available.

    Raises ModuleError after ``wait_timeout``, or if KubeBlocks does not offer the option ``version`` for it.
    """
    spec = module.spec
    client = module.client()
    wait_for_definition(module, client, spec.definition, spec.wait_timeout)
    if spec.version:
        require_version(client, spec.definition, spec.version)


def _choose_clouds(module: Module[EtcdSpec], observed: Mapping[str, Any] | None) -> list[str]:
    """Return those of the option ``peer_clouds`` whose annotations the members' load balancers get.

    A new etcd, for which ``observed`` is None, gets all of them. An existing Cluster keeps only the clouds whose
    annotations it already has. If it has load balancers, this warns about the annotations that are left out.
    """
    spec = module.spec
    clouds = select_clouds(observed, spec.peer_clouds)
    others = [each for each in spec.peer_clouds if each not in clouds and CLOUDS[each][spec.peer_scope]]
    if others and spec.peer_exposure == LOAD_BALANCER:
        key = spec.key
        module.warn(f"{key}: the load balancers of its members stay without the annotations for {', '.join(others)}.")
    return clouds


def _require_protection(module: Module[DeclaredSpec], observed: Mapping[str, Any]) -> None:
    """Raise ModuleError if the Cluster ``observed`` is being deleted, or would lose the policy DoNotTerminate.

    The loss is allowed if the risk ``cluster.unprotected`` is accepted. If only that policy holds back a deletion, the
    option ``termination_policy`` is then written before the error is raised, except in check mode. The operator then
    deletes the database.
    """
    finish_deletion(module, observed)
    findings = check_protection(observed, module.spec.termination_policy)
    if blocking := select_blocking(findings, module.spec.accept):
        raise ModuleError(str(blocking[0]))


def _require_growing_volumes(spec: EtcdSpec, observed: Mapping[str, Any]) -> None:
    """Raise ModuleError if a volume would have to grow, and its StorageClass does not allow that.

    The claim of each member of the Cluster ``observed`` is read, and compared with the option ``storage``. If the
    operator cannot enlarge a volume, it tries again for ever, and does nothing else for this database.
    """
    database = parse_database(observed, "etcd")
    size = parse_size(spec.storage)
    fixed = []
    templates = get_component(observed)[1].get("volumeClaimTemplates") or []
    if all(parse_size(get_storage(each["spec"])) >= size for each in templates):
        return
    for pod in database.pods:
        client = Contexts(spec).client(database.get_context(pod))
        claim = client.get(f"{collection_path('v1', 'PersistentVolumeClaim', database.namespace)}/data-{pod}")
        classes = client.list("/apis/storage.k8s.io/v1/storageclasses")
        growing = [each["metadata"]["name"] for each in classes if each.get("allowVolumeExpansion")]
        if (
            claim
            and parse_size(get_storage(claim["spec"])) < size
            and claim["spec"].get("storageClassName") not in growing
        ):
            fixed.append(pod)
    if fixed:
        raise ModuleError(
            f"{database.key}: cannot enlarge its volumes to {spec.storage}: their StorageClass does not allow "
            f"that. Replace them, then run again: repair -e repair_new_volumes={','.join(fixed)}"
        )


def _plan_configuration(
    client: Client, spec: EtcdSpec, observed: Mapping[str, Any] | None, desired: Mapping[str, Any]
) -> list[Change]:
    """Return a list with the change that writes the ConfigMap with the etcd's own configuration, or an empty list.

    There is a change if ``desired`` refers to that ConfigMap, and the Cluster is new or the ConfigMap is missing. The
    configuration gets a new random cluster token. Nothing is written here.

    If a deleted Cluster of the same name has left such a ConfigMap, the change replaces it. With the old token, the
    members of both Clusters would join the same etcd.
    """
    metadata = desired["metadata"]
    config_maps = [each.get("configMap") for each in get_component(desired)[1].get("configs", [])]
    if make_reference(metadata["name"])["configMap"] not in config_maps:
        return []
    token = f"{metadata['name']}-{secrets.token_hex(8)}"
    body = make_config_map(metadata["namespace"], metadata["name"], token, spec.storage, has_tls=spec.tls)
    existing = client.get(object_path(body))
    return [Change(existing, body)] if observed is None or existing is None else []


def _choose_placement(spec: EtcdSpec, data_planes: list[str], observed: Mapping[str, Any] | None) -> list[str]:
    """Return the requested placement, or else the Cluster's current placement, or else all data planes.

    The current placement is preferred to all data planes so that a new data plane moves no member. Raises ModuleError
    if all three are empty.
    """
    existing = (observed or {}).get("metadata", {}).get("annotations", {}).get(PLACEMENT_ANNOTATION, "")
    requested: list[str] = spec.placement or [context for context in existing.split(",") if context]
    if not requested and not data_planes:
        raise ModuleError(
            f"cannot create Cluster {spec.key}: it has no placement, and KubeBlocks "
            "would choose a random one. Set placement or contexts."
        )
    return requested or data_planes


def _require_safe_exposure(spec: EtcdSpec) -> None:
    """Raise ModuleError if the members would get load balancers with settings that are not safe.

    That is so if all members would share one address, if the cloud VKE lacks a subnet, or if etcd would be on the
    internet without TLS and that risk is not accepted. An etcd in a mesh always passes.
    """
    if spec.peer_exposure != LOAD_BALANCER:
        return
    settings = (spec.peer_clouds, spec.peer_scope, spec.peer_annotations or {})
    owner = f"Cluster {spec.key}"
    findings = check_load_balancers(owner, *settings, spec.accept, has_tls=spec.tls)
    if findings:
        raise ModuleError("\n".join(str(finding) for finding in findings))


def _keep_resolved_definition(observed: Mapping[str, Any] | None, desired: dict[str, Any]) -> None:
    """Copy the full name of the ComponentDefinition from the existing Cluster into ``desired``.

    The options give only a prefix, which the operator replaces by the full name. ``desired`` stays as it is if there is
    no Cluster yet, or if the existing name does not begin with that prefix.
    """
    component = desired["spec"]["componentSpecs"][0]
    for existing in (observed or {}).get("spec", {}).get("componentSpecs", []):
        resolved = existing.get("componentDef", "")
        if existing["name"] == component["name"] and resolved.startswith(component["componentDef"]):
            component["componentDef"] = resolved
