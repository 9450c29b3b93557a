---
security_fixes:
  - site - ``K8S_AUTH_HOST`` and similar variables, which AWX sets for a Kubernetes credential, no longer lead it to another cluster.
  - Tokens and passwords of the kubeconfig are removed from all output, also if a library puts them into an unexpected error.
  - preflight - recognizes nodes in every cloud, so that load balancers on the internet are not created by accident.
minor_changes:
  - Proxies with a password or without ``http://``, ``NO_PROXY`` with ``*.``, tokens in files that end with a new line, empty files in ``KUBECONFIG``, and users to impersonate are taken as ``kubectl`` takes them.
  - site - ``load_balancer_addresses`` can have single addresses.
bugfixes:
  - preflight - regions count, so the zone ``0`` of Azure in two regions is not one failure domain. ``failure_domain`` can be 0.
  - preflight - recognizes old annotations of a default StorageClass, other controllers of load balancers such as kube-vip, and every network plugin before Cilium would be installed next to it.
  - preflight - an expired CA does not matter if the kubeconfig also has the new one.
  - preflight - refuses a file with CRDs that lacks the lines between them, or some of the CRDs.
  - site - the Pod that renews tokens gets no sidecar of a service mesh, with which it never ended.
  - failover - fails if it can ask no member, instead of reporting that no cluster is dead.
  - status - a long error no longer makes the table unreadable.
