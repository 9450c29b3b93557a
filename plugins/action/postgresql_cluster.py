"""Provide the action plugin of the module ``postgresql_cluster``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.postgresql_cluster import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import ForEachDatabase


class ActionModule(ForEachDatabase):
    """Run the module ``postgresql_cluster``, inside ansible-playbook if the task allows that."""

    SPEC = PostgresqlSpec
    RUN = run
