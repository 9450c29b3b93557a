---
# An image for AWX and ansible-navigator. Put the archive of the collection next to this file as collection.tar.gz, and
# run: ansible-builder build
version: 3
images:
  base_image:
    name: quay.io/fedora/fedora:latest
dependencies:
  python_interpreter:
    package_system: python3.15
    python_path: /usr/bin/python3.15
  ansible_core:
    package_pip: ansible-core>=2.22
  ansible_runner:
    package_pip: ansible-runner
  galaxy:
    collections:
      - name: collection.tar.gz
        type: file
  python:
    - boto3 # for backups in an S3 store
additional_build_files:
  - src: collection.tar.gz
    dest: archive
additional_build_steps:
  prepend_galaxy:
    - COPY _build/archive/collection.tar.gz /build/
  append_final:
    - COPY --from=docker.io/alpine/helm:3.19.0 /usr/bin/helm /usr/local/bin/helm
