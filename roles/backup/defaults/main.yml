---
# Made by make generate from plugins/module_utils/_spec. Change that.
backup_folder: ~/kubeblocks-backups
backup_s3: {}
backup_keep: 14
backup_keep_days: 0
backup_restore_test: false
backup_timeout: 3600
