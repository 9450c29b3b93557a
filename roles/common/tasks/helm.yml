---
- name: Releases | Install {{ __common_release }}
  kubernetes.core.helm:
    kubeconfig: "{{ __common_lock.identity.kubeconfig }}"
    context: "{{ __common_lock.identity.context }}"
    binary_path: "{{ kubeblocks_helm_binary or omit }}"
    release_name: "{{ __common_release }}"
    release_namespace: "{{ __common_namespace }}"
    chart_ref: "{{ __common_chart.ref }}"
    chart_version: "{{ __common_chart.version }}"
    chart_repo_url: "{{ __common_repository | kubeblocks.multicluster.chart_repository(__common_chart.ref) or omit }}"
    values: "{{ __common_chart['values'] }}"
    # With server-side apply, Helm 4 refuses to change a field that a patch has set. Helm 3 does not know the option.
    server_side: "{{ 'false' if __common_comparison.server_side_apply else omit }}"
    wait: "{{ __common_wait | default(true) }}"
    timeout: "{{ kubeblocks_wait_timeout }}s"
  environment: "{{ __common_lock.identity.environment }}"
  register: __common_helm
  no_log: true # the values and the URL of the repository may have secrets
  failed_when: false # the next task shows the error, without __common_secret_values

- name: Releases | Stop if Helm failed
  ansible.builtin.fail:
    msg: "{{ __common_helm | kubeblocks.multicluster.helm_error(__common_secret_values) }}"
  when: __common_helm | kubeblocks.multicluster.helm_error(__common_secret_values) | length > 0

- name: Releases | Stop if another run has taken over the lock
  kubeblocks.multicluster.helm_release_lock:
    namespace: "{{ __common_namespace }}"
    state: held
