---
bugfixes:
  - failover - ended without an error if it could not tell whether a cluster is dead.
