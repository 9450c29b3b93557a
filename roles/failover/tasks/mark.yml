---
# In a mesh, returned members can only catch up when they are connected again.
- name: Mark | Reconnect clusters that have returned to the mesh
  ansible.builtin.include_tasks:
    file: peers.yml
    apply:
      tags: [failover]
  vars:
    __failover_peers: connected
  when: __failover_state == 'unmarked'

- name: Mark | Check, update the operator, and wait for it
  kubeblocks.multicluster.context_mark:
    state: "{{ __failover_state }}"
    simulate: "{{ __failover_simulate | default(false) }}"
    command: ansible-playbook {{ __common_inventories }}
    databases: >-
      {{ __common_chosen | map('dict2items') | map('selectattr', 'key', 'in', ['namespace', 'name'])
      | map('items2dict') }}
    probe_image: "{{ kubeblocks_probe_image }}"
  register: failover_result
  # A later task stops the run. If this one failed, Ansible would print all samples and hide the table.
  failed_when: false

- name: Mark | Stop after an error
  ansible.builtin.fail:
    msg: "{{ failover_result.msg }}"
  when: failover_result.verdicts is not defined

- name: Mark | Show what would prevent the failover
  ansible.builtin.debug:
    msg: "{{ failover_result.blockers }}"
  when: __failover_simulate | default(false)

- name: Mark | Stop if it was refused
  ansible.builtin.fail:
    msg: "{{ failover_result.msg.splitlines() | first }} see the lines above."
  when: failover_result.refused and not __failover_simulate | default(false)

# This also updates a returned cluster, whose list may contain clusters that died in the meantime.
- name: Mark | Disconnect dead clusters from the mesh
  ansible.builtin.include_tasks:
    file: peers.yml
    apply:
      tags: [failover]
  vars:
    __failover_peers: disconnected
    __failover_assume_dead: >-
      {{ failover_result.newly_marked | default([]) | select('in', __failover_dead) }}
    __failover_dead: >-
      {{ failover_result.verdicts | dict2items | selectattr('value.verdict', 'equalto', 'DEAD')
      | map(attribute='key') }}
