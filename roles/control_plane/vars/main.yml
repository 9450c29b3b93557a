---
__control_plane_secret: kubeblocks-contexts
__control_plane_charts:
  - release: "{{ kubeblocks_release }}"
    ref: "{{ kubeblocks_chart_ref }}"
    version: "{{ kubeblocks_version }}"
    values: "{{ __control_plane_values | combine(__common_operator_values, control_plane_values, recursive=true) }}"
  - release: kb-addon-etcd
    ref: "{{ kubeblocks_etcd_chart_ref }}"
    version: "{{ kubeblocks_etcd_chart_version }}"
    values: "{{ __control_plane_etcd_values | combine(control_plane_etcd_values, recursive=true) }}"
__control_plane_contexts: "{{ __common_lock.identity.data_planes }}"
# Marked contexts must stay marked. Without this value, Helm would remove the marks.
__control_plane_marked: "{{ __control_plane_contexts | intersect(__common_lock.marked_contexts) }}"
__control_plane_annotations:
  kubeblocks.multicluster/kubeconfig-hash: "{{ __control_plane_credentials.kubeconfig_hash }}"
# The operator's image and settings, for the CronJob that renews its tokens.
__control_plane_image: >-
  {{ __control_plane_default_image | combine(__common_pull_secrets, control_plane_values.image
  | default({}, true), recursive=true) }}
__control_plane_pod_metadata: >-
  {{ 'kubeblocks-token-renewal'
  | kubeblocks.multicluster.job_metadata(kubeblocks_pod_labels, kubeblocks_pod_annotations) }}
__control_plane_default_image:
  registry: "{{ __common_docker }}"
  tag: "{{ kubeblocks_version }}"
  tools: {repository: apecloud/kubeblocks-tools}
  imagePullSecrets: []
__control_plane_values:
  image:
    registry: "{{ __common_docker }}"
  dataProtection:
    image:
      registry: "{{ __common_docker }}"
    podAnnotations: "{{ __control_plane_annotations }}"
  podAnnotations: "{{ __control_plane_annotations }}"
  multiCluster:
    kubeConfig: "{{ __control_plane_secret }}"
    mountPath: /var/run/secrets/kubeblocks.io/multicluster
    contexts: "{{ __control_plane_contexts | join(',') }}"
    contextsDisabled: "{{ __control_plane_marked | join(',') }}"
  autoInstalledAddons: []
  upgradeAddons: false
__control_plane_etcd_values:
  image:
    registry: "{{ __common_quay }}"
  images:
    registry: "{{ __common_docker }}"
  # Those that we test. The addon's own newest one is 3.6.1, in which a repaired member may not start again.
  etcdVersions:
    - {version: 3.6.5, imageTag: v3.6.5}
    - {version: 3.5.15, imageTag: v3.5.15}
