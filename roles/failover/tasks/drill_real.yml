---
# The command that breaks a cluster runs before the first module that writes.
- name: Drill | Verify which clusters the contexts lead to
  kubeblocks.multicluster.context_identity_info:
    request_timeout: "{{ kubeblocks_request_timeout or 3 }}"
  register: __failover_identity

- name: Drill | Require confirmation
  ansible.builtin.assert:
    that:
      - failover_names | length > 0
      - failover_drill_consent == failover_names | join(",")
    fail_msg: >-
      A real drill marks {{ failover_names | join(', ') or 'the contexts in failover_names, which is empty' }} as
      unavailable for a while. To confirm it, set failover_drill_consent to the same names, separated by commas.
    quiet: true

- name: Drill | Find addresses that remain reachable
  ansible.builtin.import_role:
    name: kubeblocks.multicluster.endpoints
    tasks_from: info

- name: Drill | Check that etcd responds
  kubeblocks.multicluster.etcd_write_check:
    endpoints: "{{ __failover_remaining_endpoints }}"
    tls_secret: "{{ __failover_tls_secret if __failover_has_tls else omit }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
  check_mode: true

- name: Drill | Create a directory for its status files
  ansible.builtin.tempfile:
    state: directory
    suffix: .drill
  register: __failover_status_dir

- name: Drill | Save the variables with which to undo the drill
  ansible.builtin.copy:
    content: "{{ __failover_undo | kubeblocks.multicluster.extra_vars }}"
    dest: "{{ __failover_status_dir.path }}/variables.json"
    mode: "0600"
  diff: false
  changed_when: false

- name: Drill | Start a watchdog that undoes the drill if this run dies
  ansible.builtin.shell:
    cmd: |
      status={{ __failover_status_dir.path | quote }}
      wait_for() { for second in $(seq "$1"); do [ -e "$status/$2" ] && return; sleep 1; done; return 1; }
      wait_for 150 started
      wait_for {{ __failover_drill_limit }} undoing && wait_for {{ __failover_undo_limit }} finished && exit
      trap 'rm -r "$status"' EXIT
      touch "$status/stop"
      {{ failover_drill_repair_command or 'true' }}
      for try in $(seq 12); do
        {{ ansible_playbook_python | dirname }}/ansible-playbook {{ __common_inventories }} \
          kubeblocks.multicluster.failback -e @"$status/variables.json" && exit
        sleep 10
      done
      exit 1
    chdir: "{{ lookup('ansible.builtin.env', 'PWD') or playbook_dir }}"
    executable: /bin/bash
  async: "{{ __failover_drill_limit + __failover_undo_limit + 3600 }}"
  poll: 0
  register: __failover_watchdog
  changed_when: false

- name: Drill | Start test writes
  kubeblocks.multicluster.etcd_write_check:
    endpoints: "{{ __failover_remaining_endpoints }}"
    tls_secret: "{{ __failover_tls_secret if __failover_has_tls else omit }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
    seconds: "{{ __failover_drill_limit + __failover_undo_limit }}"
    stop_file: "{{ __failover_status_dir.path }}/stop"
    progress_file: "{{ __failover_status_dir.path }}/progress"
  async: "{{ __failover_drill_limit + __failover_undo_limit + 120 }}"
  poll: 0
  register: __failover_write_check
  changed_when: false

- name: Drill | Wait until a write is acknowledged
  ansible.builtin.wait_for:
    path: "{{ __failover_status_dir.path }}/progress"
    timeout: 120

- name: Drill | Break, mark and undo
  block:
    - name: Drill | Tell the watchdog that the drill has started
      ansible.builtin.file:
        path: "{{ __failover_status_dir.path }}/started"
        state: touch
        mode: "0644"
      changed_when: false

    - name: Drill | Run the command that breaks the cluster
      ansible.builtin.command:
        argv: "{{ failover_drill_break_command | split }}"
      when: failover_drill_break_command | length > 0
      changed_when: true

    - name: Drill | Mark the contexts
      ansible.builtin.include_tasks:
        file: mark.yml
        apply:
          tags: [failover]
      vars:
        __failover_state: marked
        failover_purpose: "{{ 'failure' if failover_drill_break_command else 'maintenance' }}"
        __failover_is_drill: true
  always:
    - name: Drill | Save the result of marking
      ansible.builtin.set_fact:
        __failover_marked: "{{ failover_result | default({}) }}"

    - name: Drill | Tell the watchdog that the drill is being undone
      ansible.builtin.file:
        path: "{{ __failover_status_dir.path }}/undoing"
        state: touch
        mode: "0644"
      changed_when: false

    - name: Drill | Run the repair command
      ansible.builtin.command:
        argv: "{{ failover_drill_repair_command | split }}"
      when: failover_drill_repair_command | length > 0
      changed_when: true

    - name: Drill | Remove the marks
      ansible.builtin.include_tasks:
        file: mark.yml
        apply:
          tags: [failover]
      vars:
        __failover_state: unmarked
        __failover_retries: 12

    - name: Drill | Tell the watchdog that the drill has finished
      ansible.builtin.file:
        path: "{{ __failover_status_dir.path }}/{{ item }}"
        state: touch
        mode: "0644"
      loop: [finished, stop]
      changed_when: false

- name: Drill | Read the result of the test writes
  ansible.builtin.async_status:
    jid: "{{ __failover_write_check.ansible_job_id }}"
  register: failover_drill_result
  until: failover_drill_result is finished
  retries: 60
  delay: 2

- name: Drill | Wait until the watchdog has ended
  ansible.builtin.async_status:
    jid: "{{ __failover_watchdog.ansible_job_id }}"
  register: __failover_watchdog_result
  until: __failover_watchdog_result is finished
  retries: 60
  delay: 1

- name: Drill | Delete the status files
  ansible.builtin.file:
    path: "{{ __failover_status_dir.path }}"
    state: absent
  changed_when: false

- name: Drill | Show the result
  ansible.builtin.debug:
    msg: >-
      {{ failover_drill_result.summary }}. The operator worked again
      {{ __failover_marked.seconds.reconciles ~ ' s' if (__failover_marked.seconds | default({})).reconciles is defined else 'an unknown time' }}
      after the decision
