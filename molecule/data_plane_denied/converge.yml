---
- name: Check that preflight finds the missing permission
  hosts: control_plane
  gather_facts: false
  tasks:
    - name: Expect a refusal
      block:
        - name: Check every context
          ansible.builtin.include_role:
            name: kubeblocks.multicluster.preflight
        - name: Fail if it was accepted
          ansible.builtin.fail:
            msg: A credential without a required permission was accepted.
      rescue:
        - name: Check that there is only this finding
          ansible.builtin.assert:
            that:
              - refusals | length == 1
              - refusals[0].id == "access.missing"
              - refusals[0].subject == "k8s-2"
              - "'get clusterrolebindings' in refusals[0].message"
              - preflight_result.msg is search("k8s-2.*get clusterrolebindings")
              - ansible_failed_result.msg is search("Nothing was written")
          vars:
            refusals: "{{ preflight_result.preflight_report.findings | selectattr('severity', 'eq', 'fail') }}"

- name: Prepare the data planes without preflight
  hosts: data_plane
  gather_facts: false
  tasks:
    - name: Expect a failure in one context
      block:
        - name: Prepare this data plane
          ansible.builtin.include_role:
            name: kubeblocks.multicluster.data_plane
        - name: Record the success
          ansible.builtin.set_fact:
            converge_prepared: true
      rescue:
        - name: Check that the failure names the context, the verb and the resource
          ansible.builtin.assert:
            that:
              - ansible_failed_result.msg is match("k8s-2. cannot get clusterrolebindings denied-operator.")
              - "'Grant get on clusterrolebindings' in ansible_failed_result.msg"

    - name: Check that the denied context failed and the others did not
      ansible.builtin.assert:
        that: converge_prepared | default(false) == (inventory_hostname != "k8s-2")
