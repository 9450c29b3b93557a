---
DOCUMENTATION:
  name: with_warnings
  short_description: Add warnings to the status
  version_added: 0.1.0
  description:
    - With a warning, the verdict is no longer C(well).
  positional: findings
  options:
    _input:
      description: The C(overview) of M(kubeblocks.multicluster.status_info).
      type: dict
      required: true
    findings:
      description: The warnings, such as the C(findings) of M(kubeblocks.multicluster.mesh_info).
      type: list
      elements: dict
      required: true

EXAMPLES: |
  overview: "{{ status.overview | kubeblocks.multicluster.with_warnings(mesh.findings) }}"

RETURN:
  _value:
    description: The same with these warnings.
    type: dict
