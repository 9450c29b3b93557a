---
# Installs __common_charts from __common_repository in __common_namespace, in their order. Their values may use
# __common_lock.
- name: Releases | Lock the Helm releases
  kubeblocks.multicluster.helm_release_lock:
    namespace: "{{ __common_namespace }}"
    releases: "{{ __common_releases }}"
    # Each release may need the whole time twice, for its hooks and for its Pods.
    duration: "{{ [1200, 2 * (__common_releases | length) * (kubeblocks_wait_timeout | int) + 300] | max }}"
  register: __common_lock

- name: Releases | Update the Helm releases
  block:
    - name: Releases | Compare with the records of Helm
      kubeblocks.multicluster.helm_release_lock:
        namespace: "{{ __common_namespace }}"
        charts: "{{ __common_charts }}"
        state: held
      register: __common_comparison

    - name: Releases | Run Helm for those that differ
      ansible.builtin.include_tasks:
        file: helm.yml
      loop: "{{ __common_comparison.outdated }}"
      loop_control:
        loop_var: __common_release
      vars:
        __common_chart: "{{ __common_charts | selectattr('release', 'eq', __common_release) | first }}"
  always:
    - name: Releases | Release the Helm lock
      kubeblocks.multicluster.helm_release_lock:
        namespace: "{{ __common_namespace }}"
        releases: "{{ __common_releases }}"
        state: released
