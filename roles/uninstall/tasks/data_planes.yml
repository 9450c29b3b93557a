---
- name: Clean the data planes that were removed
  kubeblocks.multicluster.uninstall:
    contexts: >-
      {{ hostvars | kubeblocks.multicluster.contexts({'control_plane': groups.control_plane, 'data_plane':
      groups.removed_data_plane}) }}
    only_data_planes: true
    databases: []
    namespaces: "{{ kubeblocks_database_namespaces }}"
    record: "{{ uninstall_record }}.data-planes"
  when: groups.removed_data_plane | default([]) | length > 0
  tags: [uninstall]
