---
bugfixes:
  - failover - ended without an error if it could not tell whether a cluster is dead.
  - replace_control_plane - ended without an error if the operator had not taken over an etcd or a PostgreSQL in time.
  - site - ended without an error if it could not apply the parameters of a PostgreSQL.
  - uninstall - ended without an error if a cluster could not be cleaned.
