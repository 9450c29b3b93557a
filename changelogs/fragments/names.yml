---
breaking_changes:
  - |
    Before the first release, many names were replaced by the standard terms of Kubernetes, etcd and Ansible. Objects in clusters keep their names.

    ===========================  =====================================  ==========================================
    kind                         old name                               new name
    ===========================  =====================================  ==========================================
    playbook                     mesh_test                              mesh_connectivity
    module                       etcd_sentinel                          etcd_write_check
    module                       helm_release_claim                     helm_release_lock
    module                       member_services                        etcd_services
    module                       mesh_test                              mesh_connectivity
    variable                     ``cluster_mesh_test_*``                ``cluster_mesh_connectivity_*``
    variable                     failover_accept_risks                  failover_accept
    variable                     failover_drill_cut                     failover_drill_break_command
    variable                     failover_drill_mend                    failover_drill_repair_command
    variable                     failover_leftovers                     failover_orphans
    option of context_mark       accept_risks                           accept
    option of context_mark       hypothetical                           simulate
    option of context_mark       leftovers                              orphans
    option of helm_release_lock  state: claimed                         state: locked
    option of mesh_peers         supposed_dead                          assume_dead
    option of mesh_peers         state: cut, joined                     state: disconnected, connected
    result of several modules    sentence                               message
    result of several modules    why                                    reason
    result of several modules    proofs                                 quorums
    result of several modules    lasting                                seconds
    result of several modules    witnesses                              observations
    result of several modules    asked: silent                          method: no_answer
    result of several modules    not_asked                              not_checked
    result of several modules    seen, why, cure, forcible (a finding)  message, impact, remediation, acceptable
    result of context_mark       leftovers, meanwhile                   orphans, changes_while_marked
    result of context_mark       weak_proof, not_verified, told         weak_evidence, unverified, configured
    result of endpoints_info     speaks                                 protocol
    result of etcd_members_info  away                                   unavailable_members
    result of etcd_write_check   sentence, doubled, appeared            summary, rewritten, unexpected
    result of mesh_info          whole, pairs, agents_say, why          healthy, links, agents_ready, problems
    result of mesh_peers         cut, back, behind                      disconnected, returned, outdated
    result of object_drift_info  askable                                applicable
    finding                      api.silent, mesh.silent                api.unreachable, mesh.unreachable
    finding                      certificate.authority, mesh.ca_ends    ca.expires, mesh.ca_expires
    finding                      credential.ends, token.ends            credential.expires, token.expires
    finding                      evidence.incomplete                    access.incomplete
    finding                      failback.left_over, leftovers.present  failback.orphans, orphans.present
    finding                      failover.allow_partial                 failover.other_unreachable
    finding                      failover.running_operation             failover.stuck_operation
    finding                      fate.\*                                failure_domain.\*
    finding                      load_balancer.rival                    load_balancer.other_controller
    finding                      mark.by_hand, mark.standing            mark.unrecorded, mark.active
    finding                      mesh.different, mesh.foreign           mesh.settings_differ, mesh.no_helm_release
    finding                      placement.outlook                      placement.summary
    finding                      vantage.silent                         probe.failed
    finding                      \*_doubled, placement.doubled          \*_duplicate, placement.duplicate
    ===========================  =====================================  ==========================================
