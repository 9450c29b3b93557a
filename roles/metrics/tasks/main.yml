---
- name: Create or delete the exporters, and the objects for the Prometheus Operator
  kubeblocks.multicluster.database_metrics:
    databases: "{{ __common_chosen | map(attribute='key') }}"
    namespaces: "{{ __common_databases | map(attribute='namespace') | unique }}"
    alerts: "{{ lookup('ansible.builtin.file', 'alerts.yml') | from_yaml if metrics_enabled | bool else [] }}"
  register: metrics_result
  tags: [metrics]

- name: Give the same to a Prometheus without its operator
  ansible.builtin.include_tasks:
    file: files.yml
    apply:
      tags: [metrics]
  when: metrics_enabled | bool
  tags: [metrics]
