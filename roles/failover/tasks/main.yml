---
- name: Mark contexts as unavailable
  ansible.builtin.import_tasks: mark.yml
  vars:
    __failover_state: marked
  tags: [failover]

# Last, because clusters that are certainly dead are marked and disconnected all the same.
- name: Stop if a cluster has no verdict
  ansible.builtin.fail:
    msg: >-
      cannot tell whether these clusters are dead, so they are not marked: {{ failover_result.undecided | join('. ') }}.
      Run again, or name them in failover_names if you know it.
  when: failover_result.undecided | length > 0
  tags: [failover]
