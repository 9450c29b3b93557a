---
# Ansible skips a play without hosts and reports success. So with --limit, a failover could do nothing.
- name: Check --limit and the variables
  hosts: control_plane:data_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Stop if --limit excludes a required host
      ansible.builtin.fail:
        msg: >-
          Nothing was done, because --limit excludes {{ __excluded_hosts | sort | join(', ') }}. Run this playbook
          without --limit, or include {{ 'it' if __excluded_hosts | length == 1 else 'them' }}.
      vars:
        __excluded_hosts: "{{ __required_hosts | default(groups.control_plane) | difference(ansible_play_hosts_all) }}"
      when: __excluded_hosts | length > 0
      run_once: true
      tags: [always]

    - name: Check the variables
      ansible.builtin.import_tasks: tasks/check_variables.yml
