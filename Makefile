#: make demo    start four clusters with a PostgreSQL, and cut off its primary; make down stops them
#: make test    run the linters, the unit tests, and some faults of real databases; NAME="lint unit" runs only these
#: make ci      run the other tests of each change, on real clusters; NAME=life runs one stage
#: make longer  run the stories, which takes hours; NAME=mesh runs one, and MINUTES=60 the oldest ones
#: make bench   list the benchmarks; NAME=postgresql runs one, which needs an idle machine
#: make generate  write the files that are made from the code, after a change to a setting, a finding or the guard
#: make docs    build the documentation as a site in build/site
#: make release build the archive and the site, and check them; REPOSITORY=URL names the public repository
#: make clean   delete the virtual environment and the caches of this checkout
#: CONTRIBUTING.md has more: random-faults, fault-matrix, chaos, versions, soak, cold and recording
SHELL := /bin/bash
.ONESHELL:
.SHELLFLAGS := -euo pipefail -c

ROOT := $(CURDIR)
VENV := $(ROOT)/.venv
BIN := $(VENV)/bin
PYTHON ?= python3
# These only come from the command line, because some systems have a variable NAME in their environment.
NAME :=
MINUTES :=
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

.PHONY: help setup demo recording generate docs release test ci longer soak bench versions fault-matrix chaos random-faults down cold clean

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

generate: setup
	@$(RUN) -m publish.generate

docs: setup
	@$(RUN) -m publish.website

release: setup
	@$(RUN) -m publish.release "$$REPOSITORY"

test ci longer: setup
	@$(RUN) -m stages $@ $(NAME) $(if $(MINUTES),--minutes=$(MINUTES)) $(MORE)

soak: setup
	@$(RUN) -m pytest -q -s --timeout=10800 tests/soak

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
