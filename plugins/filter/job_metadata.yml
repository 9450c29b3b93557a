---
DOCUMENTATION:
  name: job_metadata
  short_description: Labels and annotations for the Pods of a Job
  version_added: 0.1.0
  description:
    - Adds the labels and annotations that keep the sidecars of service meshes out of a Pod. With a sidecar, a Job would
      never end.
  positional: labels, annotations
  options:
    _input:
      description: Value of the label C(app.kubernetes.io/name).
      type: str
      required: true
    labels:
      description: More labels.
      type: dict
      required: true
    annotations:
      description: More annotations.
      type: dict
      required: true

EXAMPLES: |
  metadata: "{{ 'renewal' | kubeblocks.multicluster.job_metadata(kubeblocks_pod_labels, kubeblocks_pod_annotations) }}"

RETURN:
  _value:
    description: The C(labels) and C(annotations) for the template of the Pods.
    type: dict
