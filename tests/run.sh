#!/usr/bin/env bash
# Run the given stages, or all of them, the fast ones first.
set -euo pipefail

tree=$PWD/.cache/tree
collection=$tree/ansible_collections/kubeblocks/multicluster
export PYTHONPATH=$tree
# How long each test took in the last run, to find the slow ones. The folder outlives this checkout.
reports=${KUBEBLOCKS_LAB_CACHE:-$HOME/.cache/kubeblocks-lab}/reports
mkdir -p "$reports"

# check NAME ARGUMENT...: run tests, and write a report with this name.
check() { pytest -q -m 'not longer' --junitxml="$reports/$1.xml" "${@:2}"; }

lint() {
  ruff check .
  ruff format --check .
  mypy lab tests/unit
  mypy tests/etcd tests/integration tests/e2e
  mypy bench tests/chaos tests/fault_matrix tests/versions
  (cd "$tree" && mypy --config-file "$OLDPWD/pyproject.toml" -p ansible_collections.kubeblocks.multicluster.plugins)
  yamllint --strict .
  shell_syntax
  (cd "$collection" && ansible-lint --offline --profile production)
  antsibull-changelog lint
  antsibull-docs lint-collection-docs --plugin-docs --skip-rstcheck "$collection"
}

shell_syntax() {
  git ls-files '*.sh' .ci/run | while read -r script; do bash -n "$script"; done
}

sanity() { bash tests/sanity.sh; }
unit() { check unit tests/unit; }
newest() { PYTHONPATH=$PYTHONPATH:tests python -m versions.newest; } # sanity and unit again, with the newest Ansible
# These tests check the whole machine, so no other lab and no test with its own network may run. A killed run may have
# left some.
lab-tests() {
  lab build
  for name in mol tmesh tpg; do lab --name "$name" down; done
  check lab tests/lab
}
module-tests() { check integration tests/integration; } # with real API servers
etcd-tests() { check etcd tests/etcd; }                 # with real etcd members, and no cluster
molecule() { bash tests/molecule.sh; }                  # each role alone
e2e() { pytest -q tests/e2e; }
# Each folder has its own lab, except that load_balancers and failover share one.
e2e-part() { check "$1" "${@/#/tests/e2e/}"; }
mesh() { lab build --network cilium && e2e-part mesh; } # real Cilium: built for this alone
site() { e2e-part site; }
failover() { e2e-part load_balancers failover; }
repair() { e2e-part repair; }
postgresql() { e2e-part postgresql; }
postgresql-and-molecule() { postgresql && molecule; } # their labs have the same addresses
# Not in CI. One folder after the other: a lab runs until its pytest ends, and too many at once fail for lack of time.
longer() {
  local folder
  for folder in $(grep -rl --include='*.py' mark.longer tests | xargs dirname | sort -u); do
    echo "--- $folder"
    pytest -q -m longer "$folder" || failed=1
  done
  return "$failed"
}
killed() { pytest -q -s tests/soak/test_killed.py; }
soak() { pytest -q -s tests/soak/test_soak.py; }

# Stages that run now: process ID → name, when it began, and an entry if it has a lab.
declare -A name=() began=() with_lab=()
failed=0

start() { # NAME COMMAND...
  "${@:2}" >"$logs/$1" 2>&1 &
  name[$!]=$1 began[$!]=$SECONDS
  echo "... $1 begins"
}

# Show the output of the next stage that ends.
wait_for_next() {
  local ended
  wait -n -p ended || failed=1
  echo "=== ${name[$ended]} took $((SECONDS - began[$ended])) s"
  cat "$logs/${name[$ended]}"
  unset "name[$ended]" "with_lab[$ended]"
}

# Run stages with a lab, as many at once as processors. With one more, each takes at least three times as long as alone:
# the clusters respond late, and playbooks have to wait or to repeat their checks. Start with the longest. If one fails,
# no other is started.
together() {
  local stage at_once
  at_once=$(($(nproc) < 4 ? $(nproc) : 4))
  for stage in "$@"; do
    while [ ${#with_lab[@]} -ge "$at_once" ]; do wait_for_next; done
    [ "$failed" = 0 ] || break
    start "$stage" "$stage"
    [ "$stage" = etcd-tests ] || with_lab[$!]=yes # which has none, and mostly waits for elections
  done
  while [ ${#with_lab[@]} -gt 0 ]; do wait_for_next; done
}

# Clusters often wait. Linters and sanity tests use the processors then, and only then. Unit tests must not wait like
# that: they would stand still for seconds, and some have real timeouts.
everything() {
  logs=$(mktemp --directory)
  start lint nice -n 19 bash tests/run.sh lint
  start "unit, newest and sanity" bash tests/run.sh unit newest sanity
  together lab-tests
  together mesh postgresql-and-molecule etcd-tests failover module-tests site repair
  while [ ${#name[@]} -gt 0 ]; do wait_for_next; done
  rm -r "$logs"
  return "$failed"
}

if [ $# = 0 ]; then
  everything
  exit
fi
for stage in "$@"; do
  echo "=== $stage"
  started=$SECONDS
  "$stage"
  # The output ends with the last line of the last stage.
  [ "$stage" = "${!#}" ] || echo "=== $stage took $((SECONDS - started)) s"
done
