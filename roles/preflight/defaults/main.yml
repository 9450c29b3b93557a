---
# Made by make generate from plugins/module_utils/_spec. Change that.
preflight_in_cluster: "{{ __preflight_in_cluster | default('always') }}"
preflight_deadline: 30.0
