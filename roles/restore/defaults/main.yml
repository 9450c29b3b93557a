---
restore_give_up: []
restore_wait_timeout: 600
restore_backup: ""
restore_target_time: ""
restore_name: ""
restore_folder: "{{ backup_folder | default('~/kubeblocks-backups') }}"
restore_s3: "{{ backup_s3 | default({}) }}"
restore_timeout: 3600
