---
security_fixes:
  - replace_control_plane - only creates Clusters from copies that most data planes have. Before, somebody who could create ConfigMaps in one data plane could let it create any object.
  - repair, restore - only copy Services and ConfigMaps to other clusters if the operator made them and most clusters have the same.
  - backup - only gives the password of etcd to Pods that are members according to the control plane or to most data planes.
  - Addresses and URLs that clusters return are only used if they are addresses and URLs.
  - Pods that have the labels of a member, but are none, get no password and delay no playbook. ``status`` names them, and other objects that look like a part of a database.
  - Responses of clusters and outputs of commands are limited in size.
  - The renewal of tokens continues if one data plane returns very long answers.
  - site - the CA of the mesh and the settings of etcd are only taken from data planes if most of them have the same. A CA can be accepted with ``mesh.existing_ca=ID``.
breaking_changes:
  - site - does not create an etcd while a data plane has a volume or a copy of an earlier one with this name, until ``cluster.name_taken=ID`` is accepted.
  - The Lease of another run is taken over with ``lease.held=ID`` and the ID from the message. It has no effect on other runs, so it can stay in the inventory.
minor_changes:
  - repair - asks which etcd to keep if one of them does not respond, and never deletes the data of another etcd.
  - A run whose Lease was taken over stops before it changes something.
  - status, site - an active alarm of etcd is a problem, because etcd refuses all writes.
bugfixes:
  - replace_control_plane - databases that have volumes but no Pods are taken over too, and no longer replaced by empty ones.
  - site - does not shrink volumes that were enlarged elsewhere. KubeBlocks refuses all changes of a database then.
  - restore - after an interruption, the member's own data is found by its ID and not by the time in its name.
  - failback - connects a returned cluster to the mesh although a member there has no Pod that was given up in a restore. Before, other members there could never catch up.
  - failback - changes the record of restored databases only while it holds the Lease.
  - site - removes a temporary setting that a killed update of etcd has left, also from databases that were not created by this collection.
