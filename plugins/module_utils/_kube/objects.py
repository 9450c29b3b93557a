# Private to this collection.
"""Compare desired Kubernetes objects with observed ones, and write the difference.

The difference also decides what ``--diff`` shows. The module further builds API paths, and decodes Secrets and YAML.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from .client import Client
from .compare import contains
from .errors import ModuleError
from .wait import wait_until

with suppress(ImportError):  # comes with the package kubernetes; _execute.execute reports if that is missing
    import yaml

# Kinds that this collection compares or writes: (apiVersion, kind) → plural name, whether it is namespaced.
KINDS = {
    ("v1", "Namespace"): ("namespaces", False),
    ("v1", "Secret"): ("secrets", True),
    ("v1", "ConfigMap"): ("configmaps", True),
    ("v1", "Service"): ("services", True),
    ("v1", "Pod"): ("pods", True),
    ("v1", "PersistentVolumeClaim"): ("persistentvolumeclaims", True),
    ("v1", "ServiceAccount"): ("serviceaccounts", True),
    ("apps/v1", "Deployment"): ("deployments", True),
    ("batch/v1", "CronJob"): ("cronjobs", True),
    ("batch/v1", "Job"): ("jobs", True),
    ("rbac.authorization.k8s.io/v1", "Role"): ("roles", True),
    ("rbac.authorization.k8s.io/v1", "RoleBinding"): ("rolebindings", True),
    ("rbac.authorization.k8s.io/v1", "ClusterRole"): ("clusterroles", False),
    ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding"): ("clusterrolebindings", False),
    ("apiextensions.k8s.io/v1", "CustomResourceDefinition"): ("customresourcedefinitions", False),
    ("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy"): ("validatingadmissionpolicies", False),
    ("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicyBinding"): (
        "validatingadmissionpolicybindings",
        False,
    ),
    ("networking.k8s.io/v1", "NetworkPolicy"): ("networkpolicies", True),
    ("discovery.k8s.io/v1", "EndpointSlice"): ("endpointslices", True),
    ("storage.k8s.io/v1", "StorageClass"): ("storageclasses", False),
    ("policy/v1", "PodDisruptionBudget"): ("poddisruptionbudgets", True),
    ("coordination.k8s.io/v1", "Lease"): ("leases", True),
    ("apps.kubeblocks.io/v1", "Cluster"): ("clusters", True),
    ("apps.kubeblocks.io/v1alpha1", "Cluster"): ("clusters", True),
    ("apps.kubeblocks.io/v1", "Component"): ("components", True),
    ("apps.kubeblocks.io/v1", "ComponentDefinition"): ("componentdefinitions", False),
    ("workloads.kubeblocks.io/v1", "InstanceSet"): ("instancesets", True),
    ("monitoring.coreos.com/v1", "PodMonitor"): ("podmonitors", True),
    ("monitoring.coreos.com/v1", "PrometheusRule"): ("prometheusrules", True),
    ("metallb.io/v1beta1", "IPAddressPool"): ("ipaddresspools", True),
    ("metallb.io/v1beta1", "L2Advertisement"): ("l2advertisements", True),
    ("metallb.io/v1beta1", "BGPAdvertisement"): ("bgpadvertisements", True),
    ("metallb.io/v1beta2", "BGPPeer"): ("bgppeers", True),
}
HIDDEN = "*** hidden ***"


def object_path(body: dict[str, Any]) -> str:
    """Return the API path of an object, whose kind must be listed in KINDS."""
    metadata = body["metadata"]
    namespaced = KINDS[body["apiVersion"], body["kind"]][1]
    namespace = metadata["namespace"] if namespaced else ""
    return f"{collection_path(body['apiVersion'], body['kind'], namespace)}/{metadata['name']}"


def collection_path(api_version: str, kind: str, namespace: str = "") -> str:
    """Return the API path of all objects of a kind from KINDS, in one namespace or in the whole cluster."""
    root = f"/api/{api_version}" if "/" not in api_version else f"/apis/{api_version}"
    middle = f"/namespaces/{namespace}" if namespace else ""
    return f"{root}{middle}/{KINDS[api_version, kind][0]}"


def restrict_to(observed: Any, desired: Any) -> Any:
    """Return ``observed`` without the keys that ``desired`` does not have, at any depth, for ``--diff``.

    Two lists of the same length are restricted element by element. Any other list is returned whole.
    """
    if isinstance(desired, dict) and isinstance(observed, dict):
        return {key: restrict_to(observed[key], value) for key, value in desired.items() if key in observed}
    if isinstance(desired, list) and isinstance(observed, list) and len(observed) == len(desired):
        return [restrict_to(one, other) for one, other in zip(observed, desired, strict=True)]
    return observed


def hide_secret_data(body: Any) -> Any:
    """Return a Secret with all its values hidden, and any other object as it is.

    A value of None stays None, because it stands for a deleted key.
    """
    if isinstance(body, dict) and body.get("kind") == "Secret":
        return {**body, **{key: _hide_values(body[key] or {}) for key in ("data", "stringData") if key in body}}
    return body


def _hide_values(data: Mapping[str, Any]) -> dict[str, str | None]:
    """Return the data of a Secret with a placeholder for each value that is not None."""
    return {key: None if value is None else HIDDEN for key, value in data.items()}


def decode_secret(secret: Mapping[str, Any] | None) -> dict[str, str]:
    """Return the data of a Secret decoded as text, or an empty dictionary if there is no Secret.

    Never print the result.
    """
    entries = ((secret or {}).get("data") or {}).items()
    return {key: base64.b64decode(value).decode(errors="replace") for key, value in entries}


@dataclass(frozen=True)
class Change:
    """Describe an object that must be created or updated."""

    observed: dict[str, Any] | None  # None if the object does not exist yet
    desired: dict[str, Any]

    @property
    def method(self) -> str:
        """Return ``create`` if the object does not exist yet, and ``apply`` if it does."""
        return "create" if self.observed is None else "apply"

    def result(self) -> dict[str, Any]:
        """Return the entry for this change in the list ``objects`` that a module returns.

        The keys are ``api_version``, ``kind``, ``namespace``, ``name``, ``method`` and ``changed``.
        """
        metadata = self.desired["metadata"]
        return {
            "api_version": self.desired["apiVersion"],
            "kind": self.desired["kind"],
            "namespace": metadata.get("namespace", ""),
            "name": metadata["name"],
            "method": self.method,
            "changed": True,
        }

    def diff(self) -> dict[str, Any]:
        """Return the object before and after the change in the form of Ansible's ``--diff``.

        Only the desired fields are shown, and the values of a Secret are hidden.
        """
        before = {} if self.observed is None else restrict_to(self.observed, self.desired)
        name = self.desired["metadata"]["name"]
        header = f"{self.desired['kind']} {name}"
        return {
            "before_header": header,
            "after_header": header,
            "before": hide_secret_data({**before, "kind": self.desired["kind"]}) if before else {},
            "after": hide_secret_data(self.desired),
        }


@dataclass(frozen=True)
class Removal:
    """Describe an object of this collection that must be deleted, because it is no longer needed."""

    observed: dict[str, Any]

    def result(self) -> dict[str, Any]:
        """Return the entry for this deletion in the list ``objects`` that a module returns.

        The keys are those of ``Change.result``, and ``method`` is ``delete``.
        """
        return {**Change(None, self.observed).result(), "method": "delete"}

    def diff(self) -> dict[str, Any]:
        """Return the deleted object in the form of Ansible's ``--diff``, with the values of a Secret hidden."""
        header = f"{self.observed['kind']} {self.observed['metadata']['name']}"
        before = hide_secret_data({key: self.observed[key] for key in ("kind", "spec", "data") if key in self.observed})
        return {"before_header": header, "after_header": header, "before": before, "after": {}}


