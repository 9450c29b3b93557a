---
repair_marked: []
repair_compact: false
repair_cluster_id: ""
repair_wait_timeout: 900
repair_new_volumes: []
