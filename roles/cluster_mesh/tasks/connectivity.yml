---
- name: Connectivity | Test every connection
  kubeblocks.multicluster.mesh_connectivity:
    image: "{{ kubeblocks_python_image }}"
  register: cluster_mesh_connectivity_result
  # The report is written even if connections failed. The last task stops the run.
  failed_when: false
  tags: [cluster_mesh]

- name: Connectivity | Stop if nothing could be tested
  ansible.builtin.fail:
    msg: "{{ cluster_mesh_connectivity_result.msg }}"
  when: cluster_mesh_connectivity_result.checks is not defined
  tags: [cluster_mesh]

- name: Connectivity | Write the JUnit report
  ansible.builtin.copy:
    content: "{{ cluster_mesh_connectivity_result.junit }}"
    dest: "{{ cluster_mesh_connectivity_junit | expanduser | realpath }}"
    mode: "0644"
  when: cluster_mesh_connectivity_junit | length > 0 and not ansible_check_mode
  changed_when: false
  tags: [cluster_mesh]

- name: Connectivity | Stop if a connection failed
  ansible.builtin.fail:
    msg: "{{ cluster_mesh_connectivity_result.msg }}"
  when: not cluster_mesh_connectivity_result.healthy and not ansible_check_mode
  tags: [cluster_mesh]
