---
# Runs once for all hosts. The first host may not be in the mesh itself.
- name: Plan the mesh
  ansible.builtin.import_tasks: plan.yml
  when: __common_has_mesh
  tags: [cluster_mesh]

# Otherwise nobody could tell whether the new version works.
- name: Verify the mesh before the first update
  ansible.builtin.import_tasks: verify.yml
  when:
    - __cluster_mesh_plan.updated_first | default('') | length > 0
    - not __cluster_mesh_plan.first_was_updated and not ansible_check_mode
  tags: [cluster_mesh]

# If it fails, the play ends before the others are updated.
- name: Update Cilium in one cluster first
  ansible.builtin.include_tasks:
    file: install.yml
    apply:
      tags: [cluster_mesh]
  when:
    - cluster_mesh_id | int != 0
    - cluster_mesh_manage | bool
    - inventory_hostname == __cluster_mesh_plan.updated_first
  tags: [cluster_mesh]

- name: Verify the mesh after the first update
  ansible.builtin.import_tasks: verify.yml
  when:
    - __cluster_mesh_plan.updated_first | default('') | length > 0
    - not ansible_check_mode
  tags: [cluster_mesh]

# The plan does not contain contexts that are marked as unavailable.
- name: Install Cilium in this cluster
  ansible.builtin.include_tasks:
    file: install.yml
    apply:
      tags: [cluster_mesh]
  when:
    - cluster_mesh_id | int != 0
    - cluster_mesh_manage | bool
    - inventory_hostname in __cluster_mesh_plan.plan
    - inventory_hostname != __cluster_mesh_plan.updated_first
  tags: [cluster_mesh]

# With serial, the clusters of later batches are not connected yet.
- name: Verify the mesh
  ansible.builtin.import_tasks: verify.yml
  when:
    - __common_has_mesh and not ansible_check_mode
    - ansible_play_hosts | last in ansible_play_batch
  tags: [cluster_mesh]
