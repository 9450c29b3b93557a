---
- name: Stop if the chosen database is not in the inventory
  ansible.builtin.fail:
    msg: >-
      Nothing was written, because the inventory has no database {{ kubeblocks_database }}. Add it,
      or leave kubeblocks_database out.
  when: kubeblocks_database | length > 0 and not __common_chosen[0].engine
  run_once: true
  tags: [preflight, always]

# Runs with every tag of site.yml, because the other roles use its result.
- name: Check every context
  kubeblocks.multicluster.preflight_info:
    databases: "{{ __preflight_databases }}"
    kubeblocks_version: "{{ kubeblocks_version }}"
    experimental: "{{ kubeblocks_experimental }}"
    operator_values: "{{ control_plane_values | default(omit) }}"
    manage_access: "{{ data_plane_manage_access | default(omit) }}"
    crds: "{{ kubeblocks_crds }}"
    charts: "{{ __preflight_charts }}"
    probe_image: "{{ kubeblocks_probe_image }}"
    round_trip_image: "{{ kubeblocks_bash_image }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    mesh_certificates: "{{ cluster_mesh_certificates | default(omit) }}"
    take_over: "{{ etcd_take_over | default(omit) }}"
    request_timeout: "{{ kubeblocks_request_timeout or preflight_deadline | float / 6 }}"
  run_once: true
  register: preflight_result
  # The last task stops the run. If this one failed, Ansible would print all facts and hide the findings.
  failed_when: false
  tags: [preflight, always]

- name: Stop if nothing could be checked
  ansible.builtin.fail:
    msg: "{{ preflight_result.msg }}"
  when: preflight_result.preflight_report is not defined
  run_once: true
  tags: [preflight, always]

- name: Stop if a check failed
  ansible.builtin.fail:
    msg: >-
      Nothing was written. Fix the findings above, then run
      again.{{ __preflight_others if __common_chosen | length > 2 else '' }}
  vars:
    __preflight_others: " If they are about one database, -e kubeblocks_database=NAME goes on with another."
  when: preflight_result.preflight_report.verdict == "fail"
  run_once: true
  tags: [preflight, always]

# Once its etcd exists, site refuses it before anything of it is written, and goes on with the other databases.
- name: Try each new PostgreSQL, without creating it
  ansible.builtin.include_role:
    name: kubeblocks.multicluster.postgresql
    tasks_from: preflight
    rolespec_validate: false
    apply:
      tags: [preflight]
  when:
    - inventory_hostname in groups.control_plane and __preflight_new | length > 0
    - not etcd_take_over | default(false) # these exist in the data planes
  tags: [preflight]

- name: Stop if a PostgreSQL would be refused
  ansible.builtin.fail:
    msg: Nothing was written. Fix the findings above, then run again.
  when: hostvars[groups.control_plane[0]].postgresql_result.failed | default(false)
  run_once: true
  tags: [preflight]
