---
# Lists all that site would download. It changes nothing, and only a mesh needs the clusters.
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml
  vars:
    __required_hosts: "{{ groups.control_plane + groups.data_plane }}"

- name: Render the charts of the networks
  hosts: control_plane:data_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  tasks:
    - name: Render Cilium
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.cluster_mesh
        tasks_from: images

    - name: Render MetalLB
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.load_balancer
        tasks_from: images

- name: List all images and charts
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
    __hosts: "{{ (groups.control_plane + groups.data_plane) | map('extract', hostvars) }}"
    __results: >-
      {{ [control_plane_images] + __hosts | map(attribute='cluster_mesh_images')
      + __hosts | map(attribute='load_balancer_images') }}
    __rendered: "{{ __results | selectattr('images', 'defined') }}"
    __images: "{{ __rendered | map(attribute='images') | flatten + postgresql_images + metrics_images + __others }}"
    __others: >-
      {{ [kubeblocks_probe_image, kubeblocks_bash_image, kubeblocks_python_image] + __common_of_version.images }}
  tasks:
    - name: Render the operator and the etcd addon
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.control_plane
        tasks_from: images

    - name: List the images of PostgreSQL
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.postgresql
        tasks_from: images

    - name: List the image of the exporter
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.metrics
        tasks_from: images

    - name: Show the list
      ansible.builtin.debug:
        msg: >-
          {{ __images | unique | sort | map('regex_replace', '^', 'image ')
             + __rendered | map(attribute='charts') | flatten | unique | map('regex_replace', '^', 'chart ')
             + ['file ' ~ kubeblocks_crds | regex_replace('(?<=//)[^/]*@|[?].*', '')] }}
