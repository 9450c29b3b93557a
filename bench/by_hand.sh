#!/usr/bin/env bash
# What a quiet site does, with kubectl and helm and without any check. second_run.py makes the files, and runs it there.
# by_hand.sh CHARTS DATA_PLANE...
set -euo pipefail

charts=$1 data_planes=("${@:2}") started=()

start() { "$@" & started+=($!); }
wait_for_all() {
  for job in "${started[@]}"; do wait "$job"; done
  started=()
}
apply() { kubectl --context "$1" apply --server-side --field-manager=bench --filename "$2"; }
install() { helm --kube-context control --namespace kb-system upgrade --install --wait "$1" "$charts/$2" --values "$1.json"; }

for part in crds-*.yaml; do start apply control "$part"; done
for context in control "${data_planes[@]}"; do start apply "$context" "$context.json"; done
wait_for_all
install kubeblocks kubeblocks
install kb-addon-etcd etcd
apply control cluster.json
kubectl --context control --namespace etcd wait clusters.apps.kubeblocks.io/etcd --for=jsonpath='{.status.phase}'=Running
for context in control "${data_planes[@]}"; do start kubectl --context "$context" --namespace etcd get pods; done
wait_for_all
