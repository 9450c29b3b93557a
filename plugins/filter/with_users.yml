---
DOCUMENTATION:
  name: with_users
  short_description: Add the users of each PostgreSQL to its entry
  version_added: 0.1.0
  description:
    - P(kubeblocks.multicluster.databases#filter) leaves the users out, because they can have passwords. Do not loop
      over the result, because Ansible prints the items of a loop.
  positional: declared
  options:
    _input:
      description: From P(kubeblocks.multicluster.databases#filter).
      type: list
      elements: dict
      required: true
    declared:
      description: The input of P(kubeblocks.multicluster.databases#filter).
      type: dict
      required: true

EXAMPLES: |
  entries: "{{ databases | kubeblocks.multicluster.with_users(declared) }}"

RETURN:
  _value:
    description: The entries.
    type: list
    elements: dict
