---
# Layer 2 and MetalLB's own BGP need no FRR.
__load_balancer_values:
  loadBalancerClass: "{{ load_balancer_class }}"
  rbac: {create: true}
  crds: {enabled: true, validationFailurePolicy: Fail}
  controller:
    enabled: true
    logLevel: info
    image: {repository: "{{ __common_quay }}/metallb/controller", tag: "v{{ load_balancer_version }}"}
  speaker:
    enabled: true
    logLevel: info
    image: {repository: "{{ __common_quay }}/metallb/speaker", tag: "v{{ load_balancer_version }}"}
    memberlist: {enabled: true}
    # kubeadm gives control plane nodes a label that excludes them. Without other nodes, nobody would announce
    # addresses.
    ignoreExcludeLB: true
    excludeInterfaces: {enabled: true}
    frr: {enabled: false}
  frrk8s: {enabled: false, external: false}
__load_balancer_pods:
  controller: "{{ __common_tolerations }}"
  speaker: "{{ __common_tolerations }}"
# Pod Security: the speaker uses the node's network and raw sockets.
__load_balancer_namespace:
  apiVersion: v1
  kind: Namespace
  metadata:
    name: metallb-system
    labels:
      kubeblocks.multicluster/in-use: "true"
      pod-security.kubernetes.io/enforce: privileged
      pod-security.kubernetes.io/audit: privileged
      pod-security.kubernetes.io/warn: privileged
__load_balancer_charts:
  - release: metallb
    ref: "{{ load_balancer_chart_ref }}"
    version: "{{ load_balancer_version }}"
    values: >-
      {{ __load_balancer_values | combine(__common_pull_secrets, __load_balancer_pods, load_balancer_values,
      recursive=true) }}
