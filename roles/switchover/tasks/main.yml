---
- name: Require a member or clusters to avoid
  ansible.builtin.assert:
    that: switchover_member | length > 0 or switchover_avoid | length > 0
    fail_msg: >-
      Nothing was changed. Set switchover_avoid to the clusters that the leader should leave, or switchover_member to
      the Pod that should lead.
    quiet: true
  tags: [switchover]

- name: Move the leader
  kubeblocks.multicluster.database_leader:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
  register: switchover_result
  tags: [switchover]
