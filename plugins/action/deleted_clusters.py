"""Provide the action plugin of the module ``deleted_clusters``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import DeletedClustersSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.deleted_clusters import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``deleted_clusters``, inside ansible-playbook if the task allows that."""

    SPEC = DeletedClustersSpec
    RUN = run
