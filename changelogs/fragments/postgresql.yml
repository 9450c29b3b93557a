---
major_changes:
  - site - creates a PostgreSQL over three clusters if the inventory has ``postgresql_name``. It fails over by itself. It can lose commits when two faults meet.
minor_changes:
  - restore - replaces the keys of Patroni in a restored etcd, and gives the PostgreSQL a primary when two of its members respond.
bugfixes:
  - repair - a new cluster in place of a lost one did not get the variables of its member if the first cluster was one of the two others.
