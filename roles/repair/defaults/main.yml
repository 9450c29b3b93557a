---
# Made by make generate from plugins/module_utils/_spec. Change that.
repair_wait_timeout: 900
repair_marked: []
repair_new_volumes: []
repair_compact: false
repair_cluster_id: ""
