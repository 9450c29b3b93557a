---
- name: Take a backup, and delete old ones
  kubeblocks.multicluster.database_backup:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
  run_once: true
  register: backup_result
  tags: [backup]
