---
DOCUMENTATION:
  name: version_defaults
  short_description: The defaults that follow the version of KubeBlocks
  version_added: 0.1.0
  description:
    - Returns what the roles install with this version. An unknown one gets the defaults of 1.0.
  options:
    _input:
      description: Version of KubeBlocks, such as V(1.0.2).
      type: str
      required: true

EXAMPLES: |
  definition: "{{ (kubeblocks_version | kubeblocks.multicluster.version_defaults).etcd_definition }}"

RETURN:
  _value:
    description: >-
      C(etcd_chart_version), C(etcd_definition), C(operator_values) for its chart, and C(images) that no chart names.
    type: dict
