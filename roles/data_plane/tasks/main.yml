---
- name: Create the namespaces and the operator's ServiceAccount
  ansible.builtin.import_tasks: ../../common/tasks/objects.yml
  vars:
    __common_objects: "{{ lookup('ansible.builtin.template', 'objects.yml.j2') | from_yaml_all | select | list }}"
  tags: [data_plane]

- name: Copy StorageClasses to the names that all clusters have
  kubeblocks.multicluster.storage_class_copies:
    classes: "{{ kubeblocks_storage_classes }}"
  when: kubeblocks_storage_classes | default({}) | length > 0
  tags: [data_plane]
