# Private to this collection. Keep in sync with DATABASE_OPTIONS in plugins/module_utils/_kubeblocks/members.py.
"""Document the options of modules that run commands in the members of a database."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options that name a database, and of the Secret with the login for etcd."""

    DOCUMENTATION = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: The component with the members. By default the one named after its engine, such as V(etcd).
    type: str
  operator_namespace:
    description: Namespace of the operator, which has the record of marked contexts.
    type: str
    default: kb-system
"""

    CREDENTIALS = r"""
options:
  credentials_secret:
    description:
      - Secret with C(username) and C(password), if etcd has authentication enabled.
      - The user needs the role C(root).
      - To delete the keys of a PostgreSQL, the Secret of this name in the namespace of its etcd is used.
    type: dict
    suboptions:
      kubeconfig:
        description: Path of the kubeconfig file. By default E(KUBECONFIG) or C(~/.kube/config).
        type: path
      context:
        description: Name of the context in the kubeconfig.
        type: str
        required: true
      namespace:
        description: Namespace of the Secret.
        type: str
        required: true
      name:
        description: Name of the Secret.
        type: str
        required: true
"""
