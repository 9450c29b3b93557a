---
- name: Stop if the options do not fit together
  ansible.builtin.fail:
    msg: >-
      Nothing was done. restore_target_time and restore_name are only for a PostgreSQL of the inventory, and
      restore_give_up is not for its backups.
  when: >-
    (__restore_names_backup and restore_give_up | length > 0) if __restore_is_postgresql
    else (restore_target_time != '' or restore_name != '')
  tags: [restore]

- name: Make a new PostgreSQL from its backups, or list their times
  ansible.builtin.include_role:
    name: kubeblocks.multicluster.postgresql
    apply:
      tags: [restore]
  vars:
    __postgresql_entries: ["{{ __restore_entry }}"]
    __postgresql_restore:
      origin: "{{ __common_database.name }}"
      backup: "{{ restore_backup or ('latest' if __restore_names_backup else '') }}"
      target_time: "{{ restore_target_time | string }}"
      timeout: "{{ restore_timeout }}"
  when:
    - __restore_is_postgresql
    - __restore_names_backup or ansible_check_mode
  tags: [restore]

- name: Show its entry for the inventory
  ansible.builtin.debug:
    msg: >-
      Add this to postgresql_clusters:
      {{ __restore_entry | dict2items | rejectattr('key', 'in', ['engine', 'key']) | items2dict | to_json }}
  when:
    - __restore_is_postgresql
    - __restore_entry.key not in __common_keys
  tags: [restore]

- name: Restore the data
  kubeblocks.multicluster.database_restore:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
  register: restore_result
  when: >-
    not __restore_is_postgresql or (not __restore_names_backup and postgresql_result.exists | default(true))
  tags: [restore]

# When their clusters return, nobody must reach the old members there.
- name: Disconnect the clusters of lost members from the mesh
  kubeblocks.multicluster.mesh_peers:
  when:
    - __common_has_mesh
    - restore_result.given_up | default([]) | length > 0
  tags: [restore]
