---
- name: Files | Stop if some Prometheus would get no alerts
  ansible.builtin.fail:
    msg: >-
      {{ metrics_result.without_operator | join(', ') }}: cannot give Prometheus the alerts: the CRDs PodMonitor
      and PrometheusRule are missing.
      Install the Prometheus Operator, or set metrics_directory to get plain files.
  when: metrics_result.without_operator | length > 0 and metrics_directory | length == 0
  tags: [metrics]

- name: Files | Create their directory
  ansible.builtin.file:
    path: "{{ metrics_directory | expanduser | realpath }}"
    state: directory
    mode: "0755"
  when: metrics_directory | length > 0
  tags: [metrics]

- name: Files | Write the rules and the scrape settings
  ansible.builtin.copy:
    content: "{{ metrics_result.files[item] | to_nice_yaml(indent=2, sort_keys=false) }}"
    dest: "{{ metrics_directory | expanduser | realpath }}/{{ item }}.yml"
    mode: "0644"
  loop: [rules, scrape]
  when: metrics_directory | length > 0
  tags: [metrics]
