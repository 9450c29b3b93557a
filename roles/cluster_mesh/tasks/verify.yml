---
- name: Verify | Wait until all clusters are connected
  kubeblocks.multicluster.mesh_info:
    wait: true
    # Probes take several more minutes. The playbook status shows missing ones.
    wait_for_probes: false
    wait_timeout: 300
  register: __cluster_mesh_info
  run_once: true
