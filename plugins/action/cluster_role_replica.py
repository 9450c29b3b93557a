"""Provide the action plugin of the module ``cluster_role_replica``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.cluster_role_replica import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``cluster_role_replica``, inside ansible-playbook if the task allows that."""

    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
