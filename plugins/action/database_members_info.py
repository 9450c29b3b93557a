"""Provide the action plugin of the module ``database_members_info``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import MembersSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.database_members_info import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``database_members_info``, inside ansible-playbook if the task allows that."""

    SPEC = MembersSpec
    RUN = run
