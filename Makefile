#: make demo    start four clusters, and create an etcd across three of them; make down stops them
#: make test    run all tests of CI; parts: lint unit sanity newest build lab-tests etcd-tests mesh module-tests molecule postgresql
#: make longer  run tests that take too long for CI
#: make cold    run make test in a new clone with empty caches
#: make killed  kill site at each step, on a new lab each time;   make soak  start ten labs, create thirty databases
#: make bench bench-preflight bench-endpoints bench-lab bench-failover bench-repair bench-mesh bench-mesh-dead bench-postgresql bench-move    measure, on an idle machine
#: make versions  run the playbooks with all supported versions, and update docs/versions.md
#: make faults  add missing rows to docs/faults.md (MORE="--only FAULT --rows N --minutes M --list")
#: make chaos   add missing days of random steps to docs/faults.md (MORE="--minutes M --seed N --steps K")
#: make clean   delete the virtual environment and the caches of this checkout
SHELL := /bin/bash
.ONESHELL:
.SHELLFLAGS := -euo pipefail -c

ROOT := $(CURDIR)
VENV := $(ROOT)/.venv
BIN := $(VENV)/bin
PYTHON ?= python3
# Ansible only finds collections in ansible_collections/NAMESPACE/NAME.
TREE := $(ROOT)/.cache/tree
COLLECTION := $(TREE)/ansible_collections/kubeblocks/multicluster
# Benchmarks use the helpers of the tests.
BENCH = PYTHONPATH=$(TREE):$(ROOT)/tests:$(ROOT)/bench $(BIN)/python
# Empty until the virtual environment exists.
SITE_PACKAGES = $(shell $(BIN)/python -c 'import sysconfig; print(sysconfig.get_path("purelib"))' 2>/dev/null)

export PATH := $(BIN):$(PATH)
export ANSIBLE_COLLECTIONS_PATH = $(TREE):$(SITE_PACKAGES)
export ANSIBLE_CONFIG := $(ROOT)/ansible.cfg
# Without compiled files, ansible-playbook takes three times as long to start.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help

.PHONY: help setup demo test longer lint unit newest build lab-tests etcd-tests mesh module-tests sanity molecule e2e killed soak bench bench-lab bench-preflight bench-endpoints bench-failover bench-repair bench-mesh bench-mesh-dead bench-postgresql bench-move postgresql versions faults chaos down cold clean

help:
	@sed -n 's/^#: //p' Makefile

setup: $(VENV)/.complete $(COLLECTION)

$(VENV)/.complete: requirements-dev.txt pyproject.toml
	@bash lab/setup.sh "$(PYTHON)" "$(VENV)"

$(COLLECTION):
	@mkdir -p $(dir $@)
	ln -sfn $(ROOT) $@

demo:
	@MAKE="$(MAKE)" bash lab/demo.sh

test: setup
	@bash tests/run.sh

longer lint unit newest lab-tests etcd-tests mesh module-tests sanity molecule postgresql e2e: setup
	@bash tests/run.sh $@

build: setup
	@lab build

killed: setup
	@bash tests/run.sh killed

soak: setup
	@bash tests/run.sh soak

bench: setup
	@$(BENCH) bench/second_run.py

bench-preflight: setup
	@$(BENCH) bench/preflight.py

bench-endpoints: setup
	@$(BENCH) bench/endpoints.py

bench-lab: setup
	@$(BENCH) bench/lab_up.py

bench-failover: setup
	@$(BENCH) bench/failover.py

bench-repair: setup
	@$(BENCH) bench/repair.py

bench-mesh-dead: setup
	@$(BENCH) bench/mesh_dead.py

bench-mesh: setup
	@$(BENCH) bench/mesh.py

bench-postgresql: setup
	@$(BENCH) bench/postgresql.py

bench-move: setup
	@$(BENCH) bench/move.py

versions: setup
	@$(BENCH) -m versions

faults: setup
	@$(BENCH) -m fault_matrix $(MORE)

chaos: setup
	@$(BENCH) -m chaos $(MORE)

down:
	@lab down

cold:
	@bash tests/cold.sh

clean:
	rm -rf $(VENV) $(ROOT)/.cache $(ROOT)/*.egg-info
