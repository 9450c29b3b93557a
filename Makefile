#: make demo    start four clusters with a PostgreSQL, and cut off its primary; make down stops them
#: make test    run the linters and the tests of each change; single stages: lint unit api etcd postgresql life faults
#: make sanity  run Ansible's sanity tests, as CI does
#: make longer  run all other tests, which takes hours; SHARD=mesh runs one folder of tests/shards
#: make docs    build the documentation as a site in build/site
#: make release build the archive and the site, and check them; REPOSITORY=URL names the public repository
#: make build   build the programs and images of the lab
#: make cold    run make test in a new clone with empty caches
#: make killed  kill site at each step, on a new lab each time;   make soak  start ten labs, create thirty databases
#: make bench   list the benchmarks; NAME=postgresql runs one, which needs an idle machine
#: make versions  run the playbooks with all supported versions, and update docs/reference/versions.md
#: make fault-matrix  add missing rows to docs/explanation/test-results.md (MORE="--postgresql --only FAULT --rows N --minutes M --list")
#: make chaos   add missing days of random steps to docs/explanation/test-results.md (MORE="--postgresql --minutes M --seed N --steps K")
#: make random-faults  break a PostgreSQL of plain processes at random (MORE="--seed N --faults K --defect NAME")
#: make recording  draw the picture of the demo in the README, after make demo
#: make clean   delete the virtual environment and the caches of this checkout
SHELL := /bin/bash
.ONESHELL:
.SHELLFLAGS := -euo pipefail -c

ROOT := $(CURDIR)
VENV := $(ROOT)/.venv
BIN := $(VENV)/bin
PYTHON ?= python3
STAGES := lint unit sanity api etcd postgresql life faults
SHARD ?= all
# Only from the command line, because some systems have a variable NAME in their environment.
NAME :=
export REPOSITORY ?=
# Ansible only finds collections in ansible_collections/NAMESPACE/NAME.
TREE := $(ROOT)/.cache/tree
COLLECTION := $(TREE)/ansible_collections/kubeblocks/multicluster
# The demo and the benchmarks use the helpers of the tests.
IMPORTS := $(ROOT):$(TREE):$(ROOT)/tests:$(ROOT)/bench
RUN = PYTHONPATH=$(IMPORTS) $(BIN)/python
# Empty until the virtual environment exists.
SITE_PACKAGES = $(shell $(BIN)/python -c 'import sysconfig; print(sysconfig.get_path("purelib"))' 2>/dev/null)

export PATH := $(BIN):$(PATH)
export ANSIBLE_COLLECTIONS_PATH = $(TREE):$(SITE_PACKAGES)
export ANSIBLE_CONFIG := $(ROOT)/ansible.cfg
# Without compiled files, ansible-playbook takes three times as long to start.
unexport PYTHONDONTWRITEBYTECODE

.DEFAULT_GOAL := help

.PHONY: help setup demo recording docs release test longer $(STAGES) build killed soak bench versions fault-matrix chaos random-faults down cold clean

help:
	@sed -n 's/^#: //p' Makefile

setup: $(VENV)/.complete $(COLLECTION)

$(VENV)/.complete: requirements-dev.txt pyproject.toml
	@bash lab/setup.sh "$(PYTHON)" "$(VENV)"

$(COLLECTION):
	@mkdir -p $(dir $@)
	ln -sfn $(ROOT) $@

demo:
	@MAKE="$(MAKE)" PYTHONPATH=$(IMPORTS) bash demo/run.sh

recording: setup
	@$(RUN) -m demo.recording

docs: setup
	@$(RUN) -m publish.variables
	$(RUN) -m publish.website

release: setup
	@$(RUN) -m publish.release "$$REPOSITORY"

test: setup
	@$(RUN) -m stages

$(STAGES): setup
	@$(RUN) -m stages --stages $@

longer: setup
	@$(RUN) -m stages --shards $(SHARD)

build: setup
	@lab build

killed: setup
	@$(RUN) -m pytest -q -s --timeout=10800 tests/soak/test_killed.py

soak: setup
	@$(RUN) -m pytest -q -s --timeout=10800 tests/soak/test_soak.py

bench: setup
	@if [ -z "$(NAME)" ]; then grep --no-filename --only-matching 'make bench NAME=\w*' bench/*.py; exit; fi
	$(RUN) bench/$(NAME).py $(MORE)

versions: setup
	@$(RUN) -m versions

fault-matrix: setup
	@$(RUN) -m fault_matrix $(MORE)

chaos: setup
	@$(RUN) -m chaos $(MORE)

random-faults: setup
	@$(RUN) -m random_faults $(MORE)

down:
	@lab down

cold:
	@bash tests/cold.sh

clean:
	rm -rf $(VENV) $(ROOT)/.cache $(ROOT)/build $(ROOT)/*.egg-info
