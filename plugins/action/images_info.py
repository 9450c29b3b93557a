"""In-process body of the module images_info."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.modules.images_info import ARGUMENT_SPEC, run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    ARGUMENT_SPEC = ARGUMENT_SPEC
    RUN = run