Writes = list[tuple[Client, "Change | Removal"]]


def write_steps(writes: Sequence[tuple[Client, Change | Removal]]) -> None:
    """Apply each Change and delete each Removal, in this order and each with its own client.

    An object is only deleted if it still has the observed UID. The first ApiError ends the writes, and is raised.
    """
    for client, step in writes:
        if isinstance(step, Change):
            client.apply(object_path(step.desired), step.desired)
        else:
            client.delete(object_path(step.observed), uid=step.observed["metadata"]["uid"])


def is_rolled_out(deployment: Mapping[str, Any]) -> bool:
    """Return whether a Deployment has only Pods of its current template, and all of them are ready."""
    status = deployment["status"]
    counts = {status.get(key) for key in ("replicas", "updatedReplicas", "readyReplicas")}
    is_seen = status.get("observedGeneration") == deployment["metadata"]["generation"]
    return bool(is_seen and counts == {deployment["spec"]["replicas"]})


def await_deployment(client: Client, desired: dict[str, Any], timeout: float, display: Callable[[str], None]) -> None:
    """Wait until a Deployment has only Pods of its current template, and all of them are ready.

    ``desired`` is the Deployment object, which only says what to read and is not applied. ``display`` gets a line if
    there is something to wait for. Raises ModuleError after ``timeout`` seconds, and ApiError if the Deployment is
    missing or cannot be read.
    """
    name = "{namespace}/{name}".format(**desired["metadata"])

    def find_missing() -> list[str]:
        body = client.get(object_path(desired), missing_ok=False)
        return [] if is_rolled_out(body) else [f"{client.context}: Deployment {name} is not ready"]

    if missing := wait_until(find_missing, timeout, display):
        raise ModuleError(f"{missing[0]} after {timeout} s. Check its Pods, then run again.")


