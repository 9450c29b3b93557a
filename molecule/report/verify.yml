---
- name: Report
  hosts: control_plane
  gather_facts: false
  roles:
    - role: kubeblocks.multicluster.report
  post_tasks:
    - name: Check the rows of the contexts and of the operator
      ansible.builtin.assert:
        that:
          - report_result.status_report.problems == []
          - report_result.table[2:6] | map("split") | map("first") == groups["control_plane"] + groups["data_plane"]
          - report_result.table[2] is search("control +ready +etcd/etcd +Cluster Running")
          - report_result.table[0] is search("3 of 3 members vote")

- name: Compare the rows with the members' own status
  hosts: data_plane
  gather_facts: false
  tasks:
    - name: Query the member of this context
      kubernetes.core.k8s_exec:
        kubeconfig: "{{ kubeblocks_kubeconfig }}"
        context: "{{ inventory_hostname }}"
        namespace: etcd
        pod: etcd-etcd-{{ groups["data_plane"].index(inventory_hostname) }}
        container: etcd
        command: etcdctl --endpoints=127.0.0.1:2381 endpoint status -w json
      register: verify_status
      changed_when: false

    - name: Check its row
      ansible.builtin.assert:
        that:
          - row is search("in use +etcd-etcd-[0-9] +(leader|follower) +[0-9.]+ MiB")
          - (row is search("  leader  ")) == (status.header.member_id == status.leader)
      vars:
        status: "{{ (verify_status.stdout | from_json)[0].Status }}"
        row: >-
          {{ hostvars[groups['control_plane'][0]].report_result.table | select('match', inventory_hostname ~ ' ')
          | first }}
