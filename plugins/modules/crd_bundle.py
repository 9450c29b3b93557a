#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Apply the CRDs of KubeBlocks from a file, a directory or a URL, if anything has changed."""

from __future__ import annotations

DOCUMENTATION = r"""
module: crd_bundle
short_description: Apply KubeBlocks' CRDs
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Applies all CRDs from a file, directory or URL with server-side apply.
  - Records the generation of each CRD in a ConfigMap.
  - So a second run needs two requests and changes nothing, and manual changes of a CRD are reverted.
  - CRDs that are no longer in the file are kept.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.crd_bundle
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Keep the CRDs
  kubeblocks.multicluster.crd_bundle:
    context: control
    source: https://github.com/apecloud/kubeblocks/releases/download/v1.0.2/kubeblocks_crds.yaml
"""

RETURN = r"""
objects:
  description: The objects, in order.
  returned: success
  type: list
  elements: dict
  contains:
    api_version: {description: API version., type: str, returned: always}
    kind: {description: Kind., type: str, returned: always}
    namespace: {description: 'Namespace, empty for cluster-wide objects.', type: str, returned: always}
    name: {description: Name., type: str, returned: always}
    method: {description: 'What was done (V(create), V(apply) or V(none)).', type: str, returned: always}
    changed: {description: Whether it was written., type: bool, returned: always}
"""

import json
import time
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.crd_source import (
    RECORD_CONFIG_MAP,
    get_crd_version,
    read_crd_record,
    read_crds,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import CrdSpec

_CRDS_PATH = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_APPLY_TIMEOUT = 60.0
_RETRY_SECONDS = 300.0
_PAUSE = 5.0


def run(module: Module[CrdSpec]) -> dict[str, Any]:
    """Apply the CRDs that have changed since the last run, and update the record of applied CRDs.

    That record is a ConfigMap with the version of the source and the generation of each CRD. All CRDs are applied if
    the source has changed, and otherwise only those that are missing or have another generation. Returns ``objects``
    with an entry for each CRD, and after a change also ``changed`` and ``diff``. Raises ModuleError if the source
    cannot be read.
    """
    client = module.client(at_least=_APPLY_TIMEOUT)
    source = module.spec.source
    recorded = read_crd_record(client, module.spec.namespace)
    live = {
        item["metadata"]["name"]: item["metadata"]["generation"] for item in client.list(_CRDS_PATH, metadata_only=True)
    }
    version = get_crd_version(source)
    if recorded.get("version") == version and recorded["generations"].items() <= live.items():
        return {"objects": [_make_result(name, "none") for name in sorted(recorded["generations"])]}
    bodies = read_crds(source)
    drifted = [body for body in bodies if not _is_recorded(body, recorded, live, version)]
    names = [body["metadata"]["name"] for body in drifted]
    diff = {
        "before": {name: f"generation {live[name]}" if name in live else "absent" for name in names},
        "after": dict.fromkeys(names, f"as in {source}"),
    }
    if not module.check_mode:
        generations = {**recorded.get("generations", {}), **_apply_crds(client, drifted)}
        desired = {body["metadata"]["name"] for body in bodies}
        record = {"version": version, "generations": {name: generations[name] for name in sorted(desired)}}
        body = _make_record(module.spec.namespace, record)
        client.apply(object_path(body), body)
    objects = [_make_result(body["metadata"]["name"], "apply" if body in drifted else "none") for body in bodies]
    return {"changed": True, "objects": objects, "diff": diff}


def _is_recorded(body: dict[str, Any], recorded: dict[str, Any], live: dict[str, int], version: str) -> bool:
    """Return whether the CRD ``body`` was applied from this ``version`` of the source, and has not changed since.

    ``recorded`` is the record of applied CRDs, with ``version`` and ``generations``. It must have this version, and the
    same generation for the CRD as ``live``, which maps the name of each CRD in the cluster to its present generation.
    """
    name = body["metadata"]["name"]
    known = recorded.get("generations", {}).get(name)
    return recorded.get("version") == version and known is not None and live.get(name) == known


def _apply(client: Client, body: dict[str, Any]) -> Any:
    """Apply a CRD, and return it as the API server has saved it.

    After a timeout, the request is repeated for up to five minutes, because a slow API server responds late while it
    still processes the previous CRDs.
    """
    deadline = time.monotonic() + _RETRY_SECONDS
    while True:
        try:
            return client.apply(object_path(body), body)
        except ApiError as problem:
            if problem.status or not problem.is_timeout or time.monotonic() > deadline:
                raise
            time.sleep(_PAUSE)


def _apply_crds(client: Client, bodies: list[dict[str, Any]]) -> dict[str, int]:
    """Apply these CRDs one after the other, and return the generation of each by its name."""
    applied = [_apply(client, body) for body in bodies]
    return {body["metadata"]["name"]: body["metadata"]["generation"] for body in applied}


def _make_record(namespace: str, record: dict[str, Any]) -> dict[str, Any]:
    """Return the body of the ConfigMap for the record of applied CRDs, with ``record`` as JSON in ``data.record``."""
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": namespace, "name": RECORD_CONFIG_MAP},
        "data": {"record": json.dumps(record, sort_keys=True)},
    }


def _make_result(name: str, method: str) -> dict[str, Any]:
    """Return the dictionary that describes the CRD ``name`` in the module's result ``objects``.

    Its keys are ``api_version``, ``kind``, an empty ``namespace``, ``name``, ``method`` and ``changed``. ``method`` is
    ``apply`` or ``none``, and only the first counts as ``changed``.
    """
    return {
        "api_version": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "namespace": "",
        "name": name,
        "method": method,
        "changed": method != "none",
    }


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(CrdSpec, run)


if __name__ == "__main__":
    main()
