"""Provide the action plugin of the module ``etcd_certificates``."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import CertificatesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.etcd_certificates import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``etcd_certificates``, inside ansible-playbook if the task allows that."""

    SPEC = CertificatesSpec
    RUN = run
