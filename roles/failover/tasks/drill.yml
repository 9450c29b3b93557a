---
- name: Stop for a PostgreSQL
  ansible.builtin.fail:
    msg: >-
      Nothing was done: this collection has no drill for PostgreSQL yet. Run it without kubeblocks_database. It then shows
      what would be left of all databases, but checks only the writes to etcd.
  when: kubeblocks_database | length > 0 and __common_database.engine == 'postgresql'
  tags: [failover]

- name: Show what would happen if these contexts were dead
  ansible.builtin.import_tasks: mark.yml
  vars:
    __failover_state: marked
    __failover_simulate: true
  when: failover_drill_mode == "paper"
  tags: [failover]

# Ansible starts async jobs in the HOME of the environment, but looks for them in the home directory of the user's
# account. This must be a fact, because the lookup itself reads ansible_async_dir.
- name: Set the async directory
  ansible.builtin.set_fact:
    __failover_async_dir: >-
      {{ lookup('ansible.builtin.config', 'async_dir', plugin_type='shell', plugin_name='sh') | expanduser }}
  when: failover_drill_mode == "real"
  tags: [failover]

- name: Fail over and back
  ansible.builtin.include_tasks:
    file: drill_real.yml
    apply:
      tags: [failover]
  vars:
    ansible_async_dir: "{{ __failover_async_dir }}"
    __common_engines: [etcd]
  when: failover_drill_mode == "real"
  tags: [failover]
