---
# Applies __common_objects.
- name: Objects | Apply what differs
  kubeblocks.multicluster.applied_objects:
    definitions: "{{ __common_objects }}"
    name_control_plane: "{{ 'data_plane' in group_names }}"
