---
DOCUMENTATION:
  name: choose_databases
  short_description: The databases that a run works on
  version_added: 0.1.0
  description:
    - All of them, or the one with this name.
  positional: name
  options:
    _input:
      description: From P(kubeblocks.multicluster.databases#filter).
      type: list
      elements: dict
      required: true
    name:
      description: Empty, a name, or C(namespace/name), which need not be in the inventory.
      type: str
      required: true

EXAMPLES: |
  chosen: "{{ databases | kubeblocks.multicluster.choose_databases('orders') }}"

RETURN:
  _value:
    description: The entries.
    type: list
    elements: dict
