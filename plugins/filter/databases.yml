---
DOCUMENTATION:
  name: databases
  short_description: One list of all databases of the inventory
  version_added: 0.1.0
  description:
    - Joins the short form and the list of each engine. Without any etcd, there is one with the name C(etcd).
  options:
    _input:
      description:
        - For C(etcd) and C(postgresql) a dictionary with the variables C(name), C(namespace) and C(clusters) of its
          role. That of C(postgresql) also has C(etcd).
      type: dict
      required: true

EXAMPLES: |
  databases: "{{ declared | kubeblocks.multicluster.databases }}"

RETURN:
  _value:
    description: >-
      The entries, those of etcd first, with C(engine), C(namespace) and C(key). A PostgreSQL has the key of its
      C(etcd).
    type: list
    elements: dict
