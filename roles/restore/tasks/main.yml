---
- name: Restore the data
  kubeblocks.multicluster.database_restore:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    give_up: "{{ restore_give_up }}"
    wait_timeout: "{{ restore_wait_timeout }}"
    backup: "{{ restore_backup }}"
    folder: "{{ restore_folder }}"
    s3: "{{ restore_s3 or omit }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
    accept: "{{ restore_accept }}"
    timeout: "{{ restore_timeout }}"
  register: restore_result
  tags: [restore]

# When their clusters return, nobody must reach the old members there.
- name: Disconnect the clusters of lost members from the mesh
  kubeblocks.multicluster.mesh_peers:
  when:
    - __common_has_mesh
    - restore_result.given_up | length > 0
  tags: [restore]
