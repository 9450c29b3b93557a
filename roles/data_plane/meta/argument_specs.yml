---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Prepare one data plane
    description:
      - Creates the namespaces of the databases, and the operator's ServiceAccount with minimal permissions.
    author: The kubeblocks.multicluster authors
    options: &options
      data_plane_manage_access:
        description: Whether to create the operator's ServiceAccount and its permissions.
          If false, create them yourself.
        type: bool
        default: true
  pod_role:
    short_description: Copy the ClusterRole of database Pods from the control plane
    description:
      - Copies the resolved rules of the ClusterRole to this data plane.
    author: The kubeblocks.multicluster authors
    options: *options
