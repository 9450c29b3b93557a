---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Check all contexts before anything is written
    description:
      - Checks all contexts in parallel and reports all findings. Creates only temporary Pods, and none
        with C(preflight_in_cluster=never).
      - Fails on each finding of severity V(fail) that is not accepted by its id.
    author: The kubeblocks.multicluster authors
    options:
      preflight_in_cluster:
        description: Whether to check from inside the clusters too, from a temporary Pod
          in each or a running member. V(when_changed), which the playbook C(site) uses,
          checks only if the operator's kubeconfig would change.
        type: str
        choices: [always, when_changed, never]
        default: always
      preflight_deadline:
        description: Seconds for the checks of all contexts.
        type: float
        default: 30.0
