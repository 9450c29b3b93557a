---
__cluster_mesh_member: "{{ __cluster_mesh_plan.plan[inventory_hostname] }}"
# The agent tolerates everything. The operator must also start on nodes that are not ready without it.
__cluster_mesh_pods: >-
  {{ {'operator': {'tolerations': [{'operator': 'Exists'}]}, 'certgen': __common_tolerations, 'clustermesh':
  {'apiserver': __common_tolerations}}
     if kubeblocks_tolerations else {} }}
__cluster_mesh_charts:
  - release: cilium
    ref: "{{ cluster_mesh_chart_ref }}"
    version: "{{ __cluster_mesh_member.version }}"
    values: >-
      {{ __cluster_mesh_member.helm_values
      | combine(__common_pull_secrets, __cluster_mesh_pods, cluster_mesh_values, recursive=true) }}
