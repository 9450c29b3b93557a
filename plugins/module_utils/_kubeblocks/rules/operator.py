# Private to this collection.
"""Build the operator's kubeconfig, and read and change the multi-cluster arguments of its Deployments.

A mark changes one argument and nothing else. The functions are pure.
"""

from __future__ import annotations

import copy
import json
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

TOKEN_KEY = "token-"  # noqa: S105 - prefix of the Secret's keys for tokens


def render_kubeconfig(servers: Mapping[str, Mapping[str, str]]) -> str:
    """Return the text of the kubeconfig with which the operator reaches the data planes, as JSON.

    ``servers`` maps each context to ``server``, ``ca`` (base64) and optionally ``tls_name``. The kubeconfig has no
    tokens, but refers to files in its own directory.
    """
    names = list(servers)
    clusters = [
        {
            "name": name,
            "cluster": {
                "server": servers[name]["server"],
                "certificate-authority-data": servers[name]["ca"],
                **({"tls-server-name": servers[name]["tls_name"]} if servers[name].get("tls_name") else {}),
            },
        }
        for name in names
    ]
    body = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": clusters,
        "users": [{"name": name, "user": {"tokenFile": token_key(name)}} for name in names],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}} for name in names],
    }
    return json.dumps(body, indent=1)


def token_key(context: str) -> str:
    """Return the key of a context's token in the operator's Secret, which is also the name of the mounted file."""
    return f"{TOKEN_KEY}{context}"


CONTEXTS_FLAG = "--multi-cluster-contexts="
DISABLED_FLAG = "--multi-cluster-contexts-disabled="
_DEPLOYMENT_COUNT = 2  # the manager and data protection, always both

KubeObject = Mapping[str, Any]


def split_names(text: str) -> list[str]:
    """Return the names in a text that separates them by commas, as KubeBlocks does. Empty names are left out."""
    return [name for name in text.split(",") if name]


def get_arguments(deployment: KubeObject, names: Collection[str] | None = None) -> list[str]:
    """Return the arguments of all containers of a Deployment, or only of the containers in ``names``."""
    containers = deployment["spec"]["template"]["spec"]["containers"]
    selected = [container for container in containers if names is None or container["name"] in names]
    return [argument for container in selected for argument in container.get("args") or []]


def get_flag(arguments: Sequence[str], name: str) -> list[str]:
    """Return the comma-separated values of a flag in these arguments, or an empty list if the flag is missing.

    ``name`` includes the equals sign, as CONTEXTS_FLAG does.
    """
    return [
        entry
        for argument in arguments
        if argument.startswith(name)
        for entry in split_names(argument.removeprefix(name))
    ]


def has_contexts_flag(deployment: KubeObject) -> bool:
    """Return whether an object is a Deployment with the operator's argument ``--multi-cluster-contexts``."""
    return deployment.get("kind") == "Deployment" and any(
        word.startswith(CONTEXTS_FLAG) for word in get_arguments(deployment)
    )


def replace_disabled_contexts(arguments: Sequence[str], marked: Sequence[str]) -> list[str]:
    """Return the operator's arguments with exactly the ``marked`` contexts disabled.

    The flag is put where the Helm chart writes it, after the flag with all contexts, which must exist. Without marked
    contexts, the flag is left out.
    """
    others = [argument for argument in arguments if not argument.startswith(DISABLED_FLAG)]
    position = max(index for index, argument in enumerate(others) if argument.startswith(CONTEXTS_FLAG)) + 1
    return [*others[:position], *([DISABLED_FLAG + ",".join(marked)] if marked else []), *others[position:]]


def find_unexpected_change(before: Sequence[KubeObject], after: Sequence[KubeObject], marked: Sequence[str]) -> str:
    """Return why a Helm upgrade would not change exactly the operator's list of disabled contexts, or "".

    A mark must reach both Deployments of the operator, and must change nothing else. ``before`` has the objects of the
    release as Helm has recorded them, and ``after`` has them as rendered with the ``marked`` contexts.
    """
    old, new = ({_get_object_key(body): body for body in objects} for objects in (before, after))
    if old.keys() != new.keys():
        other = sorted(" ".join(filter(None, name)) for name in old.keys() ^ new.keys())
        return f"objects would be added or removed: {', '.join(other)}"
    deployments = [name for name, body in new.items() if has_contexts_flag(body)]
    if len(deployments) < _DEPLOYMENT_COUNT:
        return f"Deployments with multi-cluster arguments: {len(deployments)}, expected: {_DEPLOYMENT_COUNT}"
    for name, body in new.items():
        normalize = _without_disabled_contexts if name in deployments else dict
        if normalize(body) != normalize(old[name]):
            return f"{name[1]} {name[3]} would change beyond the list of disabled contexts"
    wrong = [name[3] for name in deployments if get_flag(get_arguments(new[name]), DISABLED_FLAG) != list(marked)]
    return f"Deployment {', '.join(wrong)} would not get the mark" if wrong else ""


def find_manual_change(recorded: Sequence[KubeObject], live: Sequence[KubeObject]) -> str:
    """Return a sentence about a manual change of the operator's Deployments that Helm would revert, or "".

    ``recorded`` has the objects of the Helm release, and ``live`` has the Deployments in the cluster. Only replicas,
    images and arguments are compared, except for the list of disabled contexts. Only the first Deployment that differs
    is named, and a Deployment that one of the two lists lacks is skipped.
    """
    recorded_deployments = {body["metadata"]["name"]: body for body in recorded if has_contexts_flag(body)}
    for body in live:
        name = body["metadata"]["name"]
        changed = [
            what
            for what, read in _MANUAL_CHANGES.items()
            if name in recorded_deployments and read(body) != read(recorded_deployments[name])
        ]
        if changed:
            return f"Deployment {name} was changed by hand ({' and '.join(changed)}), and Helm would revert that"
    return ""


def _get_images(deployment: KubeObject) -> list[str]:
    """Return the images of the containers of a Deployment."""
    return [str(container.get("image")) for container in deployment["spec"]["template"]["spec"]["containers"]]


def _get_other_arguments(deployment: KubeObject) -> list[str]:
    """Return the arguments of a Deployment without the flag that lists the disabled contexts."""
    return [word for word in get_arguments(deployment) if not word.startswith(DISABLED_FLAG)]


# What people change by hand in a Deployment, and how to read it.
_MANUAL_CHANGES: Mapping[str, Callable[[KubeObject], Any]] = {
    "replicas": lambda body: body["spec"].get("replicas", 1),
    "images": _get_images,
    "arguments": _get_other_arguments,
}


def _get_object_key(body: KubeObject) -> tuple[str, str, str, str]:
    """Return the apiVersion, the kind, the namespace and the name of an object."""
    metadata = body["metadata"]
    return str(body["apiVersion"]), str(body["kind"]), str(metadata.get("namespace", "")), str(metadata["name"])


def _without_disabled_contexts(deployment: KubeObject) -> dict[str, Any]:
    """Return a copy of a Deployment without the flag that lists the disabled contexts."""
    body = copy.deepcopy(dict(deployment))
    for container in body["spec"]["template"]["spec"]["containers"]:
        container["args"] = [word for word in container.get("args") or [] if not word.startswith(DISABLED_FLAG)]
    return body


def get_pull_secrets(values: Mapping[str, Any]) -> list[str]:
    """Return the names in ``image.imagePullSecrets`` of the values for the operator's Helm chart."""
    image = values.get("image")
    secrets = image.get("imagePullSecrets") if isinstance(image, Mapping) else None
    return [entry["name"] for entry in secrets or [] if isinstance(entry, Mapping) and "name" in entry]
