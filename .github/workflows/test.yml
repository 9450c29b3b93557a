---
name: test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        target: [test, ci]
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.target }}
      artifact: ${{ matrix.target }}
