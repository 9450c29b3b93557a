---
- name: Clean the data planes that were removed earlier
  ansible.builtin.import_tasks: data_planes.yml
  when: uninstall_level != 'databases'

- name: Remove what site has created
  kubeblocks.multicluster.uninstall:
    namespaces: "{{ kubeblocks_database_namespaces }}"
    credentials_secret: "{{ __common_secret if kubeblocks_credentials_secret else omit }}"
  register: uninstall_result
  tags: [uninstall]

- name: Stop if a cluster is left
  ansible.builtin.fail:
    msg: "not finished: {{ uninstall_result.left | join(', ') }} could not be cleaned. Run again when it is back."
  when: uninstall_result.left | length > 0
  tags: [uninstall]
