---
DOCUMENTATION:
  name: with_defaults
  short_description: Some settings of each database
  version_added: 0.1.0
  description:
    - Each entry keeps its engine, its names and its etcd, and gets the settings of the defaults, with its own values
      where it has some.
  positional: defaults
  options:
    _input:
      description: From P(kubeblocks.multicluster.databases#filter).
      type: list
      elements: dict
      required: true
    defaults:
      description: A dictionary of settings for each engine.
      type: dict
      required: true

EXAMPLES: |
  defaults: {etcd: {storage: 1Gi}, postgresql: {storage: 10Gi}}
  sizes: "{{ databases | kubeblocks.multicluster.with_defaults(defaults) }}"

RETURN:
  _value:
    description: The entries.
    type: list
    elements: dict
