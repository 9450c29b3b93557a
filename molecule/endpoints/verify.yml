---
- name: Verify that each member is reachable from every cluster
  hosts: control_plane
  gather_facts: false
  tasks:
    - name: Find the addresses of the members
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.endpoints
        tasks_from: info

    - name: Check that every member has a NodePort that is reachable from the host and the control plane
      ansible.builtin.assert:
        that:
          - endpoints_result.problems == []
          - endpoints_result.endpoints | map(attribute="context") | sort == groups["data_plane"] | sort
          - endpoints_result.endpoints[0].leader
          - ports | length == 3
          - ports | map(attribute="reached") | map(attribute="host") | select("none") | length == 0
          - ports | map(attribute="reached") | map(attribute="control") | select("none") | length == 0
          - endpoints_result.rendered.env.count("https://") == 3
      vars:
        ports: >-
          {{ endpoints_result.endpoints | map(attribute='addresses') | flatten
          | selectattr('kind', 'eq', 'node_port') }}
