---
- name: Stop if a variable is misspelled, or its value cannot be read
  ansible.builtin.fail:
    msg: |-
      Nothing was done.
      {% for mistake in __mistakes %}
      {{ mistake }}
      {% endfor %}
  vars:
    __mistakes: >-
      {{ hostvars | kubeblocks.multicluster.variable_mistakes(ansible_play_hosts_all, strict=__is_strict
      | default(false)) }}
  when: __mistakes | length > 0
  run_once: true
  tags: [always]
