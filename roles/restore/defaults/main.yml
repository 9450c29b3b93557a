---
# Made by make generate from plugins/module_utils/_spec. Change that.
restore_target_time: ""
restore_name: ""
restore_wait_timeout: 600
restore_folder: "{{ backup_folder | default('~/kubeblocks-backups') }}"
restore_s3: "{{ backup_s3 | default({}) }}"
restore_give_up: []
restore_backup: ""
restore_timeout: 3600
