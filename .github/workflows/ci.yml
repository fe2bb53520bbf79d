# Runs .ci/run or one nightly group for the other workflows. They need Debian, and root for mounts
# and pods.
name: ci

on:
  workflow_call:
    inputs:
      group:
        description: A group of .ci/groups.txt. Empty runs .ci/run.
        type: string
        default: ""
      seed:
        description: KAAS_SEED. Empty derives it from the sources.
        type: string
        default: ""

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # make bench-check and make move-in build the last release
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: | # conda-forge has no Maven 3.10
          micromamba create -y -p /opt/languages -c conda-forge python=3.15 nodejs=26 openjdk=25 maven
          echo /opt/languages/bin >>"$GITHUB_PATH"
      - run: if [ -n "$GROUP" ]; then .ci/nightly "$GROUP"; else .ci/run; fi
        env:
          GROUP: ${{ inputs.group }}
          KAAS_SEED: ${{ inputs.seed }}
