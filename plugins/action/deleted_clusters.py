"""Provide the action plugin of the module ``deleted_clusters``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.deleted_clusters import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``deleted_clusters``, inside ansible-playbook if the task allows that."""

    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
