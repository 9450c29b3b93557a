---
- name: Verify the etcd cluster
  hosts: control_plane
  gather_facts: false
  tasks:
    - name: Query every member
      kubeblocks.multicluster.database_members_info:
        contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
        namespace: etcd
        name: etcd
        wait: true
        wait_phase: true
        wait_timeout: 60
      register: verify_etcd

    - name: Check that three members in three clusters form one etcd with one leader
      ansible.builtin.assert:
        that:
          - verify_etcd.healthy
          - verify_etcd.phase == "Running"
          - members | map(attribute="context") | sort == groups["data_plane"] | sort
          - members | map(attribute="linearizable") | list == [true, true, true]
          - members | map(attribute="cluster_id") | unique | length == 1
          - members | map(attribute="leader_id") | unique | length == 1
          - members[0].leader_id in members | map(attribute="member_id")
          - voters | map(attribute="id") | sort == members | map(attribute="member_id") | sort
      vars:
        members: "{{ verify_etcd.members }}"
        voters: "{{ members | map(attribute='members') | flatten | rejectattr('learner') }}"
