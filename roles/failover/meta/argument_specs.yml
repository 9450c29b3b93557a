---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Mark dead data planes as unavailable
    description:
      - Checks whether data planes are dead and what that means for each database. Marks them in the
        operator if that is safe, and waits until the operator works again.
    author: The kubeblocks.multicluster authors
    options: &options
      failover_in_cluster:
        description: Whether to use a temporary Pod in the control plane as another vantage,
          or only running members.
        type: str
        choices: [always, members]
        default: always
      failover_window:
        description: Seconds for which the verdicts must be stable, at least 10. If they
          change, up to twice this time is used.
        type: float
        default: 60.0
      failover_samples:
        description: Minimum number of samples with the same verdict, at least 3.
        type: int
        default: 5
      failover_names:
        description: Contexts to mark or unmark. By default all dead ones, and in failback
          all marked ones.
        type: list
        elements: str
        default: []
      failover_purpose:
        description: Purpose of the mark. With C(maintenance), a running context can be
          marked.
        type: str
        choices: [failure, maintenance]
        default: failure
      failover_reason:
        description: Reason, for the record of marks.
        type: str
        default: ""
      failover_orphans:
        description: 'In failback, what to do with orphans: objects whose Cluster no longer
          exists in the control plane.'
        type: str
        choices: [report, adopt, delete]
        default: report
      failover_delete_claims:
        description: In failback, PersistentVolumeClaims (namespace/name) that may be deleted.
        type: list
        elements: str
        default: []
      failover_method:
        description: How the mark is written. C(helm) upgrades the release from its own
          record, C(patch) patches both Deployments.
        type: str
        choices: [auto, helm, patch]
        default: auto
      failover_watch_timeout:
        description: Seconds to wait until the operator works. After that, the previous
          state is restored.
        type: int
        default: 420
      failover_members_timeout:
        description: In failback, seconds to wait until the members vote again.
        type: int
        default: 300
  drill:
    short_description: Rehearse a failover
    description:
      - Shows what would happen if contexts were dead, and changes nothing.
    author: The kubeblocks.multicluster authors
    options: *options
  failback:
    short_description: Unmark contexts that have returned
    description:
      - Checks that the clusters have returned and are the same as before, lists orphans, removes the
        marks, and waits until every member votes.
    author: The kubeblocks.multicluster authors
    options: *options
  join:
    short_description: Reconnect returned clusters to the mesh
    description:
      - Adds marked clusters that respond again to the peer lists of the mesh. The playbook failback
        does this first.
    author: The kubeblocks.multicluster authors
    options: *options
