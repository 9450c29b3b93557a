"""In-process body of the module storage_class_copies."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.storage_class_copies import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
