"""Provide the action plugin of the module ``operator_contexts``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import OperatorContextsSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.operator_contexts import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``operator_contexts``, inside ansible-playbook if the task allows that."""

    SPEC = OperatorContextsSpec
    RUN = run
