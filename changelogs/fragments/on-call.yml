---
breaking_changes:
  - status - ends with an error if a database does not exist or cannot write, or if no cluster responds.
  - status - says first what is wrong and what to do. Its table has sizes and free space in place of IDs and addresses.
minor_changes:
  - repair - ``repair_new_volumes`` replaces volumes that are full, broken, lost or too small.
  - backup - notes the last backup in the control plane. ``status`` shows it, and ``restore --check`` lists backups.
  - failover - a mark says who has set it, on which host and for what. A refusal ends with the next command.
  - site - writes a page for the person on call, and creates a PodDisruptionBudget where a cluster has several members of an etcd.
  - site - refuses a larger ``etcd_storage`` if the volumes cannot grow.
  - preflight, failover, failback - each finding is printed once.
