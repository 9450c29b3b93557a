"""Provide the action plugin of the module ``postgresql_cluster``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.postgresql_cluster import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``postgresql_cluster``, inside ansible-playbook if the task allows that."""

    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
