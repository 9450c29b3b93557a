---
name: nightly
on:
  schedule:
    - cron: 17 1 * * *
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      stories: ${{ steps.list.outputs.stories }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6  # reads .python-version
      - run: make setup
      - id: list
        run: echo "stories=$(make longer MORE=--list)" >>"$GITHUB_OUTPUT"
  story:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.list.outputs.stories) }}
    uses: ./.github/workflows/make.yml
    with:
      arguments: longer NAME=${{ matrix.name }}
      artifact: ${{ matrix.name }}
