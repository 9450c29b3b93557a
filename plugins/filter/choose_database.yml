---
DOCUMENTATION:
  name: choose_database
  short_description: The one database that a run works on
  version_added: 0.1.0
  description:
    - Fails if there are several, and none is named. The etcd of a PostgreSQL does not count.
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
  chosen: "{{ databases | kubeblocks.multicluster.choose_database('orders') }}"

RETURN:
  _value:
    description: The entry.
    type: dict
