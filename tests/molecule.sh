#!/usr/bin/env bash
# Run the given scenarios, or all. They share a lab, so that each has to prepare only what is not there yet.
# With --prepared as the first word, they do not prepare anything.
set -euo pipefail

export KUBEBLOCKS_LAB=mol # the lab of .config/molecule/config.yml
export MOLECULE_COMMAND_BORDERS=0
# By default, molecule expects the scenarios of collections in extensions/.
export MOLECULE_GLOB='molecule/*/molecule.yml'

configs=(--base-config .config/molecule/config.yml)
if [ "${1:-}" = --prepared ]; then
  configs+=(--base-config .config/molecule/prepared.yml)
  shift
fi
if [ -z "${KUBEBLOCKS_LAB_KEEP:-}" ]; then
  trap 'lab down' EXIT
  lab down
fi
scenarios=("$@")
[ ${#scenarios[@]} -gt 0 ] ||
  scenarios=(preflight data_plane data_plane_denied control_plane load_balancer etcd endpoints report failover)
for scenario in "${scenarios[@]}"; do
  started=$SECONDS
  molecule "${configs[@]}" test --scenario-name "$scenario"
  echo "--- scenario $scenario took $((SECONDS - started)) s"
done
