---
failover_names: []
failover_purpose: failure
failover_reason: ""
failover_accept: []
failover_orphans: report
failover_delete_claims: []
failover_window: 60
failover_samples: 5
failover_method: auto
failover_in_cluster: always
failover_drill_mode: "{{ drill_mode | default('paper') }}"
failover_drill_consent: "{{ drill_consent | default('') }}"
failover_drill_seconds: 120
failover_drill_break_command: ""
failover_drill_repair_command: ""
failover_watch_timeout: 420
failover_members_timeout: 300
