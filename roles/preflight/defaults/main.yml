---
preflight_in_cluster: "{{ __preflight_in_cluster | default('always') }}"
preflight_deadline: 30
