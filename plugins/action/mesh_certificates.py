"""Provide the action plugin of the module ``mesh_certificates``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshCertificatesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.mesh_certificates import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``mesh_certificates``, inside ansible-playbook if the task allows that."""

    SPEC = MeshCertificatesSpec
    RUN = run
