"""Provide the filters that return what depends on the version of KubeBlocks."""

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleFilterError

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.release_series import (
    find_series,
    is_supported,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import get_operator_rules


def operator_rules(version: str) -> list[dict[str, Any]]:
    """Return the rules of the ClusterRole that this version of KubeBlocks needs in a data plane.

    Raises AnsibleFilterError for a version that this collection does not support.
    """
    if not is_supported(version):
        raise AnsibleFilterError(
            f"this collection does not know which permissions KubeBlocks {version!r} needs on a data plane. Set "
            "kubeblocks_version to a 1.0 release, or set data_plane_manage_access to false and create the "
            "ServiceAccount yourself"
        )
    return get_operator_rules(find_series(version))


def version_defaults(version: str) -> dict[str, Any]:
    """Return the defaults that the roles use with this version of KubeBlocks.

    The keys are ``etcd_chart_version``, ``etcd_definition``, ``operator_values`` and ``images``. An unknown version
    gets the defaults of the release series 1.0.
    """
    return dict(find_series(version).defaults)


class FilterModule:
    """Register the filters ``operator_rules`` and ``version_defaults`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the functions of ``operator_rules`` and ``version_defaults`` by their names in templates."""
        return {"operator_rules": operator_rules, "version_defaults": version_defaults}
