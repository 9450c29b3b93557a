---
DOCUMENTATION:
  name: chart_repository
  short_description: The repository of a Helm chart
  version_added: 0.1.0
  description:
    - Returns the URL of the repository if the chart is given by name.
    - Returns an empty string for a directory, an archive or a URL such as C(oci://registry/chart), which need no
      repository.
  positional: chart
  options:
    _input:
      description: URL of the repository.
      type: str
      required: true
    chart:
      description: Name, directory or URL of the chart.
      type: str
      required: true

EXAMPLES: |
  chart_repo_url: "{{ repository | kubeblocks.multicluster.chart_repository('etcd') | default(omit, true) }}"

RETURN:
  _value:
    description: The URL, or an empty string.
    type: str
