#!/usr/bin/env bash
# Start a lab, create a PostgreSQL across three Kubernetes clusters, and show that it survives the loss of one.
set -euo pipefail
inventory=/var/lib/kubeblocks-lab/${KUBEBLOCKS_LAB:-lab}/inventory
export ANSIBLE_DISPLAY_SKIPPED_HOSTS=false

# Step → seconds on 2 idle cores if nothing is in the cache.
steps=(
  "install Python packages and Go into .venv:15"
  "install Kubernetes and PostgreSQL, compile KubeBlocks and etcd, and create images:260"
  "start four clusters:20"
  "install KubeBlocks, and etcd and PostgreSQL with a member in each of three clusters:140"
  "cut off the cluster of the primary and the control plane, while clients write:40"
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
  if [ "$2" != lab ] && [ "$2" != python ]; then # which report by themselves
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
cp demo/variables.yml "$inventory/group_vars/all/demo.yml"
step 4 ansible-playbook -i "$inventory" playbooks/site.yml
step 5 python -m demo.failover

cat <<TEXT

make demo took $(((SECONDS - started) / 60)) min $(((SECONDS - started) % 60)) s ($(IFS=+ && echo "${durations[*]}")). The clusters run until: make down
Three things to try, after: eval "\$(.venv/bin/lab env)"
  kubectl --context k8s-1 exec -it -n postgresql db-postgresql-0 -- psql -c 'SELECT count(*) FROM written'
  ansible-playbook kubeblocks.multicluster.status    # shows all clusters and members
  lab fail k8s-2 --how freeze                        # stops a whole cluster, until: lab heal
The tutorial goes on from here: docs/tutorial.md
TEXT
