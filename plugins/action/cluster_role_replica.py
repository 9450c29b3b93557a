"""Provide the action plugin of the module ``cluster_role_replica``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import RoleReplicaSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.cluster_role_replica import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``cluster_role_replica``, inside ansible-playbook if the task allows that."""

    SPEC = RoleReplicaSpec
    RUN = run
