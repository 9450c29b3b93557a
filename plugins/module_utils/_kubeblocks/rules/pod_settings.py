# Private to this collection.
"""Build and check the settings that a Pod needs to be admitted, to get a node and to pull its images.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from ..._findings.finding import Finding
from ..._kube.pod_template import METADATA
from ..._spec.shared import PodOptions
from .operator import get_pull_secrets

PodSettings = dict[str, Any]  # fields of a Pod's spec, and METADATA

_COPIED_FIELDS = ("imagePullSecrets", "nodeSelector", "priorityClassName", "serviceAccountName", "tolerations")
# In other clusters, the other fields may name something that does not exist.
_PORTABLE_FIELDS = ("imagePullSecrets", "tolerations", METADATA)
# The syntax is from https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/.
_NAME = r"[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_DNS_LABEL = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_KEY = re.compile(rf"((?=[^/]{{1,253}}/){_DNS_LABEL}(\.{_DNS_LABEL})*/)?{_NAME}")
_LABEL_VALUE = re.compile(f"({_NAME})?")
# KubeBlocks and this collection find and steer their objects by these keys.
_RESERVED_KEY = re.compile(r"(.*\.)?kubeblocks\.(io|multicluster)/.*|app\.kubernetes\.io/(instance|managed-by)")


def copy_pod_settings(spec: Mapping[str, Any]) -> PodSettings:
    """Return the fields of a Pod's spec that decide whether it can pull images, and which nodes it can use.

    These are ``imagePullSecrets``, ``nodeSelector``, ``priorityClassName``, ``serviceAccountName``, ``tolerations`` and
    the affinity to nodes, as far as they are not empty. Affinity to other Pods is left out: it may keep a Pod away from
    the only node, because the operator is there.
    """
    settings = {field: spec[field] for field in _COPIED_FIELDS if spec.get(field)}
    node_affinity = (spec.get("affinity") or {}).get("nodeAffinity")
    return settings | ({"affinity": {"nodeAffinity": node_affinity}} if node_affinity else {})


def make_settings_from_values(values: Mapping[str, Any]) -> PodSettings:
    """Return the Pod settings that the operator will have, from the user's values for its Helm chart.

    They are ``nodeSelector``, ``tolerations``, ``imagePullSecrets`` and the affinity to nodes, as far as they are set.
    This is for the time before the operator is installed.
    """
    spec = {field: values.get(field) for field in ("affinity", "nodeSelector", "tolerations")}
    return copy_pod_settings({**spec, "imagePullSecrets": _make_references(get_pull_secrets(values))})


def make_pod_settings(options: PodOptions) -> PodSettings:
    """Return the settings of a Pod in a data plane, from the module options in PodOptions.

    The keys are ``imagePullSecrets``, ``tolerations``, ``nodeSelector``, ``priorityClassName``, and METADATA for the
    labels and annotations. Settings that are empty are left out.
    """
    settings = {
        METADATA: make_pod_metadata(options.pod_labels, options.pod_annotations),
        "imagePullSecrets": _make_references(options.pull_secrets),
        "tolerations": [dict(each) for each in options.tolerations],
        "nodeSelector": _format_values(options.node_selector),
        "priorityClassName": options.priority_class,
    }
    return {field: value for field, value in settings.items() if value}


def make_pod_metadata(labels: Mapping[str, Any], annotations: Mapping[str, Any]) -> dict[str, dict[str, str]]:
    """Return the Pod setting METADATA: the user's ``labels`` and ``annotations``, with strings as values.

    Each of the two keys is left out if the user has set no such entry.
    """
    kinds = {"labels": labels, "annotations": annotations}
    return {kind: _format_values(entries) for kind, entries in kinds.items() if entries}


def adapt_pod_settings(operator: Mapping[str, Any], options: PodOptions, *, in_control_plane: bool) -> PodSettings:
    """Return the settings of a temporary Pod, by merging the operator's Pod settings with the user's.

    ``options`` has the user's settings, which are meant for data planes. In the control plane the Pod gets all settings
    of the operator, and in a data plane all of the user. The other side adds only pull Secrets, tolerations and
    metadata. Where both set a field, the user's value wins, except that tolerations are joined.
    """
    own = make_pod_settings(options)
    adapted = {**operator, **_select_portable(own)} if in_control_plane else _select_portable(operator) | own
    inherited = [each for each in operator.get("tolerations", []) if each not in own.get("tolerations", [])]
    return adapted | ({"tolerations": [*inherited, *own["tolerations"]]} if "tolerations" in own else {})


def _select_portable(settings: Mapping[str, Any]) -> PodSettings:
    """Return only the Pod settings that are also valid in another cluster: pull Secrets, tolerations and metadata."""
    return {field: value for field, value in settings.items() if field in _PORTABLE_FIELDS}


def _format_values(entries: Mapping[str, object]) -> dict[str, str]:
    """Convert all keys and values to strings, because YAML reads true and 1 as other types.

    Booleans become ``true`` and ``false`` in lower case. The result is a new dictionary.
    """
    return {str(key): str(value).lower() if isinstance(value, bool) else str(value) for key, value in entries.items()}


def _make_references(secrets: Sequence[str]) -> list[dict[str, str]]:
    """Return the ``imagePullSecrets`` of a Pod for these names of Secrets."""
    return [{"name": secret} for secret in secrets]


def changes_members(settings: Mapping[str, Any]) -> bool:
    """Return whether these Pod settings have any key other than ``imagePullSecrets``.

    Such a setting must be written into the Cluster of a database, while the operator adds pull Secrets by itself.
    """
    return any(field != "imagePullSecrets" for field in settings)


def check_pod_metadata(context: str, options: PodOptions) -> list[Finding]:
    """Return a fatal finding for each invalid or reserved Pod label or annotation in the module options.

    A Cluster takes any text, and Kubernetes would only refuse the new Pod of a member when the old Pod is gone.
    """
    findings: list[Finding] = []
    for option, entries in (("pod_labels", options.pod_labels), ("pod_annotations", options.pod_annotations)):
        for key, value in entries.items():
            if cure := _find_cure(str(key), value, is_label=option == "pod_labels"):
                message = f"kubeblocks_{option} cannot have this entry for {key!r}"
                findings.append(Finding("pods.metadata", context, message, "Pods would not work with it", cure))
    return findings


def _find_cure(key: str, value: object, *, is_label: bool) -> str:
    """Return what the user should do about one label or annotation, or an empty text if it is valid.

    An entry is invalid if its key is malformed or reserved, if its value is no string, whole number or Boolean, or if
    it is a label with a value that Kubernetes refuses.
    """
    if not _KEY.fullmatch(key):
        return "Use a key such as team or example.com/team"
    if _RESERVED_KEY.fullmatch(key):
        return "Remove it, because KubeBlocks or this collection sets that key"
    if not isinstance(value, (str, int)):  # YAML reads an unquoted 1.10 as 1.1
        return "Put its value in quotes"
    if is_label and not _LABEL_VALUE.fullmatch(str(value)):
        return "Use a value of at most 63 letters and digits, with dots, dashes and underscores only between them"
    return ""
