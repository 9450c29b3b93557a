---
# The cluster is running. Dead clusters are tested in tests/e2e and tests/stories.
scenario:
  name: failover
provisioner:
  inventory:
    group_vars:
      all:
        failover_purpose: maintenance
        failover_reason: a scenario
        failover_window: 10
        failover_samples: 4
