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
  - postgresql
  - etcd
  - database
  - cloud
  - infrastructure
  - tools
dependencies:
  kubernetes.core: ">=6.6.0"
build_ignore:
  - ".*"
  - "*.egg-info"
  - ansible.cfg
  - bench
  - build
  - changelogs/fragments
  - demo
  - lab
  - molecule
  - publish
  - tests
  - Makefile
  - pyproject.toml
  - requirements-*.txt
