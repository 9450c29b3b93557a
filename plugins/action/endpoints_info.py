"""Provide the action plugin of the module ``endpoints_info``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import EndpointsSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.endpoints_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``endpoints_info``, inside ansible-playbook if the task allows that."""

    SPEC = EndpointsSpec
    RUN = run
