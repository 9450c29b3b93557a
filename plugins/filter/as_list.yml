---
DOCUMENTATION:
  name: as_list
  short_description: Read a list that may be written with commas
  version_added: 0.1.0
  description:
    - On the command line, C(-e name=a,b) gives a variable a text. This filter makes a list of it.
  options:
    _input:
      description: A list, or a text with commas between the entries.
      type: raw
      required: true

EXAMPLES: |
  namespaces: "{{ kubeblocks_database_namespaces | kubeblocks.multicluster.as_list }}"

RETURN:
  _value:
    description: The entries.
    type: list
