---
# In one context, the credential lacks one permission. Other scenarios use the same clusters, so the names differ.
scenario:
  name: data_plane_denied
provisioner:
  name: ansible
  inventory:
    group_vars:
      all:
        kubeblocks_namespace: denied-system
        etcd_namespace: denied-etcd
        kubeblocks_service_account: denied-operator
        denied_admin_kubeconfig: "{{ hostvars[groups['control_plane'][0]].kubeblocks_kubeconfig }}"
    host_vars:
      k8s-2:
        kubeblocks_kubeconfig: "{{ molecule_ephemeral_directory }}/denied.kubeconfig"
