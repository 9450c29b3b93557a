---
- name: MetalLB | Create its namespace
  ansible.builtin.import_tasks: ../../common/tasks/objects.yml
  vars:
    __common_objects: ["{{ __load_balancer_namespace }}"]

- name: MetalLB | Install MetalLB
  ansible.builtin.import_tasks: ../../common/tasks/releases.yml
  vars:
    __common_namespace: "{{ __load_balancer_namespace.metadata.name }}"
    __common_repository: "{{ load_balancer_chart_repo }}"
    __common_charts: "{{ __load_balancer_charts }}"
    __common_secret_values: "{{ load_balancer_values }}"

- name: MetalLB | Configure the address pool
  kubeblocks.multicluster.metallb_configuration:
    namespace: "{{ __load_balancer_namespace.metadata.name }}"
  register: __load_balancer_configuration
