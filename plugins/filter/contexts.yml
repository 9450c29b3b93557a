---
DOCUMENTATION:
  name: contexts
  short_description: The contexts of the inventory
  version_added: 0.1.0
  description:
    - Creates the list for the option O(kubeblocks.multicluster.preflight_info#module:contexts) and those of other
      modules.
    - Each inventory host is one context. Its name in the kubeconfig is the host's name, or the variable
      C(kubeblocks_context).
  positional: groups
  options:
    _input:
      description: The variable C(hostvars).
      type: dict
      required: true
    groups:
      description: The variable C(groups). The groups C(control_plane) and C(data_plane) are read.
      type: dict
      required: true

EXAMPLES: |
  kubeblocks_contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"

RETURN:
  _value:
    description: One dictionary for each host, with name, context, plane and, if set, operator_name, kubeconfig,
      server, failure_domain, pools, clients and may_be_control_plane.
    type: list
    elements: dict