def summarize_steps(steps: Sequence[Change | Removal]) -> dict[str, Any]:
    """Return the result of a module for these changes and removals, without writing them.

    ``changed`` says whether there are any steps. ``objects`` has a dictionary with kind, name and ``method`` for each
    step. ``diff`` has an entry for Ansible's ``--diff`` for each, and is missing without steps.
    """
    result: dict[str, Any] = {"changed": bool(steps), "objects": [step.result() for step in steps]}
    return result | ({"diff": [step.diff() for step in steps]} if steps else {})


def plan_changes(
    observed: Sequence[dict[str, Any] | None], desired: Sequence[dict[str, Any]], manager: str = ""
) -> list[Change]:
    """Return a Change for each desired object that is missing or differs from the observed one.

    The two lists have the same order, which the result keeps, and None stands for an object that does not exist. With a
    field ``manager``, an object also differs if it has fields that this manager applied earlier and that are no longer
    desired.
    """
    return [
        Change(one, other)
        for one, other in zip(observed, desired, strict=True)
        if one is None or not contains(one, other) or (manager and has_stale_fields(one, other, manager))
    ]


def select_applicable(changes: Sequence[Change], missing_namespaces: Collection[str]) -> list[dict[str, Any]]:
    """Return the desired objects of these changes that can be checked by a dry run.

    A dry run creates nothing, so the API server would refuse an object in a missing namespace, and a binding to a role
    that is itself new. Those objects are left out.
    """
    new = [_get_key(change.desired, change.desired) for change in changes if change.observed is None]
    return [
        body
        for body in (change.desired for change in changes)
        if body["metadata"].get("namespace") not in missing_namespaces
        and not ("roleRef" in body and _get_key(body, body["roleRef"]) in new)
    ]


def _get_key(body: Mapping[str, Any], role: Mapping[str, Any]) -> tuple[str, str, str]:
    """Return kind, namespace and name of an object or of the role that it binds.

    ``role`` is either the object ``body`` itself or its ``roleRef``.
    """
    name = role.get("name") or role["metadata"]["name"]
    return role["kind"], "" if role["kind"] == "ClusterRole" else body["metadata"].get("namespace", ""), name


def get_applied_fields(body: Mapping[str, Any], manager: str) -> Mapping[str, Any]:
    """Return the fields of an object that a field manager has set by server-side apply.

    The result has the notation of ``managedFields``, such as ``{"f:spec": {"f:ports": {}}}``, and is empty if there are
    none.
    """
    entries = body["metadata"].get("managedFields") or []
    applied = [entry for entry in entries if entry.get("manager") == manager and entry.get("operation") == "Apply"]
    return applied[0].get("fieldsV1") or {} if applied else {}


def has_stale_fields(observed: Mapping[str, Any], desired: Mapping[str, Any], manager: str) -> bool:
    """Return whether an object has fields that this field manager has applied and that are no longer desired."""
    return _has_stale_fields(get_applied_fields(observed, manager), desired)


def _has_stale_fields(owned: Mapping[str, Any], desired: Any) -> bool:
    """Return whether a tree in the notation of ``managedFields`` names a field that ``desired`` lacks."""
    # Lists are compared in `contains`.
    names = {key.removeprefix("f:"): inner for key, inner in owned.items() if key.startswith("f:")}
    return isinstance(desired, dict) and any(
        name not in desired or _has_stale_fields(inner, desired[name]) for name, inner in names.items()
    )


SecretData = dict[str, bytes]


def read_secret(client: Client, namespace: str, name: str) -> SecretData:
    """Read a Secret, and return its data decoded as bytes, or an empty dictionary if it does not exist.

    Raises ApiError.
    """
    secret = client.get(f"/api/v1/namespaces/{namespace}/secrets/{name}")
    return {key: base64.b64decode(value) for key, value in ((secret or {}).get("data") or {}).items()}


def parse_yaml(text: str) -> list[Any]:
    """Return all documents in a YAML text that are not empty, or raise ValueError if the text is invalid."""
    try:
        return [body for body in yaml.load_all(text, Loader=getattr(yaml, "CSafeLoader", yaml.SafeLoader)) if body]
    except yaml.YAMLError as problem:
        raise ValueError(str(problem)) from problem
