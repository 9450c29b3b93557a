#!/usr/bin/env bash
# Start a lab, create an etcd across three Kubernetes clusters, and show that it works.
set -euo pipefail
inventory=/var/lib/kubeblocks-lab/lab/inventory
export ANSIBLE_DISPLAY_SKIPPED_HOSTS=false

# Step → seconds on 2 idle cores if nothing is in the cache.
steps=(
  "install Python packages and Go into .venv:15"
  "install Kubernetes, compile KubeBlocks and etcd, and create images:260"
  "start four clusters:20"
  "install KubeBlocks, and an etcd with a member in each of three clusters:110"
  "write a key through one cluster, and read it through another:2"
)
started=$SECONDS durations=()

# Say every 15 seconds how long a step has run: report NUMBER USUAL_SECONDS.
report() {
  local began=$SECONDS
  while sleep 15 &>/dev/null; do echo "... step $1: $((SECONDS - began)) s so far, usually up to $2 s"; done
}

# step NUMBER COMMAND...
step() {
  local text=${steps[$1 - 1]%:*} usual=${steps[$1 - 1]##*:} began=$SECONDS reporter=
  printf '\n=== Step %s of %s: %s (up to %s s on 2 idle cores)\n' "$1" "${#steps[@]}" "$text" "$usual"
  if [ "$2" != lab ]; then # which reports by itself
    report "$1" "$usual" &
    reporter=$!
    trap 'kill "$reporter"' EXIT
  fi
  "${@:2}"
  [ -z "$reporter" ] || kill "$reporter"
  trap - EXIT
  durations+=("$((SECONDS - began)) s")
}

if [ "$(id -u)" -ne 0 ]; then
  echo "make demo: root is required to create network namespaces, mounts and cgroups. Run: sudo make demo" >&2
  exit 1
fi
step 1 "$MAKE" --no-print-directory setup
step 2 lab build --demo
step 3 lab up --demo
# On a slow machine it takes longer than the default time limits, and its load would look like a distance between the members.
step 4 ansible-playbook -i "$inventory" playbooks/site.yml -e kubeblocks_wait_timeout=3600 -e etcd_heartbeat_interval=100
step 5 python -m lab.demo --name lab

cat <<TEXT

make demo took $(((SECONDS - started) / 60)) min $(((SECONDS - started) % 60)) s ($(IFS=+ && echo "${durations[*]}")).

The clusters are still running. What you can try next:
  eval "\$(.venv/bin/lab env)"                         # use them in this shell
  ansible-playbook playbooks/status.yml               # show all clusters and members
  lab fail k8s-2 --how partition                      # disconnect a cluster; "lab heal" connects it again
  ansible-playbook playbooks/failover.yml             # check that it is dead, and mark it as unavailable
To delete them: make down
TEXT
