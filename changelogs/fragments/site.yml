---
minor_changes:
  - operator_contexts - deletes marks and credentials of data planes that were removed from the inventory. ``site`` runs it.
  - preflight - refuses to install KubeBlocks beside another release of it, and to replace a newer version.
  - preflight - names a running ``site`` that changes a release, instead of the advice to clear the release.
bugfixes:
  - site - if a Helm upgrade had failed or was killed, and the next run had the old settings again, Helm changed nothing and the broken settings stayed. With new settings, those that only the unfinished upgrade had stayed.
  - site - a data plane that was marked and then removed from the inventory prevented every later ``failover`` and ``failback``.
  - site - if it was killed after a data plane had been removed from the inventory, the operator did not start again, because its kubeconfig no longer had that data plane.
  - status - an operator that is not ready is a problem.
  - endpoints - marked data planes were not recognised if the operator's release was not named ``kubeblocks``.
