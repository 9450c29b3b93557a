---
# The defaults of roles that run later.
__preflight_etcd: "{{ lookup('ansible.builtin.file', role_path ~ '/../etcd/defaults/main.yml') | from_yaml }}"
__preflight_postgresql_defaults: >-
  {{ lookup('ansible.builtin.file', role_path ~ '/../postgresql/defaults/main.yml') | from_yaml }}
__preflight_defaults:
  etcd:
    placement: "{{ etcd_placement | default([]) }}"
    replicas: "{{ etcd_replicas | default(__preflight_etcd.etcd_replicas) }}"
    resources: "{{ etcd_resources | default(__preflight_etcd.etcd_resources) }}"
    storage_class: "{{ etcd_storage_class | default('') }}"
    tls: "{{ etcd_tls | default(__preflight_etcd.etcd_tls) }}"
    metrics: "{{ metrics_enabled | default(false) }}"
    peer_exposure: "{{ kubeblocks_network }}"
    peer_clouds: "{{ kubeblocks_clouds }}"
    peer_scope: "{{ etcd_peer_scope | default(__preflight_etcd.etcd_peer_scope) }}"
    peer_annotations: "{{ etcd_peer_annotations | default({}) }}"
  postgresql:
    placement: "{{ postgresql_placement | default([]) }}"
    resources: "{{ postgresql_resources | default(__preflight_postgresql_defaults.postgresql_resources) }}"
    proxy_resources: >-
      {{ postgresql_proxy_resources | default(__preflight_postgresql_defaults.postgresql_proxy_resources) }}
    metrics: "{{ metrics_enabled | default(false) }}"
    storage_class: "{{ postgresql_storage_class | default('') }}"
__preflight_keys: >-
  {{ __common_chosen | map(attribute='key') + __common_chosen | selectattr('etcd', 'defined') | map(attribute='etcd') }}
__preflight_databases: >-
  {{ __common_databases | selectattr('key', 'in', __preflight_keys)
  | kubeblocks.multicluster.with_defaults(__preflight_defaults) }}
__preflight_metallb: >-
  {{ lookup('ansible.builtin.file', role_path ~ '/../load_balancer/defaults/main.yml') | from_yaml }}
__preflight_metallb_ref: "{{ load_balancer_chart_ref | default(__preflight_metallb.load_balancer_chart_ref) }}"
__preflight_metallb_repo: "{{ load_balancer_chart_repo | default(__preflight_metallb.load_balancer_chart_repo) }}"
__preflight_charts:
  - release: "{{ kubeblocks_release }}"
    values: "{{ __common_operator_values | combine(control_plane_values | default({}, true), recursive=true) }}"
    ref: "{{ kubeblocks_chart_ref }}"
    version: "{{ kubeblocks_version }}"
    repo: "{{ kubeblocks_chart_repo | kubeblocks.multicluster.chart_repository(kubeblocks_chart_ref) }}"
  - release: kb-addon-etcd
    values: "{{ control_plane_etcd_values | default({}) }}"
    ref: "{{ kubeblocks_etcd_chart_ref }}"
    version: "{{ kubeblocks_etcd_chart_version }}"
    repo: "{{ kubeblocks_chart_repo | kubeblocks.multicluster.chart_repository(kubeblocks_etcd_chart_ref) }}"
  - plane: data
    release: metallb
    values: >-
      {{ {'speaker': {'frr': {'enabled': false}}, 'frrk8s': {'enabled': false}}
      | combine(load_balancer_values | default({}), recursive=true) }}
    ref: "{{ __preflight_metallb_ref }}"
    version: "{{ load_balancer_version | default(__preflight_metallb.load_balancer_version) }}"
    repo: "{{ __preflight_metallb_repo | kubeblocks.multicluster.chart_repository(__preflight_metallb_ref) }}"
# The PostgreSQLs that do not exist, and what the inventory says of their etcds.
__preflight_absent: >-
  {{ preflight_result.preflight_report.contexts[inventory_hostname].clusters | default({}) | dict2items
  | rejectattr('value') | map(attribute='key') }}
__preflight_new: >-
  {{ __common_chosen | selectattr('engine', 'eq', 'postgresql') | selectattr('key', 'in', __preflight_absent)
     | selectattr('etcd', 'in', __preflight_keys if preflight_in_cluster == 'always' else __preflight_absent) }}
__preflight_its_etcd: >-
  {{ __preflight_defaults.etcd | combine(__common_databases | selectattr('key', 'eq', item.etcd) | list) }}
