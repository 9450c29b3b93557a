---
DOCUMENTATION:
  name: with_warnings
  short_description: Add warnings to the status
  version_added: 0.1.0
  description:
    - With a warning, the verdict is no longer C(well).
  positional: lines
  options:
    _input:
      description: The C(overview) of M(kubeblocks.multicluster.status_info).
      type: dict
      required: true
    lines:
      description: The warnings.
      type: list
      elements: str
      required: true

EXAMPLES: |
  overview: "{{ status.overview | kubeblocks.multicluster.with_warnings(mesh.problems) }}"

RETURN:
  _value:
    description: The same with these warnings.
    type: dict
