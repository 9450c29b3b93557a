---
- name: Take a backup, and delete old ones
  kubeblocks.multicluster.database_backup:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    folder: "{{ backup_folder }}"
    s3: "{{ backup_s3 or omit }}"
    keep: "{{ backup_keep }}"
    keep_days: "{{ backup_keep_days }}"
    restore_test: "{{ backup_restore_test }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
    timeout: "{{ backup_timeout }}"
  run_once: true
  register: backup_result
  tags: [backup]
