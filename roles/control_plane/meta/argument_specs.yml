---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Install the operator with access to all data planes
    description:
      - Installs and updates the CRDs, the operator's credentials for every data plane, the operator
        and the etcd addon.
    author: The kubeblocks.multicluster authors
    options: &options
      control_plane_values:
        description: Additional Helm values. They override those of the role.
        type: dict
        default: {}
      control_plane_etcd_values:
        description: Additional Helm values. They override those of the role.
        type: dict
        default: {}
      control_plane_lost:
        description: The UID of a control plane that is gone for good. Only for the entry
          point C(replace).
        type: str
        default: ""
      control_plane_token_seconds:
        description: Lifetime of new tokens in seconds. The API server may grant less.
        type: int
        default: 31536000
  replace:
    short_description: Detach the data planes from a control plane that is gone for good
    description:
      - Withdraws the access of the lost control plane, so that this one can manage the data planes.
        The playbook replace_control_plane does this first.
    author: The kubeblocks.multicluster authors
    options: *options
  images:
    short_description: List the images of the operator and the etcd addon
    description:
      - Sets C(control_plane_images), and changes nothing.
    author: The kubeblocks.multicluster authors
    options: *options
