---
DOCUMENTATION:
  name: variable_mistakes
  short_description: Find misspelled variables, and values that cannot be read
  version_added: 0.1.0
  description:
    - Compares the variables of these hosts and of the command line with those that the roles of this collection have.
    - An unknown name with one of their prefixes is a mistake if it comes from the command line. In an inventory, it
      only causes a warning, because other roles use such prefixes too.
    - A name is left alone if C(kubeblocks_accept) has C(inventory.variable=NAME).
  positional: hosts
  options:
    _input:
      description: C(hostvars).
      type: dict
      required: true
    hosts:
      description: The hosts whose variables are checked.
      type: list
      elements: str
      required: true
    strict:
      description: >-
        Whether a name in the inventory that is near a known one is a mistake too, and its values are checked.
      type: bool
      default: false

EXAMPLES: |
  mistakes: "{{ hostvars | kubeblocks.multicluster.variable_mistakes(ansible_play_hosts_all, strict=true) }}"

RETURN:
  _value:
    description: One message for each mistake. None of them has the value of a variable.
    type: list
    elements: str
