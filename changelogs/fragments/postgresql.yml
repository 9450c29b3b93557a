---
major_changes:
  - site - creates a PostgreSQL over three clusters if the inventory has ``postgresql_name``. It fails over by itself after ``postgresql_failover_seconds``. Each commit and each election needs two of the three members.
minor_changes:
  - restore - lets the last member of a PostgreSQL go on alone, if you accept that.
  - status - asks the running PostgreSQL for unsafe parameters and errors in its configuration, tries its address in each cluster, and does not count a replica that lags.
  - switchover - waits for a replica of PostgreSQL that lags, and takes back a request that has failed.
bugfixes:
  - repair - a new cluster in place of a lost one did not get the variables of its member if the first cluster was one of the two others.
