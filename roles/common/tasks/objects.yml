---
# Applies __common_objects.
- name: Objects | Compare with the cluster
  kubeblocks.multicluster.object_drift_info:
    definitions: "{{ __common_objects }}"
    name_control_plane: "{{ 'data_plane' in group_names }}"
  register: __common_drift

- name: Objects | Apply what differs
  kubernetes.core.k8s:
    kubeconfig: "{{ __common_drift.identity.kubeconfig }}"
    context: "{{ __common_drift.identity.context }}"
    definition: "{{ __common_drift.applicable if ansible_check_mode else __common_drift.drifted }}"
    apply: true
    server_side_apply:
      field_manager: kubeblocks.multicluster
      force_conflicts: true
  environment: "{{ __common_drift.identity.environment }}"
  when: __common_drift.drifted | length > 0

- name: Objects | Show objects that depend on others that do not exist yet
  ansible.builtin.debug:
    msg: "{{ __common_drift.drifted | difference(__common_drift.applicable) }}"
  changed_when: true
  when:
    - ansible_check_mode
    - __common_drift.drifted | length > __common_drift.applicable | length
