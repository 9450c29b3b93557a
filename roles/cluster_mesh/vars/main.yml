---
__cluster_mesh_member: "{{ __cluster_mesh_plan.plan[inventory_hostname] }}"
__cluster_mesh_charts:
  - release: cilium
    ref: "{{ cluster_mesh_chart_ref }}"
    version: "{{ __cluster_mesh_member.version }}"
    values: "{{ __cluster_mesh_member.helm_values | combine(cluster_mesh_values, recursive=true) }}"
