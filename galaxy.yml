---
namespace: kubeblocks
name: multicluster
version: 0.1.0
readme: README.md
authors:
  - The kubeblocks.multicluster authors
description: Runs PostgreSQL and etcd across several Kubernetes clusters, with KubeBlocks
license:
  - GPL-3.0-or-later
tags:
  - kubernetes
  - database
  - cloud
  - infrastructure
  - tools
dependencies:
  kubernetes.core: ">=6.2.0"
build_ignore:
  - .ansible
  - .cache
  - .ci
  - .config
  - .git
  - .gitignore
  - .mypy_cache
  - .pytest_cache
  - .ruff_cache
  - .venv
  - "*.egg-info"
  - bench
  - build
  - demo
  - lab
  - molecule
  - tests
  - Makefile
  - pyproject.toml
  - requirements-dev.txt
