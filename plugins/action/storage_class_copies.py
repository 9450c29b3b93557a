"""Provide the action plugin of the module ``storage_class_copies``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.storage_class_copies import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``storage_class_copies``, inside ansible-playbook if the task allows that."""

    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
