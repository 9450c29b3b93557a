---
minor_changes:
  - preflight - the timeout of a request to an API server can be set with ``kubeblocks_request_timeout``.
bugfixes:
  - failover, failback - a single slow response of a cluster could stop the run or leave a member without a stand-in Service. Such requests are retried, or may take up to 15 seconds.
  - Roles that use Helm waited for another Helm on the same host that worked on a different cluster with the same context name.
