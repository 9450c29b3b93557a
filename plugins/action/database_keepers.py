"""In-process body of the module database_keepers."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.database_keepers import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
