name: nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  groups:
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          names=$(.ci/nightly --list | jq --raw-input . | jq --slurp --compact-output .)
          echo "names=$names" >>"$GITHUB_OUTPUT"

  group:
    needs: groups
    strategy:
      fail-fast: false
      matrix:
        group: ${{ fromJSON(needs.groups.outputs.names) }}
    uses: ./.github/workflows/ci.yml
    with:
      group: ${{ matrix.group }}
      seed: random # new cases each night, even if the sources have not changed
