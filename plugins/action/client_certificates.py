"""Provide the action plugin of the module ``client_certificates``."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import ClientCertificatesSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.client_certificates import run
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._action import InProcess


class ActionModule(InProcess):
    """Run the module ``client_certificates``, inside ansible-playbook if the task allows that."""

    SPEC = ClientCertificatesSpec
    RUN = run
