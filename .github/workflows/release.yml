---
# Builds and checks the archive and the site, and keeps them as an artifact. A person publishes them.
name: release
on:
  push:
    tags: [v*]
permissions:
  contents: read
jobs:
  release:
    uses: ./.github/workflows/make.yml
    with:
      arguments: release REPOSITORY=${{ github.server_url }}/${{ github.repository }}
      artifact: release
